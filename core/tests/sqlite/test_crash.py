"""Killed processes: acknowledged writes exist, another process takes the role, and no caller hangs."""

import asyncio
import sqlite3
import sys
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataBusy, MetadataUnavailable, VersionEntry
from bleepstore.sqlite import engine as engine_module
from bleepstore.sqlite.engine import SqliteEngine

from core.tests.sqlite.engine_store import store_of
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

PROCESS = Path(__file__).with_name("process.py")


class Child:
    """A process and the lines that it has printed."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process

    async def line(self) -> str:
        assert self.process.stdout is not None
        return (await asyncio.wait_for(self.process.stdout.readline(), PATIENCE)).decode().strip()

    async def kill(self) -> list[str]:
        """Kill the process at once. Returns the lines that were not read yet."""
        self.process.kill()
        out, _ = await self.process.communicate()
        return out.decode().rpartition("\n")[0].split()

    def send_line(self) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(b"\n")


@pytest.fixture
async def spawn(tmp_path: Path) -> AsyncIterator[Callable[..., Any]]:
    children: list[Child] = []

    async def begin(mode: str, *arguments: str) -> Child:
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            str(PROCESS),
            str(tmp_path / "metadata.db"),
            "one",
            mode,
            *arguments,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
        )
        children.append(Child(process))
        return children[-1]

    yield begin
    for child in children:
        if child.process.returncode is None:
            child.process.kill()
            await child.process.communicate()


async def test_objects_acknowledged_before_a_kill_are_kept(spawn: Any, tmp_path: Path) -> None:
    """Wire trap 44: after several kills."""
    acknowledged: list[str] = []
    for run in range(3):
        child = await spawn("write", str(run * 1_000_000))
        assert await child.line() == "writer"
        acknowledged += [await child.line() for _ in range(50 + 31 * run)]
        acknowledged += await child.kill()

    engine = SqliteEngine(tmp_path / "metadata.db", token="another")
    await engine.start()
    for key in acknowledged:
        _, record = await engine.object("bucket", key, data=True)
        assert record is not None
        assert record.data == b"data"
    await engine.stop()
    with sqlite3.connect(tmp_path / "metadata.db") as connection:
        assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    connection.close()


async def test_versions_acknowledged_before_a_kill_are_kept(spawn: Any, tmp_path: Path) -> None:
    """Moving the old version and adding the new one are one transaction."""
    child = await spawn("overwrite", "0")
    assert await child.line() == "writer"
    acknowledged = [await child.line() for _ in range(100)]
    acknowledged += await child.kill()

    engine = SqliteEngine(tmp_path / "metadata.db", token="another")
    await engine.start()
    bucket = await engine.bucket("bucket")
    assert bucket is not None
    page = await engine.list_versions(bucket.id, prefix="", delimiter="", after=("", ""), limit=100_000)
    entries = [entry for entry in page.entries if isinstance(entry, VersionEntry)]
    assert {f"{entry.key}/{entry.version}" for entry in entries} >= set(acknowledged)
    assert [entry.key for entry in entries if entry.is_latest] == [str(number) for number in range(8)]
    assert await engine.is_counted(bucket)
    await engine.stop()


async def test_role_of_a_killed_writer_is_taken(spawn: Any, start_engine: Any) -> None:
    """Wire trap 44: commands that were running get their result or an error that says that it is unknown."""
    child = await spawn("write", "0")
    assert await child.line() == "writer"
    await child.line()
    engine = await start_engine()
    assert not engine.is_writer
    store = store_of(engine)
    bucket = await engine.bucket("bucket")
    acknowledged: list[str] = []
    unknown = 0
    killed = asyncio.Event()

    async def write(name: int) -> None:
        nonlocal unknown
        writes_as_writer = 0
        for number in range(10_000):
            try:
                await store.put(bucket, f"{name}-{number}")
                acknowledged.append(f"{name}-{number}")
            except MetadataUnavailable:
                unknown += 1
            if killed.is_set() and engine.is_writer:
                writes_as_writer += 1
            if writes_as_writer > 20:
                return
            if len(acknowledged) > 40 and not killed.is_set():
                killed.set()
                child.process.kill()

    async with asyncio.timeout(PATIENCE):
        await asyncio.gather(*(write(name) for name in range(4)))
    assert engine.is_writer
    assert unknown <= 4
    for key in acknowledged:
        await store.object(bucket, key)


async def test_role_is_taken_without_a_command(
    spawn: Any, start_engine: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The writer runs the upkeep, which must continue while there are no writes."""
    monkeypatch.setattr(engine_module, "ROLE_WATCH", 0.01)
    child = await spawn("read")
    assert await child.line() == "writer"
    engine = await start_engine()
    await child.kill()
    await async_wait_for(lambda: engine.is_writer)


async def test_garbage_waits_for_a_reader_in_another_process(spawn: Any, start_engine: Any) -> None:
    """The wait has no time limit, but ends if the reader is killed."""
    engine = await start_engine()
    store = store_of(engine)
    bucket = await store.make_bucket()
    await store.put(bucket, "k", blob="read")
    reading = await spawn("read")
    killed = await spawn("read")
    for child in (reading, killed):
        assert await child.line() == "worker"
        assert await child.line() == "reading"

    await store.delete(bucket, "k")
    assert await store.garbage() == []

    reading.send_line()
    assert await reading.line() == "done"
    assert await store.garbage() == []

    await killed.kill()
    assert await store.garbage() == ["read"]


async def test_another_server_starts_after_the_first_was_killed(spawn: Any, tmp_path: Path) -> None:
    child = await spawn("write", "0")
    await child.line()
    other = SqliteEngine(tmp_path / "metadata.db", token="two")
    with pytest.raises(engine_module.MetadataFailed, match="already in use"):
        await other.start()
    await child.kill()
    again = SqliteEngine(tmp_path / "metadata.db", token="two")
    await again.start()
    assert again.is_writer
    await again.stop()


async def test_writer_without_a_socket_is_reported_as_busy(
    spawn: Any, start_engine: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nothing was sent, so the caller may try again."""
    child = await spawn("read")
    await child.line()
    engine = await start_engine()
    monkeypatch.setattr(engine_module, "ROLE_TIMEOUT", 0.0)
    (tmp_path / "metadata.db-socket").unlink()
    engine._client.open = False
    engine._client.transport.write_eof()
    store = store_of(engine)
    with pytest.raises(MetadataBusy, match="writer role"):
        await store.make_bucket()
