"""The copy of a database. Its tag fits the live database until anything but the counters changes."""

from contextlib import closing

import pytest
from bleepstore.sqlite import copying
from bleepstore.sqlite.schema import connect, open_writer
from bleepstore_backup.targets.saving import database_tag, work_files
from bleepstore_backup.targets.saving.database_tag import has_tag, new_tag

WRITE = "INSERT INTO inline VALUES (hex(randomblob(16)), 0, randomblob(300000))"
START = "UPDATE state SET seq = seq + 1, counted = seq + 1"


@pytest.fixture
def database(tmp_path):
    return tmp_path / "metadata.db"


@pytest.fixture
def writer(database):
    with closing(open_writer(database, durable=False, new_store_id=lambda: "store")) as connection:
        connection.execute(WRITE)
        yield connection


@pytest.fixture
def tag(database, writer, tmp_path):
    copying.copy_database(database, tmp_path / "copy.db", durable=False)
    return new_tag(tmp_path / "copy.db", "run")


def flip(path, at):
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)


def test_tag_ignores_counters_and_checkpoints_but_not_the_run(database, writer, tag):
    writer.execute(START)
    assert has_tag(database, "run", tag)
    writer.close()
    assert has_tag(database, "run", tag)
    assert not has_tag(database, "another run", tag)


@pytest.mark.parametrize(
    "statement",
    ["UPDATE inline SET crc = 1", "UPDATE state SET feature_level = 5", "UPDATE state SET gains = '[]'"],
)
def test_change_in_the_log_without_new_seq_changes_the_tag(database, writer, tag, statement):
    writer.execute(statement)
    assert not has_tag(database, "run", tag)


@pytest.mark.parametrize("at", [8, 200], ids=["salt", "page"])
def test_damaged_frame_hides_no_change(database, writer, tag, at):
    log = database.with_name("metadata.db-wal")
    size = log.stat().st_size
    writer.execute("UPDATE inline SET crc = 1")
    writer.execute(START)
    flip(log, size + at)
    assert not has_tag(database, "run", tag)


@pytest.mark.parametrize("at", [0, 39, 3000, -1])
def test_flipped_bit_changes_the_tag(database, writer, tag, at):
    writer.close()
    flip(database, at)
    assert not has_tag(database, "run", tag)


def test_commit_during_the_comparison_counts_as_change(database, writer, tag, monkeypatch):
    pieces = database_tag._pieces
    monkeypatch.setattr(
        database_tag, "_pieces", lambda *values: ([*pieces(*values)], writer.execute(WRITE))[0]
    )
    assert not has_tag(database, "run", tag)


def test_large_copy_is_synced_in_steps_and_ignores_later_commits(database, writer, tmp_path, monkeypatch):
    (pages,) = writer.execute("PRAGMA page_count").fetchone()
    syncs = []

    def sync_and_commit(file):
        syncs.append(file)
        if len(syncs) < 3:
            writer.execute(WRITE)

    monkeypatch.setattr(copying, "LARGE_PAGES", 50)
    monkeypatch.setattr(copying, "STEP_PAGES", 50)
    monkeypatch.setattr(copying, "sync_file", sync_and_commit)
    copying.copy_database(database, tmp_path / "copy.db", durable=False)
    assert len(syncs) == -(-pages // 50)
    with closing(connect(tmp_path / "copy.db", read_only=True)) as copy:
        assert copy.execute("SELECT count(*) FROM inline").fetchone() == (1,)


def test_copy_is_freed_in_steps(tmp_path, monkeypatch):
    (tmp_path / "copy.db").write_bytes(bytes(25))
    sizes = []
    monkeypatch.setattr(work_files, "FREED_AT_ONCE", 10)
    monkeypatch.setattr("os.truncate", lambda path, size: sizes.append(size))
    work_files.remove_work_files(tmp_path)
    assert [*tmp_path.iterdir()] == []
    assert sizes == [20, 10, 0]
