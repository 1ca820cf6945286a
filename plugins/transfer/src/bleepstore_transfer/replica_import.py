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
from bleepstore.metadata import BucketRecord, Lock, ObjectRecord, Refused
from bleepstore.metadata.commands import DeleteObject, PutBucketDocument
from bleepstore.metadata.replication import IMPORTED, KeyHistory, Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.terminal import CommandFailed
from bleepstore.upkeep.findings import is_reachable
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.parallel_work import for_each

from bleepstore_transfer import replica_plan
from bleepstore_transfer.command_runner import counting
from bleepstore_transfer.comparing import OTHER_VERSION, ByteComparer
from bleepstore_transfer.copied_locks import in_force, locking_buckets
from bleepstore_transfer.copy_records import Copy, CopyRecords, open_records
from bleepstore_transfer.import_pass import ATTEMPTS, KEEPS_CHANGING, NOT_RETURNED
from bleepstore_transfer.import_sources import Item, Opened, Outdated
from bleepstore_transfer.object_import import Importer
from bleepstore_transfer.replica_plan import NEW, NO_HISTORY, SUPERSEDED, Step
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.s3_endpoint import BucketPrefix, endpoint_of
from bleepstore_transfer.version_source import VersionSource

ENABLED = b"Enabled"
SEND_TIMEOUT = 5.0
"""Seconds that a key waits until the server has sent its queued versions. After one timeout, no key waits."""
POLL_INTERVAL = 0.05
POSTPONED = (
    "this server has not replicated all its own versions of the key yet: "
    "import again when `bleepstore replication status` shows none"
)
INCOMPLETE_COPY = Copy(token="", md5="", state="", is_complete=False)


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
    source = VersionSource(endpoint_of(options), place, options.into, report)
    names = [name async for name in source.buckets(options.bucket)]
    for name in names:  # before anything is changed
        await _check_versioning(services, await services.metadata.bucket(name))

    source.locking_buckets = await locking_buckets(services)
    source.needs_certainty = options.verify

    async def sizes(silent: Report) -> AsyncIterator[int]:
        counted = VersionSource(endpoint_of(options), place, options.into, silent)
        async for item in counted.items(options.bucket, options.prefix):
            yield item.size * (2 if options.verify else 1)

    def origin_of(bucket: str) -> str:
        return f"versions of {source.origin_of(bucket)}"  # --delete must not take them for its copies

    with open_records(services.directory, origin_of, dry_run=options.dry_run) as records:
        importer = ReplicaImporter(services, source, report, options, records)
        if not options.prefix:
            for name in names:
                await importer.bucket(name)
        async with counting(report, sizes):
            histories = source.histories(options.bucket, options.prefix)
            await for_each(histories, importer.import_key, at_once=source.at_once)


async def _check_versioning(services: Services, bucket: BucketRecord | None) -> None:
    if bucket is not None and await services.metadata.bucket_document(bucket.id, VERSIONING) != ENABLED:
        raise CommandFailed(
            f"--replica needs versioning in the bucket {bucket.name} of this store: aws s3api "
            f"put-bucket-versioning --bucket {bucket.name} --versioning-configuration Status=Enabled"
        )


