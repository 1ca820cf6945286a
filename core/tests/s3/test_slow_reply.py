"""Replies whose status is sent before the result is known."""

import asyncio
from types import SimpleNamespace
from typing import Any
from xml.etree import ElementTree

import pytest
from bleepstore.errors import S3Error
from bleepstore.exchange import Reply
from bleepstore.metadata import MetadataBusy
from bleepstore.s3 import slow_reply
from bleepstore.s3.slow_reply import DECLARATION, keep_alive_until

pytestmark = pytest.mark.anyio
DOCUMENT = DECLARATION + b"<Result></Result>"


@pytest.fixture
def x() -> Any:
    operation = SimpleNamespace(name="CopyObject")
    return SimpleNamespace(raw_path="/b/k", request_id="R", host_id="H", operation=operation)


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(slow_reply, "STATUS_TIMEOUT", 0.0)
    monkeypatch.setattr(slow_reply, "KEEP_ALIVE_INTERVAL", 0.0)


async def test_quick_work_has_its_own_reply(x: Any):
    made = Reply(status=201, body=DOCUMENT)

    async def work() -> Reply:
        return made

    assert await keep_alive_until(x, work()) is made


async def test_quick_failure_has_its_own_status(x: Any):
    async def work() -> Reply:
        raise S3Error("NoSuchKey")

    with pytest.raises(S3Error, match="NoSuchKey"):
        await keep_alive_until(x, work())


@pytest.mark.usefixtures("impatient")
async def test_spaces_are_sent_until_the_document_is_there(x: Any):
    go = asyncio.Event()

    async def work() -> Reply:
        await go.wait()
        return Reply(body=DOCUMENT)

    reply = await keep_alive_until(x, work())
    assert reply.status == 200
    assert reply.length is None
    pieces = []
    async for piece in reply.body:  # type: ignore[union-attr]
        pieces.append(piece)
        if len(pieces) == 4:
            go.set()
    spaces = pieces[1:-1]
    assert len(spaces) >= 3
    assert set(spaces) == {b" "}
    assert pieces[0] + pieces[-1] == DOCUMENT


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize(
    ("error", "code"),
    [
        (S3Error("NoSuchUpload"), "NoSuchUpload"),
        (MetadataBusy("full"), "SlowDown"),
        (ValueError("secret"), "InternalError"),
    ],
)
async def test_late_failure_is_an_error_document(x: Any, error: Exception, code: str):
    go = asyncio.Event()

    async def work() -> Reply:
        await go.wait()
        raise error

    reply = await keep_alive_until(x, work())
    go.set()
    body = b"".join([piece async for piece in reply.body])  # type: ignore[union-attr]
    root = ElementTree.fromstring(body)
    assert root.tag == "Error"
    assert root.findtext("Code") == code
    assert b"secret" not in body


@pytest.mark.usefixtures("impatient")
async def test_work_is_finished_for_a_client_that_left(x: Any):
    go = asyncio.Event()
    done = asyncio.Event()

    async def work() -> Reply:
        await go.wait()
        done.set()
        return Reply(body=DOCUMENT)

    reply = await keep_alive_until(x, work())
    await reply.body.aclose()  # type: ignore[union-attr]
    go.set()
    await asyncio.wait_for(done.wait(), 60)
