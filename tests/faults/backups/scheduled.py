"""Servers that back up a :class:`SavedStore` by their schedule."""

from __future__ import annotations

import contextlib
import shlex
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore.problems import BackupRun

from tests.faults.backups.saved_store import SavedStore
from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.status_client import status
from tests.support.waiting import PATIENCE, wait_for

CREDENTIALS = {
    "AWS_ACCESS_KEY_ID": FIRST.access_key,
    "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
    "AWS_EC2_METADATA_DISABLED": "true",
}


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


def target_of(server: ServerProcess) -> dict[str, Any]:
    return status(server)["protection"]["target"]


def run_remedy(problem: dict[str, Any], code: int = 0) -> None:
    """Run the first command of a remedy as it is printed."""
    run(*shlex.split(problem["remedy"].split("`")[1])[1:], status=code)


def backup_process(server: ServerProcess) -> int | None:
    """The pid of the child process that makes a backup."""
    assert server.process is not None
    for pid in Path(f"/proc/{server.process.pid}/task/{server.process.pid}/children").read_text().split():
        with contextlib.suppress(OSError):
            if b"server_child" in Path(f"/proc/{pid}/cmdline").read_bytes():
                return int(pid)
    return None


@contextlib.contextmanager
def silent_service(store: SavedStore) -> Iterator[socket.socket]:
    """Make the target a bucket of a service that accepts connections and never answers."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        listening.settimeout(PATIENCE)
        use_service(store, f"http://127.0.0.1:{listening.getsockname()[1]}")
        yield listening


def use_service(store: SavedStore, endpoint: str) -> None:
    """A server needs the variables :data:`CREDENTIALS` for this target."""
    store.url = "s3://offsite/store"
    store.section["aws"] = {"endpoint_url": endpoint, "region": "us-east-1"}
