"""Judges the backups that the servers make at a URL. See "The schedule" in ``specs/backups/encrypted.md``."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence

from bleepstore._time_units import HOUR, MINUTE, seconds_in_words
from bleepstore.admin_calls import Json, iso
from bleepstore.metrics import MetricFamily
from bleepstore.problems import BackupRun, BackupSchedule, NodeStatus, Problem
from bleepstore.terminal import format_time

REPLACEMENT = "This store may be a replacement of a lost store."
"""In the failure of a new store that has met the backups of another one, the advice follows this sentence."""


class Target:
    """The schedules and the runs of all nodes for one URL."""

    def __init__(self, place: str, nodes: Sequence[NodeStatus], runs: Sequence[BackupRun]) -> None:
        """Summarize the state of one target from the runs that count, which come oldest first."""
        self.place = place
        self._nodes = nodes
        self._schedules = {node.node: one for node in nodes if (one := _schedule_for(place, node))}
        self.schedule = max(self._schedules.values(), key=lambda schedule: schedule.every)
        runs = [run for run in runs if run.place == place]
        self.saved = next((run for run in reversed(runs) if run.number), None)
        """The last run that has made or confirmed a backup."""
        self.running = next((run for run in reversed(runs) if run.outcome == "running"), None)
        last = next((run for run in reversed(runs) if run.outcome != "running"), None)
        self.failed = last if last is not None and last.outcome == "failed" else None
        self.pause = self.schedule.pause_after(self.saved)

    @property
    def runs(self) -> set[BackupRun]:
        """The runs that describe it."""
        return set(filter(None, (self.saved, self.running, self.failed)))

    @property
    def current_at(self) -> int:
        """The last time at which the newest backup was known to have the state of the store."""
        if self.saved is None:
            return 0
        newest = min(self.saved.newest, self.saved.finished)  # an earlier run may have had a wrong clock
        return max(self.saved.began, newest, *(one.confirmed for one in self._schedules.values()))

    def node_of(self, run: BackupRun | None) -> str:
        """The node of a run, or one that has the schedule."""
        return next((node.node for node in self._nodes if run in node.backups), min(self._schedules))

    def failure(self, first: BackupRun, last: BackupRun) -> Problem:
        """Describe the runs from ``first`` to ``last``, which have failed since the last complete one."""
        state = "This server has not made a backup there yet."
        if self.saved is not None:
            state = f"The newest backup there is from {format_time(self.saved.newest)}."
        command = self._schedules.get(self.node_of(last), self.schedule).command
        text = f"The backup to {self.place} at {format_time(last.began)} failed: {cause_of(last)}. {state}"
        may_be_replacement = self.saved is None and REPLACEMENT in last.failure
        return Problem(
            kind="backup-failed",
            subject=self.place,
            severity="critical" if may_be_replacement else "warning",
            text=f"{REPLACEMENT} {text}" if may_be_replacement else text,
            remedy=own_remedy(last)
            or f"Fix the cause. The server will retry; to retry now, run `{command}`.",
            since=first.finished or first.began,
        )

    def problems(self, now: int) -> Iterator[tuple[str, Problem]]:
        """Each with its node. A failure has its own problem, and says how old the newest backup is."""
        if self.failed is None and (problem := self._overdue(now)) is not None:
            yield self._node_for_remedy(), problem
        if self.saved is not None and (problem := self._not_shared()) is not None:
            yield self._node_for_remedy(), problem

    def _node_for_remedy(self) -> str:
        node = self.node_of(self.saved)
        return node if node in self._schedules else min(self._schedules)

    def _overdue(self, now: int) -> Problem | None:
        # After a start the run begins at once. A node that has fallen silent took its records along.
        silent = (one.since for node in self._nodes if not node.answers for one in node.problems)
        due = max(*(one.started for one in self._schedules.values()), *silent, 0) + MINUTE
        if self.saved is None:
            if self.running is not None:
                return None  # a first upload can take days, and the server notices if it hangs
            state = "none has succeeded yet"
        else:
            grace = max(self.pause // 2, MINUTE) + (max(self.pause, HOUR) if self.running else 0)
            due = max(due, max(self.current_at, self.saved.finished) + self.pause + grace)
            state = f"the newest one is from {format_time(self.saved.newest)}"
        if now < due:
            return None
        every = seconds_in_words(self.pause / 1000) + (self.schedule.at and f" at {self.schedule.at}")
        return Problem(
            kind="backup-overdue",
            subject=self.place,
            severity="warning",
            text=f"A backup to {self.place} is due every {every}, but {state}.",
            remedy=self._overdue_remedy(),
            since=due,
        )

    def _overdue_remedy(self) -> str:
        if self.running is not None:
            began = format_time(self.running.began)
            return f"Wait for the run that began at {began}. The target may be too slow."
        command = self._schedules[self._node_for_remedy()].command
        if others := [node.node for node in self._nodes if node.answers and node.node not in self._schedules]:
            return (
                "Any node can be assigned this task, so each needs the same `backup` "
                f"section: change {', '.join(sorted(others))}. Until then, run `{command}`."
            )
        return f"Check the server log, and run `{command}`."

    def _not_shared(self) -> Problem | None:
        marks = {node: one.mark for node, one in self._schedules.items() if one.mark is not None}
        own = marks.get(self.node_of(self.saved))
        if not own or not (others := sorted(node for node, mark in marks.items() if mark != own)):
            return None
        return Problem(
            kind="backup-not-shared",
            subject=self.place,
            severity="warning",
            text=(
                f"{self.place} is a different folder on {', '.join(others)} than on "
                f"{self.node_of(self.saved)}, which made the newest backup, so the backups will be spread "
                "over the nodes."
            ),
            remedy="Mount one shared folder at this path on all nodes, or set backup.to to a bucket.",
        )

    def document(self) -> Json:
        """The member ``target`` of ``protection`` in GetStatus."""
        saved = self.saved
        running = self.running
        sent = max(schedule.sent_bytes for schedule in self._schedules.values())
        next_run = max(schedule.next_run for schedule in self._schedules.values())
        return {
            "url": self.place,
            "every_seconds": self.schedule.every / 1000,
            "pause_seconds": self.pause / 1000,
            "at": self.schedule.at or None,
            "next_run": iso(next_run) if next_run and not running else None,
            "newest": saved
            and {
                "number": saved.number,
                "time": iso(saved.newest),
                "current_at": iso(self.current_at),
                "metadata_only": saved.metadata_only,
            },
            "running": running
            and {"began": iso(running.began), "node": self.node_of(running) or None, "sent_bytes": sent},
            "checked": iso(saved.checked) if saved and saved.checked else None,
            "findings": (saved and saved.findings) or None,
            "check_summary": (saved and saved.check_summary) or None,
            "failure": self.failed and {"began": iso(self.failed.began), "cause": cause_of(self.failed)},
        }

    def families(self) -> Iterator[MetricFamily]:
        """The metrics. A time is 0 until its event has happened."""
        saved = self.saved or BackupRun(place=self.place, began=0)
        for name, value, text in (
            ("newest_timestamp_seconds", saved.newest / 1000, "The time of the newest backup"),
            ("current_timestamp_seconds", self.current_at / 1000, "When all changes were last known to be"),
            ("checked_timestamp_seconds", saved.checked / 1000, "The last check of the files"),
            ("pause_seconds", self.pause / 1000, "The time between two backups"),
            ("running", int(self.running is not None), "1 during a run"),
            ("failed", int(self.failed is not None), "1 if the last run failed"),
        ):
            yield MetricFamily(
                name=f"bleepstore_backup_target_{name}",
                help=f"{text} at the target.",
                labels=("target",),
                samples=[((self.place,), value)],
            )


def targets_of(nodes: Sequence[NodeStatus], runs: Sequence[BackupRun]) -> list[Target]:
    """One target, unless the settings of the nodes differ. Then the one that is in use comes first."""
    places = sorted({node.backup_schedule.place for node in nodes if node.backup_schedule})
    targets = [Target(place, nodes, runs) for place in places]
    return sorted(targets, key=lambda target: -max((run.began for run in target.runs), default=0))


def findings(run: BackupRun) -> Iterator[Problem]:
    """The problems of a run whose check has found something."""
    words = shlex.split(run.command)
    arguments = words[2:] if run.place in words else [run.place]  # with DIR, the check records its result
    command = shlex.join((*words[:1], "backups", "check", *arguments))
    if run.findings:
        yield Problem(
            kind="backup-damaged",
            subject=run.place,
            severity="warning",
            text=f"The check of the backups at {run.place} found faults. {run.findings}",
            remedy=(
                f"Check the target's disks and who can write there, and run `{command}`. The problem clears "
                f"on the first run after the faults are fixed: `{run.command}`."
            ),
            since=run.checked,
        )
    if run.resent:
        yield Problem(
            kind="backup-resent",
            subject=run.place,
            severity="warning",
            text=f"The backups at {run.place} had lost files. {run.resent}",
            remedy=(
                f"Fix the cause, and run `{command}`. The problem clears if this check passes, or after "
                "three days without another loss."
            ),
        )


def own_remedy(run: BackupRun) -> str:
    """The advice in the failure of a run that would fail again if it were repeated. Otherwise empty."""
    _, found, advice = run.failure.partition(REPLACEMENT)
    return f"{advice.strip()}." if found else take_over_remedy(run)


def take_over_remedy(run: BackupRun) -> str:
    """The advice in the failure of a run that only ``--take-over`` can repeat. Empty for other failures."""
    advice = re.search(
        r"\. ((?:To restore|If the original|Mount it|Check the URL)\b.*--take-over[^`]*`)", run.failure
    )
    return f"{advice[1]}." if advice else ""


def without_own_remedy(run: BackupRun) -> str:
    """The failure without the advice of :func:`own_remedy`, and without its final period."""
    advice = REPLACEMENT if REPLACEMENT in run.failure else take_over_remedy(run).removesuffix(".")
    cause = run.failure.partition(f" {advice}")[0] if advice else run.failure
    return cause.rstrip(".")


def cause_of(run: BackupRun) -> str:
    """The failure without its URL. If the URL was the subject, "the target" replaces it."""
    cause = without_own_remedy(run).removeprefix(f"{run.place}: ")
    return (
        f"the target {cause}" if cause.startswith(("is ", "has ", "had ", "holds ", "contains ")) else cause
    )


def _schedule_for(place: str, node: NodeStatus) -> BackupSchedule | None:
    schedule = node.backup_schedule
    return schedule if schedule is not None and schedule.place == place else None
