"""Commands over the socket: every outcome is returned, and no command is lost or sent twice."""

import asyncio
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from time import monotonic
from typing import Any

import pytest
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    MetadataBusy,
    MetadataFailed,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.shares import ACCOUNT
from bleepstore.sqlite.concurrency import command_forwarding
from bleepstore.sqlite.concurrency.command_forwarding import HEAD, SUBMITTED, CommandClient, CommandServer
from bleepstore.sqlite.concurrency.packing import pack

from core.tests.sqlite.fake_writer import Submit, command, outcome
from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request: Any) -> tuple[str, dict[str, bool]]:
    return "asyncio", {"use_uvloop": request.param}


def packed(value: Any, ago: float = 0.0) -> bytes:
    """The frame of a command that a worker submitted ``ago`` seconds ago."""
    return SUBMITTED.pack(monotonic() - ago, 0) + pack(value)


@pytest.fixture
async def submit() -> Submit:
    return Submit()


@pytest.fixture
def socket_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A relative path, because ``tmp_path`` on macOS is too long for the address of a socket."""
    monkeypatch.chdir(tmp_path)
    return Path("socket")


@pytest.fixture
async def server(socket_path: Path, submit: Submit) -> AsyncIterator[CommandServer]:
    server = CommandServer(socket_path, submit)
    await server.start()
    yield server
    await server.stop(0.01)


@pytest.fixture
async def connect(socket_path: Path, server: CommandServer) -> AsyncIterator[Callable[..., Any]]:
    clients: list[CommandClient] = []

    async def begin() -> CommandClient:
        clients.append(await CommandClient.connect(socket_path))
        return clients[-1]

    yield begin
    await server.stop(0.01)
    for client in clients:
        await client.close()


async def read_head(reader: asyncio.StreamReader) -> tuple[int, int]:
    """The size and the number of the next frame."""
    return HEAD.unpack(await asyncio.wait_for(reader.readexactly(HEAD.size), PATIENCE))


async def greeted(path: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """A connection without ``CommandClient``, after the greeting of the writer."""
    reader, writer = await asyncio.open_unix_connection(path)
    size, number = await read_head(reader)
    assert number == command_forwarding.WRITER
    assert await reader.readexactly(size) == command_forwarding.READY
    return reader, writer


@pytest.mark.parametrize(
    "result",
    [
        None,
        True,
        BucketRecord(id=1, name="b", owner="o", region="r", created=2, documents=frozenset({"cors"})),
        Committed(seq=1, etag="e", size=2, modified=3),
    ],
)
async def test_results_are_forwarded_to_the_worker(connect: Any, submit: Submit, result: Any) -> None:
    submit.outcome = result
    client = await connect()
    answer = await outcome(client.submit(command(7)))
    assert answer == result
    assert submit.seen == [command(7)]


@pytest.mark.parametrize("reason", list(Reason))
async def test_refusals_are_forwarded_to_the_worker(connect: Any, submit: Submit, reason: Reason) -> None:
    submit.outcome = Refused(reason, "detail")
    client = await connect()
    refused = await outcome(client.submit(command()))
    assert type(refused) is Refused
    assert refused.reason == reason
    assert refused.detail == "detail"


@pytest.mark.parametrize("kind", [MetadataBusy, MetadataFull, MetadataOutage, MetadataUnavailable])
async def test_faults_are_forwarded_to_the_worker(
    connect: Any, submit: Submit, kind: type[Exception]
) -> None:
    submit.outcome = kind("why")
    client = await connect()
    fault = await outcome(client.submit(command()))
    assert type(fault) is kind
    assert str(fault) == "why"


async def test_unforeseen_failure_of_the_writer_is_an_unknown_outcome(connect: Any, submit: Submit) -> None:
    submit.outcome = ZeroDivisionError("oh")
    client = await connect()
    fault = await outcome(client.submit(command()))
    assert isinstance(fault, MetadataUnavailable)


async def test_replies_find_their_callers_in_any_order(connect: Any, submit: Submit) -> None:
    submit.held = True
    clients = [await connect(), await connect()]
    futures = [clients[number % 2].submit(command(number)) for number in range(100)]
    await submit.wait_for_commands(100)
    for index, received_command in reversed(list(enumerate(submit.seen))):
        submit.outcome = received_command.at
        submit.settle(index)
    assert [await outcome(future) for future in futures] == list(range(100))


async def test_order_of_one_worker_is_kept(connect: Any, submit: Submit) -> None:
    client = await connect()
    await asyncio.gather(*(client.submit(command(number)) for number in range(50)))
    assert [received_command.at for received_command in submit.seen] == list(range(50))


async def test_frame_beyond_the_bound_closes_that_connection_only(
    connect: Any, submit: Submit, socket_path: Path
) -> None:
    client = await connect()
    reader, writer = await greeted(socket_path)
    writer.write(HEAD.pack(command_forwarding.FRAME + 1, 1) + b"x")
    assert await asyncio.wait_for(reader.read(), PATIENCE) == b""
    writer.close()
    answer = await outcome(client.submit(command()))
    assert answer is None
    assert len(submit.seen) == 1


async def test_invalid_command_is_answered_as_unavailable(
    connect: Any, submit: Submit, socket_path: Path
) -> None:
    reader, writer = await greeted(socket_path)
    for payload in (b"", b"\x01Z", packed("no command")):
        writer.write(HEAD.pack(len(payload), 5) + payload)
        size, number = await read_head(reader)
        assert number == 5
        reply = await reader.readexactly(size)
        assert reply[0] == command_forwarding.UNAVAILABLE
    writer.close()
    assert submit.seen == []


@pytest.mark.parametrize(
    "reply",
    [
        pytest.param(HEAD.pack(2, 1) + b"\x00Z", id="undecodable"),
        pytest.param(HEAD.pack(0, 1), id="empty"),
        pytest.param(HEAD.pack(3, 9) + b"\x00\x01N", id="unknown number"),
        pytest.param(HEAD.pack(command_forwarding.FRAME + 1, 1), id="too long"),
        pytest.param(b"\x00\x00", id="cut short"),
    ],
)
async def test_invalid_reply_fails_all_waiting_commands(socket_path: Path, reply: bytes) -> None:
    """No caller hangs, and the connection is not used again."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        greeting = command_forwarding.READY
        writer.write(HEAD.pack(len(greeting), command_forwarding.WRITER) + greeting)
        await reader.readexactly(HEAD.size)
        writer.write(reply)
        writer.close()

    async with await asyncio.start_unix_server(answer, socket_path):
        client = await CommandClient.connect(socket_path)
        futures = [client.submit(command(number)) for number in range(3)]
        outcomes = [await outcome(future) for future in futures]
        assert [type(fault) for fault in outcomes] == [MetadataOutage] * 3
        assert not client.open
        await client.close()


