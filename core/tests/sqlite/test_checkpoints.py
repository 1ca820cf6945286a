"""Checkpoints: which thread runs them, and when."""

import shutil
import sqlite3
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from bleepstore.sqlite import checkpoints as checkpoints_module
from bleepstore.sqlite.checkpoints import Checkpoints
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.schema import connect, open_writer

pytestmark = pytest.mark.ci

MIB = 1024 * 1024


class Folds:
    """Checkpoints that are counted and can be paused."""

    def __init__(self, path: Path, monkeypatch: pytest.MonkeyPatch, *, durable: bool = False) -> None:
        monkeypatch.setattr(checkpoints_module, "INTERVAL", 0.001)
        self.writing = open_writer(path, durable=durable, new_store_id=lambda: "store")
        self.runners: list[str] = []
        """Who ran each checkpoint: "writer" or "thread"."""
        self.begun = threading.Semaphore(0)
        self.may_continue = threading.Event()
        self.may_continue.set()
        fold = Checkpoints._fold

        def watched(
            checkpoints: Checkpoints, connection: sqlite3.Connection, mode: str = "PASSIVE"
        ) -> tuple[int, int]:
            self.runners.append("writer" if connection is self.writing else "thread")
            self.begun.release()
            assert self.may_continue.wait(30)
            return fold(checkpoints, connection, mode)

        monkeypatch.setattr(Checkpoints, "_fold", watched)
        self.checkpoints = Checkpoints(path, self.writing, DiskReserve(path.with_name("reserve")))
        self.reading = connect(path, read_only=True)

    def commit(self, count: int = 1) -> None:
        """Run transactions that each write at least one page."""
        for _ in range(count):
            self.writing.execute("UPDATE state SET seq = seq + 1")
            self.checkpoints.committed()

    def begins_within(self, seconds: float) -> bool:
        """Wait for the start of the next checkpoint."""
        return self.begun.acquire(timeout=seconds)

    def wait_for_checkpoint(self) -> None:
        """Wait until the thread has run a whole checkpoint."""
        assert self.begins_within(seconds=30)
        with self.checkpoints._folding:
            pass

    def close(self) -> None:
        self.may_continue.set()
        self.checkpoints.close()
        self.reading.close()
        self.writing.close()


@pytest.fixture
def folds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[], Folds]]:
    created: list[Folds] = []

    def make() -> Folds:
        created.append(Folds(tmp_path / "metadata.db", monkeypatch))
        return created[-1]

    yield make
    for store in created:
        store.close()


def test_no_checkpoint_starts_before_two_commits_since_the_last(folds: Callable[[], Folds]) -> None:
    """SQLite before 3.51.3 can lose pages if the log is reset while a checkpoint starts."""
    store = folds()
    store.commit()
    assert not store.begins_within(seconds=0.1)
    store.commit()
    store.wait_for_checkpoint()
    store.commit()
    assert not store.begins_within(seconds=0.1)
    store.commit()
    assert store.begins_within(seconds=30)


def test_no_checkpoint_starts_after_commits_that_wrote_nothing(folds: Callable[[], Folds]) -> None:
    """The log is then still complete, and the next write resets it. Refused commands make such commits."""
    store = folds()
    store.commit(2)
    store.wait_for_checkpoint()
    for _ in range(3):
        store.writing.execute("UPDATE state SET seq = seq")
        store.checkpoints.committed()
    assert not store.begins_within(seconds=0.1)
    store.commit()
    assert store.begins_within(seconds=30)


def test_log_is_folded_after_the_folder_was_moved(folds: Callable[[], Folds], tmp_path: Path) -> None:
    store = folds()
    moved = tmp_path.with_name("moved")
    moved.mkdir()
    for path in list(tmp_path.iterdir()):
        path.rename(moved / path.name)
    tmp_path.rmdir()
    for _ in range(2):  # if the first checkpoint ends the thread, the second one never starts
        store.commit(2)
        store.wait_for_checkpoint()


def test_commits_do_not_wait_for_a_checkpoint(folds: Callable[[], Folds]) -> None:
    store = folds()
    store.may_continue.clear()
    store.commit(2)
    assert store.begins_within(seconds=30)
    store.commit(100)
    assert store.runners == ["thread"]


