import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator
from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore.errors import S3Error
from bleepstore.exchange import EndedReply, Exchange, Reply
from bleepstore.settings import ServerSettings, Settings

# Each HTTP server has its own code for this, so CI tests both.
pytestmark = [
    pytest.mark.anyio,
    pytest.mark.parametrize("serve", ["fast", "asgi"], indirect=True),
    pytest.mark.ci,
]


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request: Any) -> tuple[str, dict[str, bool]]:
    """The server runs on uvloop if it is installed, and on asyncio otherwise."""
    return "asyncio", {"use_uvloop": request.param}


GET = b"GET /b/k?x=1 HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"


class Stream:
    def __init__(self, *pieces: bytes, then: Exception | None = None) -> None:
        self.pieces = pieces
        self.then = then
        self.closed = 0

    async def __aiter__(self) -> AsyncIterator[bytes]:
        for piece in self.pieces:
            yield piece
        if self.then is not None:
            raise self.then

    async def aclose(self) -> None:
        self.closed += 1


def parse(raw: bytes) -> tuple[int, dict[str, str], bytes]:
    head, _, body = raw.partition(b"\r\n\r\n")
    status, *lines = head.decode("latin-1").split("\r\n")
    headers = {name.lower(): value for name, value in (line.split(": ", 1) for line in lines)}
    return int(status.split()[1]), headers, body


async def read_until_closed(reader: asyncio.StreamReader) -> bytes:
    """Read until the server closes or resets the connection."""
    raw = b""
    with contextlib.suppress(ConnectionError):
        while piece := await asyncio.wait_for(reader.read(1000), 60):
            raw += piece
    return raw


async def test_exchange_holds_the_facts_of_the_request(serve: Any) -> None:
    seen: list[Exchange] = []

    async def answer(x: Exchange) -> Reply:
        seen.append(x)
        return Reply(headers={"x": "y"}, body=b"hi")

    request = (
        b"GET /b/a%20b?uploads&p=x+y HTTP/1.1\r\nHost: h:1\r\n"
        b"X-Amz-Meta-A: \xc3\xa9 \r\nConnection: close\r\n\r\n"
    )
    async with serve(answer) as wire:
        status, headers, body = parse(await wire.send(request))

    (x,) = seen
    assert status == 200
    assert headers["x"] == "y"
    assert headers["content-length"] == "2"
    assert body == b"hi"
    assert x.method == "GET"
    assert x.scheme == "http"
    assert x.host == "h:1"
    assert x.client == "127.0.0.1"
    assert x.raw_path == "/b/a%20b"
    assert x.raw_query == "uploads&p=x+y"
    assert x.query == {"uploads": "", "p": "x y"}
    assert x.headers["x-amz-meta-a"] == "\u00c3\u00a9"


async def test_every_reply_names_date_server_and_request(serve: Any) -> None:
    """Wire trap 53"""

    async def answer(x: Exchange) -> Reply:
        if x.query:
            raise S3Error("NoSuchKey", Key="k")
        return Reply()

    async with serve(answer) as wire:
        for request in (
            GET,
            GET.replace(b"?x=1", b""),
            GET.replace(b"GET", b"BREW"),
            b"\x16\x03\x01\r\n\r\n",
        ):
            _, headers, _ = parse(await wire.send(request))
            assert headers["date"]
            assert headers["server"] == "BleepStore"
            assert len(headers["x-amz-request-id"]) == 16
            assert headers["x-amz-id-2"]


async def test_error_is_a_document_with_resource_and_ids(serve: Any) -> None:
    """Wire trap 37"""

    async def answer(x: Exchange) -> Reply:
        raise S3Error("NoSuchKey", headers={"x-extra": "1"}, Key="a<b>&\x01")

    async with serve(answer) as wire:
        status, headers, body = parse(await wire.send(GET))
    assert status == 404
    assert headers["content-type"] == "application/xml"
    assert headers["x-extra"] == "1"
    root = ElementTree.fromstring(body)
    assert root.tag == "Error"
    assert [child.tag for child in root] == ["Code", "Message", "Key", "Resource", "RequestId", "HostId"]
    assert root.findtext("Key") == "a<b>&\ufffd"
    assert root.findtext("Resource") == "/b/k"
    assert root.findtext("RequestId") == headers["x-amz-request-id"]
    assert root.findtext("HostId") == headers["x-amz-id-2"]


async def test_error_reply_to_head_has_no_body(serve: Any) -> None:
    """Wire trap 37"""

    async def answer(x: Exchange) -> Reply:
        raise S3Error("NoSuchKey")

    async with serve(answer) as wire:
        status, headers, body = parse(await wire.send(GET.replace(b"GET", b"HEAD")))
    assert status == 404
    assert body == b""
    assert "content-length" not in headers
    assert "transfer-encoding" not in headers


