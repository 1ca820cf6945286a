"""Large bodies bypass the parser: they arrive whole, and the next request is read."""

import asyncio
import contextlib
import ctypes
import gc
import hashlib
import random
import ssl
import weakref
from pathlib import Path
from typing import Any

import pytest
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.connections.connection_limit import Timeouts
from bleepstore.http.connections.cycle import MAX_DISCARDED
from bleepstore.http.connections.protocol import HttpProtocol
from bleepstore.http.connections.receive_buffer import MIN_IN_PLACE, Receiver
from bleepstore.storage.piece_memory import PieceMemory

from tests.support.certificates import Authority
from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]
HEAD = b"PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n"
END = b"GET /end HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
SIZE = 5 * MIN_IN_PLACE + 17
DATA = random.Random(1).randbytes(SIZE)


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request: Any) -> tuple[str, dict[str, bool]]:
    return "asyncio", {"use_uvloop": request.param}


async def digest(x: Exchange) -> Reply:
    """Answer with the path, and with the size and hash of the body."""
    seen = hashlib.sha256()
    size = 0
    async for piece in x.body:
        seen.update(piece)
        size += len(piece)
    return Reply(body=f"<{x.raw_path} {size} {seen.hexdigest()[:16]}>".encode())


def summary(path: str, data: bytes) -> bytes:
    return f"<{path} {len(data)} {hashlib.sha256(data).hexdigest()[:16]}>".encode()


def limit_reads(monkeypatch: pytest.MonkeyPatch, size: int) -> None:
    """Limit each read of a connection to ``size`` bytes."""
    full = Receiver.get_buffer

    def cut(receiver: Receiver, sizehint: int) -> memoryview:
        return full(receiver, sizehint)[:size]

    monkeypatch.setattr(Receiver, "get_buffer", cut)


@pytest.mark.parametrize("more", [b"", b"Connection: Upgrade\r\nUpgrade: h2c\r\n"], ids=["plain", "upgrade"])
@pytest.mark.parametrize("read", [997, MIN_IN_PLACE - 1, MIN_IN_PLACE, SIZE, 1 << 30])
async def test_body_is_whole_and_the_next_request_is_read(
    serve: Any, monkeypatch: Any, read: int, more: bytes
) -> None:
    limit_reads(monkeypatch, read)
    request = HEAD % SIZE + more + b"\r\n" + DATA
    async with serve(digest) as wire:
        raw = await wire.send(request + request + END)
    assert raw.count(summary("/k", DATA)) == 2
    assert raw.endswith(summary("/end", b""))


