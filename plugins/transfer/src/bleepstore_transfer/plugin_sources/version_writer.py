"""Stores one version of a plugin's source.

A version with an id is written like a replica, so that it keeps its id and its date. :attr:`Replica.imported`
makes it an ordinary version in all other respects.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Lock, ObjectProperties, ObjectRecord, Refused
from bleepstore.metadata.commands import Condition, DeleteObject
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.objects.server_body import MD5, RunningDigests
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG

from bleepstore_transfer.comparing import OTHER_BYTES, OTHER_METADATA, ByteComparer, has_same_metadata
from bleepstore_transfer.import_pass import present_row
from bleepstore_transfer.import_sources import Item, Opened
from bleepstore_transfer.object_import import Importer, ItemBody
from bleepstore_transfer.plugin_sources.part_import import PartImport, PartSplitter, checked_etag
from bleepstore_transfer.plugin_sources.source_items import VersionItem, VersionReader, describe
from bleepstore_transfer.plugin_sources.version_plan import Decision, VersionPlan
from bleepstore_transfer.progress import Progress
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.verifying import VerificationFailed

NEW_ETAG = (
    "the data does not match its ETag {}, and is imported with its MD5: check whether another program has "
    "changed the file or whether it is damaged"
)
DELETED_HERE = "it was deleted in this store"
HIDDEN = "it is the current version at the source, but the store has a newer version or delete marker"


def report_version(report: Report, kind: str, item: Item, detail: str) -> None:
    report.add_version_finding(kind, item.bucket, item.key, item.version, detail)


class VersionWriter(Importer):
    def __init__(self, services: Services, report: Report, options: Namespace) -> None:
        super().__init__(services, VersionReader(), report, options)
        self._comparer = ByteComparer(services, self._source, report)

    async def decide(
        self, bucket: BucketRecord, items: Sequence[VersionItem], *, keeps_null: bool
    ) -> list[Decision] | None:
        """See :meth:`VersionPlan.decide`. ``None``: the comparison has failed, which is reported."""
        plan = VersionPlan(
            services=self._services,
            bucket=bucket,
            compare=partial(self._difference, bucket),
            overwrite=self._overwrite,
            keeps_null=keeps_null,
            asks_storage=self._verify,
        )
        with self._reporting(replace(items[0], version=None), is_probe=False):
            return await plan.decide(items)
        return None

    async def _difference(self, bucket: BucketRecord, row: ObjectRecord, item: VersionItem) -> str:
        original = item.original
        if row.size != item.size:
            return OTHER_BYTES
        if not self._verify and _seems_imported(row, item):
            return ""
        opened = describe(original)
        etag = "" if original.is_editable else item.etag  # it may be older than the bytes
        async with self._turn(item):
            if not await self._comparer.has_same_bytes(bucket, row, item, etag):
                return OTHER_BYTES
        return "" if has_same_metadata(row, opened) else OTHER_METADATA

    async def is_readable(self, item: VersionItem) -> bool:
        """Read and verify a version without storing it. Report it if that fails."""
        try:
            async with self._reading(item) as (opened, pieces):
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

    async def check(
        self, bucket: BucketRecord, item: VersionItem, row: ObjectRecord | None, *, is_newest: bool
    ) -> None:
        """Report what the copy of an object lacks, and verify it. ``row`` is ``None`` for a new copy."""
        if item.original.problem:  # it was imported over S3
            return
        with self._reporting(item, is_probe=False):
            self._check_complete(item, *describe(item.original).omitted)
            if self._verify:
                await self._verify_copy(bucket, item, row, is_newest=is_newest)

    async def _verify_copy(
        self, bucket: BucketRecord, item: VersionItem, row: ObjectRecord | None, *, is_newest: bool
    ) -> None:
        services = self._services
        difference = ""
        if row is None:
            version = (item.version or NULL_VERSION) if VERSIONING in bucket.documents else None
            _, row = await services.metadata.object(bucket.name, item.key, version)
            difference = DELETED_HERE if row is None else await self._difference(bucket, row, item)
        if row is None or difference:
            self._add_finding("changed", item, difference)
            return
        async with self._turn(item):
            await self._comparer.check_copy(bucket, row, "")
        self._report.count_identical(row.size)
        if is_newest and VERSIONING in bucket.documents:
            current = await present_row(services, bucket, item.key, asks_storage=False)
            if current is None or current.seq != row.seq:
                self._add_finding("changed", item, HIDDEN)

    async def add_lock(self, bucket: BucketRecord, item: VersionItem, row: ObjectRecord) -> None:
        """Give a copy the retention and the legal hold of its source, or report that it lacks them."""
        with self._reporting(item, is_probe=False):
            self._check_complete(item, await self._copy_lock(bucket, row, item.original.lock))

    def _may_strengthen(self, existing: Lock, missing: Lock) -> bool:
        # Changes in this store are kept. A killed import may have set only the retention.
        return existing == Lock() or (missing.mode is None and existing.hold is None)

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
        lock = self._kept_lock(bucket, opened.lock)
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


def _seems_imported(row: ObjectRecord, item: VersionItem) -> bool:
    """Whether an object of the same size is a copy, as far as that shows without reading it."""
    has_same_date = row.modified == item.modified
    if not (MD5.fullmatch(item.etag) or MULTIPART_ETAG.fullmatch(item.etag)):
        return has_same_date
    # Another date can mean new metadata, or an edited file. An unreadable version shows neither.
    return row.etag == item.etag and (has_same_date or bool(item.original.problem))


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
