"""Errors, timeouts, connection resets, and damaged reads."""

import asyncio
import secrets
from collections.abc import Callable

import pytest
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    Blob,
    BlobMissing,
    Damaged,
    OutOfSpace,
    StorageFault,
    StoreMismatch,
    TokenMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.testing.storage import MIB, STORE, random_bytes
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.names import STORE as STORE_MARKER

from tests.support.emulators.faulty_http import Act, after, closed_port, cut_off, reset, silent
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
)
from tests.support.emulators.gcp_stub import Stub, refused, spoilt
from tests.support.emulators.native_writes import read
from tests.support.emulators.slow_link import slow_link

__all__ = ["storage"]

pytestmark = [pytest.mark.anyio, pytest.mark.system]  # takes minutes


# --- errors -------------------------------------------------------------------------------------------

ERRORS = [
    (400, "invalid", Unsupported),
    (401, "authError", AccessRefused),
    (403, "forbidden", AccessRefused),
    (403, "objectUnderActiveHold", Unsupported),
    (403, "rateLimitExceeded", Unavailable),
    (404, "notFound", BlobMissing),
    (409, "conflict", BackendFailed),
    (410, "gone", BackendFailed),
    (412, "conditionNotMet", TokenMismatch),
    (413, "uploadTooLarge", Unsupported),
    (416, "requestedRangeNotSatisfiable", Damaged),
    (429, "rateLimitExceeded", Unavailable),
    (500, "backendError", Unavailable),
    (501, "notImplemented", Unsupported),
    (502, "", Unavailable),
    (503, "backendError", Unavailable),
    (507, "", OutOfSpace),
]


async def test_check_finds_what_would_fail_requests(storage: GcpBackend, stub: Stub):
    await storage.check()
    stub.arm(refused(403, "forbidden"), method="GET")
    with pytest.raises(AccessRefused) as caught:
        await storage.check()
    # Only the cause, without URL and object: logs group errors by it.
    assert caught.value.__notes__ == ["HTTP 403 forbidden: so armed"]
    await storage.calls.run("store", storage.remove, STORE_MARKER)
    with pytest.raises(StoreMismatch):
        await storage.check()


@pytest.mark.full
@pytest.mark.parametrize(("status", "reason", "fault"), ERRORS)
async def test_error_is_its_fault(
    storage: GcpBackend, stub: Stub, status: int, reason: str, fault: type[StorageFault]
):
    blob = await put(storage)
    hurry(storage)
    stub.arm(refused(status, reason), times=999, method="GET", target="alt=media")
    with pytest.raises(fault):
        await storage.open(blob)
    stub.disarm()
    stub.arm(refused(status, reason), times=999, method="DELETE")
    if status in (404, 412):
        stub.arm(refused(404, "notFound"), times=999, method="GET", target="/o/")
        await storage.delete(blob.name, token=blob.token)  # the object does not exist any more
    else:
        with pytest.raises(fault):
            await storage.delete(blob.name, token=blob.token)
    stub.disarm()
    staged = await stage(storage, b"refused")
    stub.arm(refused(status, reason), times=999, method="POST")
    with pytest.raises(BackendFailed if fault is BlobMissing else fault):
        await staged.publish()
    stub.disarm()
    await staged.discard()
    assert await read(storage, blob) == SMALL


async def test_bucket_that_is_gone_is_no_missing_object(storage: GcpBackend, stub: Stub):
    blob = await put(storage)
    gone = stub.service.buckets.pop(BUCKET)
    with pytest.raises(AccessRefused):
        await storage.stat(blob.name)
    with pytest.raises(AccessRefused):
        await put(storage)
    stub.service.buckets[BUCKET] = gone
    assert await read(storage, blob) == SMALL


@bodies
@pytest.mark.parametrize(
    "act", [refused(503, "backendError"), refused(429), reset], ids=["503", "429", "reset"]
)
async def test_service_that_is_in_trouble_once_is_asked_again(
    storage: GcpBackend, stub: Stub, body: bytes, act: Act
):
    for method in ("POST", "PUT"):
        stub.arm(act, method=method)
    blob = await put(storage, body, expect="")
    stub.arm(act, method="GET")
    assert await read(storage, blob) == body
    stub.arm(act, method="DELETE")
    await storage.delete(blob.name, token=blob.token)
    assert stored(stub) == []


async def test_call_that_fails_after_a_transfer_longer_than_the_deadline_is_retried(
    make: Callable[..., GcpBackend], stub: Stub
):
    with slow_link(stub.endpoint, mbit=4) as endpoint:
        storage = make(endpoint=endpoint, deadline=1)
        await storage.start(STORE, fresh=True)
        stub.arm(refused(503, "backendError"), method="POST")
        await put(storage, bytes(750_000))
        await storage.stop()
    assert stored(stub) == [NAME]


async def test_connection_of_a_refused_read_is_used_again(storage: GcpBackend, stub: Stub):
    blob = await put(storage)
    before = len(stub.connections)
    for _ in range(10):
        stub.arm(refused(503, "backendError"), method="GET")
        assert await read(storage, blob) == SMALL
        stub.arm(refused(401, "authError"), method="GET")
        with pytest.raises(BackendFailed):
            await storage.open(blob)
    assert len(stub.connections) == before


# --- silence ------------------------------------------------------------------------------------------


