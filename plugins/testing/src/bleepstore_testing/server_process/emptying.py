"""A plugin of the test server: ``DELETE /BUCKET?with-objects`` deletes a bucket together with its content.

This includes older versions, delete markers, versions with an object lock, and snapshots. Only the test
server loads this plugin. It passes on a request that may be about a snapshot or a fork.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress

from bleepstore.exchange import Exchange, ExchangeWrapper, Handler, Reply, Services
from bleepstore.metadata import AgedVersion, BucketRecord, Reason, Refused
from bleepstore.metadata.bucket_copies import COPY_OF, DropBucket
from bleepstore.metadata.commands import DeleteObject, LockVersion
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.plugin import API_VERSION, Context, hookimpl
from bleepstore.s3.other_servers.foreign_requests import may_be_foreign
from bleepstore.upkeep.bucket_copying import copy_rows, drop_rows

from bleepstore_testing.server.server import WITH_OBJECTS

PAGE = 100
ATTEMPTS = 100
"""Writes can end while a bucket is emptied, such as those that a hold kept until the end of the test."""
AFTER_ALL_LOCKS = 1 << 60
"""A time in milliseconds at which every retention has ended."""


class EmptyingPlugin:
    """Empties a bucket before DeleteBucket if the request has the parameter ``with-objects``."""

    name = "emptying"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        """Return the wrapper that empties buckets."""
        return (_delete,)


async def _delete(x: Exchange, handler: Handler) -> Reply:
    if x.operation.name != "DeleteBucket" or WITH_OBJECTS not in x.query:
        return await handler(x)
    x.query = {name: value for name, value in x.query.items() if name != WITH_OBJECTS}
    if may_be_foreign(x):
        return await handler(x)
    attempts = ATTEMPTS
    while True:
        if await drop_copies(x.services, x.loaded_bucket):
            return Reply(status=204)
        await empty(x.services, x.loaded_bucket)
        try:
            return await handler(x)
        except Refused as refused:
            attempts -= 1
            if refused.reason is not Reason.BUCKET_NOT_EMPTY or not attempts:
                raise


async def drop_copies(services: Services, bucket: BucketRecord) -> bool:
    """Delete the snapshots of a bucket, and the bucket if it is a fork. Returns whether it is deleted.

    Forks of the bucket that are still being copied are finished first.
    """
    reads = services.metadata.copy_reads
    if reads is None:
        return False
    for copy in await reads.unfinished():
        if copy.state == "copying" and copy.origin.source == bucket.name:
            with suppress(Refused):  # another request has dropped it
                await copy_rows(services, copy.bucket.id)
    for snapshot in await reads.snapshots(bucket):
        await _drop(services, snapshot.bucket)
    return COPY_OF in bucket.documents and await _drop(services, bucket)


async def _drop(services: Services, bucket: BucketRecord) -> bool:
    try:
        await services.metadata.apply(DropBucket(**services.stamp(), target=bucket.id))
    except Refused:  # a fork with object lock or replication is emptied like any other bucket
        return False
    await drop_rows(services, bucket.id)
    return True


async def empty(services: Services, bucket: BucketRecord) -> None:
    """Delete all versions of all objects. DeleteBucket removes unfinished uploads itself."""
    first = ("", 0)
    while page := await services.metadata.aged_versions(bucket.id, prefix="", after=first, limit=PAGE):
        await asyncio.gather(*(_remove(services, bucket, version) for version in page))


async def _remove(services: Services, bucket: BucketRecord, row: AgedVersion) -> None:
    at = services.clock()
    if OBJECT_LOCK in bucket.documents:
        at = AFTER_ALL_LOCKS
        if not row.marker:
            release = LockVersion(
                id=services.new_id(),
                at=at,
                bucket=bucket.id,
                key=row.key,
                version=row.version,
                seq=row.seq,
                hold=False,
            )
            await services.metadata.apply(release)
    version = row.version or "null"
    command = DeleteObject(id=services.new_id(), at=at, bucket=bucket.id, key=row.key, version=version)
    await services.objects.remove(bucket, command)


plugin = EmptyingPlugin()
