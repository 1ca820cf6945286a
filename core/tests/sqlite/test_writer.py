"""The writer: groups of commands, and errors of the disk."""

import asyncio
import errno
import os
import sqlite3
import threading
import time
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import (
    Committed,
    Deleted,
    Encryption,
    MetadataBusy,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    ObjectProperties,
    Refused,
)
from bleepstore.metadata.commands import (
    Command,
    CommitObject,
    Condition,
    Content,
    CreateBucket,
    DeleteObject,
    PutBucketDocument,
    RekeyVersion,
)
from bleepstore.sqlite import writer as writer_module
from bleepstore.sqlite.command_queue import weight
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.schema import open_writer
from bleepstore.sqlite.writer import Writer

pytestmark = pytest.mark.anyio


class Watched:
    """A connection that counts its transactions, and can be paused or made to fail."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self.begun = 0
        self.commits = 0
        self.fault: Exception | None = None
        self.may_commit = threading.Event()
        self.may_commit.set()
        self.in_commit = threading.Event()

    def execute(self, sql: str, *values: Any) -> sqlite3.Cursor:
        if sql.startswith("BEGIN"):
            self.begun += 1
        if sql == "COMMIT":
            self.in_commit.set()
            assert self.may_commit.wait(30)
            self.commits += 1
            if self.fault is not None:
                fault = self.fault
                self.fault = None
                raise fault
        return self._connection.execute(sql, *values)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)

    async def hold(self, writer: Writer, command: Command) -> asyncio.Future[Any]:
        """Pause the writer in the commit of one command, so that others can be queued."""
        self.may_commit.clear()
        self.in_commit.clear()
        future = writer.submit(command)
        is_in_commit = await asyncio.to_thread(self.in_commit.wait, 30)
        assert is_in_commit
        return future


class Replaced:
    """A connection with another ``execute``."""

    def __init__(self, connection: sqlite3.Connection, execute: Callable[..., sqlite3.Cursor]) -> None:
        self._connection = connection
        self.execute = execute

    def __getattr__(self, name: str) -> Any:
        return getattr(self._connection, name)


def sqlite_error(code: int) -> sqlite3.OperationalError:
    error = sqlite3.OperationalError("simulated error")
    error.sqlite_errorcode = code
    return error


def put(number: int, *, blob: str | None = None, data: bytes = b"x", **values: Any) -> CommitObject:
    return CommitObject(
        id=f"{number:032}",
        at=number,
        bucket=1,
        key=f"key-{number}",
        content=Content(size=len(data), blob=blob or f"blob-{number}", data=data),
        etag="e",
        properties=ObjectProperties(owner="o"),
        **values,
    )


async def settled(*futures: asyncio.Future[Any]) -> list[Any]:
    """The result or the exception of each future."""
    async with asyncio.timeout(60):
        return await asyncio.gather(*futures, return_exceptions=True)


Started = tuple[Writer, Watched]


@pytest.fixture
async def start(tmp_path: Path) -> AsyncIterator[Callable[..., Any]]:
    writers: list[tuple[Writer, Watched]] = []

    async def begin(**options: Any) -> Started:
        connection = open_writer(tmp_path / "metadata.db", durable=False, new_store_id=lambda: "store")
        watched: Any = Watched(connection)
        writer = Writer(watched, DiskReserve(tmp_path / "reserve"), **options)
        writer.start()
        writers.append((writer, watched))
        await writer.submit(CreateBucket(id="0", at=0, name="b", owner="o", region="r"))
        watched.begun = 0
        watched.commits = 0
        return writer, watched

    yield begin
    for writer, watched in writers:
        watched.may_commit.set()
        await writer.stop()
        watched.close()


async def test_commands_queued_during_a_sync_share_the_next_commit(start: Any) -> None:
    seqs: list[int] = []
    writer, watched = await start(committed=lambda seq, _: seqs.append(seq))
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(number)) for number in range(1, 50)]

    watched.may_commit.set()
    results = await settled(first, *rest)

    assert [committed.seq for committed in results] == list(range(2, 52))
    assert watched.commits == 2
    assert seqs == [1, 2, 51]


async def test_commands_are_applied_in_the_order_of_their_submission(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    now = time.monotonic()
    submitted_at = {"newest": now + 3, "older": now + 1, "oldest": now, "newer": now + 2}
    rest = [writer.submit(replace(put(1, blob=etag), etag=etag), at) for etag, at in submitted_at.items()]

    watched.may_commit.set()
    _, newest, older, oldest, newer = await settled(first, *rest)

    assert oldest.seq == 3
    assert older.seq == 4
    assert newer.seq == 5
    assert newest.seq == 6
    (etag,) = watched.execute("SELECT etag FROM current WHERE key = CAST('key-1' AS BLOB)").fetchone()
    assert etag == "newest"


async def test_command_that_newer_ones_have_overtaken_is_refused(start: Any) -> None:
    writer, _ = await start()
    now = time.monotonic()
    await settled(writer.submit(put(0), now))
    with pytest.raises(MetadataBusy, match="newer"):
        writer.submit(put(0, blob="old"), now - 60)
    (result,) = await settled(writer.submit(put(1), now - 0.001))
    assert isinstance(result, Committed)


async def test_held_writer_applies_nothing_until_it_is_released(start: Any) -> None:
    writer, watched = await start()
    until = [asyncio.get_running_loop().create_future() for _ in range(2)]
    for future in until:
        writer.hold(future)
    now = time.monotonic()
    new = writer.submit(put(0, blob="new"), now + 2)
    until[0].set_result(None)
    for _ in range(10):
        await asyncio.sleep(0)
    old = writer.submit(put(0, blob="old"), now + 1)
    assert watched.begun == 0

    until[1].set_result(None)
    results = await settled(old, new)
    assert [committed.seq for committed in results] == [2, 3]


async def test_no_command_is_answered_before_its_commit(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    assert not first.done()

    watched.may_commit.set()
    (result,) = await settled(first)
    assert isinstance(result, Committed)


async def test_exception_in_one_command_does_not_fail_its_group(start: Any) -> None:
    """The name of its blob already exists, which no command of this server causes."""
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(1)), writer.submit(put(2, blob="blob-0")), writer.submit(put(3))]

    watched.may_commit.set()
    results = await settled(first, *rest)

    assert [type(result) for result in results] == [Committed, Committed, MetadataUnavailable, Committed]
    assert results[1].seq == 3
    assert results[3].seq == 4

    (result,) = await settled(writer.submit(put(4)))
    assert isinstance(result, Committed)


async def test_refused_command_does_not_fail_its_group(start: Any) -> None:
    """Wire trap 33."""
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    none_match = Condition(if_none_match=True)
    rest = [writer.submit(put(1)), writer.submit(put(0, condition=none_match)), writer.submit(put(3))]

    watched.may_commit.set()
    results = await settled(first, *rest)

    assert [type(result) for result in results] == [Committed, Committed, Refused, Committed]
    assert watched.commits == 2


async def test_queue_has_a_bound_in_bytes(start: Any) -> None:
    small = put(1)
    writer, watched = await start(queue_bytes=3 * weight(small))
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(1)), writer.submit(put(2))]
    with pytest.raises(MetadataBusy):
        writer.submit(put(3))
    watched.may_commit.set()
    results = await settled(first, *rest)
    assert [type(result) for result in results] == [Committed, Committed, Committed]

    (result,) = await settled(writer.submit(put(3)))
    assert isinstance(result, Committed)
    with pytest.raises(MetadataBusy):
        writer.submit(put(4, data=b"x" * 10_000))


def test_weight_of_rekey_counts_its_inline_bytes() -> None:
    """A cluster fills the entries of its log by weight, and the log refuses entries that are too large."""
    version = {"bucket": 1, "key": "k", "seq": 1, "replaces": None, "encryption": Encryption("AES256")}
    command = RekeyVersion(id="1", at=1, **version, blobs=(("blob", 60_000),), data=bytes(60_016))
    assert weight(command) > 60_016


async def test_failed_commit_makes_the_writer_read_only_and_is_not_tried_again(start: Any) -> None:
    """The state after a failed sync is unknown, and a second sync would wrongly succeed."""
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(number)) for number in (1, 2)]
    watched.fault = sqlite_error(sqlite3.SQLITE_IOERR_FSYNC)

    watched.may_commit.set()
    results = await settled(first, *rest)

    assert [type(result) for result in results] == [MetadataUnavailable, MetadataBusy, MetadataBusy]
    assert watched.commits == 1
    assert writer.has_failed
    with pytest.raises(MetadataBusy, match="read-only"):
        writer.submit(put(3))
    assert watched.begun == 1


async def test_failed_commit_ends_the_single_retries_of_its_group(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    # The repeated blob breaks the group, so each of its commands gets its own transaction.
    rest = [writer.submit(put(1, blob="blob-0")), writer.submit(put(2)), writer.submit(put(3))]
    execute = watched.execute

    def fail_next_commit(sql: str, *values: Any) -> sqlite3.Cursor:
        if sql != "COMMIT":
            return execute(sql, *values)
        watched.execute = execute
        execute("ROLLBACK")  # SQLite may do this after an I/O error
        raise sqlite_error(sqlite3.SQLITE_IOERR_FSYNC)

    watched.execute = fail_next_commit
    watched.may_commit.set()
    results = await settled(first, *rest)

    result_types = [type(result) for result in results]
    assert result_types == [Committed, MetadataUnavailable, MetadataUnavailable, MetadataBusy]


async def test_full_disk_in_a_commit_changes_nothing_and_the_writer_continues(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    watched.fault = sqlite_error(sqlite3.SQLITE_FULL)
    watched.may_commit.set()
    (result,) = await settled(first)
    assert isinstance(result, MetadataFull)

    (committed,) = await settled(writer.submit(put(0)))
    assert committed.seq == 2


async def test_full_disk_in_a_command_changes_nothing_and_the_writer_continues(start: Any) -> None:
    """SQLite reports the full disk in the middle of a group."""
    writer, watched = await start()
    (pages,) = watched.execute("PRAGMA page_count").fetchone()
    watched.execute(f"PRAGMA max_page_count = {pages + 4}")
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(1)), writer.submit(put(2, data=b"x" * 60_000)), writer.submit(put(3))]

    watched.may_commit.set()
    results = await settled(first, *rest)

    assert [type(result) for result in results] == [Committed, Committed, MetadataFull, Committed]

    watched.execute("PRAGMA max_page_count = 1000000")
    (result,) = await settled(writer.submit(put(2, data=b"x" * 60_000)))
    assert isinstance(result, Committed)


def remove(number: int) -> DeleteObject:
    return DeleteObject(id=f"remove-{number}", at=number, bucket=1, key=f"key-{number}")


@pytest.fixture
def set_disk_full(monkeypatch: pytest.MonkeyPatch) -> Callable[[bool], None]:
    """While the disk is full, the reserve cannot be created."""

    def fallocate(*_: int) -> None:
        raise OSError(errno.ENOSPC, "no free space")

    def set_full(is_full: bool) -> None:
        if is_full:
            monkeypatch.setattr(os, "posix_fallocate", fallocate, raising=False)  # macOS lacks it
        else:
            monkeypatch.undo()

    return set_full


async def test_full_disk_allows_only_deletions_until_there_is_free_space(
    start: Any, set_disk_full: Callable[[bool], None], tmp_path: Path
) -> None:
    writer, watched = await start()
    await settled(*(writer.submit(put(number)) for number in range(3)))
    assert (tmp_path / "reserve").stat().st_size > 0

    watched.fault = sqlite_error(sqlite3.SQLITE_FULL)
    set_disk_full(True)
    group = await settled(writer.submit(put(3)), writer.submit(remove(0)))
    assert [type(result) for result in group] == [MetadataFull, Deleted]
    assert not (tmp_path / "reserve").exists()

    next_group = await settled(writer.submit(put(3)), writer.submit(remove(1)))
    assert [type(result) for result in next_group] == [MetadataFull, Deleted]

    set_disk_full(False)
    (result,) = await settled(writer.submit(put(3)))
    assert isinstance(result, Committed)
    keys = watched.execute("SELECT CAST(key AS TEXT) FROM current").fetchall()
    assert keys == [("key-2",), ("key-3",)]


async def test_full_disk_allows_deleting_versions_but_no_delete_markers(
    start: Any, set_disk_full: Callable[[bool], None]
) -> None:
    """Markers would use up the reserve, which is needed to delete versions."""
    writer, _ = await start()
    await settled(writer.submit(put(0)), writer.submit(put(1)))
    enable = PutBucketDocument(id="v", at=2, bucket=1, name="versioning", body=b"Enabled")
    await settled(writer.submit(enable))

    set_disk_full(True)
    writer._reserve.give()
    remove_version = DeleteObject(id="r", at=3, bucket=1, key="key-0", version="null")
    marker, removed = await settled(writer.submit(remove(0)), writer.submit(remove_version))
    assert isinstance(marker, MetadataFull)
    assert removed.was_there

    set_disk_full(False)
    suspend = PutBucketDocument(id="s", at=4, bucket=1, name="versioning", body=b"Suspended")
    await settled(writer.submit(suspend))

    # Now a marker is allowed only if it replaces the version null.
    set_disk_full(True)
    writer._reserve.give()
    replaced, marker = await settled(writer.submit(remove(1)), writer.submit(remove(2)))
    assert replaced.was_there
    assert isinstance(marker, MetadataFull)


async def test_full_log_is_emptied_for_deletions(start: Any, set_disk_full: Callable[[bool], None]) -> None:
    emptied: list[bool] = []
    writer, watched = await start(empty_log=lambda: emptied.append(True))
    await settled(*(writer.submit(put(number)) for number in range(2)))
    set_disk_full(True)
    writer._reserve.give()
    watched.fault = sqlite_error(sqlite3.SQLITE_FULL)
    results = await settled(writer.submit(remove(0)), writer.submit(remove(1)))
    assert [type(result) for result in results] == [Deleted, Deleted]
    assert emptied == [True]


async def test_deletions_that_do_not_fit_together_are_applied_one_by_one(start: Any) -> None:
    writer, watched = await start()
    await settled(*(writer.submit(put(number)) for number in range(4)))
    first = await watched.hold(writer, put(4))
    rest = [writer.submit(remove(number)) for number in range(4)]
    execute = watched._connection.execute
    removed = 0

    def fail_second_deletion(sql: str, *values: Any) -> sqlite3.Cursor:
        nonlocal removed
        if sql.startswith("BEGIN"):
            removed = 0
        if sql.startswith("DELETE FROM current"):
            removed += 1
            if removed > 1:
                raise sqlite_error(sqlite3.SQLITE_FULL)
        return execute(sql, *values)

    watched._connection = Replaced(watched._connection, fail_second_deletion)
    watched.may_commit.set()
    _, *results = await settled(first, *rest)

    assert [type(result) for result in results] == [Deleted] * 4


async def test_free_pages_of_the_database_count_as_free_space(
    start: Any, set_disk_full: Callable[[bool], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    writer, _ = await start()
    set_disk_full(True)
    writer._reserve.give()
    (result,) = await settled(writer.submit(put(0)))
    assert isinstance(result, MetadataFull)

    monkeypatch.setattr(writer_module, "SPARE_PAGES", -1)
    (result,) = await settled(writer.submit(put(0)))
    assert isinstance(result, Committed)


async def test_commit_is_repeated_with_the_reserve_if_the_log_index_cannot_grow(start: Any) -> None:
    writer, watched = await start()
    watched.fault = sqlite_error(sqlite3.SQLITE_IOERR_SHMSIZE)
    (committed,) = await settled(writer.submit(put(0)))
    assert committed.seq == 2
    assert watched.commits == 2


async def test_database_that_another_tool_has_locked_is_busy_for_the_whole_group(
    start: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The group waits once, not once for each command, and the event loop does not wait."""
    monkeypatch.setattr(writer_module, "LOCK_TIMEOUT", 0.05)
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(number)) for number in range(1, 20)]
    watched.may_commit.set()
    other = sqlite3.connect(tmp_path / "metadata.db", isolation_level=None, timeout=30)
    (result,) = await settled(first)
    assert isinstance(result, Committed)

    other.execute("BEGIN IMMEDIATE")
    while_locked = await settled(*(writer.submit(put(number)) for number in range(20, 40)))
    assert {type(result) for result in while_locked} == {MetadataBusy}

    other.close()
    before_the_lock = await settled(*rest)
    assert {type(result) for result in before_the_lock} == {Committed}

    (result,) = await settled(writer.submit(put(40)))
    assert isinstance(result, Committed)