@bodies
async def test_silent_service_is_unavailable_in_seconds_and_comes_back(
    storage: GcpBackend, stub: Stub, body: bytes
):
    blob = await put(storage)
    staged = await stage(storage, body)
    await staged.seal()
    hurry(storage, timeout=1)
    stub.arm(silent, times=999)
    calls = [staged.publish(), storage.stat(blob.name), storage.open(blob)]
    async with asyncio.timeout(60):  # expires if the SDK uses its default timeout
        results = await asyncio.gather(*calls, return_exceptions=True)
    assert [type(result) for result in results] == [Unavailable] * 3
    hurry(storage, deadline=60)
    stub.disarm()
    stub.released.set()
    await staged.discard()
    assert await read(storage, blob) == SMALL
    assert stored(stub) == [NAME]


async def test_service_that_is_not_there_is_unavailable(make: Callable[..., GcpBackend]):
    with closed_port() as port:
        storage = make(endpoint=f"http://127.0.0.1:{port}", deadline=1)
        with pytest.raises(Unavailable):
            await storage.start(STORE, fresh=True)
        await storage.stop()


async def test_calls_that_find_no_thread_are_not_begun(
    storage: GcpBackend, stub: Stub, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", -1.0)
    stub.seen.clear()
    with pytest.raises(Unavailable, match="busy"):
        await storage.stat("bucket/key")
    assert stub.seen == []


async def test_stopped_backend_is_unavailable(storage: GcpBackend):
    staged = await stage(storage)
    await storage.stop()
    with pytest.raises(Unavailable):
        await staged.publish()
    await staged.discard()


# --- reads --------------------------------------------------------------------------------------------


@bodies
async def test_read_that_is_cut_off_is_gone_on_with(storage: GcpBackend, stub: Stub, body: bytes):
    blob = await put(storage, body)
    stub.arm(cut_off, method="GET", target="alt=media")
    assert await read(storage, blob) == body


@bodies
async def test_bytes_that_are_not_those_of_the_digest_are_damage(
    storage: GcpBackend, stub: Stub, body: bytes
):
    blob = await put(storage, body)
    stub.arm(spoilt, method="GET", target="alt=media")
    got = b""
    with pytest.raises(Damaged):
        got = await read(storage, blob)
    assert got == b""
    stub.arm(spoilt, method="GET", target="alt=media")
    with pytest.raises(Damaged):
        await storage.verify(blob)
    await storage.verify(blob)


async def test_row_of_another_size_is_damage(storage: GcpBackend):
    blob = await put(storage)
    longer = Blob(name=blob.name, size=blob.size + 1, token=blob.token)
    with pytest.raises(Damaged):
        await read(storage, longer)
    with pytest.raises(Damaged):
        await storage.open(longer, blob.size + 1)


@pytest.mark.parametrize("versioned", [False, True])
async def test_object_changed_by_another_program_is_a_token_mismatch(
    storage: GcpBackend, stub: Stub, versioned: bool
):
    stub.service.versioned = versioned
    blob = await put(storage)
    stub.service.patch(BUCKET, NAME, {"metadata": {"new": "1"}}, {})
    for start in (0, len(SMALL)):
        with pytest.raises(TokenMismatch):
            await storage.open(blob, start)
    with pytest.raises(TokenMismatch):
        await storage.delete(blob.name, token=blob.token)
    with pytest.raises(TokenMismatch):
        await put(storage, expect=blob.token)
    found = await storage.stat(blob.name)
    assert found is not None
    assert found.token.partition(".")[0] == blob.token.partition(".")[0]
    assert found.metadata == {"new": "1"}
    changed = Blob(name=blob.name, size=blob.size, token=found.token)
    assert await read(storage, changed) == SMALL
    replace(stub)
    with pytest.raises(TokenMismatch):
        await storage.open(changed)
    stub.service.delete(BUCKET, NAME, {})
    with pytest.raises(BlobMissing):
        await storage.open(changed)
    stub.arm(
        refused(412, "conditionNotMet"), target="alt=media"
    )  # the precondition may also fail if there is no object
    with pytest.raises(BlobMissing):
        await storage.open(changed)


@pytest.mark.parametrize("versioned", [False, True])
async def test_read_under_way_goes_on_where_versions_are_kept(
    storage: GcpBackend, stub: Stub, versioned: bool
):
    stub.service.versioned = versioned
    body = random_bytes(7 * MIB)
    blob = await put(storage, body)
    stub.arm(after(lambda: replace(stub)), target="&generation=")
    reader = await storage.open(blob)
    replace(stub)
    try:
        got = b"".join([piece async for piece in reader])
    except TokenMismatch:
        assert not versioned
    else:
        assert got == body
        assert versioned
    await reader.close()


# --- what is left over --------------------------------------------------------------------------------


async def test_abandoned_staging_objects_are_removed_after_a_day(storage: GcpBackend, stub: Stub):
    old, new = (f"some/where/.bleepstore/staging/{secrets.token_hex(16)}" for _ in range(2))
    for name in (old, new):
        replace(stub, name=name)
    stub.service.buckets[BUCKET][old].resource["timeCreated"] = "2020-01-01T00:00:00Z"
    assert list(await storage.abandoned()) == []
    assert stored(stub) == [new]


async def test_private_object_that_cannot_be_removed_fails_no_write(storage: GcpBackend, stub: Stub):
    stub.arm(refused(403, "forbidden"), method="DELETE")
    assert await read(storage, await put(storage, LARGE)) == LARGE
    assert len(stored(stub)) == 2


async def test_write_that_cannot_be_discarded_now_is_left_to_upkeep(storage: GcpBackend, stub: Stub):
    staged = await stage(storage, LARGE)
    await staged.seal()
    hurry(storage)
    stub.arm(refused(503), times=999, method="DELETE")
    await staged.discard()
    assert len(stored(stub)) == 1
