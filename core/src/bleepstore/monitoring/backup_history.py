"""Decides from the recorded runs which backups have failed or are overdue. See ``specs/server/problems.md``.

A backup of any node has the whole store. So the runs of all nodes are judged together.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from pathlib import PurePath

from bleepstore._time_units import HOUR, seconds_in_words
from bleepstore.monitoring.backup_targets import (
    Target,
    cause_of,
    findings,
    own_remedy,
    targets_of,
    without_own_remedy,
)
from bleepstore.monitoring.shared_status import JUDGED
from bleepstore.problems import BackupRun, NodeStatus, Problem
from bleepstore.terminal import format_time

MIN_INTERVAL = 20 * HOUR
"""Backups that are closer together count as one, so a few manual attempts are not taken for a schedule."""
SERIES = 8
"""Number of backups from which the schedule is learned."""
MAX_PLACES = 20
"""Number of places whose last backup a node remembers."""
MAX_FAILED = 10
"""Number of places whose last failure a node remembers."""
MAX_ENDED = 10
"""Number of places for which a node remembers that their backups have ended."""
ROUNDING = 2000
"""Milliseconds by which a file system may round the time of a file."""


def now() -> int:
    """The system time, which the command ``backup`` also uses."""
    return time.time_ns() // 1_000_000


def is_ahead(moment: int) -> bool:
    """Whether a time comes from a wrong clock. Such a backup would hide all later failures."""
    return moment > now() + HOUR


def is_service(place: str) -> bool:
    """Whether backups are at a storage service, whose disks the store cannot see."""
    return "://" in place and not place.startswith("file://")


def same_disk(run: BackupRun) -> bool | None:
    """Whether a backup is lost with a disk of the store. ``None`` if that is unknown."""
    # Runs that releases up to 0.7 recorded have ``False`` for each service, and no ``file_system``.
    if is_service(run.place) and not run.file_system:
        return None
    return run.same_disk


class BackupHistory:
    """The recorded runs of one store."""

    def __init__(self, runs: Iterable[BackupRun], scheduled: Collection[str] = ()) -> None:
        """Sort the runs that count. ``scheduled`` has the places for which a server has a schedule."""
        known = (run for run in runs if not (is_ahead(run.began) or _was_stopped(run)))
        self.runs = sorted(known, key=lambda run: run.began)
        self.complete = [run for run in self.runs if run.outcome == "complete"]
        self._ends = [run for run in self.runs if run.outcome == "ended"]
        self._of_servers = {*scheduled, *(run.place for run in self.runs if run.every)}

    def has_ended(self, run: BackupRun) -> bool:
        """Whether the operator has ended the backups to the place of a run since it began."""
        return any(_ends(end, run) for end in self._ends)

    def failures(self) -> dict[str, list[BackupRun]]:
        """The failed runs that no later backup has made up for, by place."""
        failed = {}
        for place, runs in self._failed_runs().items():
            backups = [other for other in self.complete if other.place == place]
            is_brief = runs[-1].began - runs[0].began < MIN_INTERVAL
            if not backups and is_brief and place not in self._of_servers:
                backups = self.complete  # it may be a mistyped name, or a folder with a date
            if left := [run for run in runs if all(other.finished < run.began for other in backups)]:
                failed[place] = left
        return failed

    def _failed_runs(self) -> dict[str, list[BackupRun]]:
        failed: dict[str, list[BackupRun]] = {}
        for run in self.runs:
            if run.outcome == "failed" and not self.has_ended(run):
                failed.setdefault(run.place, []).append(run)
        return failed

    def schedules(self) -> Iterator[list[BackupRun]]:
        """The backups on other disks, and then all backups, without those that have ended.

        Places do not count, because disks are rotated and folders are named by date. But frequent backups on
        the store's disk must not hide that those on other disks have stopped. If the operator ends the place
        of the latest backup, the schedule ends. The schedule of a server is known, and need not be learned.
        """
        complete = [run for run in self.complete if run.place not in self._of_servers]
        for runs in ([run for run in complete if same_disk(run) is False], complete):
            start = 0
            for end in self._ends:
                earlier = [run for run in runs if run.began <= end.began]
                if earlier and _ends(end, earlier[-1]):
                    start = end.began
            yield [run for run in runs if run.began > start and not self.has_ended(run)]

    def last_backups(self) -> list[BackupRun]:
        """The last run for each URL that has made or confirmed a backup, even one with damaged objects."""
        last = {run.place: run for run in self.runs if run.number and not self.has_ended(run)}
        return sorted(last.values(), key=lambda run: run.began)

    def latest(self) -> set[BackupRun]:
        """The runs that describe the present protection."""
        elsewhere = [run for run in self.complete if same_disk(run) is False and not self.has_ended(run)]
        return {*self.complete[-1:], *elsewhere[-1:], *self._ends}

    def needed(self) -> set[BackupRun]:
        """The runs that still decide something. The others can be forgotten."""
        needed = {run for run in self.runs if run.outcome == "running"} | set(self._ends[-MAX_ENDED:])
        failures = sorted(self.failures().values(), key=lambda runs: runs[-1].began)[-MAX_FAILED:]
        last = {run.place: run for run in self.complete}
        needed.update(sorted(last.values(), key=lambda run: run.began)[-MAX_PLACES:])
        needed.update(self.last_backups()[-MAX_PLACES:])
        for runs in failures:
            needed.update((runs[0], runs[-1], last.get(runs[0].place, runs[0])))
        first_attempts = [runs[0] for place, runs in self._failed_runs().items() if place not in last]
        needed.update(first_attempts[-MAX_FAILED:])
        for runs in self.schedules():
            needed.update((*_spaced(runs), *runs[-1:]))
        # Without its end, a run would count again.
        kept_ends = [end for end in self._ends if end in needed]
        return {run for run in needed if not self.has_ended(run) or any(_ends(end, run) for end in kept_ends)}


def unrecorded_backup(node: NodeStatus) -> int | None:
    """The time of the node's last backup if no run is recorded for it, as after a full disk."""
    if node.last_backup is None or is_ahead(node.last_backup):
        return None
    for run in node.backups:
        if run.outcome == "running" and run.began <= node.last_backup + ROUNDING:
            return None
        if run.outcome == "complete" and node.last_backup <= run.finished + ROUNDING:
            return None
    return node.last_backup