async def test_unexpected_exception_is_logged_and_answered_with_500(serve: Any, caplog: Any) -> None:
    async def answer(x: Exchange) -> Reply:
        raise ZeroDivisionError("secret detail")

    async with serve(answer) as wire:
        status, headers, body = parse(await wire.send(GET))
    assert status == 500
    assert b"<Code>InternalError</Code>" in body
    assert b"secret detail" not in body
    (record,) = caplog.records
    assert headers["x-amz-request-id"] in record.getMessage()
    assert "x=1" not in record.getMessage()
    assert record.exc_info is not None


async def test_reply_to_head_has_the_content_length_of_the_body(serve: Any) -> None:
    stream = Stream(b"never")

    async def answer(x: Exchange) -> Reply:
        return Reply(body=stream, length=1234)

    async with serve(answer) as wire:
        _, headers, body = parse(await wire.send(GET.replace(b"GET", b"HEAD")))
    assert headers["content-length"] == "1234"
    assert body == b""
    assert stream.closed == 1


@pytest.mark.parametrize("status", [204, 304])
async def test_bodiless_statuses_have_no_body_and_no_length(serve: Any, status: int) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply(status=status, headers={"etag": '"e"'}, body=b"dropped")

    async with serve(answer) as wire:
        received_status, headers, body = parse(await wire.send(GET))
    assert received_status == status
    assert body == b""
    assert headers.keys().isdisjoint({"content-length", "transfer-encoding"})


async def test_streams_are_sent_with_their_length_or_chunked(serve: Any) -> None:
    streams: list[Stream] = []

    async def answer(x: Exchange) -> Reply:
        streams.append(Stream(b"abc", b"", b"def"))
        return Reply(body=streams[-1], length=None if x.query else 6)

    async with serve(answer) as wire:
        _, headers, body = parse(await wire.send(GET.replace(b"?x=1", b"")))
        assert headers["content-length"] == "6"
        assert body == b"abcdef"

        _, headers, body = parse(await wire.send(GET))
        assert headers["transfer-encoding"] == "chunked"
        assert body == b"3\r\nabc\r\n3\r\ndef\r\n0\r\n\r\n"

        _, headers, body = parse(await wire.send(GET.replace(b"1.1", b"1.0")))
        assert headers["connection"] == "close"
        assert body == b"abcdef"
        assert "transfer-encoding" not in headers

    assert [stream.closed for stream in streams] == [1, 1, 1]


async def test_empty_first_piece_does_not_end_a_chunked_reply(serve: Any) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply(body=Stream(b"", b"abc"))

    async with serve(answer) as wire:
        _, _, body = parse(await wire.send(GET))
    assert body == b"3\r\nabc\r\n0\r\n\r\n"


@pytest.mark.parametrize("length", [None, 6])
async def test_stream_that_fails_never_looks_complete(serve: Any, length: int | None, caplog: Any) -> None:
    stream = Stream(b"abc", b"def", then=ValueError("damaged"))

    async def answer(x: Exchange) -> Reply:
        return Reply(body=stream, length=length)

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(GET)
        raw = await read_until_closed(reader)
        writer.close()

    _, _, body = raw.partition(b"\r\n\r\n")
    assert b"def" not in body or length is None
    assert not body.endswith(b"0\r\n\r\n")
    assert stream.closed == 1
    assert b"<Error>" not in raw
    assert "aborted the reply" in caplog.text


@pytest.mark.parametrize("pieces", [(b"abc",), (b"abc", b"defgh")])
async def test_stream_of_the_wrong_length_never_looks_complete(
    serve: Any, pieces: tuple[bytes, ...], caplog: Any
) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply(body=Stream(*pieces), length=6)

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(GET)
        raw = await read_until_closed(reader)
        writer.close()

    _, _, body = raw.partition(b"\r\n\r\n")
    assert len(body) < 6


async def test_disconnect_closes_the_reply_stream(serve: Any, caplog: Any) -> None:
    caplog.set_level(logging.DEBUG, "bleepstore.s3")
    done = asyncio.Event()

    class Endless(Stream):
        async def __aiter__(self) -> AsyncIterator[bytes]:
            while True:
                yield bytes(1 << 20)

        async def aclose(self) -> None:
            done.set()

    async def answer(x: Exchange) -> Reply:
        return Reply(body=Endless(), length=1 << 50)

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(GET)
        await reader.readexactly(100_000)
        assert not done.is_set()
        writer.transport.abort()
        await asyncio.wait_for(done.wait(), 60)
    assert not caplog.records


async def test_disconnect_within_the_body_is_an_incomplete_body(serve: Any) -> None:
    """Wire trap 3"""
    errors: asyncio.Queue[S3Error] = asyncio.Queue()

    async def answer(x: Exchange) -> Reply:
        try:
            async for _ in x.body:
                pass
        except S3Error as error:
            errors.put_nowait(error)
            raise
        return Reply()

    put = b"PUT /b/k HTTP/1.1\r\nHost: h\r\nContent-Length: 100\r\n\r\nabc"
    async with serve(answer) as wire:
        status, _, body = parse(await wire.send(put, half_close=True))
        assert status == 400
        assert b"<Code>IncompleteBody</Code>" in body
        assert (await errors.get()).code == "IncompleteBody"

        _, writer = await wire.connect()
        writer.write(put)
        await writer.drain()
        writer.transport.abort()
        assert (await asyncio.wait_for(errors.get(), 60)).code == "IncompleteBody"


