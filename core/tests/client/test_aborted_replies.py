"""Servers that end a reply before it is complete, or do not answer with HTTP."""

import asyncio
import socket
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
import uvloop
from bleepstore.client import AsgiTransport, Client, ClientError, HttpTransport, Request
from bleepstore.client.transport import REPLY_ABORTED, UNREACHABLE
from bleepstore.secret import Secret

from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.anyio

SECRET = Secret("secret")
MIB = 1024 * 1024


@asynccontextmanager
async def answering(*replies: bytes) -> AsyncIterator[Client]:
    """A client of a server that sends one of these replies on each connection and closes it."""
    left = list(replies)

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(left.pop(0))
        await writer.drain()
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        yield Client(HttpTransport(f"http://127.0.0.1:{port}"), "key", SECRET)


@pytest.mark.parametrize(
    "reply",
    [
        b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf",
        b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n9\r\nhalf",
        b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n4\r\nhalf\r\n",
        b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n-4\r\nhalf\r\n0\r\n\r\n",
    ],
)
async def test_http_reply_that_ends_early_is_an_error(reply: bytes) -> None:
    async with answering(reply) as client:
        stream = await client.request("GET", "/")
        with pytest.raises(ClientError) as raised:
            await stream.read()
    assert raised.value.code == REPLY_ABORTED


async def test_chunked_reply_and_reply_without_length_are_read_to_their_end() -> None:
    chunked = (
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3;a=b\r\nwho\r\n2\r\nle\r\n0\r\nx: y\r\n\r\n"
    )
    async with answering(chunked, b"HTTP/1.0 200 OK\r\n\r\nwhole") as client:
        assert await (await client.request("GET", "/")).read() == b"whole"
        assert await (await client.request("GET", "/")).read() == b"whole"


@pytest.mark.parametrize(
    "reply", [b"", b"SSH-2.0-OpenSSH\r\n\r\n", b"HTTP/1.1 200 OK\r\n", b"HTTP/1.1 \r\n\r\n"]
)
async def test_server_without_http_is_an_error(reply: bytes) -> None:
    async with answering(reply) as client:
        with pytest.raises(ClientError, match="does not answer") as raised:
            await client.request("GET", "/")
    assert raised.value.code == UNREACHABLE


async def test_headers_of_interim_replies_and_bytes_after_the_reply_are_ignored() -> None:
    final = b"HTTP/1.1 200 OK\r\na:\r\nb: \x01\xc3\xa4 \r\nB: 2\r\ncontent-length: 2\r\n\r\nok"
    second = b"HTTP/1.1 500 Second\r\ncontent-length: 1\r\n\r\nx"
    async with answering(b"HTTP/1.1 103 Hints\r\nlink: x\r\n\r\n" + final + second) as client:
        reply = await client.request("GET", "/")
        assert reply.status == 200
        assert reply.reason == "OK"
        assert await reply.read() == b"ok"
    assert reply.headers == {"a": "", "b": "\x01ä, 2", "content-length": "2"}


async def test_head_of_a_reply_is_limited() -> None:
    async with answering(b"HTTP/1.1 200 OK\r\nx: " + b"y" * MIB + b"\r\n\r\n") as client:
        with pytest.raises(ClientError, match="its response is not HTTP"):
            await client.request("GET", "/")


async def test_invalid_header_is_refused_without_its_value() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        transport = HttpTransport(f"http://127.0.0.1:{listening.getsockname()[1]}")
        with pytest.raises(ClientError, match="InvalidArgument") as raised:
            await transport.send(Request(method="GET", target="/", headers={"token": "hidden\r\nx: y"}))
    assert "hidden" not in str(raised.value)


async def test_reason_of_a_refused_upload_is_read_after_the_connection_was_reset() -> None:
    sent = threading.Event()
    closed = threading.Event()

    def refuse(listening: socket.socket) -> None:
        connection, _ = listening.accept()
        with connection:
            connection.recv(64 * 1024)
            connection.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
            sent.wait()
            error = b"<Error><Code>QuotaExceeded</Code></Error>"
            connection.sendall(b"HTTP/1.1 403 Forbidden\r\ncontent-length: %d\r\n\r\n" % len(error) + error)
        closed.set()

    async def body() -> AsyncIterator[bytes]:
        yield bytes(1000)
        sent.set()
        closed.wait()  # stops the event loop, so that it writes before it reads
        for _ in range(8):
            yield bytes(MIB)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        server = threading.Thread(target=refuse, args=(listening,))
        server.start()
        client = Client(HttpTransport(f"http://127.0.0.1:{listening.getsockname()[1]}"), "key", SECRET)
        with pytest.raises(ClientError) as raised:
            await client.put_object("box", "key", body(), length=8 * MIB + 1000)
        server.join()
    assert raised.value.status == 403
    assert raised.value.code == "QuotaExceeded"


@pytest.mark.parametrize(
    "endpoint", ["127.0.0.1:9000", "ftp://host", "http://", "http://a:b", "http://u:p@host"]
)
async def test_wrong_endpoint_is_an_error(endpoint: str) -> None:
    with pytest.raises(ClientError, match="is not an http:// or https:// server address"):
        HttpTransport(endpoint)


def failing(*, after: int) -> Callable[..., Any]:
    """An application that sends some messages of its reply, and raises."""
    messages = (
        {"type": "http.response.start", "status": 200, "headers": []},
        {"type": "http.response.body", "body": b"half", "more_body": True},
    )

    async def application(scope: Any, receive: Any, send: Any) -> None:
        for message in messages[:after]:
            await send(message)
        raise LookupError

    return application


async def test_application_that_fails_is_an_error(caplog: pytest.LogCaptureFixture) -> None:
    with pytest.raises(ClientError) as raised:
        await Client(AsgiTransport(failing(after=0)), "key", SECRET).request("GET", "/")
    assert raised.value.code == UNREACHABLE
    reply = await Client(AsgiTransport(failing(after=2)), "key", SECRET).request("GET", "/")
    with pytest.raises(ClientError) as raised:
        await reply.read()
    assert raised.value.code == REPLY_ABORTED
    assert caplog.messages == ["GET / failed"] * 2


async def test_application_notices_that_the_caller_has_left() -> None:
    noticed = asyncio.Event()

    async def application(scope: Any, receive: Any, send: Any) -> None:
        await receive()
        await send({"type": "http.response.start", "status": 200, "headers": []})
        assert (await receive())["type"] == "http.disconnect"
        noticed.set()

    async with await Client(AsgiTransport(application), "key", SECRET).request("GET", "/"):
        assert not noticed.is_set()
    async with asyncio.timeout(PATIENCE):
        await noticed.wait()


def test_upload_to_a_server_that_resets_the_connection_is_unreachable_with_uvloop() -> None:
    """Unlike asyncio, uvloop raises RuntimeError for a write to a connection that is lost."""

    async def upload(listener: socket.socket, turns: int) -> None:
        async def body() -> AsyncIterator[bytes]:
            connection, _ = listener.accept()
            connection.close()  # with the unread request, so that it is reset
            for _ in range(turns):
                await asyncio.sleep(0)
            yield b"data"

        client = Client(HttpTransport(f"http://127.0.0.1:{listener.getsockname()[1]}"), "key", SECRET)
        with pytest.raises(ClientError) as raised:
            await client.request("PUT", "/box/key", body=body(), length=4)
        assert raised.value.code == UNREACHABLE

    for turns in range(8):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            uvloop.run(upload(listener, turns))
