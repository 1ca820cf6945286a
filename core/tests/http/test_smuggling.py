"""Request smuggling: a message of ambiguous length is refused, and no request after it runs.

Authority: RFC 9112 sections 2.2, 3.2.2, 5.1, 5.2, 6.1, 6.3, 7.1, and 11.2.
"""

import asyncio
from typing import Any

import pytest
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.connections.connection_limit import Timeouts
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES, rounds

# Each HTTP server has its own code for this, so CI tests both.
pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("serve", ["fast", "asgi"], indirect=True)]

HOST = b"Host: localhost\r\n"
PUT = b"PUT /first HTTP/1.1\r\n" + HOST
SMUGGLED = b"GET /smuggled HTTP/1.1\r\n" + HOST + b"\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n"


class Recorder:
    """A handler that records its requests."""

    def __init__(self) -> None:
        self.paths: list[str] = []
        self.bodies: list[bytes] = []
        self.hosts: list[str] = []

    async def __call__(self, x: Exchange) -> Reply:
        self.paths.append(x.raw_path)
        self.hosts.append(x.host)
        self.bodies.append(await x.body.read(1 << 20))
        return Reply(body=b"done")


AMBIGUOUS = {
    "length and chunks": PUT + b"Content-Length: 5\r\n" + CHUNKED + b"\r\n0\r\n\r\n",
    "chunks and length": PUT + CHUNKED + b"Content-Length: 5\r\n\r\n0\r\n\r\n",
    "chunks and no length": PUT + CHUNKED + b"Content-Length: \r\n\r\n0\r\n\r\n",
    "two lengths": PUT + b"Content-Length: 0\r\nContent-Length: 5\r\n\r\n",
    "the same length twice": PUT + b"Content-Length: 0\r\nContent-Length: 0\r\n\r\n",
    "a list of lengths": PUT + b"Content-Length: 0, 5\r\n\r\n",
    "a length with a sign": PUT + b"Content-Length: +0\r\n\r\n",
    "a hexadecimal length": PUT + b"Content-Length: 0x0\r\n\r\n",
    "a negative length": PUT + b"Content-Length: -1\r\n\r\n",
    "a length in other digits": PUT + "Content-Length: \u0660\r\n\r\n".encode(),
    "a length over 64 bits": PUT + b"Content-Length: 18446744073709551616\r\n\r\n",
    "chunked twice": PUT + CHUNKED + CHUNKED + b"\r\n0\r\n\r\n",
    "chunked, then identity": PUT + CHUNKED + b"Transfer-Encoding: identity\r\n\r\n0\r\n\r\n",
    "identity, then chunked": PUT + b"Transfer-Encoding: identity\r\n" + CHUNKED + b"\r\n0\r\n\r\n",
    "chunked and identity": PUT + b"Transfer-Encoding: chunked, identity\r\n\r\n0\r\n\r\n",
    "identity and chunked": PUT + b"Transfer-Encoding: identity, chunked\r\n\r\n0\r\n\r\n",
    "gzip": PUT + b"Transfer-Encoding: gzip\r\n\r\n",
    "xchunked": PUT + b"Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n",
    "quoted": PUT + b'Transfer-Encoding: "chunked"\r\n\r\n0\r\n\r\n',
    "a vertical tab": PUT + b"Transfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n",
    "a parameter": PUT + b"Transfer-Encoding: chunked;a=b\r\n\r\n0\r\n\r\n",
    "a space before the colon": PUT + b"Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n",
    "a tab before the colon": PUT + b"Content-Length\t: 5\r\n\r\n",
    "a fold": PUT + b"Transfer-Encoding:\r\n chunked\r\n\r\n0\r\n\r\n",
    "a fold in another": PUT + b"X-A: b\r\n c\r\nContent-Length: 0\r\n\r\n",
    "a line before the first": b"PUT /first HTTP/1.1\r\n Content-Length: 5\r\n" + HOST + b"\r\n",
    "bare line feeds": b"PUT /first HTTP/1.1\nHost: localhost\nContent-Length: 0\n\n",
    "one bare line feed": PUT + b"X-A: b\nContent-Length: 5\r\n\r\n",
    "a bare carriage return": PUT + b"X-A: b\rContent-Length: 5\r\n\r\n",
    "a null": PUT + b"X-A: b\x00Content-Length: 5\r\n\r\n",
    "a header without a name": PUT + b": 5\r\n\r\n",
    "a header without a colon": PUT + b"Content-Length\r\n\r\n",
    "no host": b"PUT /first HTTP/1.1\r\nContent-Length: 0\r\n\r\n",
    "two hosts": PUT + HOST + b"Content-Length: 0\r\n\r\n",
    "an unknown version": b"PUT /first HTTP/1.2\r\n" + HOST + b"\r\n",
    "a space in the target": b"PUT /first HTTP/1.1 HTTP/1.1\r\n" + HOST + b"\r\n",
    "connect": b"CONNECT localhost:80 HTTP/1.1\r\n" + HOST + b"\r\n",
    "an upgrade to HTTP/2": b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
}