def with_backup_problems(nodes: Sequence[NodeStatus]) -> Sequence[NodeStatus]:
    """The statuses of all nodes in the same order, with the problems of failed and overdue backups.

    Each keeps only its latest runs, because the result must fit into shared memory.
    """
    scheduled = {node.backup_schedule.place for node in nodes if node.backup_schedule}
    history = BackupHistory((run for node in nodes for run in node.backups), scheduled)
    targets = {target.place: target for target in targets_of(nodes, history.runs)}
    problems = list(_problems_of_runs(nodes, history, targets))
    of_targets = [pair for target in targets.values() for pair in target.problems(now())]
    latest = history.latest().union(*(target.runs for target in targets.values()))
    latest.update(run for run in history.runs if run.outcome == "running")
    judged = []
    for node in nodes:
        own_last = BackupHistory(node.backups).complete[-1:]
        backups = tuple(run for run in node.backups if run in latest or run in own_last)
        kept = (problem for problem in node.problems if problem.state != JUDGED)
        added = [problem for run, problem in problems if run in node.backups]
        added += [problem for name, problem in of_targets if name == node.node]
        judged.append(replace(node, problems=(*kept, *added), backups=backups))
    return judged


def _problems_of_runs(
    nodes: Sequence[NodeStatus], history: BackupHistory, targets: Mapping[str, Target]
) -> Iterator[tuple[BackupRun, Problem]]:
    """The runs of a server's schedule count only while a server has this schedule."""
    for place, runs in history.failures().items():
        if place in targets:
            yield runs[-1], targets[place].failure(runs[0], runs[-1])
        elif not runs[-1].every:
            yield runs[-1], _failed(runs)
    for run in history.last_backups():
        for problem in findings(run) if run.place in targets or not run.every else ():
            ending = "" if run.place in targets else f" {_how_to_end(run)}"
            yield run, replace(problem, remedy=problem.remedy + ending)
    unrecorded = max(filter(None, map(unrecorded_backup, nodes)), default=0)
    is_running = any(run.outcome == "running" and not run.every for run in history.runs)
    for runs in history.schedules():
        if runs and (overdue := _overdue(runs, unrecorded, is_running=is_running)) is not None:
            yield runs[-1], overdue
            break


def _was_stopped(run: BackupRun) -> bool:
    """Whether a run was killed with its server. A server that outlives its run records a failure."""
    return bool(run.every) and run.outcome == "failed" and not run.finished


def _ends(end: BackupRun, run: BackupRun) -> bool:
    return run.outcome != "ended" and run.began <= end.began and PurePath(run.place).is_relative_to(end.place)


def _spaced(runs: Sequence[BackupRun]) -> list[BackupRun]:
    spaced = list(runs[:1])
    for run in runs:
        if run.began - spaced[-1].began >= MIN_INTERVAL:
            spaced.append(run)
    return spaced[-SERIES:]


def _failed(runs: Sequence[BackupRun]) -> Problem:
    last = runs[-1]
    # A command that was refused for its destination would be refused again.
    is_folder = PurePath(last.place).is_absolute() and not last.place.startswith("//")
    is_target = re.match(r"(?!https?:|ssh:|sftp:|rsync:|smb:|nfs:|ftps?:)\w+://", last.place) is not None
    remedy = f"Fix the cause, and run `{last.command}`." if is_folder or is_target else "Back up to a folder."
    cause = cause_of(last) if is_target else without_own_remedy(last)
    return Problem(
        kind="backup-failed",
        subject=last.place,
        severity="warning",
        text=f"The backup to {last.place} at {format_time(last.began)} failed: {cause}.",
        remedy=f"{own_remedy(last) or remedy} {_how_to_end(last)}",
        since=runs[0].finished or runs[0].began,
    )


def _overdue(runs: Sequence[BackupRun], unrecorded: int, *, is_running: bool) -> Problem | None:
    intervals = sorted(later.began - earlier.began for earlier, later in pairwise(_spaced(runs)))
    if len(intervals) < 2:
        return None
    usual = intervals[(len(intervals) - 1) // 2]
    if 2 * sum(abs(interval - usual) <= 0.4 * usual for interval in intervals) <= len(intervals):
        return None
    longest = max(interval for interval in intervals if interval <= 4 * usual)  # a weekend, not an outage
    last = runs[-1]
    due = max(last.began, unrecorded) + longest + usual // 2
    if now() < due + usual * is_running:
        return None
    where = " on another disk" if same_disk(last) is False and not is_service(last.place) else ""
    return Problem(
        kind="backup-overdue",
        severity="warning",
        text=(
            f"There was a backup{where} at least every {seconds_in_words(longest / 1000)}, but none has "
            f"completed since the one at {format_time(last.began)} in {last.place}."
        ),
        remedy=f"Check the timer or the cron job, and run `{last.command}`. {_how_to_end(last)}",
        since=due,
    )


def _how_to_end(run: BackupRun) -> str:
    return f"If you stopped backing up to this location on purpose, run `{run.command} --ended`."
