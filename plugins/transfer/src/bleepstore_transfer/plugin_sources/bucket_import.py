"""Adds the versions of one bucket of a plugin's source, in their order.

The store accepts a version with an id only while versioning is enabled, and a version ``null`` only while it
is not. So a bucket with both kinds is read up to three times:

1. versions below the version ``null`` of their key, and all versions of other keys;
2. the versions ``null``, with versioning suspended;
3. the versions above them.

Object lock forbids the second pass, so it is enabled afterwards, and a further pass sets the locks.

While a server runs, versioning must stay enabled for its clients. The versions ``null`` then get ids, and one
pass is enough.
"""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Awaitable, Callable, Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial

from bleepstore.exchange import Services
from bleepstore.imports import ImportSource, SourceKey
from bleepstore.metadata import Refused
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.name_rules import stored_key
from bleepstore.upkeep.findings import UNREACHABLE, is_key
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import all_objects

from bleepstore_transfer.copied_locks import in_force
from bleepstore_transfer.extra_objects import ABSENT
from bleepstore_transfer.import_sources import Item
from bleepstore_transfer.listed_keys import ListedKeys
from bleepstore_transfer.plugin_sources.bucket_state import ENABLED, SUSPENDED, BucketState
from bleepstore_transfer.plugin_sources.source_items import (
    VersionItem,
    describe,
    items_of,
    key_problem,
    source_keys,
)
from bleepstore_transfer.plugin_sources.version_plan import CHANGED, Decision, has_versions
from bleepstore_transfer.plugin_sources.version_writer import DELETED_HERE, VersionWriter, report_version
from bleepstore_transfer.replica_plan import DELETED, HERE, NEW
from bleepstore_transfer.run_report import ObjectFault, Report

AT_ONCE = 32
"""Keys that are imported in parallel."""
PASSES = BELOW_NULL, NULL, ABOVE_NULL = range(3)
HELD_BACK = "older versions of the key are not imported, because one of them would become the current version"
OUTDATED = "an older version of the key is the current version here, until the newest one is imported"
NEW_IDS = "its null versions got ids, because versioning must stay enabled while the server runs"
NO_LOCKS = "its {} is not copied because this store does not support object lock"