def test_long_log_is_checkpointed_by_the_writer_and_then_reused(
    folds: Callable[[], Folds], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(checkpoints_module, "LOG_PAGES", 50)
    store = folds()
    while "writer" not in store.runners:
        store.commit()
    size = (tmp_path / "metadata.db-wal").stat().st_size
    store.commit(10)
    assert (tmp_path / "metadata.db-wal").stat().st_size == size


def test_writer_runs_no_checkpoint_while_a_long_read_holds_the_log(
    folds: Callable[[], Folds], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first one after the read would copy all pages that were written during it."""
    store = folds()
    store.reading.execute("BEGIN")
    store.reading.execute("SELECT * FROM state").fetchall()
    for turn in range(3 + checkpoints_module.MAX_ATTEMPTS):
        store.commit(2)
        store.wait_for_checkpoint()
        if turn == 1:
            monkeypatch.setattr(checkpoints_module, "LOG_PAGES", 1)
    assert "writer" not in store.runners
    store.reading.execute("COMMIT")
    while "writer" not in store.runners:
        store.commit()


def test_failed_checkpoint_is_logged_once(
    folds: Callable[[], Folds], caplog: pytest.LogCaptureFixture
) -> None:
    store = folds()
    store.checkpoints._connection.close()
    for _ in range(3):
        store.commit(2)
        store.wait_for_checkpoint()
    (message,) = caplog.messages
    assert "checkpoint failed" in message


def test_log_that_was_emptied_is_written_from_its_beginning(
    folds: Callable[[], Folds], tmp_path: Path
) -> None:
    store = folds()
    log = tmp_path / "metadata.db-wal"
    store.commit()
    first_header = log.read_bytes()[:32]
    store.checkpoints.empty_log()
    store.commit()
    assert log.read_bytes()[:32] != first_header


@pytest.mark.parametrize(("disk_mib", "reserve_mib"), [(16, 2), (48, 6), (1024, 16)])
def test_log_grows_the_database_by_at_most_half_the_reserve_on_a_full_disk(
    folds: Callable[[], Folds], monkeypatch: pytest.MonkeyPatch, disk_mib: int, reserve_mib: int
) -> None:
    """A longer database would make checkpoints and deletions impossible."""
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=disk_mib * MIB, free=0))
    store = folds()
    store.commit(2)
    store.wait_for_checkpoint()
    monkeypatch.setattr(checkpoints_module, "INTERVAL", 60)
    longest = 0
    for number in range(100):
        store.writing.execute("INSERT INTO inline VALUES (?, 0, zeroblob(100000))", (str(number),))
        store.checkpoints.committed()
        longest = max(longest, store.checkpoints._growth())
    assert "writer" in store.runners
    assert longest <= reserve_mib * MIB // 2


@pytest.mark.parametrize("durable", [True, False])
def test_log_is_lengthened_only_if_commits_are_synced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, durable: bool
) -> None:
    store = Folds(tmp_path / "metadata.db", monkeypatch, durable=durable)
    store.commit(2)
    store.wait_for_checkpoint()
    is_lengthened = (tmp_path / "metadata.db-wal").stat().st_size == checkpoints_module.LOG_BYTES
    assert is_lengthened == durable
    store.close()


def test_log_keeps_its_length_on_a_nearly_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkpoints_module, "ROOMY", 1 << 40)
    path = tmp_path / "metadata.db"
    writing = open_writer(path, durable=False, new_store_id=lambda: "store")
    log = path.with_name("metadata.db-wal")
    checkpoints_module.lengthen(log)
    assert log.stat().st_size < checkpoints_module.LOG_BYTES
    writing.close()


def test_lengthened_log_has_its_full_size_and_keeps_its_commits(tmp_path: Path) -> None:
    path = tmp_path / "metadata.db"
    writing = open_writer(path, durable=False, new_store_id=lambda: "store")
    writing.execute("PRAGMA wal_autocheckpoint = 0")
    writing.execute("UPDATE state SET seq = 7")
    log = path.with_name("metadata.db-wal")
    checkpoints_module.lengthen(log)
    assert log.stat().st_size == checkpoints_module.LOG_BYTES
    writing.execute("UPDATE state SET feature_level = 1")
    assert log.stat().st_size == checkpoints_module.LOG_BYTES

    copy = tmp_path / "after a crash"
    copy.mkdir()
    for file in (path, log):
        (copy / file.name).write_bytes(file.read_bytes())
    writing.close()
    recovered = connect(copy / path.name, read_only=False)
    assert recovered.execute("SELECT seq FROM state").fetchone() == (7,)
    recovered.close()


def test_checkpoint_on_a_full_disk_is_repeated_with_the_space_of_the_reserve(
    folds: Callable[[], Folds],
) -> None:
    store = folds()
    reserve = store.checkpoints._reserve
    is_kept = reserve.keep()
    assert is_kept

    class FullDisk:
        def execute(self, statement: str) -> sqlite3.Cursor:
            if "wal_checkpoint" in statement and reserve.kept:
                error = sqlite3.OperationalError("database or disk is full")
                error.sqlite_errorcode = sqlite3.SQLITE_FULL
                raise error
            return store.writing.execute(statement)

    store.commit()
    pages, folded = store.checkpoints._fold(FullDisk())
    assert pages == folded > 0


def test_long_log_is_shortened_if_the_disk_has_little_space(
    folds: Callable[[], Folds], monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(checkpoints_module, "LOG_BYTES", 100_000)
    monkeypatch.setattr(checkpoints_module, "ROOMY", 1 << 40)
    store = folds()
    log = tmp_path / "metadata.db-wal"
    store.checkpoints._ended.set()  # only the writer runs checkpoints
    store.writing.execute("CREATE TABLE filler AS SELECT zeroblob(1000000)")
    assert log.stat().st_size > 1_000_000
    store.commit(3)
    assert log.stat().st_size <= 100_000
