"""Bodies in memory: how much documents, requests without a signature, and pieces of objects take together."""

import asyncio
import hashlib
from contextlib import AsyncExitStack
from typing import Any

import pytest
from bleepstore.access import ANONYMOUS, Account, Authentication, Identity
from bleepstore.errors import S3Error
from bleepstore.exchange import Body, Exchange, Reply
from bleepstore.http.bodies import body_budget
from bleepstore.http.bodies.body_budget import MAX_DOCUMENTS, SMALL_PIECE, UNSIGNED_SHARE, BodyBudget
from bleepstore.http.bodies.request_body import RequestBody
from bleepstore.settings import LimitSettings, ServerSettings, Settings

pytestmark = pytest.mark.anyio

LARGEST = 100_000
SETTINGS = Settings(server=ServerSettings(limits=LimitSettings(xml_bytes=LARGEST)))
SOMEBODY = Identity(account=Account(id="me", display_name=""))


async def read(x: Exchange) -> Reply:
    """Read the body as a document; who names itself has signed."""
    identity = SOMEBODY if "x-me" in x.headers else ANONYMOUS
    x.body.authenticated(Authentication(identity=identity))
    return Reply(body=str(len(await x.body.read(LARGEST))).encode())


def head(*, signed: bool) -> bytes:
    me = b"X-Me: 1\r\n" if signed else b""
    return b"POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n%bContent-Length: %d\r\n\r\n" % (me, LARGEST)


def test_unsigned_requests_get_a_quarter_of_the_budget():
    documents = BodyBudget(LARGEST)
    quarter = documents.limit // UNSIGNED_SHARE
    documents.take(quarter, "")
    with pytest.raises(S3Error) as caught:
        documents.take(1, "")
    assert caught.value.code == "SlowDown"
    assert caught.value.status == 503
    documents.take(documents.limit - quarter, "me")
    with pytest.raises(S3Error):
        documents.take(1, "me")
    documents.give_back(quarter, "")
    documents.take(quarter, "me")
    assert documents.held == documents.limit


def test_spare_memory_is_limited_and_only_for_accounts_that_use_little():
    documents = BodyBudget(LARGEST)
    documents.take(documents.limit, "me")
    documents.take(LARGEST, "")
    for account in ("me", ""):
        with pytest.raises(S3Error):
            documents.take(1, account)
    documents.take(LARGEST, "other")
    with pytest.raises(S3Error):
        documents.take(1, "third")


@pytest.mark.parametrize("signed", [False, True])
async def test_unfinished_documents_take_no_more_than_the_budget(serve: Any, signed: bool) -> None:
    """Clients that never finish are answered 503 beyond it; when they are gone all is as before."""
    fitting = MAX_DOCUMENTS if signed else MAX_DOCUMENTS // UNSIGNED_SHARE
    whole = b"a" * LARGEST
    async with serve(read, SETTINGS) as wire, asyncio.timeout(60):
        async with AsyncExitStack() as stack:
            answered = set()
            for _ in range(2 * fitting):
                reader, writer = await wire.connect()
                stack.callback(writer.close)
                writer.write(head(signed=signed) + whole[1:])
                await writer.drain()
                answered.add(asyncio.ensure_future(reader.readline()))
            stack.callback(lambda: [task.cancel() for task in answered])
            while len(answered) > fitting:
                done, answered = await asyncio.wait(answered, return_when="FIRST_COMPLETED")
                assert {task.result() for task in done} == {b"HTTP/1.1 503 Service Unavailable\r\n"}
            if not signed:
                assert (await wire.send(head(signed=True), whole)).endswith(b"\r\n\r\n100000")
        while not (await wire.send(head(signed=signed), whole)).endswith(b"\r\n\r\n100000"):
            await asyncio.sleep(0)  # the server has yet to see that the others are gone


async def test_memory_of_a_request_is_returned_however_it_ends(serve: Any) -> None:
    """More documents than fit at once, one after another: read, broken off, or failed."""

    async def fails(x: Exchange) -> Reply:
        await read(x)
        raise {"error": S3Error("AccessDenied"), "fault": ValueError()}[x.headers["x-end"]]

    whole = b"a" * LARGEST
    async with serve(fails, SETTINGS) as wire:
        for end, status in (("error", b"403"), ("fault", b"500")):
            request = head(signed=False).replace(b"\r\n\r\n", b"\r\nX-End: %b\r\n\r\n" % end.encode())
            for _ in range(MAX_DOCUMENTS):
                assert (await wire.send(request, whole)).split()[1] == status


OBJECT = b"a" * 3_000_000
PUT = b"PUT /a/b HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(OBJECT)


async def test_objects_beyond_the_budget_come_in_small_pieces(serve: Any, monkeypatch: Any) -> None:
    sizes: list[int] = []

    async def store(x: Exchange) -> Reply:
        sizes.extend([len(piece) async for piece in x.body])
        return Reply(body=x.body.md5.encode())

    monkeypatch.setattr(body_budget, "MAX_PIECES", 0)
    async with serve(store) as wire, asyncio.timeout(60):
        reply = await wire.send(PUT, OBJECT)
    assert reply.endswith(hashlib.md5(OBJECT).hexdigest().encode())
    assert sum(sizes) == len(OBJECT)
    assert max(sizes) < SMALL_PIECE + 256 * 1024 <= Body.piece


@pytest.mark.parametrize(
    ("used", "size", "whole"), [(0, 4, True), (1, 4, False), (1, 1, True), (2, 1, False)]
)
async def test_large_piece_is_reserved_only_with_ample_memory(used: int, size: int, *, whole: bool) -> None:
    """``used``: halves of the budget; ``size``: of the body, in MiB."""
    data = bytes(size << 20)

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": data, "more_body": False}

    pieces = BodyBudget(LARGEST)
    pieces.pieces = used * pieces.max_pieces // 2
    body = RequestBody(receive, "PUT", {"content-length": str(len(data))}, len(data), pieces)
    assert (await body.whole() is not None) == whole


@pytest.mark.parametrize("end", ["stored", "refused", "client gone"])
async def test_budget_is_as_before_after_an_upload(serve: Any, end: str) -> None:
    budgets: list[BodyBudget] = []
    begun = asyncio.Event()
    ended = asyncio.Event()

    async def store(x: Exchange) -> Reply:
        budgets.append(wire.state.entry.budget)
        try:
            async for _ in x.body:
                assert budgets[0].pieces > 0
                begun.set()
                if end == "refused":
                    raise S3Error("AccessDenied")
        finally:
            ended.set()
        return Reply(body=b"stored")

    async with serve(store) as wire, asyncio.timeout(60):
        if end == "client gone":
            _, writer = await wire.connect()
            writer.write(PUT + OBJECT[1:])
            await begun.wait()
            writer.close()
            await ended.wait()
        else:
            assert (await wire.send(PUT, OBJECT)).split()[1] == {"stored": b"200", "refused": b"403"}[end]
        while wire.state.connections:
            await asyncio.sleep(0)
    assert budgets[0].pieces == 0