@pytest.mark.parametrize("sent", [0, 1, MIN_IN_PLACE, SIZE // 2, SIZE - 1])
async def test_client_that_leaves_within_a_body_ends_its_request(serve: Any, sent: int) -> None:
    ended = asyncio.Event()

    async def watched(x: Exchange) -> Reply:
        try:
            return await digest(x)
        finally:
            ended.set()

    async with serve(watched) as wire, asyncio.timeout(60):
        _, writer = await wire.connect()
        writer.write(HEAD % SIZE + b"\r\n" + DATA[:sent])
        await writer.drain()
        writer.close()
        await ended.wait()
        await async_wait_for(lambda: not wire.state.connections and (not wire.state.tasks))


async def test_client_that_stops_within_a_body_is_timed_out(serve: Any) -> None:
    quick = Timeouts(body=0.1, linger=0.3, linger_idle=0.1, poll_interval=0.02)
    async with serve(digest, timeouts=quick) as wire:
        raw = await wire.send(HEAD % SIZE + b"\r\n" + DATA[:-1])
    assert b"RequestTimeout" in raw


async def test_body_of_a_pipelined_request_arrives_whole(serve: Any) -> None:
    """The first request is answered only after the client has written the body of the second."""
    go_on = asyncio.Event()

    async def answer(x: Exchange) -> Reply:
        if x.raw_path == "/first":
            await go_on.wait()
        return await digest(x)

    first = b"GET /first HTTP/1.1\r\nHost: localhost\r\n\r\n"
    async with serve(answer) as wire, asyncio.timeout(60):
        reader, writer = await wire.connect()
        writer.write(first + HEAD % SIZE + b"\r\n" + DATA + END)
        await async_wait_for(lambda: wire.state.tasks)
        go_on.set()
        raw = await reader.read()
        writer.close()
    assert (
        raw.index(summary("/first", b"")) < raw.index(summary("/k", DATA)) < raw.index(summary("/end", b""))
    )


@pytest.mark.parametrize("read", [10_007, 1 << 30])
async def test_body_of_several_pieces_arrives_whole_over_tls(
    serve: Any, monkeypatch: Any, tmp_path: Path, read: int
) -> None:
    limit_reads(monkeypatch, read)
    authority = Authority.issue(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.certificate, authority.key)
    data = DATA * 8
    async with serve(digest, certificate=context) as wire:
        raw = await wire.send(HEAD % len(data) + b"\r\n" + data + END)
    assert summary("/k", data) in raw
    assert raw.endswith(summary("/end", b""))


@pytest.mark.parametrize("taken", [0, 1, 2])
async def test_reply_before_the_end_of_a_body_is_received(serve: Any, taken: int) -> None:
    """The client goes on sending, and reads the reply afterwards."""

    async def refuse(x: Exchange) -> Reply:
        pieces = aiter(x.body)
        for _ in range(taken):
            await anext(pieces)
        return Reply(status=403, body=b"refused")

    data = DATA * 12
    async with serve(refuse) as wire:
        raw = await wire.send(HEAD % len(data) + b"\r\n" + data)
    assert raw.startswith(b"HTTP/1.1 403 ")
    assert raw.endswith(b"refused")


async def test_no_memory_is_reserved_before_the_application_reads(serve: Any, monkeypatch: Any) -> None:
    """Any client can announce a large body, so the request is authorized first."""
    reserved = []
    monkeypatch.setattr(Receiver, "read_in_place", lambda _, memory: reserved.append(memory.size))

    async def refuse(x: Exchange) -> Reply:
        await asyncio.sleep(0.01)
        return Reply(status=403)

    async with serve(refuse) as wire:
        raw = await wire.send(HEAD % SIZE + b"\r\n" + DATA[:1000], half_close=True)
    assert raw.startswith(b"HTTP/1.1 403 ")
    assert reserved == []


async def test_memory_of_a_body_that_broke_off_is_given_back(serve: Any) -> None:
    budgets = []

    async def watched(x: Exchange) -> Reply:
        budgets.append(x.body._budget)  # type: ignore[attr-defined]
        return await digest(x)

    async with serve(watched) as wire:
        raw = await wire.send(HEAD % SIZE + b"\r\n" + DATA[:-1], half_close=True)
    assert b"IncompleteBody" in raw
    assert [budget.pieces for budget in budgets] == [0]


@pytest.mark.parametrize(("missing", "kept"), [(MAX_DISCARDED, True), (MAX_DISCARDED + 1, False)])
async def test_connection_is_kept_if_the_rest_of_an_abandoned_body_is_small(
    serve: Any, missing: int, kept: bool
) -> None:
    """The next request is read if the missing bytes are few enough to be discarded."""
    budgets = []

    async def impatient(x: Exchange) -> Reply:
        if x.raw_path == "/end":
            return await digest(x)
        budgets.append(x.body._budget)  # type: ignore[attr-defined]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(0.2):
                await digest(x)
        return Reply(status=202)

    quick = Timeouts(linger=0.3, linger_idle=0.1, poll_interval=0.02)
    async with serve(impatient, timeouts=quick) as wire, asyncio.timeout(60):
        reader, writer = await wire.connect()
        writer.write(HEAD % SIZE + b"\r\n" + DATA[:-missing])
        head = await reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 202 ")
        writer.write(DATA[-missing:] + END)
        rest = await reader.read()
        writer.close()
    assert rest.endswith(summary("/end", b"")) == kept
    assert [budget.pieces for budget in budgets] == [0]


async def test_piece_read_from_a_connection_is_not_copied(serve: Any, monkeypatch: Any) -> None:
    """The event loop holds the memory of a read until the connection has processed the read."""
    is_same_memory = []
    take = PieceMemory.take

    def watched(memory: PieceMemory) -> bytes:
        lent = ctypes.c_char.from_buffer(memory.free().obj)  # type: ignore[arg-type]
        address = ctypes.addressof(lent)
        del lent
        piece = take(memory)
        is_same_memory.append(id(piece) + bytes.__basicsize__ - 1 == address)
        return piece

    monkeypatch.setattr(PieceMemory, "take", watched)
    data = DATA * 8
    async with serve(digest) as wire:
        raw = await wire.send(HEAD % len(data) + b"\r\n" + data + END)
    assert summary("/k", data) in raw
    assert all(is_same_memory)


@pytest.mark.full
async def test_closed_connection_leaves_nothing_for_the_garbage_collector(
    serve: Any, monkeypatch: Any
) -> None:
    connections = []
    connect = HttpProtocol.connection_made

    def watched(connection: HttpProtocol, transport: asyncio.Transport) -> None:
        connections.append(weakref.ref(connection))
        connect(connection, transport)

    monkeypatch.setattr(HttpProtocol, "connection_made", watched)
    gc.collect()
    gc.disable()
    try:
        async with serve(digest) as wire, asyncio.timeout(60):
            await wire.send(HEAD % SIZE + b"\r\n" + DATA + END)
            await async_wait_for(lambda: not wire.state.connections and (not wire.state.tasks))
            await asyncio.sleep(0.01)
            assert [connection() for connection in connections] == [None]
    finally:
        gc.enable()