async def test_group_waits_until_a_lock_is_released(start: Any, tmp_path: Path) -> None:
    writer, watched = await start()
    other = sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)
    other.execute("BEGIN IMMEDIATE")
    begun = watched.begun
    waiting = writer.submit(put(0))
    async with asyncio.timeout(60):
        while watched.begun < begun + 3:
            await asyncio.sleep(0)
    other.close()

    (result,) = await settled(waiting)
    assert isinstance(result, Committed)


async def test_missing_database_file_refuses_commands_until_it_is_back(start: Any, tmp_path: Path) -> None:
    """SQLite would continue to write to the open file, where the data would be lost."""
    writer, _ = await start()
    file = tmp_path / "metadata.db"

    away = file.rename(tmp_path / "away")
    (result,) = await settled(writer.submit(put(1)))
    assert type(result) is MetadataBusy

    file.touch()  # a different file is in its place
    (result,) = await settled(writer.submit(put(1)))
    assert type(result) is MetadataBusy

    away.rename(file)
    (result,) = await settled(writer.submit(put(1)))
    assert isinstance(result, Committed)


async def test_callers_of_a_writer_that_hangs_are_answered(start: Any) -> None:
    """Commands that had not begun are never applied. The outcome of the others is unknown."""
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    second = writer.submit(put(1))
    writer.give_up(time.monotonic() - 60)
    assert not first.done()

    writer.give_up(time.monotonic() + 60)
    results = await settled(first, second)
    assert [type(result) for result in results] == [MetadataOutage, MetadataBusy]

    watched.may_commit.set()
    (result,) = await settled(writer.submit(put(2)))
    assert isinstance(result, Committed)
    keys = watched.execute("SELECT CAST(key AS TEXT) FROM current").fetchall()
    assert keys == [("key-0",), ("key-2",)]


async def test_stop_applies_queued_commands(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    rest = [writer.submit(put(number)) for number in range(1, 600)]
    stopping = asyncio.ensure_future(writer.stop())
    await asyncio.sleep(0)
    with pytest.raises(MetadataUnavailable, match="stopped"):
        writer.submit(put(600))
    watched.may_commit.set()
    await stopping

    results = await settled(first, *rest)
    assert {type(result) for result in results} == {Committed}


async def test_answers_of_cancelled_callers_are_dropped(start: Any) -> None:
    writer, watched = await start()
    first = await watched.hold(writer, put(0))
    second = writer.submit(put(1))
    first.cancel()
    watched.may_commit.set()
    (result,) = await settled(second)
    assert isinstance(result, Committed)
    rows = watched.execute("SELECT count(*) FROM current").fetchone()
    assert rows == (2,)
