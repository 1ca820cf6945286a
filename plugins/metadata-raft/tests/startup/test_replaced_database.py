"""A node replaces its database with a copy from another node only if it loses no write."""

import contextlib
import sqlite3

import pytest
from bleepstore.sqlite.schema import open_writer
from bleepstore_metadata_raft.log.log_contract import Generation
from bleepstore_metadata_raft.log.log_entry import Entry
from bleepstore_metadata_raft.replication.replica import CopyTooOld, Diverged, OtherStore, Replica
from bleepstore_metadata_raft.startup.metadata_copy import keep_replaced, remove_copies

from tests.support.synced_files import SyncedFiles

SEQ = 7


@pytest.fixture
def open_replica(tmp_path):
    """Create a database with ``SEQ`` writes that has applied the log up to ``index``."""

    def create(name, index, store="store"):
        connection = open_writer(tmp_path / name, durable=False, new_store_id=lambda: store)
        stack.callback(connection.close)
        connection.execute("UPDATE state SET seq = ?", (SEQ,))
        replica = Replica(connection, lambda *_: None, name=name, run=name)
        note = {"kind": "store", "store": store, "seq": SEQ, "level": replica.level}
        replica.apply([(index, Entry(name, 1, note=note))])
        return replica

    with contextlib.ExitStack() as stack:
        yield create


@pytest.mark.parametrize(
    ("store", "index", "generation", "refusal"),
    [
        ("store", 6, None, None),
        ("store", 5, None, None),
        ("store", 4, None, CopyTooOld),
        ("other", 6, None, OtherStore),
        ("store", 4, Generation(number=1, seq=SEQ), None),
        ("store", 6, Generation(number=1, seq=SEQ - 1), Diverged),
    ],
)
def test_copy_is_used_only_if_it_has_all_writes(open_replica, tmp_path, store, index, generation, refusal):
    replica = open_replica("own", 5)
    other = open_replica("copy", index, store)
    if generation:
        other.begin_generation(generation)
    with pytest.raises(refusal) if refusal else contextlib.nullcontext():
        replica.replace(tmp_path / "copy")
    assert applied_index(tmp_path / "own") == replica.index == (5 if refusal else index)


def applied_index(database):
    with contextlib.closing(sqlite3.connect(database)) as connection:
        return connection.execute("SELECT applied_index FROM state").fetchone()[0]


@pytest.mark.parametrize("change", ["copy", "new log"])
def test_change_that_the_log_cannot_repeat_is_committed_with_a_sync(open_replica, tmp_path, change):
    """SQLite's syncs are not visible from Python, so this test observes its setting."""
    replica = open_replica("own", 5)
    settings = []

    def record(statement):
        if statement.startswith("PRAGMA synchronous"):
            settings.append((statement.split()[-1], applied_index(tmp_path / "own")))

    replica._connection.set_trace_callback(record)
    if change == "copy":
        open_replica("copy", 9)
        replica.replace(tmp_path / "copy")
    else:
        replica.begin_generation(Generation(number=1, first=10))
    assert settings == [("FULL", 5), ("NORMAL", 9)]


def test_kept_database_survives_a_power_failure_and_the_next_start(open_replica, tmp_path, monkeypatch):
    synced = SyncedFiles(monkeypatch, tmp_path)
    open_replica("own", 5)
    keep_replaced(tmp_path / "own")
    assert synced.exists(tmp_path / "own-replaced")
    files = set(tmp_path.iterdir())
    (tmp_path / "own-copy-1234").touch()
    remove_copies(tmp_path / "own")
    assert set(tmp_path.iterdir()) == files
    assert applied_index(tmp_path / "own-replaced") == 5


def test_new_node_takes_the_store_id_of_a_copy_and_keeps_its_own_name(open_replica, tmp_path):
    open_replica("copy", 5)
    with contextlib.closing(open_writer(tmp_path / "new", durable=False, new_store_id=str)) as connection:
        replica = Replica(connection, lambda *_: None, name="new", run="first")
        replica.replace(tmp_path / "copy")
        restarted = Replica(connection, lambda *_: None, name="unused", run="second")
    for node in (replica, restarted):
        assert node.joined is True
        assert node.store_id == "store"
        assert node.name == "new"
