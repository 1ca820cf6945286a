"""Errors, timeouts, connection resets, and wrong responses."""

import asyncio
import base64
import hashlib
import socket
from collections.abc import Callable
from typing import Any
from unittest.mock import Mock

import pytest
import urllib3
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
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
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_backend_aws.names import STORE as STORE_MARKER
from bleepstore_backend_aws.preconditions import probe

from tests.support.emulators.aws_faults import (
    ATTEMPTS,
    HURRIED,
    LARGE,
    SMALL,
    Read,
    bodies,
    faults,
    put,
    put_beside,
    stage,
    storage,
    timeout,
)
from tests.support.emulators.faulty_http import (
    Faults,
    after,
    cut_off,
    passed_on,
    refused,
    reset,
    said,
    silent,
    stalled,
)

__all__ = ["faults", "storage", "timeout"]

pytestmark = [pytest.mark.anyio, pytest.mark.system]  # takes minutes


ERRORS = [
    (400, "InvalidArgument", Unsupported),
    (400, "XMinioInvalidObjectName", Unsupported),
    (400, "KeyTooLongError", Unsupported),
    (400, "MetadataTooLarge", Unsupported),
    (400, "BadDigest", Unavailable),
    (400, "RequestTimeout", Unavailable),
    (400, "ExpiredToken", AccessRefused),
    (400, "XMinioAdminBucketQuotaExceeded", OutOfSpace),
    (403, "AccessDenied", AccessRefused),
    (403, "SignatureDoesNotMatch", AccessRefused),
    (403, "InvalidObjectState", Unavailable),
    (403, "QuotaExceeded", OutOfSpace),
    (404, "NoSuchBucket", AccessRefused),
    (404, "NoSuchKey", BlobMissing),
    (409, "OperationAborted", Unavailable),
    (412, "PreconditionFailed", TokenMismatch),
    (413, "", Unsupported),
    (416, "InvalidRange", TokenMismatch),
    (429, "TooManyRequests", Unavailable),
    (429, "", Unavailable),
    (500, "InternalError", Unavailable),
    (501, "NotImplemented", Unsupported),
    (502, "", Unavailable),
    (503, "SlowDown", Unavailable),
    (503, "", Unavailable),
    (504, "", Unavailable),
    (507, "", OutOfSpace),
]


@pytest.mark.parametrize(("status", "code", "fault"), ERRORS)
async def test_an_error_is_its_fault(
    storage: AwsBackend, faults: Faults, read: Read, status: int, code: str, fault: type[StorageFault]
) -> None:
    blob = await put(storage)
    faults.arm(refused(status, code), times=ATTEMPTS, method="GET")
    with pytest.raises(fault):
        await storage.open(blob)
    faults.disarm()
    staged = await stage(storage, b"refused")
    faults.arm(refused(status, code), times=ATTEMPTS, method="PUT")
    with pytest.raises(fault):
        await staged.publish()
    faults.disarm()
    await staged.discard()
    assert await read(blob) == SMALL


async def test_check_finds_what_would_fail_requests_and_writes_nothing(
    storage: AwsBackend, faults: Faults
) -> None:
    before = await storage.stat(STORE_MARKER)
    await storage.check()
    assert await storage.stat(STORE_MARKER) == before
    for answer, fault in (
        (refused(403, "InvalidAccessKeyId"), AccessRefused),
        (refused(400, "XMinioAdminBucketQuotaExceeded"), OutOfSpace),
        (refused(503, "SlowDown"), Unavailable),
    ):
        faults.arm(answer, times=ATTEMPTS, method="PUT")
        with pytest.raises(fault):
            await storage.check()
        faults.disarm()
    await storage.calls.run("store", _remove, storage, STORE_MARKER)
    with pytest.raises(StoreMismatch):
        await storage.check()


async def test_probe_does_not_take_an_error_for_a_missing_alias(storage: AwsBackend, faults: Faults) -> None:
    faults.arm(refused(400, "TokenRefreshRequired"), times=10, target="-folder//x")
    honoured = await storage.calls.run("store", probe, storage.upstream)
    assert not honoured.slashes


async def test_check_after_a_write_without_room_asks_for_room(storage: AwsBackend, faults: Faults) -> None:
    """If a quota has a few bytes left, small writes still succeed."""
    faults.arm(refused(400, "XMinioAdminBucketQuotaExceeded"), method="PUT")
    with pytest.raises(OutOfSpace):
        await put(storage)
    for size in (MIB, 0):
        await storage.check()
        sent = faults.seen[-1]
        assert sent.method == "PUT"
        assert (len(sent.body) > MIB) == (size > 0)


