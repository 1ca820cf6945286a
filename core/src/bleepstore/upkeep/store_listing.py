"""Lists all buckets and objects, independent of their owners, and reads them page by page."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from functools import partial

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Listing, MetadataDamaged, ObjectEntry, VersionEntry
from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.hidden_buckets import hidden_buckets
from bleepstore.metadata.version_ids import VERSIONING, place_id

PAGE = 1000


async def all_buckets(services: Services, only: Collection[str] = ()) -> AsyncIterator[BucketRecord]:
    """Yield the buckets in the order of their names. ``only``: names of buckets, or empty for all."""
    after = ""
    while True:
        page = await services.metadata.all_buckets(after=after, limit=PAGE)
        for bucket in page.entries:
            assert isinstance(bucket, BucketRecord)
            after = bucket.name
            if not only or bucket.name in only:
                yield bucket
        if not page.truncated:
            return


async def readable_buckets(services: Services) -> AsyncIterator[BucketRecord]:
    """Yield :func:`all_buckets` for background tasks. The listing continues after a damaged row."""
    after = ""
    read = getattr(services.metadata, "intact_buckets", None)
    try:
        async for bucket in all_buckets(services):
            after = bucket.name
            yield bucket
    except (MetadataDamaged, TypeError, AttributeError):  # a damaged value can have any type
        if read is None:
            raise
        while page := await read(after=after, limit=PAGE):
            after = page[-1].name
            for bucket in page:
                if HIDDEN not in bucket.name:
                    yield bucket


async def open_and_hidden_buckets(services: Services) -> AsyncIterator[BucketRecord]:
    """Yield :func:`all_buckets` and the hidden ones together, in the order of their names."""
    hidden = hidden_buckets(services.metadata)
    waiting = await anext(hidden, None)
    async for bucket in all_buckets(services):
        while waiting is not None and waiting.name < bucket.name:
            yield waiting
            waiting = await anext(hidden, None)
        yield bucket
    while waiting is not None:
        yield waiting
        waiting = await anext(hidden, None)


def all_objects(services: Services, bucket: BucketRecord, *, prefix: str = "") -> AsyncIterator[ObjectEntry]:
    """Yield the objects with this prefix that clients see, in byte order. Raises StorageFault."""
    return _entries(partial(services.objects.list_objects, bucket), prefix)


def all_rows(services: Services, bucket: BucketRecord, *, prefix: str = "") -> AsyncIterator[ObjectEntry]:
    """Yield the objects with this prefix that have a row. In a served bucket, most have none."""
    return _entries(partial(services.metadata.list_objects, bucket.id), prefix)


async def _entries(
    list_page: Callable[..., Awaitable[Listing[ObjectEntry]]], prefix: str
) -> AsyncIterator[ObjectEntry]:
    after = ""
    while True:
        page = await list_page(prefix=prefix, delimiter="", after=after, limit=PAGE)
        for entry in page.entries:
            assert isinstance(entry, ObjectEntry)
            after = entry.key
            yield entry
        if not page.truncated:
            return


async def all_versions(
    services: Services, bucket: BucketRecord, *, prefix: str = ""
) -> AsyncIterator[VersionEntry]:
    """Yield the versions of objects with this prefix, without delete markers."""
    after = ("", "")
    while True:
        page = await services.objects.list_versions(
            bucket, prefix=prefix, delimiter="", after=after, limit=PAGE
        )
        for entry in page.entries:
            assert isinstance(entry, VersionEntry)
            after = entry.key, place_id(entry.seq)
            if not entry.marker:
                yield entry
        if not page.truncated:
            return


async def older_versions(services: Services, bucket: BucketRecord, *, prefix: str = "") -> int:
    """Count the versions of objects that are not the latest. Delete markers do not count."""
    older = 0
    if VERSIONING in bucket.documents:
        async for entry in all_versions(services, bucket, prefix=prefix):
            older += not entry.is_latest
    return older
