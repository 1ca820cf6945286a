"""``bleepstore import --replica``: adds the versions and delete markers of another server as replicas.

Clients may write to both servers, and this one may replicate to the other. Replicas are sorted by their
dates and are not replicated, and ``replica_plan`` leaves out the copies that this server has sent.
"""

from __future__ import annotations

import asyncio
from argparse import Namespace
from collections.abc import AsyncIterator, Sequence
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Lock, Refused
from bleepstore.metadata.commands import DeleteObject, PutBucketDocument
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.replication import IMPORTED, KeyHistory, Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import is_reachable
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.parallel_work import for_each

from bleepstore_transfer import replica_plan
from bleepstore_transfer.command_runner import counting
from bleepstore_transfer.import_sources import Item
from bleepstore_transfer.object_import import Importer
from bleepstore_transfer.replica_plan import NEW, NO_HISTORY, SUPERSEDED, Step
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import BucketPrefix, Endpoint
from bleepstore_transfer.verifying import verify_stored
from bleepstore_transfer.version_source import VersionSource

ENABLED = b"Enabled"
SEND_TIMEOUT = 5.0
"""Seconds that a key waits until the server has sent its queued versions. After one timeout, no key waits."""
POLL_INTERVAL = 0.05
POSTPONED = (
    "this server has not replicated all its own versions of the key yet: "
    "import again when `bleepstore replication status` shows none"
)


def check_store(services: Services) -> None:
    """Check that the store can have replicas. Raises CommandFailed."""
    if not services.objects.keeps_versions:
        raise CommandFailed("--replica needs versioning, which a gateway does not support: import without it")
    if services.metadata.replication is None:
        raise CommandFailed("--replica needs replication, which the metadata engine does not support")


async def import_replicas(
    options: Namespace, place: BucketPrefix, services: Services, report: Report
) -> None:
    """Import the versions of another server as replicas.

    Raises CommandFailed, and the errors that end an import.
    """
    source = VersionSource(Endpoint(options), place, options.into, report)
    importer = ReplicaImporter(services, source, report, options)
    names = [name async for name in source.buckets(options.bucket)]
    for name in names:  # before anything is changed
        await _check_versioning(services, await services.metadata.bucket(name))
    if not options.prefix:
        for name in names:
            await importer.bucket(name)

    async def sizes(silent: Report) -> AsyncIterator[int]:
        counted = VersionSource(Endpoint(options), place, options.into, silent)
        async for item in counted.items(options.bucket, options.prefix):
            yield item.size * (2 if options.verify else 1)

    async with counting(report, sizes):
        await for_each(
            source.histories(options.bucket, options.prefix), importer.import_key, at_once=source.at_once
        )


async def _check_versioning(services: Services, bucket: BucketRecord | None) -> None:
    if bucket is not None and await services.metadata.bucket_document(bucket.id, VERSIONING) != ENABLED:
        raise CommandFailed(
            f"--replica needs versioning in the bucket {bucket.name} of this store: aws s3api "
            f"put-bucket-versioning --bucket {bucket.name} --versioning-configuration Status=Enabled"
        )


