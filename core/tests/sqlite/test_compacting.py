"""``bleepstore compact``: an older database returns the space of deleted rows."""

import asyncio
import contextlib
import os
import sqlite3
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.cli.main import main
from bleepstore.sqlite import compacting, directory_locks
from bleepstore.sqlite.schema import open_writer
from bleepstore.terminal import NO_STORE

from tests.support.linux_only import needs_proc
from tests.support.releases.archives import unpack

pytestmark = pytest.mark.ci

MIB = 1024 * 1024


@pytest.fixture
def old(tmp_path: Path) -> Path:
    """A store of an older version, from which most objects were deleted."""
    unpack(Path(__file__).parents[1] / "stores" / "schema-2.tar.xz", tmp_path)
    (path,) = tmp_path.rglob("metadata.db")
    db = sqlite3.connect(path)
    with db:
        rows = [(f"{number:04}", bytes(30_000)) for number in range(1000)]
        db.executemany("INSERT INTO inline VALUES (?, 0, ?)", rows)
    with db:
        db.execute("DELETE FROM inline WHERE blob BETWEEN '0300' AND '0999'")
    db.close()
    return path


def read(path: Path, statement: str) -> list[Any]:
    db = sqlite3.connect(path)
    try:
        return db.execute(statement).fetchall()
    finally:
        db.close()


def content(path: Path) -> list[list[Any]]:
    tables = ("buckets", "bucket_documents", "current", "history", "inline", "segments", "uploads")
    rows = [[_without_added(row) for row in read(path, f"SELECT * FROM {table}")] for table in tables]
    return [read(path, "SELECT store_id, seq FROM state"), *rows]


def _without_added(row: tuple[Any, ...]) -> tuple[Any, ...]:
    """Leave out columns that are added when an old database is opened."""
    while row[-1] is None:
        row = row[:-1]
    return row


def refusal(path: Path, capsys: pytest.CaptureFixture[str]) -> str:
    """Run the command, check that it fails and changes nothing, and return its error message."""
    before = content(path)
    size = path.stat().st_size
    status = main(["compact", str(path.parent)])
    out, err = capsys.readouterr()
    assert status == 2
    assert out == ""
    assert err.count("\n") == 1
    assert content(path) == before
    assert path.stat().st_size == size
    return err


@pytest.mark.parametrize("by", ["directory", "configuration"])
def test_old_database_becomes_small_and_can_shrink_from_then_on(old, tmp_path, capsys, by):
    before = content(old)
    size = old.stat().st_size
    assert size > 30 * MIB * 0.9
    assert read(old, "PRAGMA auto_vacuum") == [(0,)]
    config = tmp_path / "c.yaml"
    config.write_text(f"metadata: {{sqlite: {{path: '{old}'}}}}\n")
    arguments = [str(old.parent)] if by == "directory" else ["--config", str(config)]

    status = main(["compact", *arguments])

    assert status == 0
    new_size = old.stat().st_size
    out, err = capsys.readouterr()
    (line,) = out.splitlines()
    assert str(old) in line
    assert f" {size / MIB:.1f} MiB before" in line
    assert f" {new_size / MIB:.1f} MiB now" in line
    assert err == ""
    assert new_size < size / 2
    assert read(old, "PRAGMA auto_vacuum") == [(2,)]
    assert read(old, "PRAGMA integrity_check") == [("ok",)]
    assert content(old) == before


def test_database_of_a_running_server_is_refused(old, capsys):
    with asyncio.run(directory_locks.admit(old.with_name("metadata.db-server"), directory_locks.new_token())):
        message = refusal(old, capsys)
    assert "already in use" in message
    assert f"server (pid {os.getpid()})" in message


def test_disk_with_less_free_space_than_twice_the_size_is_refused_with_both_numbers(old, capsys, monkeypatch):
    needed = 2 * old.stat().st_size
    real = os.statvfs(old.parent)
    free = needed // real.f_frsize - 1
    monkeypatch.setattr(os, "statvfs", lambda _: os.statvfs_result((*real[:4], free, *real[5:])))
    message = refusal(old, capsys)
    assert f"needs {needed / MIB:.1f} MiB" in message
    assert f"{free * real.f_frsize / MIB:.1f} MiB are free" in message


def test_damaged_row_is_refused_and_recorded(tmp_path, capsys):
    path = tmp_path / "metadata.db"
    with contextlib.closing(open_writer(path, durable=False, new_store_id=str)) as db:
        db.execute(
            "INSERT INTO buckets (name, owner, region, created) VALUES ('photos', 'alice', 'eu-west-1', 1)"
        )
    status = main(["compact", str(tmp_path)])
    assert status == 0
    capsys.readouterr()
    path.write_bytes(path.read_bytes().replace(b"eu-west-1", b"eu-west-3"))

    message = refusal(path, capsys)

    assert "its checksum" in message
    assert "not compacted" in message
    assert "bleepstore salvage" in message
    assert list(tmp_path.glob("status/problem.damaged-metadata.*"))


def test_folder_without_a_store_is_refused_and_left_empty(tmp_path, capsys):
    status = main(["compact", str(tmp_path / "typo")])
    assert status == 2
    assert capsys.readouterr().err == f"bleepstore: {tmp_path / 'typo' / 'metadata.db'}: {NO_STORE}\n"
    assert list(tmp_path.iterdir()) == []


class Watched(sqlite3.Connection):
    """Records when it was interrupted."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.interrupted = threading.Event()

    def interrupt(self) -> None:
        super().interrupt()
        self.interrupted.set()


@pytest.mark.anyio
async def test_interrupted_run_leaves_the_database_as_it_was(old, monkeypatch):
    before = content(old)
    loop = asyncio.get_running_loop()

    def connect(path: Path, **_: Any) -> Watched:
        connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False, factory=Watched)

        def cancel() -> int:
            loop.call_soon_threadsafe(running.cancel)
            connection.interrupted.wait(120)
            return 0

        connection.set_progress_handler(cancel, 1000)
        return connection

    monkeypatch.setattr(compacting, "connect", connect)
    running = asyncio.ensure_future(compacting.compact(old))
    with pytest.raises(asyncio.CancelledError):
        await running
    assert content(old) == before
    assert read(old, "PRAGMA auto_vacuum") == [(0,)]
    assert read(old, "PRAGMA integrity_check") == [("ok",)]


@needs_proc
@pytest.mark.anyio
async def test_temporary_files_are_on_the_disk_of_the_database(old, monkeypatch):
    folders = set()
    real = compacting.connect

    def temporary_files() -> Iterator[Path]:
        for descriptor in Path("/proc/self/fd").iterdir():
            with contextlib.suppress(OSError):
                file = descriptor.readlink()
                # Newer versions of SQLite make files without a name, which Linux calls "#INODE (deleted)".
                if file.name.startswith(("etilqs_", "#")):
                    yield file

    others = set(temporary_files())

    def record_folders() -> int:
        folders.update(file.parent for file in temporary_files() if file not in others)
        return 0

    def connect(path: Path, **options: Any) -> sqlite3.Connection:
        connection = real(path, **options)
        connection.set_progress_handler(record_folders, 100)
        return connection

    monkeypatch.setattr(compacting, "connect", connect)
    await compacting.compact(old)
    assert folders == {old.parent}
