"""Servers that back up a :class:`SavedStore` by their schedule."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.problems import BackupRun

from tests.faults.backups.saved_store import SavedStore
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for


def section_of(store: SavedStore, every: str = "1s") -> dict[str, Any]:
    return {"to": store.url, "key_file": str(store.key), "every": every, **store.section}


@contextlib.contextmanager
def backing_up(store: SavedStore, every: str = "1s", **options: Any) -> Iterator[ServerProcess]:
    settings = {"backup": section_of(store, every), **options.pop("settings", {})}
    server = ServerProcess(store.folder, settings=settings, **options)
    try:
        yield server.start()
    finally:
        server.stop()


def runs_of(server: ServerProcess, outcome: str = "complete") -> list[BackupRun]:
    return [run for run in recorded_runs(server.data) if run.outcome == outcome]


def seq_of(server: ServerProcess) -> int:
    return server.rows("SELECT seq FROM state")[0][0]


def wait_for_backup(server: ServerProcess) -> BackupRun:
    """Wait until a backup has all changes that were made before the call."""
    seq = seq_of(server)
    return wait_for(
        lambda: next((run for run in runs_of(server) if run.seq >= seq), None),
        lambda: f"a backup: {recorded_runs(server.data)}\n{server.log_tail()}",
    )