def _remove(storage: AwsBackend, name: str) -> None:
    storage.upstream.client.delete_object(**storage.upstream.at(name))


@bodies
async def test_a_service_that_is_busy_once_is_asked_again(
    storage: AwsBackend, faults: Faults, read: Read, body: bytes
) -> None:
    faults.arm(refused(503, "SlowDown"), method="PUT")
    faults.arm(refused(503, "SlowDown"), method="POST")
    blob = await put(storage, body, expect="")
    faults.arm(refused(500, "InternalError"), method="GET")
    assert await read(blob) == body
    faults.arm(reset, method="DELETE")
    await storage.delete(blob.name, token=blob.token)


# --- no answers -------------------------------------------------------------------------------------


@pytest.mark.parametrize("timeout", [HURRIED])
async def test_a_silent_service_is_unavailable_within_seconds_and_recovers(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    blob = await put(storage)
    faults.arm(silent, times=1000)
    calls = (
        storage.stat(blob.name),
        storage.open(blob),
        storage.delete(blob.name, token=blob.token),
        put(storage, b"new"),
    )
    async with asyncio.timeout(60):  # expires if the SDK uses its default timeout
        results = await asyncio.gather(*calls, return_exceptions=True)
    for outcome in results:
        assert isinstance(outcome, Unavailable)
    faults.disarm()
    faults.released.set()
    assert await read(blob) == SMALL


@pytest.mark.parametrize("timeout", [HURRIED])
async def test_write_without_an_answer_is_not_followed_by_a_stat(storage: AwsBackend, faults: Faults) -> None:
    """The client would have to wait for another timeout. The core looks at the object later."""
    faults.arm(silent, times=ATTEMPTS, method="PUT")
    with pytest.raises(Unavailable):
        await put(storage, b"new")
    assert [request.method for request in faults.seen] == ["PUT"] * ATTEMPTS


async def test_a_dead_service_is_unavailable_at_once_and_a_start_says_so(
    make: Callable[..., AwsBackend], monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))  # it never listens
        storage = make(endpoint_url=f"http://127.0.0.1:{dead.getsockname()[1]}", attempts=ATTEMPTS)
        connect = Mock(wraps=urllib3.util.connection.create_connection)
        monkeypatch.setattr(urllib3.util.connection, "create_connection", connect)
        with pytest.raises(Unavailable):
            await storage.start(STORE, fresh=True)
        assert 0 < connect.call_count <= ATTEMPTS
        await storage.stop()


