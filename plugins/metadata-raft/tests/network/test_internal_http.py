"""The HTTP between nodes: the choice of the frames' algorithm, limits, timeouts and flow control."""

import asyncio
import contextlib
import logging
import random
import re
from collections.abc import AsyncIterator, Callable

import pytest
from bleepstore.storage import OutOfSpace, StorageFault, Unavailable
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http import client as client_module
from bleepstore_metadata_raft.network.internal_http import server as server_module
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.connection import MAX_HEAD, Connection
from bleepstore_metadata_raft.network.internal_http.server import Incoming, InternalServer
from bleepstore_metadata_raft.network.internal_http.signing import FRAME, OFFER, Algorithm, Signature

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
SECRET = b"secret"
PIECE = random.Random(0).randbytes(FRAME)
MANY = 400
"""This many pieces do not fit into the buffers of two sockets."""


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request):
    return "asyncio", {"use_uvloop": request.param}


class Pair:
    """A client and a server."""

    def __init__(self) -> None:
        self.routes = {("PUT", "/echo"): self._echo, ("GET", "/many"): self._many, ("GET", "/one"): self._one}
        self.server = InternalServer("b", SECRET, self.routes)
        self.client = Client(Membership(Member("a", "127.0.0.1:0")), SECRET)
        self.listening = contextlib.AsyncExitStack()
        self.port = 0
        self.received: list[bytes] = []
        self.sent = 0
        self.is_reader_closed = False

    @property
    def member(self) -> Member:
        return Member("b", f"127.0.0.1:{self.port}")

    async def echo(self, value: str = "text") -> None:
        assert await self.client.ask(self.member, "PUT", "/echo?a=1", value) == value

    async def _echo(self, incoming: Incoming) -> bytes:
        self.received = []
        async for piece in incoming.body:
            self.received.append(piece)
        return b"".join(self.received)

    async def _one(self, _: Incoming) -> bytes:
        return b"1"

    async def _many(self, _: Incoming) -> AsyncIterator[bytes]:
        async def pieces() -> AsyncIterator[bytes]:
            try:
                for _ in range(MANY):
                    self.sent += 1
                    yield PIECE
            finally:
                self.is_reader_closed = True

        return pieces()

    async def exchange(self, *parts: bytes) -> bytes:
        """Send raw bytes. Returns all that the server sends until it closes the connection."""
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        with contextlib.closing(writer):
            for part in parts:
                writer.write(part)
                await asyncio.sleep(0)
            return await reader.read()


@pytest.fixture
async def pair(caplog) -> AsyncIterator[Pair]:
    pair = Pair()
    async with pair.listening:
        pair.port = await pair.listening.enter_async_context(pair.server.listen("127.0.0.1:0"))
        yield pair
        pair.client.close()
    assert [record for record in caplog.get_records("call") if record.levelno >= logging.ERROR] == []


@pytest.fixture
def algorithms(monkeypatch) -> list[str]:
    """The algorithm that each request has named, or ``""``."""
    named = []
    send_head = Connection.send_head

    def record(connection, first_line, headers):
        if not first_line.startswith("HTTP"):
            named.append(first_line.split()[1].partition("frames=")[2])
        send_head(connection, first_line, headers)

    monkeypatch.setattr(Connection, "send_head", record)
    return named


