"""Converts headers, metadata and fingerprints between the contract and the SDK.

The fingerprint of an object consists of its size and its CRC-32C. The service computes both for every object,
also after a compose.
"""

from __future__ import annotations

import base64
import re
from functools import reduce

import google_crc32c
from bleepstore.storage import Target
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.threads import Block
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp import names
from bleepstore_backend_gcp.client import token_of
from bleepstore_backend_gcp.encryption import encryption_of, kms_key_of

DEFAULT_TYPE = "application/octet-stream"
"""The type of objects that were written without one."""
PROPERTIES = {
    "content-type": "content_type",
    "cache-control": "cache_control",
    "content-disposition": "content_disposition",
    "content-encoding": "content_encoding",
    "content-language": "content_language",
}
GRAIN = 256 * 1024
"""Bytes per call of the digest. All requests of an upload, except the last, must be a multiple of this."""
FIELDS = (
    "items(name,size,generation,metageneration,crc32c,md5Hash,timeCreated,contentType,"
    "cacheControl,contentDisposition,contentEncoding,contentLanguage,metadata,kmsKeyName),nextPageToken"
)
"""The fields that listings request."""
NO_TRANSFORM = "no-transform"
ADDED_DIRECTIVE = "BleepStore-Added-Cache-Control"
"""This metadata marks an object to which the backend has added ``no-transform``. Clients cannot set it,
because their names are in lower case."""
_TEXT_TYPE = re.compile(r"text/.*|.*[/+-](?:json|ndjson|xml|javascript)")


def dress(item: Object, target: Target) -> Object:
    """Set the headers, metadata and key of ``target`` on an object before it is written.

    The service has only these five headers. BleepStore's own metadata has the others.
    """
    for header, name in PROPERTIES.items():
        if value := target.headers.get(header):
            setattr(item, name, value)
    item.content_type = item.content_type or DEFAULT_TYPE
    metadata = dict(target.metadata)
    if _may_be_decompressed(item):
        item.cache_control = f"{item.cache_control}, {NO_TRANSFORM}" if item.cache_control else NO_TRANSFORM
        metadata[ADDED_DIRECTIVE] = NO_TRANSFORM
    item.metadata = names.metadata_out(metadata)
    if key := kms_key_of(target):
        item.kms_key_name = key
    return item


def _may_be_decompressed(item: Object) -> bool:
    """Whether the service may decompress an object even for a reader that accepts gzip.

    It does so if the content type is compressed too ("Transcoding of gzip-compressed files"). There is no
    list of these types, so only text counts as safe.
    """
    is_gzip = "gzip" in (item.content_encoding or "").lower()
    media_type = item.content_type.partition(";")[0].strip().lower()
    directives = [directive.strip() for directive in (item.cache_control or "").split(",")]
    return is_gzip and not _TEXT_TYPE.fullmatch(media_type) and NO_TRANSFORM not in directives


def headers_of(item: Object) -> dict[str, str]:
    """The headers of an object, as the client sent them."""
    headers = {header: getattr(item, name) for header, name in PROPERTIES.items()}
    if item.cache_control and ADDED_DIRECTIVE in (item.metadata or {}):
        headers["cache-control"] = item.cache_control.removesuffix(NO_TRANSFORM).removesuffix(", ")
    return {header: value for header, value in headers.items() if value}


def metadata_of(item: Object) -> dict[str, str]:
    """The user metadata of an object, as the client sent it."""
    return {field: value or "" for field, value in (item.metadata or {}).items() if field != ADDED_DIRECTIVE}


def state_of(item: Object) -> str:
    """The token of an object."""
    return token_of(item.generation, item.metageneration)


def is_older(item: Object, time: float) -> bool:
    """Whether an object is known to be from before a time, in seconds since 1970."""
    try:
        return bool(required(item.time_created, "date").timestamp() < time)
    except ValueError:
        return False


def describe(name: str, place: tuple[str, str] | None, item: Object) -> UpstreamObject | None:
    """Convert an object for the contract. Returns ``None`` if its name belongs to no key."""
    if place is None:
        return None
    # `updated` also changes with the storage class, so sync tools would copy the object again.
    created = required(item.time_created, "date")
    return UpstreamObject(
        name=name,
        bucket=place[0],
        key=place[1],
        size=required(item.size, "size"),
        token=state_of(item),
        fingerprint=known_by(item) if item.crc32c else "",  # listings omit it for objects with a KMS key
        etag=base64.b64decode(item.md5_hash).hex() if item.md5_hash else None,
        modified=int(created.timestamp() * 1000),
        headers=headers_of(item),
        metadata=metadata_of(item),
        encryption=encryption_of(item),
        first_token=token_of(item.generation, 1),
    )


# --- fingerprints -----------------------------------------------------------------------------------


def fingerprint(size: int, crc: int) -> str:
    return f"{size}-{crc:08x}"


def known_by(item: Object) -> str:
    """The fingerprint of an object."""
    return f"{item.size or 0}-{base64.b64decode(item.crc32c or '').hex()}"


def crc_of(block: Block, before: int) -> int:
    """Continue the CRC-32C ``before`` with the bytes of a buffer."""
    crc = before
    for n in range(0, block.filled, GRAIN):  # the library accepts only ``bytes``
        crc = google_crc32c.extend(crc, block[n : n + GRAIN])
    return crc


def encoded(crc: int) -> str:
    """A CRC-32C in Base64, as the service has it."""
    return base64.b64encode(crc.to_bytes(4, "big")).decode()


def decoded(text: str | None) -> int:
    """A CRC-32C as a number."""
    return int.from_bytes(base64.b64decode(text or ""), "big")


def combined(spans: list[tuple[int, int]]) -> int:
    """The CRC-32C of joined spans, from the CRC and the length of each."""
    from awscrt.checksums import combine_crc32c  # type: ignore[import-untyped]  # it takes 6 MB

    return reduce(lambda crc, span: combine_crc32c(crc, *span), spans, 0)