class BucketImport:
    def __init__(
        self,
        services: Services,
        state: BucketState,
        keys: tuple[ImportSource, str],
        report: Report,
        options: Namespace,
    ) -> None:
        """Prepare the import of a bucket. ``keys`` is the source, and the name of the bucket there."""
        self._services = services
        self._state = state
        self._report = report
        self._options = options
        self._source, self._name = keys
        self._writer = VersionWriter(services, report, options)
        self._was_unversioned = VERSIONING not in state.bucket.documents
        self._needed = {BELOW_NULL}
        self._finished: set[str] = set()
        """The keys with findings whose later passes are skipped."""
        self._active_rules: Sequence[str] = ()
        self._keeps_null = True
        self._new_ids = 0
        self._has_locks = False
        self._lacks_versions = False
        self._is_postponed = False
        self.is_complete = True
        """Whether all keys were listed, and none was postponed."""

    async def add_versions(self) -> None:
        """Import the missing versions, in passes. Raises the errors that end an import."""
        self._active_rules = await self._state.active_rules()
        self._keeps_null = await self._state.may_suspend()
        try:
            for number in PASSES:
                if number in self._needed:
                    await self._for_each_key(partial(self._import_key, number))
        finally:
            if not self._options.dry_run:
                await self._state.restore_versioning()
        if self._new_ids:
            self._report.add_note("with new ids", self._state.bucket.name, "", NEW_IDS, number=self._new_ids)
        if self._lacks_versions:
            text = "this store does not support versioning"
            self._report.add_omission(
                self._state.bucket.name, ["older versions"], text, is_fault=self._options.verify
            )

    async def add_locks(self) -> None:
        """Give the versions their retentions and legal holds. Call this after object lock was enabled."""
        if self._has_locks:
            await self._state.reload()
            await self._for_each_key(self._lock_key)

    async def _lock_key(self, key: SourceKey) -> None:
        bucket = self._state.bucket
        items = [] if self._key_problem(key) else items_of(bucket.name, key)
        locks = [in_force(item.original.lock, self._services.clock()) for item in items]
        if not any(locks):
            return
        if not has_versions(self._services):
            for item, lock in zip(items, locks, strict=True):
                if lock:
                    report_version(self._report, "incomplete", item, NO_LOCKS.format(lock))
            return
        decisions = await self._writer.decide(bucket, items, keeps_null=self._keeps_null)
        for item, decision in zip(items, decisions or (), strict=False):
            if decision.row is not None:  # the others are reported, or were deleted here
                await self._writer.add_lock(bucket, item, decision.row)

    async def name_extra_objects(self) -> None:
        """Report the current objects of the bucket that the source does not have. Raises StorageFault."""
        bucket = self._state.bucket
        with closing(ListedKeys()) as listed:

            async def add_key(key: SourceKey) -> None:
                is_deleted = not key.problem and (not key.versions or key.versions[-1].marker)
                if is_key(key.key) and not is_deleted:
                    listed.add(Item(bucket=bucket.name, key=key.key, size=0, modified=0, etag="", place=""))

            await self._for_each_key(add_key)
            if not self.is_complete:  # that is reported, and the missing keys would all look extra
                return
            async for entry in all_objects(self._services, bucket, prefix=self._options.prefix):
                if not listed.has(bucket.name, entry.key):
                    self._report.add_finding("extra", bucket.name, entry.key, ABSENT)

    async def _for_each_key(self, work: Callable[[SourceKey], Awaitable[None]]) -> None:
        try:
            await for_each(source_keys(self._source, self._name, self._options.prefix), work, at_once=AT_ONCE)
        except ObjectFault as error:
            self.is_complete = False
            self._report.add_finding("unreadable", self._state.bucket.name, "", str(error))

    def _key_problem(self, key: SourceKey) -> tuple[str, str] | None:
        is_reachable = stored_key(self._services.dialect, key.key) == key.key
        return key_problem(key) if is_reachable else ("unusable", UNREACHABLE)

    async def _import_key(self, number: int, key: SourceKey) -> None:
        name = self._state.bucket.name
        report = self._report
        problem = self._key_problem(key)
        if problem is not None:
            if number == BELOW_NULL:  # only the first pass reports it
                kind, detail = problem
                report.progress.objects += 1
                report.add_finding(kind, name, key.key, detail)
            return

        items = items_of(name, key)
        self._has_locks |= any(item.original.lock is not None for item in items)
        items = self._storable(items)
        passes = self._passes(items)
        if number == BELOW_NULL:
            report.progress.objects += len(items)
            self._needed.update(passes)
        if number not in passes or key.key in self._finished:
            return
        is_plain = self._is_plain(items)
        decisions = await self._writer.decide(self._state.bucket, items, keeps_null=self._keeps_null)
        if decisions is None:
            self._finished.add(key.key)
            return
        items = [decision.renamed or item for item, decision in zip(items, decisions, strict=True)]
        if number == passes[0] and not await self._may_begin(items, decisions):
            if passes[-1] != number:
                self._finished.add(key.key)
            return
        items = self._with_predecessors(items, decisions)
        for item, decision, own_pass in zip(items, decisions, passes, strict=True):
            if own_pass != number:
                continue
            is_newest = item is items[-1]
            is_done = await self._import_version(item, decision, is_plain=is_plain, is_newest=is_newest)
            if is_newest and len(items) > 1 and not is_done:
                report.add_finding("outdated", name, key.key, OUTDATED)

    def _with_predecessors(
        self, items: list[VersionItem], decisions: Sequence[Decision]
    ) -> list[VersionItem]:
        """Let versions count as noncurrent from the date of the next one.

        A version of an earlier run is excluded. It was current here until now, and undo must know that.
        """
        dated = []
        previous_date = None
        for item, decision in zip(items, decisions, strict=True):
            dated.append(replace(item, follows=previous_date))
            previous_date = item.modified if decision.kind == NEW else None
        return dated

    def _storable(self, items: list[VersionItem]) -> list[VersionItem]:
        """The versions that this store can keep.

        A store without versioning gets the current version, as the version ``null``.
        """
        if has_versions(self._services) or not items:
            return items
        newest = items[-1]
        self._lacks_versions |= len(items) > 1
        return [] if newest.marker else [replace(newest, version=None)]

    def _passes(self, items: Sequence[VersionItem]) -> list[int]:
        """The pass of each version."""
        null = next((index for index, item in enumerate(items) if item.version is None), None)
        if null is None or not self._keeps_null or self._is_plain(items):
            return [BELOW_NULL] * len(items)
        return [BELOW_NULL] * null + [NULL] + [ABOVE_NULL] * (len(items) - null - 1)

    def _is_plain(self, items: Sequence[VersionItem]) -> bool:
        """Whether a key needs no versioning, in a bucket that had none before the import."""
        first = items[0]
        return self._was_unversioned and len(items) == 1 and first.version is None and not first.marker

    async def _may_begin(self, items: Sequence[VersionItem], decisions: Sequence[Decision]) -> bool:
        """Whether the missing versions of a key may be added. If not, that is reported."""
        missing = [item for item, decision in zip(items, decisions, strict=True) if decision.kind == NEW]
        newest = items[-1]
        # If the newest version could not be stored, an older one would become the current version.
        depends_on_newest = len(missing) > 1 and missing[-1] is newest
        will_write = not (self._options.dry_run or self._is_postponed)
        if depends_on_newest and will_write and not await self._writer.is_readable(newest):
            self._report.add_finding("held back", newest.bucket, newest.key, HELD_BACK)
            return False

        if not missing or not self._active_rules:
            return True
        for item in missing:  # an unreadable version is not a reason to remove a setting
            if self._is_postponed or await self._writer.is_readable(item):
                self._postpone()
        return False

    def _postpone(self) -> None:
        """Report a postponed version. A bucket gets one line, and the summary counts all its versions."""
        if self._is_postponed:
            self._report.found["postponed"] += 1
            return
        self.is_complete = False
        self._is_postponed = True
        text = (
            f"the destination bucket has {' and '.join(self._active_rules)}, which would act on the imported "
            "versions: remove that setting and import again, which also copies the source's settings"
        )
        self._report.add_finding("postponed", self._state.bucket.name, "", text)

    async def _import_version(
        self, item: VersionItem, decision: Decision, *, is_plain: bool, is_newest: bool
    ) -> bool:
        """Carry out the decision for a version. Returns false if the version is new and was not stored."""
        report = self._report
        if decision.kind == CHANGED:
            report_version(report, CHANGED, item, decision.detail)
        elif decision.kind == DELETED and self._options.verify:
            report_version(report, DELETED, item, DELETED_HERE)
        elif decision.kind != NEW:
            report.count(decision.kind)
            report.progress.spared += item.size
        elif self._options.dry_run:
            preview(report, item)
        elif not await self._write(item, is_plain=is_plain):
            return False
        if decision.kind == NEW and decision.renamed is not None:
            self._new_ids += 1
        is_stored = decision.kind == HERE or (decision.kind == NEW and not self._options.dry_run)
        if is_stored and not item.marker:
            await self._writer.check(self._state.bucket, item, decision.row, is_newest=is_newest)
        return True

    async def _write(self, item: VersionItem, *, is_plain: bool) -> bool:
        if item.original.problem:  # before the bucket is changed for it
            report_version(self._report, "unreadable", item, item.original.problem)
            return False
        try:
            if item.version is not None:
                await self._state.require_versioning(ENABLED)
            elif not is_plain:
                await self._state.require_versioning(SUSPENDED)
        except Refused as refused:
            report_version(self._report, "refused", item, f"it needs a different versioning state: {refused}")
            return False
        return await self._writer.write(self._state.bucket, item)


def preview(report: Report, item: VersionItem) -> None:
    """Count a version in a dry run, or report why it cannot be imported."""
    try:
        omitted = describe(item.original).omitted
    except ObjectFault as error:
        report_version(report, "unreadable", item, str(error))
        return
    report.count(NEW)
    if omitted:
        report_version(report, "incomplete", item, "; ".join(omitted))