@contextlib.asynccontextmanager
async def scripted(reply: Callable[[Signature], bytes]) -> AsyncIterator[Member]:
    """A node that reads the head of one request on each connection, sends some bytes, and then hangs."""
    writers = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        method, target, *_ = head.split()
        (stamp,) = re.findall(r"stamp: (\S+)", head)
        writer.write(reply(Signature(SECRET, method, target, "a", "c", stamp)))

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        try:
            yield Member("c", f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
        finally:
            for writer in writers:
                writer.transport.abort()


def hmac_reply(signature: Signature, offer: str | None = None) -> bytes:
    """The answer ``1``, in frames with HMAC."""
    frames = signature.reply_body(Algorithm.HMAC)
    body = b"".join(next(frames.sign(b"1"))) + frames.end()
    head = f"HTTP/1.1 200 OK\r\nx-bleepstore-signature: {signature.of_reply(200)}\r\nconnection: close\r\n"
    if offer is not None:
        head += f"{OFFER}: {offer}\r\n"
    return f"{head}content-length: {len(body)}\r\n\r\n".encode() + body


# --- the algorithm ----------------------------------------------------------------------------------------


async def test_blake3_is_used_after_a_signed_offer(pair, algorithms):
    for _ in range(2):
        await pair.echo("x" * (2 * FRAME))
    assert algorithms == ["", "blake3"]


@pytest.mark.parametrize(
    "offer",
    [None, "", "blake3", Signature(SECRET, "GET", "/one", "a", "c", "earlier").of_offer()],
    ids=["missing", "empty", "unsigned", "replayed"],
)
async def test_offer_without_a_valid_signature_is_ignored(pair, algorithms, offer):
    async with scripted(lambda signature: hmac_reply(signature, offer)) as member:
        for _ in range(2):
            assert await pair.client.ask(member, "GET", "/one") == 1
    assert algorithms == ["", ""]


async def test_reply_without_an_offer_cancels_the_earlier_offer(pair, algorithms):
    def reply(signature: Signature) -> bytes:
        return hmac_reply(signature, signature.of_offer() if len(algorithms) == 1 else None)

    async with scripted(reply) as member:
        assert await pair.client.ask(member, "GET", "/one") == 1
        with pytest.raises(Unavailable):
            await pair.client.ask(member, "GET", "/one")
        assert await pair.client.ask(member, "GET", "/one") == 1
    assert algorithms == ["", "blake3", ""]


@pytest.mark.parametrize("algorithm", ["", "blake3"])
@pytest.mark.parametrize("method", ["PUT", "GET"])
async def test_changed_frame_reaches_neither_handler_nor_caller(
    pair, algorithms, monkeypatch, algorithm, method
):
    if algorithm:
        await pair.client.ask(pair.member, "GET", "/one")
    send_frame = Connection.send_frame
    monkeypatch.setattr(
        Connection, "send_frame", lambda self, head, data=b"": send_frame(self, head, b"2" * len(data))
    )
    if method == "PUT":
        with pytest.raises(StorageFault):
            await pair.echo()
    else:
        with pytest.raises(Unavailable, match="changed in transit"):  # not Damaged: the copy is intact
            await pair.client.ask(pair.member, "GET", "/one")
    assert pair.received == []
    assert algorithms[-1] == algorithm


# --- limits -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("step", [1000, MAX_HEAD])
@pytest.mark.parametrize(
    ("start", "filler"),
    [
        (b"GET /", b"a"),
        (b"GET / HTTP/1.1\r\na: ", b"a"),
        (b"GET / HTTP/1.1\r\n", b"a: b\r\n"),
        (b"", b"\r\n"),
    ],
)
async def test_endless_request_head_is_refused(pair, caplog, start, filler, step):
    head = (start + filler * MAX_HEAD)[:MAX_HEAD]
    reply = await pair.exchange(*(head[at : at + step] for at in range(0, MAX_HEAD, step)))
    assert reply.startswith(b"HTTP/1.1 400 ")
    assert "bytes of headers (from 127.0.0.1)" in caplog.text


@pytest.mark.parametrize(("size", "status"), [(MAX_HEAD, b"403"), (MAX_HEAD + 1, b"400")])
async def test_complete_request_head_is_parsed_only_up_to_the_limit(pair, size, status):
    reply = await pair.exchange(b"GET / HTTP/1.1\r\na: ".ljust(size - 4, b"a") + b"\r\n\r\n")
    assert reply.split()[1] == status


@pytest.mark.parametrize(
    "data",
    [
        b"\x16\x03\x01",
        b"GET / HTTP/1.1\r\n\r\n" * 2,
        b"GET / HTTP/1.1\r\nconnection: upgrade\r\nupgrade: h2c\r\n\r\n",
    ],
    ids=["tls", "pipelined", "upgrade"],
)
async def test_invalid_request_is_refused(pair, data):
    assert (await pair.exchange(data)).startswith(b"HTTP/1.1 400 ")


@pytest.mark.parametrize("start", ["a: ", "\r\n0\r\na: ", "\r\n1;"], ids=["head", "trailer", "extension"])
async def test_endless_headers_of_a_reply_are_refused(pair, start):
    def reply(signature: Signature) -> bytes:
        head = f"HTTP/1.1 200 OK\r\nx-bleepstore-signature: {signature.of_reply(200)}\r\n"
        return f"{head}transfer-encoding: chunked\r\n{start}".encode() + b"a" * (2 * MAX_HEAD)

    async with scripted(reply) as member:
        with pytest.raises(Unavailable, match="bytes of headers"):
            await pair.client.ask(member, "GET", "/one")


async def test_path_with_a_line_break_is_not_sent(pair):
    with pytest.raises(Unavailable, match="control character"):
        await pair.client.ask(pair.member, "GET", "/one HTTP/1.1\r\na:")


async def test_request_beyond_the_connection_limit_gets_503(pair, monkeypatch):
    monkeypatch.setattr(server_module, "CONNECTIONS", 1)
    await pair.echo()
    assert (await pair.exchange(b"GET / HTTP/1.1\r\n\r\n")).startswith(b"HTTP/1.1 503 ")
    await pair.echo()


# --- timeouts ---------------------------------------------------------------------------------------------


@pytest.mark.parametrize("data", [b"", b"GET / HT"])
async def test_connection_without_a_complete_head_is_closed(pair, monkeypatch, data):
    monkeypatch.setattr(server_module, "KEEP_ALIVE", 0.02)
    assert await pair.exchange(data) == b""


async def test_idle_connection_is_closed(pair, monkeypatch):
    await pair.echo()
    monkeypatch.setattr(server_module, "KEEP_ALIVE", 0.02)
    await pair.echo()
    await async_wait_for(lambda: not pair.server.connections)


async def test_connecting_times_out(pair, monkeypatch):
    monkeypatch.setattr(client_module, "CONNECT_TIMEOUT", 0)
    with pytest.raises(Unavailable, match="TimeoutError"):
        await pair.echo()


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(client_module, "LOOK_INTERVAL", 0.01)
    monkeypatch.setattr(client_module, "PROGRESS_TIMEOUT", 0.02)


@pytest.mark.parametrize("end", [0, 20, -1], ids=["no reply", "in the head", "in the body"])
async def test_stalled_reply_times_out(pair, impatient, end):
    async with scripted(lambda signature: hmac_reply(signature)[:end]) as member:
        with pytest.raises(Unavailable, match="TimeoutError"):
            await pair.client.ask(member, "GET", "/one")


async def test_write_to_a_handler_that_does_not_read_times_out(pair, impatient):
    released = asyncio.Event()

    async def hang(_: Incoming) -> bytes:
        await released.wait()
        return b""

    async def write_many() -> None:
        for _ in range(MANY):
            await call.write(PIECE)

    pair.routes["PUT", "/hang"] = hang
    call = await pair.client.call(pair.member, "PUT", "/hang", body=True)
    with pytest.raises(Unavailable, match="TimeoutError"):
        await write_many()
    released.set()


async def test_stop_lets_a_running_request_finish(pair):
    call = await pair.client.call(pair.member, "PUT", "/echo", body=True)
    await call.write(b"data")
    await async_wait_for(lambda: pair.received)
    await asyncio.gather(pair.listening.aclose(), call.answer())
    assert [piece async for piece in call] == [b"data"]
    assert not pair.server.connections


async def test_stop_cancels_a_request_after_its_timeout(pair, monkeypatch):
    monkeypatch.setattr(server_module, "STOP_TIMEOUT", 0.01)
    call = await pair.client.call(pair.member, "PUT", "/echo", body=True)
    await call.write(b"data")
    await async_wait_for(lambda: pair.received)
    await pair.listening.aclose()
    await async_wait_for(lambda: not pair.server.connections)
    with pytest.raises(Unavailable):
        await call.answer()


# --- transfers --------------------------------------------------------------------------------------------


async def test_reply_waits_for_its_reader_and_ends_when_the_reader_closes(pair, caplog):
    await pair.echo()
    call = await pair.client.call(pair.member, "GET", "/many")
    await call.answer()
    await async_wait_for(lambda: not call._connection.transport.is_reading())
    async with contextlib.aclosing(aiter(call)) as pieces:
        for _ in range(10):
            assert await anext(pieces) == PIECE
    call.close()
    await async_wait_for(lambda: pair.is_reader_closed)
    assert pair.sent < MANY
    assert "cut off" not in caplog.text


async def test_reply_that_never_waits_lets_other_tasks_run(pair, monkeypatch):
    monkeypatch.setattr(Connection, "pause_writing", lambda _: None)
    await pair.echo()
    with contextlib.closing(await pair.client.call(pair.member, "GET", "/many")) as call:
        await call.answer()
        assert pair.sent < MANY


async def test_buffer_may_change_after_it_was_written(pair):
    call = await pair.client.call(pair.member, "PUT", "/echo", body=True)
    buffer = bytearray(b"old")
    await call.write(buffer)
    buffer[:] = b"new"
    await call.answer()
    assert [piece async for piece in call] == [b"old"]


async def test_refusal_of_an_unread_body_arrives_and_keeps_the_connection(pair):
    async def refuse(_: Incoming) -> bytes:
        raise OutOfSpace("full")

    pair.routes["PUT", "/full"] = refuse
    await pair.echo()
    connections = set(pair.server.connections)
    with pytest.raises(OutOfSpace):
        await pair.client.ask(pair.member, "PUT", "/full", "x" * (12 * FRAME))
    await pair.echo()
    assert set(pair.server.connections) == connections


async def test_unexpected_error_of_a_handler_is_logged_and_gets_500(pair, caplog):
    async def fail(_: Incoming) -> bytes:
        raise RuntimeError("planted")

    pair.routes["GET", "/fail"] = fail
    with pytest.raises(Unavailable, match="status 500"):
        await pair.client.ask(pair.member, "GET", "/fail")
    assert "RuntimeError: planted" in caplog.text
    caplog.clear()
