"""The files that the core syncs outside of SQLite's commits survive a power failure."""

import contextlib
from pathlib import Path

import pytest
from bleepstore.auth.users.key_file import write_key_file
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.schema import open_writer
from bleepstore.sqlite.wal_damage import check_log

from tests.support.synced_files import SyncedFiles


def test_log_check_syncs_the_commits_of_a_killed_writer(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise a torn commit could precede a complete one, and the log would count as damaged."""
    log = tmp_path / "metadata.db-wal"
    log.touch()
    synced = SyncedFiles(monkeypatch, tmp_path)
    with contextlib.closing(open_writer(tmp_path / "live.db", durable=False, new_store_id=lambda: "store")):
        commits = (tmp_path / "live.db-wal").read_bytes()
    assert commits
    log.write_bytes(commits)

    check_log(tmp_path / "metadata.db", durable=True)

    assert synced.read(log) == commits


@pytest.mark.anyio
async def test_folders_of_a_new_database_are_durable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    synced = SyncedFiles(monkeypatch, tmp_path)
    engine = SqliteEngine(tmp_path / "new/data/metadata.db", durable=True)
    await engine.start()
    await engine.stop()
    assert synced.exists(tmp_path / "new/data")


def test_new_and_rotated_key_files_are_durable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = tmp_path / "data.key"
    synced = SyncedFiles(monkeypatch, tmp_path)
    write_key_file(path, "first", replace=False)
    assert synced.read(path) == b"first"
    write_key_file(path, "second", replace=True)
    assert synced.read(path) == b"second"


def test_status_file_is_durable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """It may be the only record of a loss."""
    path = tmp_path / "status/problem.json"
    path.parent.mkdir()
    synced = SyncedFiles(monkeypatch, tmp_path)
    write_status_file(path, b"loss")
    assert synced.read(path) == b"loss"
