"""Tests for all kinds of logs, including the one in memory for other tests."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore_metadata_raft.log.log_contract import (
    Generation,
    Log,
    LogShortened,
    LogTruncated,
    LogUnavailable,
)
from bleepstore_metadata_raft.log.nats import nats_log
from bleepstore_metadata_raft.log.nats.nats_log import NatsLog
from bleepstore_metadata_raft.log.nats.nats_server import NatsServer
from bleepstore_metadata_raft.log.postgres import postgres_log
from bleepstore_metadata_raft.log.postgres.postgres_log import PostgresLog
from nats.aio.client import Client as NatsClient

from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio


class Memory:
    """A server of a log."""

    def __init__(self, folder: Path, log: Any) -> None:
        self._log = log

    async def start(self) -> None:
        self._log.reachable = True

    async def kill(self) -> None:
        self._log.reachable = False

    def client(self) -> Log:
        return self._log  # type: ignore[no-any-return]


PASSWORD = "5e04secret"
"""Begins like a number, as one in twenty passwords of real nodes does."""


class Nats(Memory):
    def __init__(self, folder: Path, log: Any) -> None:
        self._port = free_port()
        self._server = NatsServer(
            folder, name="one-disk", host="127.0.0.1", port=self._port, password=PASSWORD
        )

    async def start(self) -> None:
        await self._server.start()

    async def kill(self) -> None:
        self._server._process.kill()
        await self._server.stop()

    def client(self) -> Log:
        return NatsLog([f"127.0.0.1:{self._port}"], password=PASSWORD, copies=1)


class Postgres(Memory):
    def __init__(self, folder: Path, log: Any) -> None:
        self.process = PostgresProcess(folder)

    async def start(self) -> None:
        await asyncio.to_thread(self.process.start)

    async def kill(self) -> None:
        await asyncio.to_thread(self.process.kill)

    def client(self) -> Log:
        return PostgresLog(self.process.dsn)


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Longer timeouts for a busy disk. Nodes repeat proposals, but these tests do not."""
    for log in nats_log, postgres_log:
        monkeypatch.setattr(log, "TIMEOUT", PATIENCE / 4)


@pytest.fixture(params=[Memory, Nats, pytest.param(Postgres, marks=pytest.mark.system)])
async def server(request: pytest.FixtureRequest, tmp_path: Path, memory_log: Any) -> AsyncIterator[Memory]:
    started = request.param(tmp_path / "server", memory_log)
    await started.start()
    yield started
    await started.kill()


@pytest.fixture
async def clients(server: Memory) -> AsyncIterator[list[Log]]:
    """Two clients of a log that answers."""
    two = [server.client(), server.client()]
    for log in two:
        await log.start()
        await wait_for_answer(log)
    yield two
    for log in two:
        await log.stop()


async def wait_for_answer(log: Log) -> None:
    async def answers() -> bool:
        with contextlib.suppress(LogUnavailable):
            await log.status()
            return True
        return False

    reading = asyncio.create_task(read(log, 0, 1))  # a follower creates the log if it is missing
    await async_wait_for(answers)
    reading.cancel()
    await asyncio.wait((reading,))


async def read(log: Log, after: int, count: int) -> list[tuple[int, bytes]]:
    """Read at least ``count`` entries."""
    found: list[tuple[int, bytes]] = []
    async with asyncio.timeout(PATIENCE):
        async with contextlib.aclosing(log.follow(after)) as following:
            async for entries in following:
                found += entries
                if len(found) >= count:
                    return found
    raise AssertionError


async def insist(log: Log, entry: bytes) -> None:
    """Propose an entry until the log answers, as a node does."""

    async def is_accepted() -> bool:
        with contextlib.suppress(LogUnavailable):
            await log.propose(entry.decode(), entry)
            return True
        return False

    await async_wait_for(is_accepted)


async def test_all_followers_read_entries_in_the_same_order_without_gaps(clients: list[Log]) -> None:
    one, two = clients
    entries = [b"%d" % number for number in range(100)]
    reading = [asyncio.create_task(read(log, 0, 100)) for log in clients]
    for at in range(0, 100, 8):  # two nodes can propose this many at the same time
        together = enumerate(entries[at : at + 8])
        await asyncio.gather(*((one, two)[n % 2].propose(entry.decode(), entry) for n, entry in together))
    first, second = await asyncio.gather(*reading)
    assert first == second
    assert [index for index, _ in first] == list(range(1, 101))
    assert {entry for _, entry in first} == set(entries)
    assert (await read(one, 98, 2)) == first[98:]


