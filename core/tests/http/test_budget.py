"""The memory budget of request bodies: documents, unsigned requests, and pieces of objects."""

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
SIGNED_IN = Identity(account=Account(id="me", display_name=""))


async def read(x: Exchange) -> Reply:
    """Read the body as a document. A request with the header X-Me counts as signed."""
    identity = SIGNED_IN if "x-me" in x.headers else ANONYMOUS
    x.body.authenticated(Authentication(identity=identity))
    return Reply(body=str(len(await x.body.read(LARGEST))).encode())


def head(*, signed: bool) -> bytes:
    me = b"X-Me: 1\r\n" if signed else b""
    return b"POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n%bContent-Length: %d\r\n\r\n" % (me, LARGEST)


def test_unsigned_requests_get_a_quarter_of_the_budget():
    budget = BodyBudget(LARGEST)
    quarter = budget.limit // UNSIGNED_SHARE

    budget.take(quarter, "")
    with pytest.raises(S3Error) as caught:
        budget.take(1, "")
    assert caught.value.code == "SlowDown"
    assert caught.value.status == 503

    budget.take(budget.limit - quarter, "me")
    with pytest.raises(S3Error):
        budget.take(1, "me")

    budget.give_back(quarter, "")
    budget.take(quarter, "me")
    assert budget.held == budget.limit


def test_spare_memory_is_limited_and_only_for_accounts_that_use_little():
    budget = BodyBudget(LARGEST)
    budget.take(budget.limit, "me")

    budget.take(LARGEST, "")
    for account in ("me", ""):
        with pytest.raises(S3Error):
            budget.take(1, account)

    budget.take(LARGEST, "other")
    with pytest.raises(S3Error):
        budget.take(1, "third")


@pytest.mark.parametrize("signed", [False, True])
async def test_unfinished_documents_take_no_more_than_the_budget(serve: Any, signed: bool) -> None:
    """Uploads beyond the budget get 503. The budget is free again after the clients have disconnected."""
    fitting = MAX_DOCUMENTS if signed else MAX_DOCUMENTS // UNSIGNED_SHARE
    document = b"a" * LARGEST
    async with serve(read, SETTINGS) as wire, asyncio.timeout(60):
        async with AsyncExitStack() as stack:
            unanswered = set()
            for _ in range(2 * fitting):
                reader, writer = await wire.connect()
                stack.callback(writer.close)
                writer.write(head(signed=signed) + document[1:])  # one byte is missing
                await writer.drain()
                unanswered.add(asyncio.ensure_future(reader.readline()))
            stack.callback(lambda: [task.cancel() for task in unanswered])

            while len(unanswered) > fitting:
                answered, unanswered = await asyncio.wait(unanswered, return_when="FIRST_COMPLETED")
                assert {task.result() for task in answered} == {b"HTTP/1.1 503 Service Unavailable\r\n"}
            if not signed:
                signed_reply = await wire.send(head(signed=True), document)
                assert signed_reply.endswith(b"\r\n\r\n100000")

        while not (await wire.send(head(signed=signed), document)).endswith(b"\r\n\r\n100000"):
            await asyncio.sleep(0)  # the server has not noticed the disconnects yet


async def test_memory_of_a_request_is_returned_however_it_ends(serve: Any) -> None:
    """The requests fail one after another. Together, their documents exceed the budget."""

    async def read_and_fail(x: Exchange) -> Reply:
        await read(x)
        if x.headers["x-end"] == "error":
            raise S3Error("AccessDenied")
        raise ValueError

    document = b"a" * LARGEST
    async with serve(read_and_fail, SETTINGS) as wire:
        for end, status in ((b"error", b"403"), (b"fault", b"500")):
            request = head(signed=False).replace(b"\r\n\r\n", b"\r\nX-End: %b\r\n\r\n" % end)
            for _ in range(MAX_DOCUMENTS):
                reply = await wire.send(request, document)
                assert reply.split()[1] == status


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
    ("used_percent", "body_mib", "is_reserved"),
    [(0, 4, True), (50, 4, False), (50, 1, True), (100, 1, False)],
)
async def test_large_piece_is_reserved_only_with_ample_memory(
    used_percent: int, body_mib: int, *, is_reserved: bool
) -> None:
    data = bytes(body_mib << 20)

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": data, "more_body": False}

    budget = BodyBudget(LARGEST)
    budget.pieces = budget.max_pieces * used_percent // 100
    body = RequestBody(receive, "PUT", {"content-length": str(len(data))}, len(data), budget)

    piece = await body.whole()

    assert (piece is not None) == is_reserved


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
            reply = await wire.send(PUT, OBJECT)
            assert reply.split()[1] == (b"200" if end == "stored" else b"403")
        while wire.state.connections:
            await asyncio.sleep(0)
    assert budgets[0].pieces == 0
