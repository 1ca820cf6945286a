"""Reads the record of backup runs: one file ``status/backup.TIME.RANDOM.json`` for each run.

A run keeps its file locked. So a file without an outcome and without a lock belongs to a run that was killed.
:mod:`bleepstore.backups.recorded_runs` writes the files.
"""

from __future__ import annotations

import contextlib
import json
from dataclasses import fields, replace
from pathlib import Path

from bleepstore.interprocess.status_files import BACKUP_RUNS
from bleepstore.problems import BackupRun
from bleepstore.storage.disk_files import file_calls, is_at, is_locked

KILLED = "the command was killed, or its machine stopped"
_NUMBERS = ("began", "finished", "every", "number", "newest", "seq", "copy_time", "checked")
_TYPES = {**dict.fromkeys(_NUMBERS, int), "same_disk": bool | None, "metadata_only": bool}
"""The members that are not text."""


def read_runs(directory: Path) -> dict[Path, BackupRun]:
    """The runs of the store in a directory by their files, oldest first. Damaged files are ignored."""
    runs = {}
    for path in directory.glob(BACKUP_RUNS):
        with contextlib.suppress(OSError, ValueError, TypeError):
            runs[path] = _read(path)
    return dict(sorted(runs.items(), key=lambda pair: pair[1].began))


def _read(path: Path) -> BackupRun:
    with open(path, "rb", opener=file_calls.open) as file:
        document = json.loads(file.read())
        members = {field.name: document[field.name] for field in fields(BackupRun) if field.name in document}
        if not all(isinstance(value, _TYPES.get(name, str)) for name, value in members.items()):
            raise TypeError("a member has the wrong type")
        run = BackupRun(**members)
        if run.outcome != "running" or is_locked(file):
            return run
        if is_at(file, path):
            return replace(run, outcome="failed", failure=KILLED)
    return _read(path)  # the run has just written its outcome