async def test_nats_follower_does_not_read_entries_that_were_sent_to_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(nats_log, "SILENCE", PATIENCE)
    server = Nats(tmp_path, None)
    await server.start()
    clients = [server.client(), server.client()]
    for log in clients:
        await log.start()
        await wait_for_answer(log)
    async with contextlib.aclosing(clients[1].follow(0)) as following:
        await clients[0].propose("one", b"one")
        assert await anext(following) == [(1, b"one")]
        monkeypatch.setattr(NatsLog, "_read", None)
        for index, entry in enumerate((b"two", b"three"), 2):
            await clients[0].propose(entry.decode(), entry)
            assert await anext(following) == [(index, entry)]
    for log in clients:
        await log.stop()
    await server.kill()


async def test_entries_of_all_sizes_arrive(clients: list[Log]) -> None:
    entries = [b"\0", bytes(range(256)) * 2048, b"x" * 4_000_000]
    for number, entry in enumerate(entries):
        await clients[0].propose(str(number), entry)
    assert [entry for _, entry in await read(clients[1], 0, 3)] == entries


async def test_reading_truncated_entries_raises_log_truncated(clients: list[Log]) -> None:
    one, two = clients
    for number in range(10):
        await one.propose(str(number), b"%d" % number)
    await one.truncate(6)
    status = await two.status()
    assert status.first == 6
    assert status.last == 10
    assert status.size > 0
    assert [index for index, _ in await read(two, 5, 5)] == [6, 7, 8, 9, 10]
    with pytest.raises(LogTruncated):
        await read(two, 4, 1)
    await one.truncate(11)
    await one.propose("next", b"next")
    assert await read(two, 10, 1) == [(11, b"next")]


async def test_messages_reach_all_nodes(clients: list[Log]) -> None:
    heard: list[bytes] = []
    clients[1].set_receiver(heard.append)
    async with asyncio.timeout(PATIENCE):
        while not heard:  # a message may be lost
            await clients[0].send(b"\0\xff")
            await asyncio.sleep(0.05)
    assert heard[0] == b"\0\xff"


@pytest.mark.parametrize("server", [Nats], indirect=True)
async def test_message_to_an_inbox_reaches_only_its_node(clients: list[Log]) -> None:
    one, two = clients
    heard: list[bytes] = []
    two.set_receiver(heard.append)
    await one.send_to(one.inbox, b"for one")
    await one.send_to(two.inbox, b"for two")
    await one.send(b"for all")
    await async_wait_for(lambda: {b"for two", b"for all"} <= set(heard))
    assert len(heard) == 2


async def test_no_answered_entry_is_lost_when_the_server_is_killed(
    server: Memory, clients: list[Log]
) -> None:
    one, two = clients
    answered = [b"%d" % number for number in range(40)]
    reading = asyncio.create_task(read(two, 0, 60))
    await asyncio.gather(*(insist(one, entry) for entry in answered))
    await server.kill()
    with pytest.raises(LogUnavailable):
        await one.propose("lost", b"lost")
    writing = asyncio.gather(*(insist(one, b"%d" % number) for number in range(40, 60)))
    await server.start()
    await writing
    found = await reading
    assert [index for index, _ in found] == list(range(1, len(found) + 1))
    assert {b"%d" % number for number in range(60)} <= {entry for _, entry in found}


@pytest.mark.full
@pytest.mark.system
async def test_entries_waiting_for_postgres_are_appended_in_one_transaction(tmp_path: Path) -> None:
    """With a transaction for each entry, the last ones would wait until nodes propose them again."""
    server = Postgres(tmp_path, None)
    await server.start()
    log = PostgresLog(server.process.dsn)
    await log.start()
    await wait_for_answer(log)
    await asyncio.gather(*(log.propose(str(number), b"%d" % number) for number in range(50)))
    ((transactions,),) = await log._fetch(
        "SELECT count(DISTINCT xmin::text) FROM bleepstore_log WHERE index > 0"
    )
    assert transactions < 5
    assert [entry for _, entry in await read(log, 0, 50)] == [b"%d" % number for number in range(50)]
    await log.stop()
    await server.kill()