@pytest.mark.parametrize("value", ["a\r\nx-evil: 1", "a\nb", "a\0b", "\u4e2d"])
async def test_header_value_cannot_split_the_reply(serve: Any, value: str) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply(headers={"content-disposition": value}, body=b"data")

    async with serve(answer) as wire:
        status, headers, body = parse(await wire.send(GET))
    assert status == 400
    assert b"<Code>InvalidArgument</Code>" in body
    assert "x-evil" not in headers


async def test_observers_get_the_status_and_size_of_each_reply(serve: Any) -> None:
    replies = {
        "/whole": Reply(body=Stream(b"abc", b"def"), length=6),
        "/unwritable-header": Reply(headers={"content-disposition": "a\nb"}, body=b"data"),
        "/no-body": Reply(status=304, body=b"dropped"),
    }
    ended: list[EndedReply] = []

    async def answer(x: Exchange) -> Reply:
        return replies[x.raw_path]

    async with serve(answer, observers=[ended.append]) as wire:
        received = [parse(await wire.send(GET.replace(b"/b/k", path.encode()))) for path in replies]
    assert [(reply.exchange.raw_path, reply.status, reply.whole) for reply in ended] == [
        ("/whole", 200, True),
        ("/unwritable-header", 400, True),
        ("/no-body", 304, True),
    ]
    assert [reply.sent for reply in ended] == [len(body) for _, _, body in received]


async def test_observers_are_told_which_rule_refused_a_request(serve: Any) -> None:
    ended: list[EndedReply] = []

    async def answer(x: Exchange) -> Reply:
        x.refusal = "statement 1 of the bucket policy denies s3:GetObject"
        if x.raw_path == "/refused":
            raise S3Error("AccessDenied")
        return Reply()  # only an optional permission was refused

    async with serve(answer, observers=[ended.append]) as wire:
        for path in (b"/refused", b"/allowed"):
            await wire.send(GET.replace(b"/b/k", path))
    assert [reply.refusal for reply in ended] == ["statement 1 of the bucket policy denies s3:GetObject", ""]


async def test_observers_are_told_that_a_reply_broke_off(serve: Any) -> None:
    ended: asyncio.Queue[EndedReply] = asyncio.Queue()

    async def answer(x: Exchange) -> Reply:
        return Reply(body=Stream(b"abc", b"def", then=ValueError("damaged")), length=9)

    async with serve(answer, observers=[ended.put_nowait]) as wire:
        _, writer = await wire.connect()
        writer.write(GET)
        reply = await asyncio.wait_for(ended.get(), 60)
        writer.close()
    assert reply.status == 200
    assert reply.whole is False
    assert reply.sent == 6


async def test_own_paths_go_to_the_other_application(serve: Any) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply(body=b"s3")

    async with serve(answer) as wire:
        for host, path, body in (
            (b"localhost:9000", b"/_bleepstore/health", b"plain"),
            (b"localhost", b"/_bleepstore", b"s3"),
            (b"localhost", b"/_bleepstore2/x", b"s3"),
        ):
            request = b"GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n" % (path, host)
            _, _, received = parse(await wire.send(request))
            assert received == body


async def test_bad_queries_and_headers_are_errors_of_the_client(serve: Any) -> None:
    async def answer(x: Exchange) -> Reply:
        return Reply()

    async with serve(answer) as wire:
        for request, code in (
            (GET.replace(b"x=1", b"x=%ff"), b"InvalidURI"),
            (
                GET.replace(b"\r\n\r\n", b"\r\nAuthorization: a\r\nAuthorization: b\r\n\r\n"),
                b"InvalidRequest",
            ),
        ):
            status, _, body = parse(await wire.send(request))
            assert status == 400
            assert b"<Code>%s</Code>" % code in body


async def test_forwarded_facts_reach_the_exchange(serve: Any) -> None:
    """Wire trap 13"""
    seen: list[tuple[str, str, str]] = []

    async def answer(x: Exchange) -> Reply:
        seen.append((x.client, x.scheme, x.host))
        return Reply()

    forwarded = (
        b"\r\nX-Forwarded-For: 1.2.3.4\r\nX-Forwarded-Proto: https\r\nX-Forwarded-Host: s3.test\r\nConnection"
    )
    request = GET.replace(b"\r\nConnection", forwarded)
    proxies = ("127.0.0.0/8",)
    trusting = Settings(server=ServerSettings(trusted_proxies=proxies))
    trusting_with_host = Settings(server=ServerSettings(trusted_proxies=proxies, trust_forwarded_host=True))
    for settings in (trusting_with_host, trusting, Settings()):
        async with serve(answer, settings) as wire:
            await wire.send(request)
    assert seen == [
        ("1.2.3.4", "https", "s3.test"),
        ("1.2.3.4", "https", "localhost"),
        ("127.0.0.1", "http", "localhost"),
    ]
