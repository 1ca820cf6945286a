"""ListObjects and ListObjectsV2.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html and API_ListObjects.html
Keys are in the order of their UTF-8 bytes. A common prefix counts as one entry toward ``max-keys``, and the
next page begins after all keys with this prefix. The time for a page depends only on the number of its
entries, because the metadata engine skips the keys of a common prefix.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator
from functools import cache
from itertools import repeat
from typing import Any, TypeVar, cast
from urllib.parse import quote

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import iso_time
from bleepstore.http.rehearsal_hooks import OPTIONAL_ATTRIBUTES, RehearsalHooks
from bleepstore.metadata import Listing, ObjectEntry, VersionEntry
from bleepstore.metadata.columns import ObjectColumns
from bleepstore.s3.documents import document
from bleepstore.s3.listing.paging import (
    at_its_turn,
    is_unreserved,
    make_token,
    name_writer,
    owner_element,
    page_size,
    read_token,
)
from bleepstore.s3.registry import Registry
from bleepstore.xml import Fragment, escape, is_plain
from bleepstore.xml.shapes import CommonPrefix, ListBucketResult, Object

T = TypeVar("T")
Write = Callable[[str], str]
NO_DETAILS = repeat("")
_ONLY_IN_V2 = "only supported in REST.GET.BUCKET with list-type=2"


async def list_objects(x: Exchange) -> Reply:
    """Answer the first version of ListObjects.

    Pages are continued with ``marker``. ``NextMarker`` requires a delimiter.
    """
    _refuse_parameter(x, "start-after", f"startAfter {_ONLY_IN_V2}")
    _refuse_parameter(x, "continuation-token", f"continuation-token {_ONLY_IN_V2}")
    marker = x.query.get("marker", "")
    write = name_writer(x.query)
    page = await requested_page(x, x.services.objects.list_objects, marker)
    has_next_marker = page.truncated and x.query.get("delimiter")
    return document(
        ListBucketResult(
            **page_fields(x, page, write),
            marker=write(marker),
            next_marker=write(last_name(page)) if has_next_marker else None,
            contents=contents(x, page, write, owners=True, details=await _optional_attributes(x, page)),
        )
    )


async def list_objects_v2(x: Exchange) -> Reply:
    """List a page of objects.

    Pages are continued with ``continuation-token``. The first page can begin at ``start-after``.
    """
    _refuse_parameter(x, "marker", "Marker unsupported with REST.GET.BUCKET in list-type=2")
    query = x.query
    write = name_writer(x.query)
    start_after = query.get("start-after")
    token = read_token(query)
    page = await requested_page(
        x, x.services.objects.list_objects, token if token is not None else start_after or ""
    )
    owners = query.get("fetch-owner", "").lower() == "true"
    return document(
        ListBucketResult(
            **page_fields(x, page, write),
            start_after=write(start_after) if start_after else None,
            continuation_token=query.get("continuation-token"),
            next_continuation_token=make_token(last_name(page)) if page.truncated else None,
            key_count=len(page.entries),
            contents=contents(x, page, write, owners=owners, details=await requested_details(x, page)),
        )
    )


def _refuse_parameter(x: Exchange, name: str, message: str) -> None:
    """Refuse a position of the other version, because the client would get the first page again.

    An empty value means the first page. AWS's reply to ``start-after`` is in
    https://github.com/versity/versitygw/issues/2004.
    """
    if x.query.get(name):
        raise S3Error("InvalidArgument", message, ArgumentName=name)


def page_fields(x: Exchange, page: Listing[T], write: Write) -> dict[str, Any]:
    """The common fields of all listings of objects and versions."""
    delimiter = x.query.get("delimiter")
    return {
        "name": x.bucket_name,
        "prefix": write(x.query.get("prefix", "")),
        "max_keys": page_size(x.query),
        "delimiter": write(delimiter) if delimiter else None,
        "is_truncated": page.truncated,
        "encoding_type": x.query.get("encoding-type") or None,
        "common_prefixes": common_prefixes(page, write),
    }


async def requested_page(
    x: Exchange, read: Callable[..., Awaitable[Listing[T]]], after: str | tuple[str, str]
) -> Listing[T]:
    """The page for ``prefix``, ``delimiter`` and ``max-keys``. ``read``: a listing of the object store."""
    limit = page_size(x.query)
    if limit == 0:  # as on AWS, the page is empty and marked as the last
        return Listing(entries=(), truncated=False)
    prefix = x.query.get("prefix", "")
    delimiter = x.query.get("delimiter", "")
    page = await read(x.loaded_bucket, prefix=prefix, delimiter=delimiter, after=after, limit=limit)
    if x.services.objects.is_watched:
        _note_page(x, page, after if isinstance(after, str) else after[0])
    return await at_its_turn(page)


def _note_page(x: Exchange, page: Listing[Any], after: str) -> None:
    """Tell the scans of a served folder that a listing has several pages."""
    if page.truncated or after:
        from bleepstore.interprocess.paged_listings import PagedListings
        from bleepstore.interprocess.shared_memory import SharedMemory

        last = last_name(page) if page.truncated else None
        PagedListings(SharedMemory.of(x.services)).note_page(x.loaded_bucket.id, after, last)


async def requested_details(x: Exchange, page: Listing[ObjectEntry] | Listing[VersionEntry]) -> Iterator[str]:
    """The elements of plugins for each object of a page; ``""`` if the request asks for none."""
    attributes = await _optional_attributes(x, page)
    specs = [spec for spec in x.services.shared[Registry].listings() if x.query.get(spec.name) == "true"]
    # Version 2 does not sign the parameter, so the holder of a presigned URL could have added it.
    if not specs or "AWSAccessKeyId" in x.query:
        return attributes
    from bleepstore.s3.listing.object_details import detail_elements

    return map(str.__add__, await detail_elements(x, page, specs), attributes)


async def _optional_attributes(
    x: Exchange, page: Listing[ObjectEntry] | Listing[VersionEntry]
) -> Iterator[str]:
    if OPTIONAL_ATTRIBUTES not in x.headers or not (
        elements := RehearsalHooks.of(x.services).optional_attributes
    ):
        return NO_DETAILS
    return iter(await elements(x, [entry for entry in page.entries if not isinstance(entry, str)]))


def last_name(page: Listing[ObjectEntry] | Listing[VersionEntry]) -> str:
    """The last key or common prefix, after which the next page begins."""
    last = page.entries[-1]
    return last if isinstance(last, str) else last.key


def common_prefixes(page: Listing[T], write: Write) -> tuple[CommonPrefix, ...]:
    """The common prefixes of a page as XML text. Shapes would take almost as long as reading the page."""
    if isinstance(page.entries, ObjectColumns):
        return ()
    prefixes = [entry for entry in page.entries if isinstance(entry, str)]
    if not prefixes:
        return ()
    needed = page_writer(prefixes, write)
    if needed:
        prefixes = [escape(needed(prefix)) for prefix in prefixes]
    opening = "<CommonPrefixes><Prefix>"
    closing = "</Prefix></CommonPrefixes>"
    text = opening + (closing + opening).join(prefixes) + closing
    return cast(tuple[CommonPrefix, ...], Fragment(text))


def page_writer(names: Iterable[str], write: Write) -> Write | None:
    """The fastest function that writes these names as ``write`` does.

    On most pages it is ``None``, because no name needs encoding or escaping.
    """
    together = "".join(names)
    if is_unreserved(together) or (write is not quote and is_plain(together)):
        return None
    return str if write is not quote and together.isprintable() else write


def contents(
    x: Exchange,
    page: Listing[ObjectEntry],
    write: Write,
    *,
    owners: bool,
    details: Iterator[str] = NO_DETAILS,
) -> tuple[Object, ...]:
    """The objects of a page as XML text.

    Shapes for a thousand objects would take twice as long as the rest of the listing. A test compares this
    text with the output of :func:`bleepstore.xml.write`.
    """
    keys: Iterable[str]
    rows: Iterable[tuple[Any, ...]]
    if isinstance(page.entries, ObjectColumns):
        keys = page.entries.columns[0]
        rows = zip(*page.entries.columns, strict=True)
    else:
        rows = [entry for entry in page.entries if not isinstance(entry, str)]
        keys = [row[0] for row in rows]
    needed = page_writer(keys, write)
    # Many objects on a page have the same values. Each value is formatted once.
    time = cache(_time)
    checksum = cache(checksum_elements)
    owner = cache(owner_writer(x, owners=owners))
    written = [
        f"<Contents><Key>{escape(needed(key)) if needed else key}</Key>"
        f"<LastModified>{time(modified // 1000)}</LastModified><ETag>&quot;{etag}&quot;</ETag>"
        f"{checksum(algorithm, kind)}<Size>{size}</Size><StorageClass>{storage_class}</StorageClass>"
        f"{owner(owner_id)}{next(details)}</Contents>"
        for key, size, etag, modified, owner_id, _, storage_class, algorithm, kind in rows
    ]
    return cast(tuple[Object, ...], Fragment("".join(written)))


def _time(second: int) -> str:
    return iso_time(second * 1000)


def checksum_elements(algorithm: str | None, kind: str | None) -> str:
    """The XML elements about a checksum, or ``""``."""
    if algorithm is None:
        return ""
    return f"<ChecksumAlgorithm>{algorithm}</ChecksumAlgorithm><ChecksumType>{kind}</ChecksumType>"


def owner_writer(x: Exchange, *, owners: bool) -> Callable[[str], str]:
    """A function that converts a canonical id to an Owner element, or without ``owners`` to ``""``."""
    if not owners:
        return lambda _: ""

    def write(canonical_id: str) -> str:
        owner = owner_element(x, canonical_id)
        name = (
            "" if owner.display_name is None else f"<DisplayName>{escape(owner.display_name)}</DisplayName>"
        )
        return f"<Owner><ID>{escape(canonical_id)}</ID>{name}</Owner>"

    return write
