"""The background task that slowly removes the stale rows of a served cloud bucket.

No reply depends on it, because requests ask the cloud. But a stale row takes space, and its ACL and tags
would return if another program stored the same bytes again, long after it had deleted them.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import cast

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, ObjectEntry
from bleepstore.objects.gateway.bucket_objects import BucketObjects
from bleepstore.objects.gateway.engines import blob_of
from bleepstore.storage import StorageFault, Unavailable
from bleepstore.storage.native import UpstreamObject

INTERVAL = 30.0
"""Seconds between two steps, each of which sends one list request."""
PAGE = 1000

log = logging.getLogger("bleepstore.scan")


async def prune_rows(services: Services) -> None:
    objects = cast("BucketObjects", services.objects)
    after = ""
    while True:
        await asyncio.sleep(INTERVAL)
        if not objects.is_read_only:
            # This rewrites a deleted marker even if no client writes. Writes report a lost one.
            with contextlib.suppress(StorageFault):
                await objects.gateway.marker.confirm()
        bucket = await services.metadata.bucket(objects.cloud.as_bucket or "")
        assert bucket is not None
        try:
            after = await _step(objects, bucket, after)
        except StorageFault as fault:  # the health check reports a cloud that fails
            log.debug("cannot look for stale metadata now: %s", fault)


async def _step(objects: BucketObjects, bucket: BucketRecord, after: str) -> str:
    """Check the rows that one page of the cloud covers. Returns where the next step begins."""
    rows = await objects.metadata.list_objects(bucket.id, prefix="", delimiter="", after=after, limit=PAGE)
    keys = [entry.key for entry in rows.entries if isinstance(entry, ObjectEntry)]
    if not keys:
        return ""

    # Most objects have no row, so the page begins at the first row. A service may omit that name itself.
    start = objects.cloud.accepted_start(keys[0])
    page = await objects.cloud.read_page("", start, None, PAGE, by_folder=False)
    listed = dict(page.objects)
    end = max([keys[0], *listed])
    covered = [key for key in keys if page.marker is None or key <= end]
    for key in covered:
        await _check_row(objects, bucket, key, listed.get(key))
    return covered[-1] if rows.truncated or covered != keys else ""


async def _check_row(
    objects: BucketObjects, bucket: BucketRecord, key: str, listed: UpstreamObject | None
) -> None:
    try:
        _, row = await objects.metadata.object(bucket.name, key)
        if row is not None and (listed is None or not objects.cloud.is_at(blob_of(row), listed)):
            await objects.renew(bucket, row)  # it asks the cloud again, so a wrong listing deletes no row
    except (StorageFault, MetadataDamaged) as fault:
        log.debug("cannot check the metadata of %s: %s", key, fault)
        if isinstance(fault, Unavailable):
            await asyncio.sleep(INTERVAL)  # the cloud may be down, or only this object may fail
