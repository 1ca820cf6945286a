"""MinIO as the origin of an import."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from xml.etree.ElementTree import Element, ParseError, tostring

from bleepstore.imports import SourceDialect, Translation
from defusedxml.ElementTree import fromstring

from bleepstore_minio_compat.dialect.notice import AWS_RULES
from bleepstore_minio_compat.imported_settings import xml_settings
from bleepstore_minio_compat.imported_settings.bucket_policy import translate_policy

_EDITS = {
    "versioning": xml_settings.versioning,
    "lifecycle": xml_settings.lifecycle,
    "notification": xml_settings.notification,
}
REPLICATION = (
    "MinIO's targets are not imported: add them to replication.targets, and recreate the rules as described "
    "in docs/from-minio/move-the-data.md"
)


class MinioSource(SourceDialect):
    name = "minio"
    notice = AWS_RULES
    # Behind a proxy with its own header Server, the owner of all buckets identifies MinIO.
    server_signs = ("MinIO", "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4")

    def translate(self, setting: str, document: bytes, *, is_active: bool) -> Translation:
        if setting == "policy":
            return translate_policy(document, has_dialect=is_active)
        if setting == "replication":
            return Translation(None, [REPLICATION])
        return _edited(document, _EDITS[setting]) if setting in _EDITS else Translation(document)


def _edited(document: bytes, edit: Callable[[Element], Iterator[str]]) -> Translation:
    try:
        root = fromstring(document)
        for element in root.iter():
            element.tag = element.tag.rpartition("}")[2]
        differences = list(dict.fromkeys(edit(root)))
        # A parser would read a carriage return in a prefix as a line feed.
        edited = tostring(root, "utf-8").replace(b"\r", b"&#13;")
    except (ValueError, LookupError, ParseError, RecursionError):
        return Translation(document)  # the store refuses it, with the reason
    return Translation(edited if len(root) else None, differences)
