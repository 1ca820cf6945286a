"""Two engines over one database: one of them writes, and the role moves between them."""

import asyncio
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataBusy, MetadataFailed, MetadataUnavailable
from bleepstore.metadata.commands import DeleteBucket, DeleteObject, PutBucketDocument
from bleepstore.sqlite import directory_locks
from bleepstore.sqlite import engine as engine_module
from bleepstore.sqlite.concurrency.command_forwarding import CommandServer
from bleepstore.sqlite.engine import SqliteEngine

from core.tests.sqlite.engine_store import store_of
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


async def test_commands_of_other_engines_are_written_by_the_one_with_the_role(start_engine: Any) -> None:
    writer = await start_engine()
    worker = await start_engine()
    third = await start_engine()
    assert writer.is_writer
    assert not worker.is_writer
    assert not third.is_writer
    assert writer.store_id == worker.store_id

    bucket = await store_of(worker).make_bucket()
    await store_of(worker).put(bucket, "k")
    for engine in (worker, writer, third):
        await store_of(engine).object(bucket, "k")


async def test_changed_bucket_is_seen_by_every_engine_at_once(start_engine: Any) -> None:
    """Each engine caches buckets, and a removed permission must take effect in all of them."""
    writer = await start_engine()
    worker = await start_engine()
    bucket = await store_of(worker).make_bucket()
    name = bucket.name
    await store_of(writer).put(bucket, "k")

    old_acl = None
    for changer, observer, new_acl in [(writer, worker, b"0"), (worker, writer, b"1")]:
        assert (await changer.bucket(name)).acl == old_acl
        assert (await observer.bucket(name)).acl == old_acl

        await changer.apply(PutBucketDocument(id="a", at=1, bucket=bucket.id, name="acl", body=new_acl))

        assert (await observer.bucket(name)).acl == new_acl
        assert (await changer.bucket(name)).acl == new_acl
        bucket_of_object, _ = await observer.object(name, "k")
        assert bucket_of_object.acl == new_acl
        old_acl = new_acl

    deleted = await worker.apply(DeleteObject(id="d", at=2, bucket=bucket.id, key="k"))
    assert deleted
    await writer.apply(DeleteBucket(id="b", at=3, bucket=bucket.id))
    assert await worker.bucket(name) is None
    assert await worker.object(name, "k") == (None, None)


async def test_second_server_is_refused_with_one_line(start_engine: Any, tmp_path: Path) -> None:
    await start_engine(token="one")
    with pytest.raises(MetadataFailed, match=r"already in use .* server") as caught:
        await start_engine(token="two")
    assert "\n" not in str(caught.value)
    await start_engine(token="one")


async def test_refused_server_leaves_no_lock(start_engine: Any) -> None:
    first = await start_engine(token="one")
    with pytest.raises(MetadataFailed):
        await start_engine(token="two")
    await first.stop()
    second = await start_engine(token="two")
    assert second.is_writer


async def test_takeover_of_the_role_loses_no_command(start_engine: Any) -> None:
    """Wire trap 44: a worker still drains after the writer has ended, and no client notices."""
    engines = [await start_engine() for _ in range(3)]
    bucket = await store_of(engines[0]).make_bucket()
    keep_writing = True
    written = 0

    async def write(engine: SqliteEngine, name: str) -> None:
        nonlocal written
        store = store_of(engine)
        number = 0
        while keep_writing:
            await store.put(bucket, f"{name}-{number}", blob=f"{name}-{number}")
            number += 1
            written += 1

    async def wait_for_writes() -> None:
        wanted = written + 50
        await async_wait_for(lambda: written >= wanted)

    tasks = [
        asyncio.create_task(write(engine, f"{engine_number}-{task_number}"))
        for engine_number, engine in enumerate(engines[1:])
        for task_number in range(5)
    ]
    await wait_for_writes()
    await engines[0].stop()
    await wait_for_writes()
    keep_writing = False
    await asyncio.gather(*tasks)

    assert [engine.is_writer for engine in engines].count(True) == 1
    page = await engines[1].list_objects(bucket.id, prefix="", delimiter="", after="", limit=100_000)
    assert len(page.entries) == written


