"""The background task that backs up the store. See "The schedule" in ``specs/backup-targets.md``."""

from __future__ import annotations

import asyncio
import contextlib
import threading
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from time import monotonic

from bleepstore._time_units import HOUR
from bleepstore.backups.child_command import ChildCommands, backup_command, placed_settings
from bleepstore.backups.recorded_runs import record_failure, recorded_runs
from bleepstore.exchange import Services
from bleepstore.problems import BackupRun, BackupSchedule, Problem
from bleepstore.sqlite.schema import connect
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import format_duration

from bleepstore_backend_local.backup.settings import BackupSettings, spelling_of
from bleepstore_backend_local.backup.targets.schedule.child_run import Ending, log, run_child
from bleepstore_backend_local.backup.targets.schedule.timing import Timing

MAX_SLEEP = 5.0
"""Seconds after which the task looks at the clock, and for runs that an operator has made."""


class BackupTask:
    def __init__(self, section: BackupSettings, started: int) -> None:
        self._url = spelling_of(section.to)
        self._every = int(section.every)
        self._commands = ChildCommands()
        self._schedule = BackupSchedule(place=self._url, every=self._every, started=started, at=section.at)
        self._has_advised = False
        self._looking: threading.Thread | None = None

    async def problems(self, services: Services) -> Iterable[Problem]:
        """This check only announces the schedule, by which the core judges the runs of all nodes."""
        self._announce(services)
        if services.metadata.replicated and (folder := folder_of(self._url)) is not None:
            await self._look_at_folder(folder)
        return ()

    def _announce(self, services: Services) -> None:
        if not self._schedule.command:
            self._schedule.command = backup_command(placed_settings(services), self._url)
        services.problems.backup_schedule = self._schedule

    async def _look_at_folder(self, folder: Path) -> None:
        """The file that names the store has a random salt. A mount that hangs holds only one thread."""

        def read_mark() -> None:
            try:
                with (folder / "owner" / "store").open("rb") as file:
                    self._schedule.mark = file.read(44).hex()
            except OSError:
                self._schedule.mark = ""

        if self._looking is None or not self._looking.is_alive():
            self._looking = threading.Thread(target=read_mark, name="bleepstore-backup", daemon=True)
            self._looking.start()
            deadline = monotonic() + 1
            while self._looking.is_alive() and monotonic() < deadline:  # noqa: ASYNC110 - it may never end
                await asyncio.sleep(0.01)

    async def run(self, services: Services) -> None:
        if (directory := services.directory) is None or services.metadata.read_only:
            services.report("backup", "this store cannot be backed up by its server")
            return
        self._announce(services)
        seen = self._last(services, recorded_runs(directory))
        timing = Timing(self._schedule, await self._last_of_all_nodes(services, seen), services.clock())
        try:
            await self._follow(services, directory, timing, seen)
        finally:
            self._schedule.next_run = 0

    async def _follow(
        self, services: Services, directory: Path, timing: Timing, seen: BackupRun | None
    ) -> None:
        while True:
            now = services.clock()
            timing.limit(now)
            if (last := self._last(services, recorded_runs(directory))) != seen:
                seen = last
                timing.noticed(last, now)
            self._schedule.next_run = timing.due if now < timing.due else 0
            if now < timing.due:
                services.report("backup", f"next backup in {format_duration((timing.due - now) / 1000)}")
                await asyncio.sleep(min((timing.due - now) / 1000, MAX_SLEEP))
            elif timing.may_skip(await _seq(services), now) and not self._has_reports(directory):
                self._schedule.confirmed = now
                timing.skipped(now)
            else:
                await self._back_up(services, directory, timing)
                seen = self._last(services, recorded_runs(directory))

    async def _back_up(self, services: Services, directory: Path, timing: Timing) -> None:
        services.report("backup", f"sends a backup to {self._url}")
        began = services.clock()
        pause = timing.pause
        before = recorded_runs(directory)
        try:
            ending = await run_child(self._commands, services, self._url, self._note_progress)
            self._log_output(ending)
        finally:
            self._schedule.sent_bytes = 0
        own = (run for run in recorded_runs(directory) if run.every and run not in before)
        run = self._last(services, own)
        now = services.clock()
        if run is None and ending.failure:
            log.warning("the backup to %s has failed: %s", self._url, ending.failure)
            command = self._schedule.command
            failed = BackupRun(place=self._url, began=began, every=self._every, command=command)
            record_failure(directory, replace(failed, failure=ending.failure))
        if run is None and not (ending.failure or ending.is_postponed):  # a full disk has no record
            run = BackupRun(place=self._url, began=began, finished=now, outcome="complete", seq=-1)
        if run is not None and run.outcome == "complete":
            timing.completed(run, now)
        else:
            timing.failed(now, run)
        if timing.pause > pause == self._every:
            log.warning(
                "backups are made every %s, and not by backup.every: the pause is 20 times as long as a copy "
                "of the database takes",
                format_duration(timing.pause / 1000),
            )

    def _has_reports(self, directory: Path) -> bool:
        """Whether ``backups check`` has found bad files, which the next run sends again."""
        if not (reports := [*directory.glob("backups/*/reported.*")]):
            return False
        from bleepstore_backend_local.backup.targets.local_record import folder_for

        return folder_for(directory, self._url) in (report.parent for report in reports)

    def _log_output(self, ending: Ending) -> None:
        """The advice around the result is logged once."""
        for line in ending.warnings:
            log.warning("%s", line)
        for line in ending.result:
            if not self._has_advised or line.startswith(self._url):
                log.info("%s", line)
        self._has_advised = self._has_advised or bool(ending.result)

    def _note_progress(self, sent_bytes: int) -> None:
        self._schedule.sent_bytes = sent_bytes

    def _last(self, services: Services, runs: Iterable[BackupRun]) -> BackupRun | None:
        """The last run of this store at the target that was not killed, and has ended."""
        stores = ("", services.metadata.store_id)
        own = (run for run in runs if run.place == self._url and run.store in stores)
        latest = services.clock() + HOUR  # a later one had a wrong clock
        return max((run for run in own if 0 < run.finished < latest), key=lambda run: run.began, default=None)

    async def _last_of_all_nodes(self, services: Services, own: BackupRun | None) -> BackupRun | None:
        """A node that takes over the task continues the schedule, if the other node still answers."""
        cluster = services.problems.other_nodes
        others = () if cluster is None else await cluster.statuses()
        return self._last(services, filter(None, (own, *(run for node in others for run in node.backups))))


async def _seq(services: Services) -> int:
    """The number of the last change. Raises MetadataBusy if a node has no contact with the others."""
    await services.metadata.current()
    settings = placed_settings(services)
    database = settings.sections[f"metadata.{settings.metadata.engine}"].path
    with contextlib.closing(connect(database, read_only=True)) as connection:
        return int(connection.execute("SELECT seq FROM state").fetchone()[0])
