"""Engines whose disk fails a commit, or whose database file was moved: they report it, and recover."""

import sqlite3
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.sqlite import engine as engine_module
from bleepstore.sqlite.engine import SqliteEngine

from core.tests.sqlite.engine_store import store_of
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def _impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(engine_module, "ROLE_WATCH", 0.01)
    monkeypatch.setattr(engine_module, "MIN_REOPEN_DELAY", 0.01)


class FailingSync:
    """A writer's connection whose next commit fails as if the disk could not sync."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection

    def execute(self, sql: str, *values: Any) -> sqlite3.Cursor:
        if sql == "COMMIT":
            error = sqlite3.OperationalError("disk I/O error")
            error.sqlite_errorcode = sqlite3.SQLITE_IOERR_FSYNC
            raise error
        return self._connection.execute(sql, *values)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)


async def fault_of(engine: SqliteEngine) -> str:
    """The error of the engine's readiness check, or "" if it is ready."""
    try:
        await engine.check()
    except MetadataUnavailable as error:
        return str(error)
    return ""


async def test_writer_is_reopened_after_a_failed_commit(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    writer = await start_engine()
    worker = await start_engine()
    bucket = await store_of(worker).make_bucket()
    await store_of(worker).put(bucket, "before")
    broken = True
    folded = 0
    fold_log = engine_module.fold_log

    def fold(connection: sqlite3.Connection) -> None:
        nonlocal folded
        if broken:
            raise sqlite3.OperationalError("disk I/O error")
        fold_log(connection)
        folded += 1
        # The only page of the new log is that of the commit which tried the disk.
        assert (tmp_path / "metadata.db-wal").stat().st_size < 3 * 4096

    monkeypatch.setattr(engine_module, "fold_log", fold)

    # After the failed commit, both engines still read, but refuse writes.
    failed = writer._writer
    failed._connection = FailingSync(failed._connection)
    with pytest.raises(MetadataUnavailable, match="read-only"):
        await store_of(worker).put(bucket, "unknown")
    for engine in (writer, worker):
        assert "read-only" in await fault_of(engine)
        await store_of(engine).object(bucket, "before")
        with pytest.raises(MetadataBusy, match="read-only"):
            await store_of(engine).put(bucket, "refused")

    # The attempts to reopen the writer fail while the disk is broken.
    await async_wait_for(lambda: writer._reopen_backoff._delay > 0.02)
    assert "read-only" in await fault_of(worker)

    broken = False
    await async_wait_for(lambda: folded == 1 and writer._writer is not failed)
    for engine in (writer, worker):
        assert await fault_of(engine) == ""
        await store_of(engine).put(bucket, "after")
        await store_of(engine).object(bucket, "before")
    assert folded == 1


async def test_process_that_takes_over_from_a_failed_writer_folds_the_log_first(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(engine_module, "MIN_REOPEN_DELAY", 60.0)
    writer = await start_engine()
    worker = await start_engine()
    folded = []
    fold_log = engine_module.fold_log

    def fold(connection: sqlite3.Connection) -> None:
        folded.append(connection)
        fold_log(connection)

    monkeypatch.setattr(engine_module, "fold_log", fold)

    writer._horizon.writer_failed = True
    await writer.stop()
    await store_of(worker).make_bucket()

    assert len(folded) == 1
    assert await fault_of(worker) == ""


async def test_moved_database_is_reported_and_never_created_again(
    start_engine: Any, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    data = tmp_path / "data"
    writer = await start_engine(data / "metadata.db")
    worker = await start_engine(data / "metadata.db")
    bucket = await store_of(worker).make_bucket()

    away = data.rename(tmp_path / "away")
    for engine in (writer, worker):
        assert "not the database" in await fault_of(engine)
        assert await engine.bucket(bucket.name) == bucket

    data.mkdir()  # like an empty mount point
    await writer.stop()
    with pytest.raises(MetadataBusy, match="not the database"):
        await store_of(worker).put(bucket, "k")
    await async_wait_for(lambda: "Do not restart" in caplog.text)
    assert list(data.iterdir()) == []

    data.rmdir()
    away.rename(data)
    await store_of(worker).put(bucket, "k")
    assert worker.is_writer
    assert await fault_of(worker) == ""


async def test_locked_database_is_ready(start_engine: Any, tmp_path: Path) -> None:
    engine = await start_engine()
    other = sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)
    other.execute("BEGIN IMMEDIATE")
    assert await fault_of(engine) == ""
    other.close()