async def test_caller_that_is_cancelled_leaves_no_role_half_taken(
    start_engine: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    writer = await start_engine()
    worker = await start_engine()
    bucket = await store_of(worker).make_bucket()
    worker._watch.cancel()
    entered = asyncio.Event()
    may_start = asyncio.Event()
    start = CommandServer.start

    async def slow_start(server: CommandServer) -> None:
        entered.set()
        await may_start.wait()
        await start(server)

    monkeypatch.setattr(CommandServer, "start", slow_start)

    await writer.stop()
    caller = asyncio.create_task(store_of(worker).put(bucket, "k"))
    await asyncio.wait_for(entered.wait(), PATIENCE)
    caller.cancel()
    await asyncio.wait((caller,))
    may_start.set()
    await store_of(worker).put(bucket, "k")
    assert worker.is_writer


async def test_engine_that_stopped_takes_no_role_and_no_command(start_engine: Any, tmp_path: Path) -> None:
    engine = await start_engine()
    await engine.stop()
    with pytest.raises(MetadataUnavailable, match="stopped"):
        await store_of(engine).make_bucket()
    role = directory_locks.take_role(tmp_path / "metadata.db-writer")
    assert role is not None
    directory_locks.release(role)


async def test_command_without_a_writer_ends_when_the_engine_stops(start_engine: Any, tmp_path: Path) -> None:
    writer = await start_engine()
    worker = await start_engine()
    await writer.stop()
    role = directory_locks.take_role(tmp_path / "metadata.db-writer")
    command = asyncio.create_task(store_of(worker).make_bucket())
    async with asyncio.timeout(PATIENCE):
        while worker._search is None or worker._search.done():
            await asyncio.sleep(0)
    await worker.stop()
    with pytest.raises(MetadataUnavailable, match="stopped"):
        await command
    directory_locks.release(role)


async def test_failed_takeover_releases_the_role_and_is_retried(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    writer = await start_engine()
    worker = await start_engine()
    worker._watch.cancel()
    await writer.stop()

    def broken(*_: Any, **__: Any) -> Any:
        raise MetadataFailed("the database is damaged")

    with monkeypatch.context() as patched:
        patched.setattr(engine_module, "open_writer", broken)
        with pytest.raises(MetadataBusy, match="damaged"):
            await store_of(worker).make_bucket()
    assert not worker.is_writer
    await store_of(worker).make_bucket()
    assert worker.is_writer


async def test_start_fails_in_one_line_when_the_writer_does_not_answer(
    start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(engine_module, "ROLE_TIMEOUT", 0.0)
    role = directory_locks.take_role(tmp_path / "metadata.db-writer")
    with pytest.raises(MetadataFailed, match=engine_module.NO_WRITER):
        await start_engine()
    directory_locks.release(role)
    engine = await start_engine()
    assert engine.is_writer


async def test_last_engine_to_stop_leaves_one_file_with_everything(start_engine: Any, tmp_path: Path) -> None:
    engine = await start_engine()
    await store_of(engine).make_bucket()
    await engine.stop()
    left = {path.name.removeprefix("metadata.db") for path in tmp_path.iterdir()}
    assert left == {"", "-folded", "-readers", "-server", "-writer"}
    assert [path.name for path in (tmp_path / "metadata.db-readers").iterdir()] == ["seq"]


async def test_store_token_is_inherited_or_new(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(directory_locks.TOKEN, "of the parent")
    assert directory_locks.server_token() == "of the parent"
    monkeypatch.delenv(directory_locks.TOKEN)
    assert directory_locks.server_token() != directory_locks.server_token()