class ReplicaImporter(Importer):
    _source: VersionSource

    def __init__(self, services: Services, source: VersionSource, report: Report, options: Namespace) -> None:
        super().__init__(services, source, report, options)
        self._buckets: dict[str, BucketRecord | None] = {}
        self._unlocked: set[str] = set()
        """The buckets that were reported because they cannot keep locks."""
        self._timeout = SEND_TIMEOUT

    async def bucket(self, name: str) -> BucketRecord | None:
        """Find or create a bucket, and record the time of the import in it. Raises CommandFailed."""
        services = self._services
        if name not in self._buckets:
            try:
                bucket = await find_bucket(
                    services, name, make=not self._dry_run, documents={VERSIONING: ENABLED}
                )
                await _check_versioning(services, bucket)
                if bucket is not None and not self._dry_run:
                    now = services.clock()
                    await services.metadata.apply(
                        PutBucketDocument(
                            id=services.new_id(), at=now, bucket=bucket.id, name=IMPORTED, body=b"%d" % now
                        )
                    )
            except Refused as refused:
                raise CommandFailed(f"the bucket {name} cannot store replicas: {refused}") from refused
            self._buckets[name] = bucket
        return self._buckets[name]

    async def import_key(self, items: Sequence[Item]) -> None:
        """Add the versions of a key that this store lacks, the oldest first."""
        bucket = await self.bucket(items[0].bucket)
        report = self._report
        report.progress.objects += len(items)
        if not is_reachable(self._services.dialect, items[0].bucket, items[0].key, report):
            return
        try:
            steps = await self._plan(bucket, items)
        except ObjectFault as error:
            if not error.answered:
                self._outside.failed(error)
            self._add_finding("unreadable", items[0], str(error))
            return
        if steps is None:
            self._add_finding("postponed", items[0], POSTPONED)
            return
        for item, kind, replica, existing in steps:
            if kind == SUPERSEDED:
                text = "a delete marker is skipped because the source has a newer version from this store"
                report.add_note(kind, item.bucket, item.key, text)
            elif replica is None or bucket is None or self._dry_run:
                report.count(kind)
                report.progress.spared += item.size
            elif item.marker:
                await self._add_marker(bucket, item, replica)
            elif await self._copy(bucket, item, replica):
                await self._verify_version(bucket, item, replica.version)
            if bucket is not None and existing is not None:
                await self._verify_version(bucket, item, existing)

    async def _plan(self, bucket: BucketRecord | None, items: Sequence[Item]) -> list[Step] | None:
        """Plan the steps for the versions of a key.

        Returns ``None`` if an item may be a copy from this server that the ledger does not have yet.
        """
        history = await self._history(bucket, items[0].key)
        steps = replica_plan.plan(items, history, {})
        if not any(step.kind == NEW for step in steps):
            return steps
        # Versions that are queued later cannot be among the items, which were listed before.
        unsent = history.unsent
        end = monotonic() + self._timeout
        while unsent & history.unsent:
            if monotonic() >= end:
                self._timeout = 0.0
                return None
            await asyncio.sleep(POLL_INTERVAL)
            history = await self._history(bucket, items[0].key)
        originals = {}
        if replica_plan.may_have_copies(history):
            for item, kind, *_ in replica_plan.plan(items, history, {}):
                if kind == NEW and not item.marker:
                    originals[item] = await self._source.original(item)
        return replica_plan.plan(items, history, originals)

    async def _history(self, bucket: BucketRecord | None, key: str) -> KeyHistory:
        reads = self._services.metadata.replication
        return NO_HISTORY if bucket is None or reads is None else await reads.key_history(bucket.id, key)

    async def _add_marker(self, bucket: BucketRecord, item: Item, replica: Replica) -> None:
        await self._record_write_times()
        services = self._services
        command = DeleteObject(**services.stamp(), bucket=bucket.id, key=item.key, replica=replica)
        try:
            await services.objects.remove(bucket, command)
        except Refused as refused:
            self._refused(item, refused)
        else:
            self._report.count("imported")

    async def _verify_version(self, bucket: BucketRecord, item: Item, version: str) -> None:
        if self._verify and not item.marker:
            await verify_stored(self._services, bucket, item.key, self._report, version)

    def _kept_lock(self, bucket: BucketRecord, item: Item, lock: Lock | None) -> Lock | None:
        if OBJECT_LOCK in bucket.documents:
            return lock
        if lock is not None and bucket.name not in self._unlocked:
            self._unlocked.add(bucket.name)
            text = "the destination bucket has no object lock, so its versions lose retention and legal hold"
            self._report.add_note("without locks", bucket.name, "", text)
        return None