@pytest.mark.full
@pytest.mark.system
async def test_postgres_table_with_lost_entries_is_detected(tmp_path: Path) -> None:
    """This happens if a standby without the last entries takes over."""
    server = Postgres(tmp_path, None)
    await server.start()
    log = server.client()
    await log.start()
    await wait_for_answer(log)
    await log.propose("1", b"1")
    with pytest.raises(LogShortened):
        await read(log, 2, 1)
    await log.stop()
    await server.kill()


async def test_entry_is_returned_by_its_index(clients: list[Log]) -> None:
    one, two = clients
    for entry in b"1", b"2", b"3":
        await insist(one, entry)
    await one.truncate(2)
    assert [await two.entry(index) for index in (1, 2, 3, 4)] == [None, b"2", b"3", None]


@pytest.mark.parametrize("server", [Nats], indirect=True)
async def test_follower_needs_a_copy_if_an_entry_cannot_be_read(
    server: Memory, clients: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(nats_log, "OVERDUE", 0.1)
    for entry in b"1", b"2", b"3":
        await insist(clients[0], entry)
    await clients[0]._jetstream().delete_msg(nats_log.STREAM, 2)
    late = server.client()
    await late.start()
    with pytest.raises(LogTruncated, match="entry 2, which is damaged"):
        await read(late, 0, 3)
    await late.stop()


@pytest.mark.full
@pytest.mark.system
@pytest.mark.parametrize("server", [Postgres], indirect=True)
async def test_new_generation_in_postgres_keeps_its_entries_when_a_second_node_follows(
    clients: list[Log],
) -> None:
    one, two = clients
    await insist(one, b"old")
    await one.renew(Generation(number=1, first=50))
    await insist(one, b"new")
    await two.renew(Generation(number=1, first=50))
    assert await read(two, 49, 1) == [(50, b"new")]
    assert await two.entry(1) is None


@pytest.mark.full
async def test_cancelled_follower_always_ends(clients: list[Log]) -> None:
    for steps in range(60):
        following = asyncio.create_task(read(clients[0], 0, 1))
        for _ in range(steps):
            await asyncio.sleep(0.0002)
        following.cancel()
        async with asyncio.timeout(PATIENCE):
            await asyncio.wait((following,))


def cancel_who_closes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the first close of a NATS client raise CancelledError, as it can if the server disconnects."""
    close = NatsClient._close
    closed = []

    async def cancel_first(client: NatsClient, *arguments: Any) -> None:
        await close(client, *arguments)
        if not closed:
            closed.append(client)
            raise asyncio.CancelledError

    monkeypatch.setattr(NatsClient, "_close", cancel_first)


@pytest.mark.parametrize("cancels", [False, True])
async def test_nats_client_gets_messages_after_first_connection_failed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cancels: bool
) -> None:
    broken = asyncio.Event()
    if cancels:
        cancel_who_closes(monkeypatch)

    async def break_off(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(
            b'INFO {"server_id":"x","version":"2.14.6","proto":1,"headers":true,"max_payload":1000}\r\n'
        )
        await reader.readline()
        writer.close()
        broken.set()

    server = Nats(tmp_path, None)
    impostor = await asyncio.start_server(break_off, "127.0.0.1", server._port)
    log = server.client()
    other = server.client()
    heard = asyncio.Event()
    log.set_receiver(lambda message: heard.set())
    try:
        await log.start()
        await broken.wait()
        impostor.close()
        await server.start()
        await other.start()
        async with asyncio.timeout(PATIENCE):
            while not heard.is_set():
                await other.send(b"")
                await asyncio.sleep(0.01)
    finally:
        await other.stop()
        await log.stop()
        await server.kill()


async def test_unreachable_nats_servers_cause_no_traceback_in_the_log(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    log = NatsLog([f"127.0.0.1:{free_port()}"], password=PASSWORD, copies=3)
    with pytest.raises(LogUnavailable):
        await log.adapt_copies(["one-1"])
    cancel_who_closes(monkeypatch)
    with pytest.raises(LogUnavailable):
        await log.adapt_copies(["one-1"])
    assert not [record for record in caplog.records if record.exc_info]


async def test_nats_server_that_could_not_write_is_restarted(tmp_path: Path) -> None:
    server = Nats(tmp_path, None)
    await server.start()
    first = server._server._process
    try:
        with (tmp_path / "server.log").open("a") as output:
            output.write("[ERR] JetStream failed to store a msg: write 1.blk: no space left on device\n")
        await async_wait_for(lambda: server._server._process is not first)
        assert first.returncode is not None
    finally:
        await server.kill()
