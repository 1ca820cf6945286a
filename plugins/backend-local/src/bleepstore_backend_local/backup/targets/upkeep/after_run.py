"""What follows a run: the daily check if it is due, and then expiry and pruning.

Facts of the record: ``queued``, ``checked`` and ``pruned`` are times; ``findings``, ``summary`` and
``resent`` are texts for ``status``; ``broken_run`` is the id of a point that must not count as the present
state.
"""

from __future__ import annotations

import contextlib
import math
import sqlite3
from collections.abc import Sequence
from dataclasses import replace
from itertools import chain
from time import time_ns

from bleepstore._time_units import DAY
from bleepstore.metadata import MetadataUnavailable
from bleepstore.storage import ENDINGS, OutOfSpace, StorageFault
from bleepstore.storage.folder_urls import folder_of

from bleepstore_backend_local.backup.settings import BackupSettings
from bleepstore_backend_local.backup.targets.files import TargetFailed, TargetFiles
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.ownership import StoreState
from bleepstore_backend_local.backup.targets.points import Point
from bleepstore_backend_local.backup.targets.run import Run
from bleepstore_backend_local.backup.targets.source_store import Source
from bleepstore_backend_local.backup.targets.stray_files import stray_finding
from bleepstore_backend_local.backup.targets.upkeep.blob_check import stored_blobs
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables, blob_tables
from bleepstore_backend_local.backup.targets.upkeep.catalog import Catalog, Listing
from bleepstore_backend_local.backup.targets.upkeep.check_reads import DAILY_LIMIT, CheckReads
from bleepstore_backend_local.backup.targets.upkeep.daily_check import (
    DailyCheck,
    queue_blobs,
    shares_since,
)
from bleepstore_backend_local.backup.targets.upkeep.expiry import history_of
from bleepstore_backend_local.backup.targets.upkeep.known_files import KnownFiles
from bleepstore_backend_local.backup.targets.upkeep.pruning import Pruning
from bleepstore_backend_local.backup.targets.upkeep.pruning_policy import (
    KeepAll,
    Prune,
    TargetState,
    decide_pruning,
    is_attempt,
)
from bleepstore_backend_local.backup.targets.upkeep.reported_files import ReportedFiles
from bleepstore_backend_local.backup.targets.upkeep.resent_files import forget_resent, note_resent
from bleepstore_backend_local.backup.targets.upkeep.spot_check import note_oldest, odd_blobs

DEFAULT_SHARE = (1, 30)
_FAULTS = (TargetFailed, StorageFault, MetadataUnavailable, OSError, sqlite3.Error)


