"""Responses that are lost after the call succeeded, and uploads that arrive in part."""

import secrets
from typing import Any

import pytest
from bleepstore.storage import (
    BackendFailed,
    BlobMissing,
    StorageFault,
    Target,
    TokenMismatch,
    Unavailable,
)
from bleepstore.testing.storage import MIB
from bleepstore_backend_gcp.backend import GcpBackend

from tests.support.emulators.faulty_http import Act, lost, reset, silent, then
from tests.support.emulators.gcp import BUCKET
from tests.support.emulators.gcp_faults import (
    LARGE,
    NAME,
    SMALL,
    bodies,
    hurry,
    put,
    replace,
    stage,
    storage,
    stored,
    target,
)
from tests.support.emulators.gcp_stub import Stub, refused, shortened
from tests.support.emulators.native_writes import read

__all__ = ["storage"]

pytestmark = [pytest.mark.anyio, pytest.mark.system]  # takes minutes


@bodies
async def test_publishing_whose_answer_is_lost_is_recognised(storage: GcpBackend, stub: Stub, body: bytes):
    expect = ""
    for call in ("uploadType=multipart" if body is SMALL else "rewriteTo",) * 2:
        staged = await stage(storage, body)
        await staged.seal()
        stub.arm(lost, method="POST", target=call)
        blob = await staged.publish(expect=expect)
        await staged.settle()
        assert await read(storage, blob) == body
        expect = blob.token
    assert stored(stub) == [NAME]


async def test_discard_keeps_an_object_that_was_only_recognised(storage: GcpBackend, stub: Stub):
    """Another program may have written an equal object."""
    staged = await stage(storage)
    stub.arm(lost, method="POST")
    blob = await staged.publish(expect="")
    await staged.discard()
    assert await read(storage, blob) == SMALL


@bodies
async def test_publishing_whose_answer_is_lost_and_that_was_replaced_is_refused(
    storage: GcpBackend, stub: Stub, body: bytes
):
    staged = await stage(storage, body)
    await staged.seal()
    stub.arm(then(lambda: replace(stub)), method="POST")
    with pytest.raises(TokenMismatch):
        await staged.publish(expect="")
    await staged.discard()
    assert stored(stub) == [NAME]
    assert stub.service.buckets[BUCKET][NAME].data == b"by another"


async def test_same_bytes_with_other_metadata_are_not_recognised(storage: GcpBackend, stub: Stub):
    staged = await stage(storage)
    stub.arm(then(lambda: replace(stub, SMALL), act=reset), method="POST")
    with pytest.raises(TokenMismatch):
        await staged.publish(expect="")


async def test_copy_onto_itself_whose_answer_is_lost_is_recognised(storage: GcpBackend, stub: Stub):
    blob = await put(storage)
    copy = await storage.stage_copy(secrets.token_hex(16), blob, target(new="1"))
    await copy.seal()
    stub.arm(lost, target="rewriteTo")
    copied = await copy.publish(expect=blob.token)
    found = await storage.stat(copied.name)
    assert found is not None
    assert found.token == copied.token
    assert found.metadata == {"a": "b", "new": "1"}


async def test_copy_that_is_asked_again_says_what_is_missing(storage: GcpBackend, stub: Stub):
    blob = await put(storage)
    elsewhere = Target(bucket="bucket", key="copy")
    staged = await storage.stage_copy(secrets.token_hex(16), blob, elsewhere)
    await staged.seal()
    stub.arm(then(lambda: replace(stub), act=reset), target="rewriteTo")
    with pytest.raises(BlobMissing):
        await staged.publish(expect="")
    assert stored(stub) == [NAME]


async def test_delete_whose_answer_is_lost_is_done(storage: GcpBackend, stub: Stub):
    blob = await put(storage)
    stub.arm(lost, method="DELETE")
    await storage.delete(blob.name, token=blob.token)
    assert stored(stub) == []


@pytest.mark.parametrize("which", [0, 1, 2])
@pytest.mark.parametrize("act", [lost, reset, silent], ids=["lost", "reset", "silent"])
async def test_buffer_whose_answer_is_lost_is_not_sent_twice(
    storage: GcpBackend, stub: Stub, which: int, act: Act
):
    hurry(storage, timeout=2 if act is silent else 60, deadline=60)
    staged = await stage(storage, LARGE[: which * MIB])
    await staged.finish()  # the previous buffers are sent
    stub.arm(act, method="PUT")
    await staged.write(LARGE[which * MIB :])
    assert await read(storage, await staged.publish(expect="")) == LARGE
    chunks = [r for r in stub.seen if r.method == "PUT" and r.body]
    assert len(chunks) == (3 if act is lost else 4)
    assert stored(stub) == [NAME]


async def test_service_may_take_a_part_of_a_buffer(storage: GcpBackend, stub: Stub):
    stub.arm(shortened, times=2, method="PUT")
    assert await read(storage, await put(storage, LARGE)) == LARGE
    assert len([r for r in stub.seen if r.method == "PUT"]) == 5


async def test_service_that_takes_nothing_is_unavailable(storage: GcpBackend, stub: Stub):
    def nothing(request: Any) -> None:
        request.answer(308, {})

    stub.arm(nothing, times=99, method="PUT")
    staged = await stage(storage, LARGE[: MIB + 1])
    with pytest.raises(Unavailable):
        await staged.seal()
    await staged.discard()
    assert stored(stub) == []


@pytest.mark.parametrize("status", [404, 410, 503])
async def test_session_that_is_gone_fails_the_write_and_leaves_nothing(
    storage: GcpBackend, stub: Stub, status: int
):
    staged = await stage(storage, LARGE)
    await staged.finish()
    hurry(storage)
    stub.arm(refused(status), times=999, method="PUT")
    with pytest.raises(Unavailable):  # the client may send it again
        await staged.publish(expect="")
    for _ in range(2):
        with pytest.raises(StorageFault):  # after an error, all later calls fail
            await staged.publish(expect="")
    await staged.discard()
    assert stored(stub) == []
    assert stub.service.sessions == {}


async def test_bytes_that_change_on_the_way_are_refused(storage: GcpBackend, stub: Stub):
    def change(request: Any) -> None:
        request.body = request.body.replace(b"small", b"smell")
        request.answer(*request.forward())

    stub.arm(change, method="POST")
    with pytest.raises(BackendFailed):
        await put(storage)
    assert stored(stub) == []

    def change_chunk(request: Any) -> None:
        request.body = b"!" + request.body[1:]
        request.answer(*request.forward())

    stub.arm(change_chunk, method="PUT")
    staged = await stage(storage, LARGE)
    with pytest.raises(StorageFault):
        await staged.seal()
    await staged.discard()
    assert stored(stub) == []


async def test_rewrite_may_take_many_calls(storage: GcpBackend, stub: Stub):
    stub.service.rewritten_at_once = MIB
    assert await read(storage, await put(storage, LARGE, expect="")) == LARGE
    assert len([r for r in stub.seen if "rewriteTo" in r.target]) == 3
    assert stored(stub) == [NAME]
