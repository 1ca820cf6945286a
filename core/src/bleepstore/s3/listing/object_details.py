"""Adds the elements of a plugin to the entries of a listing: see :class:`bleepstore.plugin.ListingSpec`.

The right to list does not include the properties of objects. So each object is authorized as for a HeadObject
and for a GetObjectTagging, and the plugin gets only what these requests would return.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress

from bleepstore.auth.policies.object_permissions import READ_OBJECT
from bleepstore.exchange import Exchange
from bleepstore.http.object_headers import with_lower_names
from bleepstore.metadata import Listing, ObjectEntry, ObjectRecord, VersionEntry
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.objects.current_rows import current_row, describes
from bleepstore.plugin import ListingSpec, ObjectDetails
from bleepstore.s3.authorization import may, may_read_headers, may_read_tags
from bleepstore.s3.headers.encryption_headers import encryption_headers
from bleepstore.s3.headers.lock_headers import is_locked, lock_headers
from bleepstore.storage import AccessRefused, Unsupported
from bleepstore.turns import in_turns
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.xml import escape

_is_element_name = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]*").fullmatch


async def detail_elements(
    x: Exchange, page: Listing[ObjectEntry] | Listing[VersionEntry], specs: Sequence[ListingSpec]
) -> list[str]:
    """XML text for each entry of the page that is not a common prefix."""
    entries = [entry for entry in page.entries if not isinstance(entry, str)]
    if x.services.objects._lists_cloud:
        await _refresh_rows(x, entries)
    texts = []
    async for entry in in_turns(entries):
        details = await _details(x, entry)
        texts.append("" if details is None else "".join(_xml(spec.elements(details)) for spec in specs))
    x.refusal = ""  # the listing itself was allowed
    return texts


async def _refresh_rows(x: Exchange, entries: Sequence[ObjectEntry | VersionEntry]) -> None:
    """Ask the cloud for the headers that the rows of a served bucket lack. Raises Unavailable."""
    bucket = x.loaded_bucket

    async def outdated_keys() -> AsyncIterator[str]:
        async for entry in in_turns(entries):
            _, row = await x.services.metadata.object(bucket.name, entry.key)
            is_current = row is not None and describes(row, entry) and row.modified == entry.modified
            # As with HeadObject, only a caller who may read the object causes a request to the cloud.
            if not is_current and await may(x, READ_OBJECT, entry.key, row):
                yield entry.key

    async def refresh(key: str) -> None:
        # An object that cannot be read has no details, and must not fail the listing.
        with suppress(AccessRefused, Unsupported):
            await current_row(x.services.objects, bucket, key)

    await for_each(outdated_keys(), refresh)


async def _details(x: Exchange, entry: ObjectEntry | VersionEntry) -> ObjectDetails | None:
    """The details of an entry; ``None`` for a delete marker, or if it was replaced after it was listed."""
    listed_bucket = x.loaded_bucket
    version = (entry.version or NULL_VERSION) if isinstance(entry, VersionEntry) else None
    bucket, record = await x.services.metadata.object(listed_bucket.name, entry.key, version)
    if bucket is None or bucket.id != listed_bucket.id or record is None:
        return None
    if x.services.objects._lists_cloud:  # the dates of a cloud's listing can be more or less precise
        is_listed_state = describes(record, entry)
    else:
        is_listed_state = (record.version, record.etag, record.modified) == (
            entry.version,
            entry.etag,
            entry.modified,
        )
    if not is_listed_state:
        return None
    attributes = record.properties.attributes
    tags = record.properties.tags
    if tags is not None and not await may_read_tags(x, record, listed_bucket, version):
        tags = None
    is_readable = await may_read_headers(x, record, version)
    return ObjectDetails(
        headers=await _headers(x, record) if is_readable else {},
        metadata=with_lower_names(attributes.metadata) if is_readable else {},
        tags="" if tags is None else tags.decode(),
    )


async def _headers(x: Exchange, record: ObjectRecord) -> dict[str, str]:
    attributes = record.properties.attributes
    headers = {name: _as_text(value) for name, value in attributes.headers.items()}
    headers |= encryption_headers(x, attributes.encryption)
    if attributes.storage_class != "STANDARD":
        headers["x-amz-storage-class"] = attributes.storage_class
    if is_locked(x):
        headers |= await lock_headers(x, record)
    return headers


def _as_text(value: str) -> str:
    """Decode a header as UTF-8 if possible. Headers are stored as latin-1, but most clients mean UTF-8."""
    try:
        return value.encode("latin-1").decode()
    except UnicodeError:
        return value


def _xml(elements: Mapping[str, str | Mapping[str, str]]) -> str:
    """Write the elements whose names are valid in XML.

    Clients choose the names of user metadata, and one invalid name would make the page unreadable.
    """
    return "".join(
        f"<{name}>{escape(content) if isinstance(content, str) else _xml(content)}</{name}>"
        for name, content in elements.items()
        if _is_element_name(name)
    )