class ReplicaImporter(Importer):
    _source: VersionSource

    def __init__(
        self,
        services: Services,
        source: VersionSource,
        report: Report,
        options: Namespace,
        records: CopyRecords,
    ) -> None:
        super().__init__(services, source, report, options)
        self._buckets: dict[str, BucketRecord | None] = {}
        self._comparer = ByteComparer(services, source, report)
        self._incomplete = records
        """The versions whose copies may lack something. Their listing does not show that to a later run."""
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
            await self._import_latest(bucket, items)
        except ObjectFault as error:
            if not error.answered:
                self._outside.failed(error)
            report.add_finding("unreadable", items[0].bucket, items[0].key, str(error))

    async def _import_latest(self, bucket: BucketRecord | None, items: Sequence[Item]) -> None:
        """Import the versions of a key, and list them again if the source deletes or replaces one."""
        first = items[0]
        done: set[Item] = set()
        for _ in range(ATTEMPTS + len(items)):
            if not items or await self._import_versions(bucket, items, done):
                return
            # New ids are left to the next run, so that a busy key does not hold up this one.
            ids = {item.version for item in items}
            latest = [item for item in await self._source.history_of(first) if item.version in ids]
            unfinished = {item.version for item in items if item not in done}
            if deleted := unfinished - {item.version for item in latest}:
                self._report.count("deleted during the import", len(deleted))
            items = latest
        self._report.add_finding("changing", first.bucket, first.key, KEEPS_CHANGING)

    async def _import_versions(
        self, bucket: BucketRecord | None, items: Sequence[Item], done: set[Item]
    ) -> bool:
        """Import the items that are not ``done``, and add them to it. Returns false if one is outdated."""
        try:
            steps = await self._plan(bucket, items)
        except Outdated:
            if set(items) <= set(await self._source.history_of(items[0])):
                raise
            return False
        if steps is None:
            self._report.add_finding("postponed", items[0].bucket, items[0].key, POSTPONED)
            return True
        for step in steps:
            if step.item in done:
                continue
            with self._reporting(step.item, is_probe=step.kind == NEW or self._verify):
                try:
                    await self._carry_out(bucket, step)
                except Outdated as error:
                    if step.item not in await self._source.history_of(step.item):
                        return False
                    raise ObjectFault(f"{NOT_RETURNED}: {error}") from error
            done.add(step.item)
        return True

    async def _carry_out(self, bucket: BucketRecord | None, step: Step) -> None:
        item, kind, replica, existing = step
        report = self._report
        if kind == SUPERSEDED:
            text = "a delete marker is skipped because the source has a newer version from this store"
            report.add_note(kind, item.bucket, item.key, text)
        elif replica is None or bucket is None or self._dry_run:
            if bucket is not None and existing is not None and await self._must_describe(item):
                await self._finish(bucket, item, existing, await self._source.describe(item))
            report.count(kind)
            report.progress.spared += item.size
        elif item.marker:
            await self._add_marker(bucket, item, replica)
        else:
            await self._add_version(bucket, item, replica)

    async def _must_describe(self, item: Item) -> bool:
        """Whether a version that the store already has needs a request to the source."""
        if item.marker:
            return False
        if self._verify or self._incomplete.get(item.bucket, _record_key(item)) is not None:
            return True
        return await self._source.has_unlisted_locks(item.bucket) is not False

    async def _add_version(self, bucket: BucketRecord, item: Item, replica: Replica) -> None:
        async with self._reading(item) as (opened, pieces):
            may_be_incomplete = opened.omitted or in_force(opened.lock, self._services.clock())
            if may_be_incomplete:  # record it first, because the import may be killed
                self._incomplete.put(item.bucket, _record_key(item), INCOMPLETE_COPY)
            await self._store(bucket, item, opened, pieces, replica)
        self._report.count("imported")
        if may_be_incomplete or self._verify:
            await self._finish(bucket, item, replica.version, opened)

    async def _finish(self, bucket: BucketRecord, item: Item, version: str, opened: Opened) -> None:
        """Verify the copy of a version, and add or report what it lacks."""
        _, row = await self._services.metadata.object(bucket.name, item.key, version)
        if row is None:  # a client has just deleted it
            return
        if self._verify and not await self._is_identical(bucket, row, item, opened):
            self._add_finding("changed", item, OTHER_VERSION)
            return
        is_complete = self._check_complete(
            item, *opened.omitted, await self._copy_lock(bucket, row, opened.lock)
        )
        if not is_complete:
            self._incomplete.put(item.bucket, _record_key(item), INCOMPLETE_COPY)
        elif not self._dry_run:
            self._incomplete.remove(item.bucket, _record_key(item))

    async def _is_identical(
        self, bucket: BucketRecord, row: ObjectRecord, item: Item, opened: Opened
    ) -> bool:
        async with self._turn(item):
            await self._comparer.check_copy(bucket, row, "")
            return await self._comparer.has_same_bytes(bucket, row, item, opened.etag)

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

    def _may_strengthen(self, existing: Lock, missing: Lock) -> bool:
        return True  # a replica follows its original, and --overwrite is not available

    def _add_finding(self, kind: str, item: Item, detail: str) -> None:
        self._report.add_version_finding(kind, item.bucket, item.key, item.version, detail)


def _record_key(item: Item) -> str:
    return f"{replica_plan.imported_id(item)} {item.key}"
