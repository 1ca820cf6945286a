"""Replies on idle connections (RFC 9110, 15.5.9), and servers that refuse ``Expect`` (10.1.1)."""

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

import pytest
from bleepstore.client import HttpTransport, Request, http_transport
from bleepstore.client.http_transport import MIN_EXPECTED

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

LARGE = bytes(range(256)) * (MIN_EXPECTED // 64)


def reply(status: int, body: bytes = b"") -> bytes:
    return b"HTTP/1.1 %d Reason\r\ncontent-length: %d\r\n\r\n%b" % (status, len(body), body)


class Peer:
    """A server that accepts each request, unless ``refusals`` has a status for it."""

    def __init__(self) -> None:
        self.refusals: list[int] = []
        self.refuses_late = False
        """Whether it reads the body before it refuses."""
        self.connections: list[asyncio.StreamWriter] = []
        self.expectations: list[bool] = []
        self.accepted: list[bytes] = []

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections.append(writer)
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while head := await reader.readuntil(b"\r\n\r\n"):
                length = int(re.findall(rb"content-length: (\d+)", head)[0])
                self.expectations.append(b"expect: 100-continue" in head)
                if self.refusals:
                    await reader.readexactly(length if self.refuses_late else 0)
                    writer.write(reply(self.refusals.pop(0), b"refused"))
                    return
                if self.expectations[-1]:
                    writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
                self.accepted.append(await reader.readexactly(length))
                writer.write(reply(200))


@asynccontextmanager
async def connected(*, repeats_writes: bool = True) -> AsyncIterator[tuple[Peer, HttpTransport]]:
    peer = Peer()
    async with await asyncio.start_server(peer.answer, "127.0.0.1", 0) as server:
        endpoint = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        transport = HttpTransport(endpoint, repeats_writes=repeats_writes)
        try:
            yield peer, transport
        finally:
            await transport.aclose()
            for connection in peer.connections:
                connection.close()


async def put(transport: HttpTransport, data: bytes, *, streamed: bool = False) -> int:
    async def pieces() -> AsyncIterator[bytes]:
        yield data[:1]
        yield data[1:]

    headers = {"content-length": str(len(data))}
    request = Request(method="PUT", target="/", headers=headers, body=pieces() if streamed else data)
    async with await transport.send(request) as answer:
        await answer.read()
    return answer.status


@pytest.mark.parametrize("repeats_writes", [True, False])
@pytest.mark.parametrize("status", [408, 400, 200])
async def test_idle_connection_with_a_reply_is_not_used(status, repeats_writes):
    async with connected(repeats_writes=repeats_writes) as (peer, transport):
        await put(transport, b"first")
        peer.connections[0].write(reply(status))
        await async_wait_for(lambda: transport._idle[0]._reader._buffer)
        assert await put(transport, b"second") == 200
    assert len(peer.connections) == 2
    assert peer.accepted == [b"first", b"second"]


@pytest.mark.parametrize("repeats_writes", [True, False])
async def test_request_that_crosses_a_408_is_repeated_on_a_new_connection(repeats_writes):
    async with connected(repeats_writes=repeats_writes) as (peer, transport):
        await put(transport, b"first")
        peer.refusals = [408]
        assert await put(transport, b"second") == 200
    assert len(peer.connections) == 2
    assert peer.accepted == [b"first", b"second"]


async def test_408_on_a_new_connection_is_the_reply():
    async with connected() as (peer, transport):
        peer.refusals = [408]
        assert await put(transport, b"first") == 408
        assert await put(transport, b"second") == 200
    assert len(peer.connections) == 2
    assert peer.accepted == [b"second"]


@pytest.mark.parametrize("repeats_writes", [True, False])
@pytest.mark.parametrize("streamed", [True, False])
async def test_upload_after_417_is_repeated_whole_without_expect(streamed, repeats_writes):
    async with connected(repeats_writes=repeats_writes) as (peer, transport):
        peer.refusals = [417]
        assert [await put(transport, LARGE, streamed=streamed) for _ in range(2)] == [200, 200]
    assert peer.expectations == [True, False, False]
    assert peer.accepted == [LARGE, LARGE]


@pytest.mark.parametrize(("data", "sent"), [(b"small", 1), (LARGE, 2)], ids=["small", "large"])
async def test_417_without_expect_is_the_reply(data, sent):
    async with connected() as (peer, transport):
        peer.refusals = [417] * 3
        assert await put(transport, data) == 417
    assert len(peer.expectations) == sent


async def test_stream_that_was_read_before_a_417_is_not_repeated(monkeypatch):
    monkeypatch.setattr(http_transport, "CONTINUE_TIMEOUT", 0)
    async with connected() as (peer, transport):
        peer.refusals = [417]
        peer.refuses_late = True
        assert [await put(transport, LARGE, streamed=True) for _ in range(2)] == [417, 200]
    assert peer.expectations == [True, False]
    assert peer.accepted == [LARGE]