@pytest.mark.parametrize("message", AMBIGUOUS.values(), ids=AMBIGUOUS.keys())
async def test_message_of_ambiguous_length_is_refused_and_closes_the_connection(
    serve: Any, message: bytes
) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        raw = await wire.send(message + SMUGGLED)
    assert raw.startswith((b"HTTP/1.1 400 ", b"HTTP/1.1 501 ", b"HTTP/1.1 405 "))
    assert raw.count(b"HTTP/1.1 ") == 1
    assert b"Connection: close" in raw
    assert b"<Error>" in raw
    assert handled.paths == []


BROKEN = {
    "a size that is not a number": b"x\r\nabc\r\n0\r\n\r\n",
    "a size with a sign": b"+3\r\nabc\r\n0\r\n\r\n",
    "a size with 0x": b"0x3\r\nabc\r\n0\r\n\r\n",
    "a size with a space": b"3 \r\nabc\r\n0\r\n\r\n",
    "a size over 64 bits": b"fffffffffffffffff\r\nabc\r\n0\r\n\r\n",
    "a bare line feed": b"3\nabc\n0\n\n",
    "data too long": b"3\r\nabcd\r\n0\r\n\r\n",
    "a line feed in an extension": b'3;a="\n"\r\nabc\r\n0\r\n\r\n',
    "a fold in a trailer": b"3\r\nabc\r\n0\r\nA: b\r\n c\r\n\r\n",
    "an endless extension": b"3;" + b"a" * 2_000_000,
    "endless trailers": b"0\r\n" + b"A: b\r\n" * 300_000,
}


@pytest.mark.parametrize("body", BROKEN.values(), ids=BROKEN.keys())
async def test_chunk_of_ambiguous_length_closes_the_connection(serve: Any, body: bytes) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        raw = await wire.send(PUT + CHUNKED + b"\r\n" + body + SMUGGLED)
    assert raw.startswith(b"HTTP/1.1 400 ")
    assert raw.count(b"HTTP/1.1 ") == 1
    assert handled.paths == ["/first"]
    assert handled.bodies == []


@pytest.mark.parametrize(
    "body",
    [b"3;a=b\r\nabc\r\n0\r\n\r\n", b"3;a\r\nabc\r\n0;b\r\nTrailer: x\r\n\r\n", b"003\r\nabc\r\n00\r\n\r\n"],
)
async def test_chunks_with_extensions_end_where_they_say(serve: Any, body: bytes) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        raw = await wire.send(PUT + CHUNKED + b"\r\n" + body + SMUGGLED, half_close=True)
    assert raw.count(b"HTTP/1.1 200 ") == 2
    assert handled.paths == ["/first", "/smuggled"]
    assert handled.bodies == [b"abc", b""]


async def test_chunked_http_1_0_message_closes_the_connection(serve: Any) -> None:
    """RFC 9112 section 6.1: HTTP/1.0 has no chunks, so a proxy may have framed it differently."""
    handled = Recorder()
    async with serve(handled) as wire:
        head = b"PUT /first HTTP/1.0\r\nConnection: keep-alive\r\n"
        raw = await wire.send(head + CHUNKED + b"\r\n3\r\nabc\r\n0\r\n\r\n" + SMUGGLED)
    assert raw.count(b"HTTP/1.1 ") == 1
    assert handled.paths == ["/first"]


async def test_body_that_looks_like_a_request_is_not_run(serve: Any) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        length = b"Content-Length: %d\r\n\r\n" % len(SMUGGLED)
        raw = await wire.send(PUT + length + SMUGGLED + PUT + length + SMUGGLED, half_close=True)
    assert raw.count(b"HTTP/1.1 200 ") == 2
    assert handled.paths == ["/first", "/first"]
    assert handled.bodies == [SMUGGLED, SMUGGLED]


async def test_unread_body_is_not_run_as_a_request(serve: Any) -> None:
    """Wire trap 10"""

    async def refuse(x: Exchange) -> Reply:
        handled.paths.append(x.raw_path)
        return Reply(status=403, body=b"no")

    handled = Recorder()
    async with serve(refuse) as wire:
        for size in (len(SMUGGLED), 10_000_000):
            raw = await wire.send(PUT + b"Content-Length: %d\r\n\r\n" % size + SMUGGLED, half_close=True)
            assert raw.count(b"HTTP/1.1 403 ") == 1
    assert handled.paths == ["/first", "/first"]


