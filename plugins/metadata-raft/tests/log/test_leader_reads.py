"""A node reads only the entries of the leader, although another NATS server has another history."""

import asyncio
import contextlib
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats import leader_reads
from bleepstore_metadata_raft.log.nats.nats_connection import FAULTS
from bleepstore_metadata_raft.log.nats.nats_log import STREAM, NatsLog
from bleepstore_metadata_raft.log.nats.nats_server import NatsCluster, NatsServer
from nats.js.errors import ServiceUnavailableError

from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio
ENTRIES = [(index, b"entry %d" % index) for index in range(1, 41)]
OTHER_ENTRIES = [(index, b"other %d" % index) for index, _ in ENTRIES]
PASSWORD = "secret"


@contextlib.asynccontextmanager
async def written_log(
    folder: Path, copies: int, entries: Sequence[tuple[int, bytes]]
) -> AsyncIterator[tuple[NatsLog, dict[str, NatsServer]]]:
    """A log with these entries, and its servers by the names of their folders."""
    hosts = [f"127.0.57.{number + 1}" for number in range(copies)]
    port = free_port()

    async def routes() -> list[str]:
        return [f"{host}:{port + 1}" for host in hosts]

    servers = {}
    for number, host in enumerate(hosts):
        name = f"node{number}"
        cluster = NatsCluster(advertise=f"{host}:{port + 1}", routes=routes, keeps=lambda: True)
        servers[name] = NatsServer(
            folder / name,
            name=f"{name}-disk",
            host=host,
            port=port,
            password=PASSWORD,
            cluster=cluster if copies > 1 else None,
        )
    log = NatsLog([f"{host}:{port}" for host in hosts], password=PASSWORD, copies=copies)
    try:
        await asyncio.gather(*(server.start() for server in servers.values()), log.start())
        creating = asyncio.create_task(read(log, 1))
        for index, entry in entries:
            await answer(partial(log.propose, str(index), entry))
        await creating
        yield log, servers
    finally:
        await log.stop()
        await asyncio.gather(*(server.stop() for server in servers.values()))


async def answer(request: Callable[[], Awaitable[Any]]) -> Any:
    """Repeat a request until the log answers it, as a node does."""
    answers = []

    async def is_answered() -> bool:
        with contextlib.suppress(LogUnavailable, *FAULTS):
            answers.append(await request())
        return bool(answers)

    await async_wait_for(is_answered)
    return answers[0]


async def read(log: NatsLog, count: int) -> list[tuple[int, bytes]]:
    entries: list[tuple[int, bytes]] = []
    async with asyncio.timeout(PATIENCE), contextlib.aclosing(log.follow(0)) as following:
        while len(entries) < count:
            entries += await anext(following)
    return entries


@pytest.fixture
async def forked_log(tmp_path: Path) -> AsyncIterator[NatsLog]:
    """The leader and one server have :data:`ENTRIES`, and the third server has :data:`OTHER_ENTRIES`."""
    async with written_log(tmp_path / "other", 1, OTHER_ENTRIES):
        pass
    async with written_log(tmp_path / "log", 3, ENTRIES) as (log, servers):

        async def is_replicated() -> bool:
            return len((await answer(log.status)).members) == 3

        async def returns_other_entry() -> bool:
            entry = await answer(lambda: log._jetstream().get_msg(STREAM, 1, direct=True))
            return entry.data == OTHER_ENTRIES[0][1]

        await async_wait_for(is_replicated)
        name = max(servers.keys() - {(await answer(log.status)).leader})
        await servers[name].stop()
        own, other = (
            next(folder.rglob(f"streams/{STREAM}/msgs"))
            for folder in (tmp_path / "log" / name, tmp_path / "other")
        )
        shutil.rmtree(own)
        shutil.copytree(other, own)
        await servers[name].start()
        await async_wait_for(returns_other_entry)
        yield log


async def test_node_takes_no_entry_from_a_server_with_another_history(
    forked_log: NatsLog, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def refuse(*_: Any) -> bytes:
        raise ServiceUnavailableError

    log = forked_log
    log._sent.after(len(ENTRIES))  # drops the entries that this node has proposed
    assert await read(log, len(ENTRIES)) == ENTRIES
    monkeypatch.setattr(leader_reads, "_get", refuse)  # as NATS does while half of its servers are down
    assert await read(log, len(ENTRIES)) == ENTRIES
    assert [(index, await answer(partial(log.entry, index))) for index, _ in ENTRIES] == ENTRIES
    await answer(lambda: log._jetstream(PATIENCE).delete_msg(STREAM, 2))
    assert [await answer(partial(log.entry, index)) for index in (2, len(ENTRIES) + 1)] == [None, None]
    assert await answer(partial(log._read, 1)) == ENTRIES[:1]


async def test_read_returns_the_entries_before_one_that_is_too_slow(monkeypatch: pytest.MonkeyPatch) -> None:
    async def get(client: Any, stream: str, index: int, seconds: float) -> bytes:
        if index == 3:
            raise TimeoutError
        return b"%d" % index

    monkeypatch.setattr(leader_reads, "_get", get)
    assert await leader_reads.read_from_leader(None, STREAM, range(1, 5), 1) == [b"1", b"2"]
    with pytest.raises(LogUnavailable):
        await leader_reads.read_from_leader(None, STREAM, range(3, 5), 1)