async def test_a_call_that_finds_no_thread_is_not_begun(
    storage: AwsBackend, faults: Faults, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", -1.0)
    faults.seen.clear()
    with pytest.raises(Unavailable):
        await storage.stat("bucket/key")
    assert faults.seen == []


# --- reads ------------------------------------------------------------------------------------------


@pytest.mark.full
@pytest.mark.parametrize(("broken", "timeout"), [(cut_off, 60), (stalled, HURRIED)])
async def test_a_read_whose_connection_breaks_goes_on_at_the_same_token(
    storage: AwsBackend, faults: Faults, read: Read, broken: Any
) -> None:
    blob = await put(storage, LARGE)
    faults.arm(broken, times=2, method="GET")
    assert await read(blob) == LARGE
    faults.arm(broken, times=2, method="GET")
    assert await read(blob, 100, 5 * MIB) == LARGE[100 : 5 * MIB + 100]
    ranges = [request.headers.get("range") for request in faults.seen if request.method == "GET"]
    assert len(ranges) == 6
    assert {request.headers["if-match"] for request in faults.seen if request.method == "GET"} == {
        f'"{blob.token}"'
    }


async def test_a_read_is_never_continued_in_another_state(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    blob = await put(storage, LARGE)
    faults.arm(cut_off, method="GET")
    faults.arm(after(lambda: put_beside(faults, storage, blob.name)), method="GET")
    with pytest.raises(TokenMismatch):
        await read(blob)


async def test_another_etag_in_the_answer_is_another_state(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    """The service ignores If-Match."""
    blob = await put(storage)
    faults.arm(said(etag='"0"'), method="GET")
    with pytest.raises(TokenMismatch):
        await storage.open(blob)
    faults.arm(said(etag='"0"'), method="HEAD")
    with pytest.raises(TokenMismatch):
        await storage.open(blob, 5, 0)
    assert await read(blob) == SMALL


async def test_bytes_that_are_not_those_of_the_etag_are_damage(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    blob = await put(storage, random_bytes(3 * MIB))
    faults.arm(said(lambda body: body[:-1] + b"\0"), method="GET")
    with pytest.raises(Damaged):
        await read(blob)
    faults.arm(said(lambda body: body[:-1]), method="GET")
    with pytest.raises(Damaged):
        await read(blob)
    assert await read(blob) == random_bytes(3 * MIB)


# --- writes -----------------------------------------------------------------------------------------


@bodies
async def test_every_body_is_sent_with_its_digest(storage: AwsBackend, faults: Faults, body: bytes) -> None:
    await put(storage, body)
    sent = [r for r in faults.seen if r.method == "PUT" and "writes" not in r.target]
    assert sum(len(request.body) for request in sent) == len(body)
    for request in sent:
        digest = base64.b64encode(hashlib.md5(request.body).digest()).decode()
        assert request.headers["content-md5"] == digest
        assert "expect" not in request.headers


async def test_bytes_that_are_stored_wrong_are_removed_and_an_etag_that_tells_nothing_is_borne(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    other = hashlib.md5(b"other bytes").hexdigest()

    def store_other(request: Any) -> None:
        put_beside(faults, storage, "bucket/key", b"other bytes")
        request.answer(200, {"etag": f'"{other}"'})

    faults.arm(store_other, method="PUT")
    with pytest.raises(BackendFailed):
        await put(storage, expect="")
    assert await storage.stat("bucket/key") is None

    faults.arm(said(etag=f'"{other}"'), method="PUT")
    faults.arm(said(etag=f'"{other}"'), method="GET")
    assert (await put(storage)).token == other
    faults.arm(said(etag=f'"{other}"', x_amz_server_side_encryption="aws:kms"), method="PUT")
    assert (await put(storage)).token == other


async def test_a_part_that_is_stored_wrong_fails_the_write(
    storage: AwsBackend, faults: Faults, uploads: Callable[[], list[str]]
) -> None:
    staged = await stage(storage, LARGE)
    faults.arm(said(etag='"0"'), method="PUT", target="partNumber=2")
    with pytest.raises(BackendFailed):
        await staged.publish(expect="")
    await staged.discard()
    assert uploads() == []
    assert await storage.stat("bucket/key") is None


@pytest.mark.full
async def test_a_failed_part_fails_the_next_piece_and_leaves_nothing(
    storage: AwsBackend, faults: Faults, uploads: Callable[[], list[str]]
) -> None:
    staged = await stage(storage, b"")
    faults.arm(refused(403, "AccessDenied"), times=100, target="partNumber")

    async def many() -> None:
        for _ in range(100):
            await staged.write(LARGE)

    with pytest.raises(BackendFailed):
        await many()
    assert len(faults.seen) < 10
    await staged.discard()
    assert uploads() == []


@pytest.mark.full
async def test_failed_discard_is_left_to_upkeep(
    storage: AwsBackend, faults: Faults, uploads: Callable[[], list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    staged = await stage(storage, LARGE)
    faults.arm(refused(503, "SlowDown"), times=ATTEMPTS, method="DELETE")
    await staged.discard()
    assert len(uploads()) == 2
    monkeypatch.setattr("bleepstore_backend_aws.uploading.LEASE_SECONDS", -10.0)
    await storage.abandoned()
    assert uploads() == []


async def test_listing_has_no_etags_as_it_does_not_tell_what_is_encrypted(storage: AwsBackend) -> None:
    blob = await put(storage)
    (found,) = [found async for found in storage.objects("bucket")]
    assert found.token == blob.token
    assert found.etag is None
    assert found.fingerprint == ""


async def test_stat_of_an_object_encrypted_by_kms_has_no_etag(storage: AwsBackend, faults: Faults) -> None:
    blob = await put(storage)
    faults.arm(said(x_amz_server_side_encryption="aws:kms"), method="HEAD")
    found = await storage.stat(blob.name)
    assert found is not None
    assert found.etag is None
    assert found.fingerprint != blob.token
    faults.arm(passed_on, method="HEAD")
