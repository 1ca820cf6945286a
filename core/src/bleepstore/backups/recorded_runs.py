"""Records the runs of a backup command next to the store, for ``bleepstore status``.

Each run has its own file, so runs at the same time need no common lock. See ``specs/server/problems.md``.
"""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.monitoring import backup_history
from bleepstore.monitoring.backup_history import BackupHistory, is_ahead
from bleepstore.monitoring.backup_runs import read_runs
from bleepstore.problems import BackupRun, NodeStatus
from bleepstore.storage.disk_files import file_calls, lock, open_lock
from bleepstore.terminal import CommandFailed, print_error

MAX_FAILURE = 1700
"""Maximum number of characters of a failure. It can have two commands with their paths."""


class Recording:
    """A run that has begun."""

    def __init__(self, run: BackupRun) -> None:
        self.run = run
        """Replace it to add facts. Set ``failure`` if the run fails without an exception."""


def recorded_runs(directory: Path) -> Sequence[BackupRun]:
    """The runs of the store in a data directory, oldest first."""
    return [*read_runs(directory).values()]


@contextlib.contextmanager
def recording(directory: Path, run: BackupRun) -> Iterator[Recording]:
    """Record a run and its outcome. An exception in the block is a failure, and so is the end of the process.

    If the record cannot be written, for example on a full disk, the block runs and a warning is printed.
    """
    path = _new_path(directory, run)
    current = Recording(run)
    with contextlib.ExitStack() as locked:
        with contextlib.suppress(OSError):  # reported below, if the outcome cannot be written either
            draft = path.with_suffix(".new")  # readers must not see the file before it is locked
            _write(draft, run)
            lock(locked.enter_context(open_lock(draft)), wait=True)
            file_calls.replace(draft, path)
        try:
            yield current
        except BaseException as error:
            # A service manager stops a server together with its run. That counts like a kill: not at all.
            if isinstance(error, Exception) or not run.every:
                _make_replaceable(path, locked)
                _finish(directory, path, replace(current.run, failure=_describe(error)))
            raise
        _make_replaceable(path, locked)
        _finish(directory, path, current.run)


def _make_replaceable(path: Path, locked: contextlib.ExitStack) -> None:
    """Remove and close a run's file if the system cannot replace open files.

    It is removed first, because a run without its lock counts as killed.
    """
    if not system.REPLACES_OPEN_FILES:
        with contextlib.suppress(OSError):
            path.unlink()
        locked.close()


def record_failure(directory: Path, run: BackupRun) -> None:
    """Record a run that has failed before it could do that itself. Errors of the disk are ignored."""
    _finish(directory, _new_path(directory, run), run)


def record_check(
    directory: Path, place: str, checked: int, findings: str, *, summary: str = "", ends_resent: bool = False
) -> None:
    """Add the result of a check to the last backup at a place. Earlier findings stay. Raises OSError.

    ``summary``: what was checked. ``ends_resent``: clear ``BackupRun.resent``.
    """
    runs = [(path, run) for path, run in read_runs(directory).items() if run.place == place and run.number]
    for path, run in runs[-1:]:
        checked_run = replace(run, checked=checked, findings=run.findings or findings, check_summary=summary)
        _write(path, replace(checked_run, resent="") if ends_resent else checked_run)


def record_end(directory: Path, place: str) -> None:
    """Record that backups to a place, and to all places below it, have ended on purpose. Raises OSError."""
    run = BackupRun(place=place, began=backup_history.now(), outcome="ended")
    _write(_new_path(directory, run), run)
    _forget_old_runs(directory)


def with_backup_problems(nodes: Sequence[NodeStatus]) -> Sequence[NodeStatus]:
    """The results of ``Problems.own_status`` of all nodes, with the problems of their backups."""
    return backup_history.with_backup_problems(nodes)


def _finish(directory: Path, path: Path, run: BackupRun) -> None:
    run = replace(run, finished=backup_history.now(), failure=_shortened(run.failure))
    try:
        _write(path, replace(run, outcome="failed" if run.failure else "complete"))
    except OSError as error:
        if not run.failure:  # a failure is already the one line on standard error
            print_error(f"{path.parent}: {error.strerror}, so this backup is not recorded")
            with contextlib.suppress(OSError):  # otherwise the run would count as killed
                path.unlink()
    else:
        if run.number:
            _forget_runs_ahead_of(directory, run)
        _forget_old_runs(directory)


def _shortened(failure: str) -> str:
    """Cut the text outside of commands, because a part of a command could have another effect."""
    text = failure[:MAX_FAILURE]
    return f"{text.rpartition('`')[0]}..." if text != failure and text.count("`") % 2 else text


def _describe(error: BaseException) -> str:
    if isinstance(error, CommandFailed):
        return str(error) or "the reason is unknown"
    return type(error).__name__ if isinstance(error, Exception) else "the command was interrupted"


def _new_path(directory: Path, run: BackupRun) -> Path:
    return directory / "status" / f"backup.{run.began}.{os.urandom(4).hex()}.json"


def _write(path: Path, run: BackupRun) -> None:
    write_status_file(path, json.dumps(asdict(run)).encode())


def _forget_runs_ahead_of(directory: Path, run: BackupRun) -> None:
    """Delete earlier runs at the same place that are dated in the future. They would later hide this one."""
    for path, other in read_runs(directory).items():
        if other.place == run.place and other.finished and other.began > run.finished:
            with contextlib.suppress(OSError):
                path.unlink()


def _forget_old_runs(directory: Path) -> None:
    runs = read_runs(directory)
    needed = BackupHistory(runs.values()).needed()
    for path, run in runs.items():
        if run not in needed and not is_ahead(run.began):  # the clock may be wrong now
            with contextlib.suppress(OSError):
                path.unlink()
