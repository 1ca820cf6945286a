"""Brings each listed object of a source into the store, and proves it with ``--verify``."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Collection

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectEntry, ObjectRecord
from bleepstore.metadata.commands import CommitObject
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.objects.current_rows import current_row
from bleepstore.objects.store import CHANGED
from bleepstore.upkeep.findings import is_reachable
from bleepstore.upkeep.known_damage import KnownDamage
from bleepstore.upkeep.store_listing import PAGE
from bleepstore.upkeep.upstream_listing import gateway_of

from bleepstore_transfer.comparing import Comparer, seems_imported
from bleepstore_transfer.copy_records import Copy, CopyRecords, listed_state, state_of, write_of
from bleepstore_transfer.import_sources import Item, Opened, Outdated, Source
from bleepstore_transfer.listed_keys import ListedKeys
from bleepstore_transfer.object_import import Importer
from bleepstore_transfer.run_report import ObjectFault, Report
from bleepstore_transfer.verifying import VerificationFailed

ATTEMPTS = 5
"""How often an object is tried if it keeps changing."""
KEEPS_CHANGING = "it changed each time it was read: run the import again when its writer has stopped"
NOT_RETURNED = "the source lists this object, but does not return it under this key"


class ImportPass(Importer):
    _source: Source

    def __init__(
        self,
        services: Services,
        source: Source,
        report: Report,
        options: Namespace,
        *,
        with_own_rules: Collection[str],
        records: CopyRecords,
        listed: ListedKeys,
    ) -> None:
        super().__init__(services, source, report, options, with_own_rules)
        self._records = records
        self._listed = listed
        self._comparer = Comparer(services, source, report, overwrite=self._overwrite)
        self._begun: set[str] = set()
        self._damage = KnownDamage(services)

    async def prepare(self, bucket: BucketRecord, prefix: str) -> None:
        """Find the finished copies that the store still has. Reading each row would take longer than listing.

        It is only a shortcut: :meth:`import_item` checks all other objects one by one.
        """
        services = self._services
        may_be_stale = self._verify and (gateway_of(services) is not None or self._damage.exists)
        if may_be_stale or services.objects._lists_cloud or not self._records.has(bucket.name):
            return
        if await self._may_be_locked(bucket):
            return
        after = prefix
        while after.startswith(prefix) and (copies := self._records.page(bucket.name, after, PAGE)):
            page = await services.metadata.list_objects(
                bucket.id, prefix=prefix, delimiter="", after=after, limit=PAGE
            )
            tokens = {}
            for entry in page.entries:
                assert isinstance(entry, ObjectEntry)
                copy = copies.get(entry.key)
                if copy is None or copy.may_lack_tags or copy.state != state_of(services, bucket, entry):
                    continue
                if copy.token and copy.is_complete and (copy.is_verified or not self._verify):
                    tokens[entry.key] = copy.token
            self._listed.settle(bucket.name, tokens)
            after = next(reversed(copies))

    async def import_item(self, bucket: BucketRecord | None, item: Item) -> None:
        """Copy an item if the store does not have it. Raises the errors that :meth:`_reporting` passes on.

        ``bucket`` is ``None`` if a dry run has not created it.
        """
        if not self._listed.add(item):
            return
        self._report.progress.objects += 1
        if not is_reachable(self._services.dialect, item.bucket, item.key, self._report):
            return
        if bucket is None:
            self._report.count("to import")
            return
        if bucket.name not in self._begun:
            self._begun.add(bucket.name)
            if await self._source.has_unlisted_locks(bucket.name) is None:
                await self._source.hides_tags(item)  # reports hidden locks, even if no object is read
        described = item.described
        if (described is None or _is_plain(described)) and self._listed.is_settled(item):
            self._count_here(item)
            if self._verify:
                self._report.count_identical(item.size)
            return
        with self._reporting(item):
            await self._import_latest(bucket, item)

    async def _import_latest(self, bucket: BucketRecord, item: Item) -> None:
        """Import an item, or the state that the source has now if it has changed since it was listed."""
        for _ in range(ATTEMPTS):
            try:
                return await self._import(bucket, item)
            except Outdated as error:
                cause = str(error)
            latest = await self._source.find(item.bucket, item.key)
            if latest is not None:
                cause = cause if latest.token == item.token else KEEPS_CHANGING
                item = latest
            elif await self._source.is_listed(item):
                cause = NOT_RETURNED
            else:
                self._listed.remove(item.bucket, item.key)
                self._report.count("deleted during the import")
                return None
        if cause != KEEPS_CHANGING:
            raise ObjectFault(cause)
        self._add_finding("changing", item, cause)
        return None

    async def _import(self, bucket: BucketRecord, item: Item) -> None:
        row = await present_row(self._services, bucket, item.key, asks_storage=self._verify)
        if row is not None:
            try:
                difference = await self._keep_if_same(bucket, row, item)
            except (VerificationFailed, *CHANGED) as error:
                if not self._overwrite or self._dry_run:
                    self._add_finding("damaged", item, f"{error}: --overwrite copies it again")
                    return
                self._report.add_note("replaced", item.bucket, item.key, f"the copy is damaged: {error}")
            else:
                if not difference:
                    return
                if not self._overwrite:
                    self._add_finding("changed", item, f"{difference}: --overwrite replaces it")
                    return
        if not self._dry_run:
            await self._copy_and_record(bucket, item)
        elif self._verify:
            text = "the store lacks this object" if row is None else "the store has a different object"
            self._report.add_note("to import", item.bucket, item.key, text)
        else:
            self._report.count("to import")

    async def _keep_if_same(self, bucket: BucketRecord, row: ObjectRecord, item: Item) -> str:
        """Finish an item that the store already has. If it has another object, return the difference."""
        known = self._records.get(item.bucket, item.key)
        state = state_of(self._services, bucket, row)
        opened = item.described
        if known is not None and known.state == state and await self._is_current(known, item):
            copy = known
        elif known is None and not self._verify and seems_imported(row, item, self._source):
            # This is no proof, so it is not recorded.
            copy = Copy(token="", md5="", state=state, is_complete=True)
        else:
            has_changed = known is not None and known.token != item.token
            async with self._turn(item):
                found = await self._comparer.compare(bucket, row, item, has_changed=has_changed)
            if found.difference:
                return found.difference
            opened = found.opened
            is_same_write = known is not None and known.state == state
            earlier = known if known is not None and is_same_write else Copy("", "", state)
            hides_tags = opened is not None and opened.hides_tags
            copy = earlier._replace(
                token=item.token, md5=found.md5, is_complete=True, may_lack_tags=hides_tags
            )

        # A lock can change at the source without a trace in its listing.
        if opened is None and (not copy.is_complete or await self._may_be_locked(bucket)):
            opened = await self._source.describe(item)
        await self._finish(bucket, row, item, opened, copy, known)
        self._count_here(item)
        return ""

    async def _is_current(self, known: Copy, item: Item) -> bool:
        """Whether the source has nothing new since an item was recorded."""
        if not item.token or known.token != item.token:
            return False
        return not known.may_lack_tags or await self._source.hides_tags(item)

    def _count_here(self, item: Item) -> None:
        self._report.count("here already")
        self._report.progress.spared += item.size

    async def _may_be_locked(self, bucket: BucketRecord) -> bool:
        has_locks = await self._source.has_unlisted_locks(bucket.name)
        return OBJECT_LOCK in bucket.documents if has_locks is None else has_locks

    async def _copy_and_record(self, bucket: BucketRecord, item: Item) -> None:
        async with self._reading(item) as (opened, pieces):
            committed, md5 = await self._put(bucket, item, opened, pieces, None)
        _, row = await self._services.metadata.object(bucket.name, item.key)
        if row is None or row.seq != committed.seq:
            raise Outdated("a client of this store keeps replacing it")
        self._report.count("imported")
        copy = Copy(
            token=item.token,
            md5=md5,
            state=state_of(self._services, bucket, row),
            write=write_of(row.properties, 0 if self._services.objects._lists_cloud else row.seq),
            mount=self._source.mount_of(item.bucket, item.key),
            may_lack_tags=opened.hides_tags,
        )
        try:
            await self._finish(bucket, row, item, opened, copy, None)
        except CHANGED as error:
            raise Outdated(f"its new copy was replaced or lost before it was verified: {error}") from error

    def _before_commit(self, bucket: BucketRecord, item: Item, command: CommitObject) -> None:
        """Record whose copy this is, so that ``--delete`` knows it even if the import is killed now."""
        state = listed_state(bucket, command.etag, item.size, max(item.modified, 0))
        mount = self._source.mount_of(item.bucket, item.key)
        copy = Copy(token="", md5="", state=state, write=write_of(command.properties), mount=mount)
        self._records.put(item.bucket, item.key, copy)

    async def _finish(
        self,
        bucket: BucketRecord,
        row: ObjectRecord,
        item: Item,
        opened: Opened | None,
        copy: Copy,
        recorded: Copy | None,
    ) -> None:
        """Verify a copy, add or report what it lacks, and update its record."""
        if self._verify:
            is_suspect = self._damage.exists and await self._damage.is_suspect(row)
            if is_suspect or not copy.is_verified:
                async with self._turn(item):
                    await self._comparer.check_copy(bucket, row, copy.md5)
                copy = copy._replace(is_verified=True)
            self._report.count_identical(row.size)
        if opened is not None:
            lock_problem = await self._copy_lock(bucket, row, opened.lock, is_copied=bool(copy.write))
            is_complete = self._check_complete(item, *opened.omitted, lock_problem)
            copy = copy._replace(is_complete=is_complete)
            await self._note_released_hold(bucket, row, opened)
        if (copy.token or copy.write) and copy != recorded:
            self._records.put(item.bucket, item.key, copy)

    async def _note_released_hold(self, bucket: BucketRecord, row: ObjectRecord, opened: Opened) -> None:
        if OBJECT_LOCK not in bucket.documents or (opened.lock is not None and opened.lock.hold):
            return
        lock = await self._services.metadata.lock(row)
        if lock is not None and lock.hold:
            text = "the source shows no legal hold, but an import does not release the one in this store"
            self._report.add_note("still held", bucket.name, row.key, text)


def _is_plain(opened: Opened) -> bool:
    """Whether a copy has nothing that it could lack."""
    return opened.lock is None and not opened.omitted


async def present_row(
    services: Services, bucket: BucketRecord, key: str, *, asks_storage: bool
) -> ObjectRecord | None:
    """The row of an object. ``asks_storage``: check that no other program has changed it behind a gateway."""
    objects = services.objects
    row = await current_row(objects, bucket, key)
    if asks_storage and row is not None and not objects._lists_cloud and await objects.is_stale(row):
        return await objects.renew(bucket, row)
    return row
