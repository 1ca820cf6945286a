"""Stores one version of a plugin's source.

A version with an id is written like a replica, so that it keeps its id and its date. :attr:`Replica.imported`
makes it an ordinary version in all other respects.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncGenerator
from contextlib import aclosing, nullcontext
from dataclasses import replace

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Lock, ObjectProperties, Refused
from bleepstore.metadata.commands import Condition, DeleteObject, LockVersion
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.objects.server_body import RunningDigests

from bleepstore_transfer.import_sources import SMALL, Item, Opened
from bleepstore_transfer.object_import import Importer, ItemBody
from bleepstore_transfer.plugin_sources.part_import import PartImport, PartSplitter, checked_etag
from bleepstore_transfer.plugin_sources.source_items import VersionItem, VersionReader
from bleepstore_transfer.plugin_sources.version_plan import substitute_id
from bleepstore_transfer.progress import Progress
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.verifying import VerificationFailed

NEW_ETAG = (
    "the data does not match its ETag {}, and is imported with its MD5: check whether another program has "
    "changed the file or whether it is damaged"
)


def report_version(report: Report, kind: str, item: Item, detail: str) -> None:
    """Add a finding that names the version, if it has an id."""
    if item.version is None:
        report.add_finding(kind, item.bucket, item.key, detail)
    else:
        report.add_finding(
            kind, item.bucket, item.key, f"version {item.version}: {detail}", version=item.version
        )


class VersionWriter(Importer):
    def __init__(self, services: Services, report: Report, options: Namespace) -> None:
        super().__init__(services, VersionReader(), report, options)

    async def is_readable(self, item: VersionItem) -> bool:
        """Read and verify a version without storing it. Report it if that fails."""
        try:
            async with self._large if item.size > SMALL else nullcontext():
                opened, pieces = await self._source.open(item)
                async with aclosing(pieces):
                    await _verify(item, opened, pieces)
        except (ObjectFault, VerificationFailed) as error:
            self._add_finding("unreadable" if isinstance(error, ObjectFault) else "damaged", item, str(error))
            return False
        return True

    async def write(self, bucket: BucketRecord, item: VersionItem) -> bool:
        """Write a version or a delete marker.

        Returns whether it was stored. Raises the errors that end an import.
        """
        services = self._services
        replica = None
        if item.version is not None:
            replica = Replica(
                version=item.version, modified=item.modified, imported=True, follows=item.follows
            )
        if item.marker or (item.original.parts and VERSIONING in bucket.documents):
            await self._record_write_times()
        if not item.marker:
            return await self._copy(bucket, item, replica)
        at = item.modified if replica is None else services.clock()  # it has no other field for a date
        command = DeleteObject(id=services.new_id(), at=at, bucket=bucket.id, key=item.key, replica=replica)
        try:
            await services.objects.remove(bucket, command)
        except Refused as refused:
            self._refused(item, refused)
            return False
        self._report.count("imported")
        return True

    async def add_lock(self, bucket: BucketRecord, item: VersionItem) -> None:
        """Lock a version that was imported before the bucket had object lock. Later changes here are kept."""
        metadata = self._services.metadata
        lock = item.original.lock
        _, row = await metadata.object(bucket.name, item.key, item.version or substitute_id(item))
        if row is None and item.version is None:
            _, row = await metadata.object(bucket.name, item.key, NULL_VERSION)
        if lock is None or row is None:
            return
        is_other_object = item.etag and row.etag != item.etag
        if is_other_object:
            return

        existing = await metadata.lock(row) or Lock()
        changes = []
        if lock.mode is not None and existing == Lock():
            changes.append(Lock(mode=lock.mode, until=lock.until))
        if lock.hold is not None and existing.hold is None:
            changes.append(Lock(hold=lock.hold))
        for change in changes:
            command = LockVersion(
                **self._services.stamp(),
                bucket=bucket.id,
                key=item.key,
                version=row.version,
                seq=row.seq,
                mode=change.mode,
                until=change.until,
                hold=change.hold,
            )
            try:
                await metadata.apply(command)
            except Refused as refused:
                self._add_finding("refused", item, f"its retention or legal hold could not be set: {refused}")

    async def _store(
        self,
        bucket: BucketRecord,
        item: Item,
        opened: Opened,
        pieces: AsyncGenerator[bytes, None],
        replica: Replica | None,
    ) -> None:
        assert isinstance(item, VersionItem)
        try:
            await self._store_verified(bucket, item, opened, pieces, replica)
        except VerificationFailed:
            if not (item.original.is_editable and item.etag):
                raise
            # Another program may have changed the file. Import it again without its ETag, and report that.
            edited = replace(item, etag="", original=replace(item.original, etag="", parts=()))
            opened, pieces = await self._source.open(edited)
            async with aclosing(pieces):
                await self._store_verified(bucket, edited, opened, pieces, replica)
            self._add_finding("new ETag", item, NEW_ETAG.format(item.etag))

    async def _store_verified(
        self,
        bucket: BucketRecord,
        item: VersionItem,
        opened: Opened,
        pieces: AsyncGenerator[bytes, None],
        replica: Replica | None,
    ) -> None:
        if not item.original.parts:
            await super()._store(bucket, item, opened, pieces, replica)
            return
        lock = self._kept_lock(bucket, item, opened.lock)
        properties = ObjectProperties(
            owner=bucket.owner, tags=opened.tags, attributes=opened.attributes, lock=lock
        )
        parts = PartSplitter(pieces, self._report.progress)
        condition = self._condition(bucket, replica)
        await PartImport(self._services, bucket, item).store(parts, properties, replica, condition)

    def _condition(self, bucket: BucketRecord, replica: Replica | None) -> Condition:
        # With versioning, older versions of the source may be current.
        return Condition() if VERSIONING in bucket.documents else super()._condition(bucket, replica)

    def _keeps_age(self, bucket: BucketRecord, replica: Replica | None) -> bool:
        return True  # the whole store moves here, with its rules

    def _add_finding(self, kind: str, item: Item, detail: str) -> None:
        report_version(self._report, kind, item, detail)


async def _verify(item: VersionItem, opened: Opened, pieces: AsyncGenerator[bytes, None]) -> None:
    """Read a version and verify its digests, without storing it. Raises VerificationFailed, ObjectFault."""
    if not item.original.parts:
        async for _ in ItemBody(item, opened, pieces, Progress()):
            pass
        return
    parts = PartSplitter(pieces, Progress())
    md5s = []
    for size in item.original.parts:
        digests = RunningDigests()
        async for piece in parts.part(size):
            await digests.update(piece)
        md5s.append(digests.md5)
    await parts.check_end()
    checked_etag(item, md5s)