class Upkeep:
    """The caller holds the lock of the record."""

    def __init__(self, source: Source, files: TargetFiles, record: LocalRecord, seconds: float) -> None:
        """``seconds``: for how long a check reads the blobs that are due. The next run reads the rest."""
        self._source = source
        self._files = files
        self._record = record
        self._seconds = seconds
        self.lines: list[str] = []
        """What was deleted, and other news."""
        self.resent: list[str] = []
        """What had to be sent again."""
        section = source.settings.sections.get("backup")
        share = section.daily_share() if isinstance(section, BackupSettings) else None
        if share is None:
            self._share = DEFAULT_SHARE
            limit = math.inf if folder_of(files.url) else DAILY_LIMIT
        else:
            self._share = share
            limit = math.inf if share[0] else 0
        self._reads = CheckReads(files, record, _now(), limit)

    @property
    def findings(self) -> str:
        """What is not mended, also from earlier checks."""
        return str(self._record.fact("findings") or "")

    async def run_and_check(self, run: Run, *, take_over: bool = False) -> Point:
        """The run is repeated if a full target has room again, or if the check finds its point broken.

        Raises the errors of ``Run.run``. A failure of the check is a finding.
        """
        try:
            return await self._run_and_check(run, take_over=take_over)
        finally:
            with contextlib.suppress(OSError, sqlite3.Error):
                self._reads.save()

    async def _run_and_check(self, run: Run, *, take_over: bool) -> Point:
        try:
            point = await run.run(take_over=take_over)
        except TargetFailed as failure:
            run.progress = lambda: "looking for files to delete"
            if not (isinstance(failure.__cause__, OutOfSpace) and await self._make_room()):
                raise
            point = await run.run(take_over=take_over)
        await self._after(run, point)
        if self._record.fact("broken_run") == point.run:
            self.lines.append(f"Backup {point.number} cannot be restored, so a new one was made.")
            point = await run.run()
            await self._after(run, point)
        return point

    async def _after(self, run: Run, point: Point) -> None:
        run.progress = lambda: "checking the files at the target"
        try:
            if fault := self._record.fact("owner_fault"):
                self._note_resent(1, str(fault))
                self._record.note(owner_fault=None, must_check=True)
            listing, known = await self._compare(point)
            state = TargetState(
                number=point.number,
                point_times=listing.point_times,
                local_time=_now(),
                is_unchanged=run.is_unchanged,
            )
            is_due = (
                (bool(run.found.faults) and not known.broken)
                or self._is_due("checked", known)
                or (is_attempt(decide_pruning(state)) and self._is_due("pruned", known))
                or self._record.database.execute("SELECT 1 FROM vanished JOIN sent USING (name)").fetchone()
            )
            odd = [] if is_due else await odd_blobs(self._files, self._record, run.sample)
            if is_due or odd:
                await self._check(listing, known, point, state, odd)
        except _FAULTS as failure:
            self._record.note(must_check=True)
            self._note_findings(f"The check of the backups has failed: {failure}.")

    async def _make_room(self) -> bool:
        """Prune a full target, which gets no new point. Returns whether anything was deleted."""
        with contextlib.suppress(*_FAULTS):  # the full target is the failure to report
            listing, known = await self._compare()
            if not self._is_due("pruned_when_full", known):
                return False
            catalog = await Catalog.of(self._files, [*listing.points][-1:])
            if not catalog.points:
                return False
            newest = catalog.points[0]
            state = TargetState(
                number=newest.number,
                point_times=listing.point_times,
                local_time=_now(),
                is_full=True,
                is_own=self._is_own(newest),
            )
            if is_attempt(decide_pruning(state)):
                self._record.note(pruned_when_full=_now())
                return await self._check(listing, known, newest, state)
        return False

    def _is_own(self, point: Point) -> bool:
        own = StoreState.of(self._source.database)
        is_known = self._source.node is not None or self._record.has_written(point.run)
        return is_known and history_of(point) == (own.store, own.history) and point.seq <= own.seq

    async def _compare(self, newest: Point | None = None) -> tuple[Listing, KnownFiles]:
        known = KnownFiles(self._record)
        listing = await Listing.of(self._files, newest, known.judged)
        await known.compare(self._files, listing)
        strays = stray_finding(self._files.url, listing.strays) or None
        if known.suspects or (self._record.fact("strays") and not strays):
            self._record.note(pruned=None, pruned_when_full=None)
        if strays != self._record.fact("strays"):
            self._record.note(strays=strays)
            self._note_findings()
        return listing, known

    def _is_due(self, fact: str, known: KnownFiles) -> bool:
        last = self._record.fact(fact)
        if not isinstance(last, int) or last // DAY != _now() // DAY:
            return True
        return bool(
            known.suspects or self._record.fact("must_check") or ReportedFiles(self._record.folder).reports
        )

    def _shares_since(self, fact: str, now: int) -> Sequence[int]:
        last = self._record.fact(fact)
        return shares_since(last if isinstance(last, int) else None, now, self._share)

    def _note_resent(self, count: int, example: str) -> None:
        self.resent.append(note_resent(self._record, _now(), count, example))

    async def _check(
        self,
        listing: Listing,
        known: KnownFiles,
        point: Point,
        state: TargetState,
        odd: Sequence[bytes] = (),
    ) -> bool:
        """Check the target, and prune it if the policy allows. Returns whether anything was deleted."""
        record = self._record
        now = _now()
        reported = ReportedFiles(self._record.folder)
        with blob_tables(record) as tables, self._reads.lifted(when=state.is_full):
            shares = self._shares_since("checked", now)
            due = self._shares_since("queued", now)
            if state.is_full and record.fact("proven_run") != point.run:
                # No new point can replace this one, so all files are read before any is deleted.
                shares = due = ENDINGS
                tables.run("DELETE FROM unread")
            queue_blobs(tables, due)
            record.note(queued=now, must_check=True)
            if not self.resent:
                forget_resent(record, now, is_confirmed=reported.confirms())
            check = DailyCheck(self._files, tables, self._source, self._reads, listing)
            suspects = {*known.suspects, *known.broken, *reported.points_and_bases()}
            try:
                seconds = math.inf if state.is_full else self._seconds
                await check.run(shares, suspects, chain(odd, reported.blobs()), seconds)
            finally:
                if check.blobs.mended:
                    self._note_resent(check.blobs.mended, check.blobs.example)
            self._note_check(check, known)
            note_oldest(record, tables)
            record.note(proven_run=point.run if state.is_full else None)
            if check.blobs.is_late:
                self.lines.append("The next backup continues the check of the files at the target.")
            else:
                record.note(checked=now, summary=check.summary, must_check=bool(check.blobs.spoilt))
            reported.remove()
            state = replace(
                state,
                broken_files=set(check.broken),
                lost_points=known.lost,
                stray_files=listing.strays,
                spoilt_blobs=check.blobs.spoilt,
                incomplete_points=check.incomplete,
            )
            decision = decide_pruning(state)
            pruning = Pruning(self._files, known, listing)
            if isinstance(decision, Prune):
                await self._prune(check, tables, pruning, state)
                self._note_check(check, known)
            if is_attempt(decision):
                record.note(pruned=now)
        return pruning.bytes > 0

    async def _prune(
        self, check: DailyCheck, tables: BlobTables, pruning: Pruning, state: TargetState
    ) -> None:
        expired, kept = await check.choose_expired()
        # That has read the points that replace the expired ones, and may have found damage.
        decision = decide_pruning(replace(state, broken_files=set(check.broken)))
        if isinstance(decision, KeepAll):
            return
        if state.is_full and self._source.storage:
            # The failed runs have sent blobs that the next point will name.
            async for blobs in stored_blobs(self._source.database, bool):
                names = (bytes.fromhex(blob.name) for blob in blobs)
                tables.run_for_each("INSERT OR IGNORE INTO needed VALUES (?)", zip(names))
        try:
            await pruning.run(tables, expired, kept, decision.before)
            with self._files.failures():
                await self._files.backend.abandoned()  # native backends delete them, and return no names
        except TargetFailed as failure:
            self._record.note(pruning_failure=f"Old backups cannot be deleted: {failure}.")
        else:
            self._record.note(pruning_failure=None)
        if pruning.points == len(expired):
            check.note_deleted(expired)
        self.lines += filter(None, [str(pruning)])

    def _note_check(self, check: DailyCheck, known: KnownFiles) -> None:
        for newest in check.points[-1:]:
            if check.broken.keys() & {newest.file, newest.base_file}:
                self._record.note(broken_run=newest.run, base=None)
        self._record.note(check_findings=" ".join(check.findings(known.lost)))
        self._note_findings()
        known.note_check(check.broken)

    def _note_findings(self, *further: str) -> None:
        texts = (*map(self._record.fact, ("check_findings", "strays", "pruning_failure")), *further)
        self._record.note(findings=" ".join(str(text) for text in texts if text))


def _now() -> int:
    return time_ns() // 1_000_000
