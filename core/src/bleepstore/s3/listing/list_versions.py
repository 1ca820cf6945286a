"""ListObjectVersions: in the order of keys, and for each key from the latest version to the oldest.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectVersions.html
In a bucket that never had versioning, each key has one version ``null``, which is the latest. So cleanup
scripts that delete all listed versions also work there. They delete the versions of a page before they
request the next one, so the markers of a page are valid even if their version no longer exists.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import cast

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.metadata import Listing, VersionEntry
from bleepstore.metadata.replication import TRACKED
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING, place_id, version_seq
from bleepstore.objects.name_rules import is_version_id
from bleepstore.s3.documents import document
from bleepstore.s3.listing.list_objects import (
    Write,
    checksum_elements,
    last_name,
    owner_writer,
    page_fields,
    page_writer,
    requested_details,
    requested_page,
)
from bleepstore.s3.listing.paging import name_writer
from bleepstore.xml import Fragment, escape
from bleepstore.xml.shapes import ListVersionsResult, ObjectVersion

EXACT_TIMES = "x-bleepstore-exact-times"
"""With ``true``, dates have their milliseconds. Otherwise they are whole seconds, as on AWS."""


async def list_object_versions(x: Exchange) -> Reply:
    """List versions and delete markers. Pages are continued with ``key-marker`` and ``version-id-marker``."""
    write = name_writer(x.query)
    key_marker = x.query.get("key-marker", "")
    version_marker = x.query.get("version-id-marker", "")
    if version_marker and not key_marker:
        message = "A version-id marker cannot be specified without a key marker."
        raise invalid_argument(message, "version-id-marker", version_marker)
    if version_marker and not is_version_id(version_marker):
        raise invalid_argument("Invalid version id specified", "version-id-marker", version_marker)
    page = await requested_page(x, x.services.objects.list_versions, (key_marker, version_marker))
    last = page.entries[-1] if page.truncated else None
    return document(
        ListVersionsResult(
            **page_fields(x, page, write),
            key_marker=write(key_marker),
            version_id_marker=version_marker,
            next_key_marker=write(last_name(page)) if page.truncated else None,
            next_version_id_marker=_marker(x, last) if isinstance(last, VersionEntry) else None,
            versions=_versions(x, page, write, await requested_details(x, page)),
        )
    )


def _marker(x: Exchange, last: VersionEntry) -> str:
    """The marker for the last version of a page.

    For a version ``null`` and for a replica it contains the position, which cannot be found out after the
    version was deleted.
    """
    is_tracked = TRACKED in x.loaded_bucket.documents
    if last.version is not None and (not is_tracked or version_seq(last.version) == last.seq):
        return last.version
    return place_id(last.seq) if VERSIONING in x.loaded_bucket.documents else NULL_VERSION


def _versions(
    x: Exchange, page: Listing[VersionEntry], write: Write, details: Iterator[str]
) -> tuple[ObjectVersion, ...]:
    """Versions and delete markers in their common order, as XML text.

    The shape has a list for each, so the document would contain all versions before all delete markers.
    """
    checksum = cache(checksum_elements)
    owner = cache(owner_writer(x, owners=True))
    date = _exact_time if x.headers.get(EXACT_TIMES) == "true" else iso_time
    entries = [entry for entry in page.entries if not isinstance(entry, str)]
    needed = page_writer([entry.key for entry in entries], write)
    written = []
    for entry in entries:
        name = "DeleteMarker" if entry.marker else "Version"
        content = ""
        if not entry.marker:
            content = (
                f"<ETag>&quot;{entry.etag}&quot;</ETag>"
                f"{checksum(entry.checksum_algorithm, entry.checksum_type)}"
                f"<Size>{entry.size}</Size><StorageClass>{entry.storage_class}</StorageClass>"
            )
        written.append(
            f"<{name}>{content}<Key>{escape(needed(entry.key)) if needed else entry.key}</Key>"
            f"<VersionId>{entry.version or NULL_VERSION}</VersionId>"
            f"<IsLatest>{'true' if entry.is_latest else 'false'}</IsLatest>"
            f"<LastModified>{date(entry.modified)}</LastModified>{owner(entry.owner)}"
            f"{next(details)}</{name}>"
        )
    return cast(tuple[ObjectVersion, ...], Fragment("".join(written)))


def _exact_time(at: int) -> str:
    return f"{iso_time(at).removesuffix('000Z')}{at % 1000:03}Z"