async def test_commands_that_wait_for_replies_have_a_bound(
    connect: Any, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit.held = True
    client = await connect()
    monkeypatch.setattr(command_forwarding, "FRAME", 3000)
    large = PutBucketDocument(id="1", at=1, bucket=1, name="cors", body=b"x" * 2000)
    first = client.submit(large)
    with pytest.raises(MetadataBusy):
        client.submit(large)
    await submit.wait_for_commands(1)
    submit.settle(0)
    await outcome(first)
    second = client.submit(large)
    await submit.wait_for_commands(2)
    submit.settle(1)
    assert await outcome(second) is None
    assert len(submit.seen) == 2


async def test_writer_gets_the_account_of_each_command(
    socket_path: Path, server: CommandServer, submit: Submit
) -> None:
    client = await CommandClient.connect(socket_path)

    async def send(account: str) -> None:
        ACCOUNT.set(account)
        await client.submit(command())

    await asyncio.gather(*map(send, ("one", "", "twö")))
    await client.close()
    assert submit.accounts == ["one", "", "twö"]


# --- order ------------------------------------------------------------------------------------------------


async def test_late_command_holds_the_writer_until_every_worker_has_sent_its_commands(
    connect: Any, server: CommandServer, submit: Submit, socket_path: Path
) -> None:
    held: list[asyncio.Future[Any]] = []
    server.hold = held.append
    client = await connect()
    answer = await outcome(client.submit(command(1)))
    assert answer is None
    assert held == []

    reader, writer = await greeted(socket_path)
    for number in (2, 3):
        payload = packed(command(number), ago=60)
        writer.write(HEAD.pack(len(payload), number) + payload)
    await submit.wait_for_commands(3)
    (until,) = held
    assert not until.done()

    size, number = await read_head(reader)
    while number != command_forwarding.WRITER:  # replies to the commands
        await reader.readexactly(size)
        size, number = await read_head(reader)
    mark = await reader.readexactly(size)
    assert mark == command_forwarding.MARK
    writer.write(HEAD.pack(len(mark), command_forwarding.WRITER) + mark)
    await asyncio.wait_for(until, PATIENCE)
    writer.close()


async def test_writer_continues_if_every_command_is_late(
    monkeypatch: pytest.MonkeyPatch, server: CommandServer, socket_path: Path
) -> None:
    """Endless overlapping marks would stop all writes of an overloaded server."""
    now = monotonic()
    monkeypatch.setattr(command_forwarding, "monotonic", lambda: now)
    held: list[asyncio.Future[Any]] = []
    server.hold = held.append
    _, writer = await greeted(socket_path)  # answers no mark
    for _ in range(10):
        server.late(now - 0.3)
        now += 0.4
    assert len(held) == 3
    writer.close()
    await asyncio.wait_for(asyncio.gather(*held), PATIENCE)
    await asyncio.sleep(0)
    server.late(now - 0.3)
    assert len(held) == 4


async def test_mark_is_answered_behind_the_commands_that_waited_for_the_writer(
    server: CommandServer, submit: Submit, socket_path: Path
) -> None:
    waiting = 1
    client = await CommandClient.connect(socket_path, unsent=lambda: waiting)
    heard = asyncio.ensure_future(server.hear_all())
    for _ in range(100):
        await asyncio.sleep(0)
    assert not heard.done()
    future = client.submit(command(1))
    waiting = 0
    await asyncio.wait_for(heard, PATIENCE)
    assert submit.seen == [command(1)]
    assert await outcome(future) is None
    await client.close()


async def test_command_that_is_not_answered_is_given_up(connect: Any, submit: Submit) -> None:
    submit.held = True
    client = await connect()
    future = client.submit(command())
    client.give_up(monotonic() - 60)
    assert not future.done()
    client.give_up(monotonic())
    assert isinstance(await outcome(future), MetadataOutage)
    await submit.wait_for_commands(1)
    submit.settle(0)


# --- stops and crashes -------------------------------------------------------------------------------------


async def test_writer_that_stops_answers_the_commands_already_sent(
    connect: Any, server: CommandServer, submit: Submit
) -> None:
    submit.held = True
    client = await connect()
    futures = [client.submit(command(number)) for number in range(10)]
    await submit.wait_for_commands(10)
    stopping = asyncio.ensure_future(server.stop())
    async with asyncio.timeout(PATIENCE):
        while client.open:
            await asyncio.sleep(0)
    for number in range(10):
        submit.settle(number)
    await asyncio.wait_for(stopping, PATIENCE)
    assert [await outcome(future) for future in futures] == [None] * 10


async def test_commands_sent_before_the_worker_heard_of_the_stop_are_answered(
    connect: Any, server: CommandServer, submit: Submit
) -> None:
    client = await connect()
    await outcome(client.submit(command(0)))
    stopping = asyncio.ensure_future(server.stop())
    futures = [client.submit(command(number)) for number in range(1, 10)]
    await asyncio.wait_for(stopping, PATIENCE)
    assert [await outcome(future) for future in futures] == [None] * 9


async def test_worker_that_ignores_the_stop_is_disconnected(
    server: CommandServer, submit: Submit, socket_path: Path
) -> None:
    reader, writer = await asyncio.open_unix_connection(socket_path)
    payload = packed(command())
    writer.write(HEAD.pack(len(payload), 1) + payload)
    await submit.wait_for_commands(1)
    await asyncio.wait_for(server.stop(0.01), PATIENCE)
    writer.close()
    await asyncio.wait_for(reader.read(), PATIENCE)


async def test_command_of_a_worker_that_dies_is_still_applied(
    server: CommandServer, submit: Submit, socket_path: Path
) -> None:
    """The command was sent, and the writer continues."""
    _, writer = await asyncio.open_unix_connection(socket_path)
    payload = packed(command())
    writer.write(HEAD.pack(len(payload), 1) + payload)
    writer.transport.abort()
    client = await CommandClient.connect(socket_path)
    answer = await outcome(client.submit(command(2)))
    assert answer is None
    assert command(2) in submit.seen
    await client.close()


async def test_command_without_a_reply_has_an_unknown_outcome_and_is_not_sent_again(
    server: CommandServer, submit: Submit, socket_path: Path
) -> None:
    submit.held = True
    client = await CommandClient.connect(socket_path)
    future = client.submit(command())
    await submit.wait_for_commands(1)
    for worker in list(server.workers):
        worker.transport.abort()
    assert isinstance(await outcome(future), MetadataUnavailable)
    assert not client.open
    assert len(submit.seen) == 1
    submit.settle(0)
    await client.close()


async def test_worker_that_stops_waits_for_its_replies(connect: Any, submit: Submit) -> None:
    submit.held = True
    client = await connect()
    future = client.submit(command())
    closing = asyncio.ensure_future(client.close())
    await submit.wait_for_commands(1)
    submit.settle(0)
    await asyncio.wait_for(closing, PATIENCE)
    assert await outcome(future) is None


@pytest.mark.parametrize(
    "greeting",
    [
        pytest.param(b"", id="nothing"),
        pytest.param(HEAD.pack(7, 0) + command_forwarding.LEAVING, id="leaving"),
        pytest.param(HEAD.pack(2, 0) + b"??", id="unknown"),
    ],
)
async def test_no_command_is_sent_before_the_writer_greets(socket_path: Path, greeting: bytes) -> None:
    """A client can connect to the socket of a process that is dying."""
    received: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    async def dying(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(greeting)
        writer.write_eof()
        received.set_result(await reader.read())
        writer.close()

    async with await asyncio.start_unix_server(dying, socket_path):
        with pytest.raises(ConnectionAbortedError):
            await CommandClient.connect(socket_path)
        assert await asyncio.wait_for(received, PATIENCE) == b""


async def test_writer_of_another_version_is_refused_by_name(socket_path: Path) -> None:
    """Commands are packed by position: after an upgrade under a running server, none may be sent."""
    received: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    async def upgraded(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        greeting = b"ready " + bytes(32)
        writer.write(HEAD.pack(len(greeting), command_forwarding.WRITER) + greeting)
        received.set_result(await reader.read())
        writer.close()

    async with await asyncio.start_unix_server(upgraded, socket_path):
        with pytest.raises(MetadataFailed, match=r"different version.*restart"):
            await CommandClient.connect(socket_path)
        assert await asyncio.wait_for(received, PATIENCE) == b""
