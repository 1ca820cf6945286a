"""A database with a write-ahead log: a database that is older than the beginning of the log is refused."""

import shutil
import sqlite3
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.checkpoints import Checkpoints
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.schema import open_writer

pytestmark = pytest.mark.ci

NOTE = "metadata.db-folded"
LOG = "metadata.db-wal"


class Server:
    """Writes a database. ``kill`` leaves a copy of the directory in the state after a kill."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        self.folder = folder
        path = folder / "metadata.db"
        self.writing = open_writer(path, durable=False, new_store_id=lambda: "store")
        self.checkpoints = Checkpoints(path, self.writing, DiskReserve(folder / "reserve"))

    def commit(self, count: int = 1) -> None:
        for _ in range(count):
            self.writing.execute("UPDATE state SET seq = seq + 1")
            self.checkpoints.committed()

    def fold(self) -> None:
        """Checkpoint the whole log, so that the next commit resets it."""
        self.checkpoints.empty_log()

    def kill(self, copy: Path) -> Path:
        shutil.copytree(self.folder, copy)
        return copy

    def stop(self) -> None:
        self.checkpoints.close()
        self.writing.close()


Start = Callable[[Path], Server]


@pytest.fixture
def start() -> Iterator[Start]:
    started: list[Server] = []

    def start(folder: Path) -> Server:
        started.append(Server(folder))
        return started[-1]

    yield start
    for server in started:
        server.stop()


def seq(server: Server) -> int:
    return server.writing.execute("SELECT seq FROM state").fetchone()[0]


@pytest.fixture
def old(start: Start, tmp_path: Path) -> Path:
    """A copy of only the database file, made while no server ran."""
    server = start(tmp_path / "data")
    server.commit(10)
    server.stop()
    return Path(shutil.copy(tmp_path / "data" / "metadata.db", tmp_path / "old.db"))


@pytest.mark.parametrize("restarts", [0, 1])
def test_old_database_with_a_newer_log_is_refused(
    start: Start, tmp_path: Path, old: Path, restarts: int
) -> None:
    """The error says what to do. The log is that of the first start since the copy, or of a later one."""
    server = start(tmp_path / "data")
    for _ in range(restarts):
        server.commit()
        server.stop()
        server = start(tmp_path / "data")
    server.commit(3)
    server.fold()
    server.commit()
    killed = server.kill(tmp_path / "killed")
    shutil.copy(old, killed / "metadata.db")

    with pytest.raises(MetadataFailed, match="older than the log") as caught:
        start(killed)

    assert "whole directory" in str(caught.value)
    assert "\n" not in str(caught.value)


def test_old_database_is_refused_after_the_first_commit_of_a_start(
    start: Start, tmp_path: Path, old: Path
) -> None:
    server = start(tmp_path / "data")
    server.commit(3)
    server.stop()
    server = start(tmp_path / "data")
    server.commit()
    killed = server.kill(tmp_path / "killed")
    shutil.copy(old, killed / "metadata.db")
    with pytest.raises(MetadataFailed, match="older than the log"):
        start(killed)


def test_note_of_an_earlier_log_finds_an_old_database(start: Start, tmp_path: Path, old: Path) -> None:
    """A power cut can lose the last notes, because they are not synced."""
    server = start(tmp_path / "data")
    server.commit(3)
    server.fold()
    note = (tmp_path / "data" / NOTE).read_bytes()
    for _ in range(5):
        server.commit(2)
        server.fold()
    server.commit()

    killed = server.kill(tmp_path / "killed")
    (killed / NOTE).write_bytes(note)
    restarted = start(killed)
    assert seq(restarted) == seq(server)

    killed = server.kill(tmp_path / "killed again")
    (killed / NOTE).write_bytes(note)
    shutil.copy(old, killed / "metadata.db")
    with pytest.raises(MetadataFailed, match="older than the log"):
        start(killed)


def test_killed_server_is_started_again_from_any_state(start: Start, tmp_path: Path) -> None:
    """Before and after each commit and each checkpoint, with and without the note."""
    server = start(tmp_path / "data")
    steps = [
        server.commit,
        server.fold,
        server.commit,
        server.commit,
        server.fold,
        server.fold,
        server.commit,
    ]
    for number, step in enumerate(steps):
        step()
        for name in ("with", "without", "torn"):
            killed = server.kill(tmp_path / f"{number} {name}")
            note = killed / NOTE
            if name == "without":
                note.write_bytes(b"")
            elif name == "torn":
                note.write_bytes(note.read_bytes()[:20])

            restarted = start(killed)
            assert seq(restarted) == seq(server)
            restarted.commit()
            restarted.fold()
            restarted.commit()
            restarted.stop()
            restarted = start(killed)
            assert seq(restarted) == seq(server) + 2


def test_database_that_was_copied_after_its_log_began_is_opened(start: Start, tmp_path: Path) -> None:
    """The log contains all later changes, and SQLite applies them."""
    server = start(tmp_path / "data")
    server.commit(2)
    early = shutil.copy(tmp_path / "data" / "metadata.db", tmp_path / "early.db")
    server.commit(3)
    server.fold()
    killed = server.kill(tmp_path / "killed")
    shutil.copy(early, killed / "metadata.db")

    restarted = start(killed)

    assert seq(restarted) == 5


def test_old_database_without_a_log_is_opened_and_accepts_commits(
    start: Start, tmp_path: Path, old: Path
) -> None:
    """It is a consistent state, with fewer changes than the note says."""
    server = start(tmp_path / "data")
    server.commit(100)
    server.fold()
    killed = server.kill(tmp_path / "killed")
    shutil.copy(old, killed / "metadata.db")
    (killed / LOG).unlink()
    (killed / "metadata.db-shm").unlink()
    restarted = start(killed)
    assert seq(restarted) == 10
    restarted.commit()
    killed = restarted.kill(tmp_path / "killed again")
    restarted = start(killed)
    assert seq(restarted) == 11


def test_rebuilt_database_is_opened(start: Start, tmp_path: Path) -> None:
    server = start(tmp_path / "data")
    server.commit(5)
    server.fold()
    connection = sqlite3.connect(tmp_path / "data" / "metadata.db", isolation_level=None)
    connection.execute("VACUUM")
    connection.close()
    server.commit()
    killed = server.kill(tmp_path / "killed")

    restarted = start(killed)

    assert seq(restarted) == 6