async def test_body_after_an_early_reply_is_not_run_as_a_request(serve: Any) -> None:
    """Wire trap 9: after a refusal instead of 100 Continue, the client may or may not send the body."""

    async def refuse(x: Exchange) -> Reply:
        handled.paths.append(x.raw_path)
        return Reply(status=403, body=b"no")

    handled = Recorder()
    expects = b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(SMUGGLED)
    async with serve(refuse) as wire:
        # The client sends the body at once.
        raw = await wire.send(PUT + expects + SMUGGLED, half_close=True)
        assert raw.count(b"HTTP/1.1 ") == 1

        # The client sends the body after the reply.
        reader, writer = await wire.connect()
        writer.write(PUT + expects)
        head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), 60)
        assert b"Connection: close" in head
        writer.write(SMUGGLED)
        assert await asyncio.wait_for(reader.read(), 60) == b"no"
        writer.close()
    assert handled.paths == ["/first", "/first"]


async def test_host_of_an_absolute_target_overrides_the_host_header(serve: Any) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        await wire.send(b"GET http://right:1/k?a=b HTTP/1.1\r\n" + HOST + b"\r\n", half_close=True)
    assert handled.paths == ["/k"]
    assert handled.hosts == ["right:1"]


@pytest.mark.parametrize("target", [b"http://", b"http:///k", b"http://a@b/k", b"ftp://b/k", b"b:80", b"*"])
async def test_options_with_an_unusual_target_is_an_invalid_uri(serve: Any, target: bytes) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        raw = await wire.send(b"OPTIONS " + target + b" HTTP/1.1\r\n" + HOST + b"\r\n")
    assert raw.startswith(b"HTTP/1.1 400 ")
    assert b"<Code>InvalidURI</Code>" in raw
    assert handled.paths == []


async def test_refusal_names_the_root_as_resource_if_the_target_is_unreadable(serve: Any) -> None:
    """Wire trap 37"""
    async with serve(Recorder()) as wire:
        unreadable_target = await wire.send(b"GET /\xff HTTP/1.1\r\n" + HOST + b"\r\n")
        two_hosts = await wire.send(b"GET /k?q HTTP/1.1\r\n" + HOST * 2 + b"\r\n")
    assert b"<Resource>/</Resource>" in unreadable_target
    assert b"<Resource>/k</Resource>" in two_hosts


@pytest.mark.ci
async def test_slow_body_is_read_to_its_end(serve: Any) -> None:
    """The timeout applies to the pause between two bytes, not to the whole body."""
    handled = Recorder()
    async with serve(handled, timeouts=Timeouts(body=1.0, poll_interval=0.02)) as wire:
        reader, writer = await wire.connect()
        writer.write(PUT + b"Content-Length: 30\r\n\r\n")
        for _ in range(30):
            writer.write(b"x")
            await asyncio.sleep(0.05)
        raw = await asyncio.wait_for(reader.readuntil(b"done"), 60)
        writer.close()
    assert raw.startswith(b"HTTP/1.1 200 ")
    assert handled.bodies == [b"x" * 30]


LENGTH_HEADERS = st.sampled_from(
    [b"Content-Length: 3\r\n", b"Content-Length: 0\r\n", CHUNKED, b"Transfer-Encoding: identity\r\n"]
)


@settings(suppress_health_check=WITH_FIXTURES, max_examples=rounds(20, 100))
@given(
    headers=st.lists(LENGTH_HEADERS, max_size=3),
    body=st.sampled_from([b"", b"abc", b"3\r\nabc\r\n0\r\n\r\n"]),
)
async def test_next_request_begins_where_the_declared_length_ends(
    serve: Any, headers: list[bytes], body: bytes
) -> None:
    handled = Recorder()
    async with serve(handled) as wire:
        raw = await wire.send(PUT + b"".join(headers) + b"\r\n" + body + SMUGGLED, half_close=True)
    if len(headers) > 1:
        assert handled.paths == []
        assert raw.count(b"HTTP/1.1 ") == 1
    else:
        header = b"".join(headers)
        declared_bodies = {b"Content-Length: 3\r\n": b"abc", CHUNKED: b"3\r\nabc\r\n0\r\n\r\n"}
        is_valid = body == declared_bodies.get(header, b"") and b"identity" not in header
        assert ("/smuggled" in handled.paths) == is_valid
