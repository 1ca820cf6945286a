"""Responses that are lost, or that leave open whether the call succeeded."""

from typing import Any

import pytest
from bleepstore.storage import (
    BackendFailed,
    Target,
    TokenMismatch,
    Unavailable,
    UploadConflict,
)
from bleepstore.storage.native import NativePart, NativeUpload
from bleepstore_backend_aws.backend import AwsBackend

from tests.support.emulators.aws_faults import (
    ATTEMPTS,
    LARGE,
    SMALL,
    Read,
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
    lost,
    refused,
    said,
)

__all__ = ["faults", "storage", "timeout"]

pytestmark = [pytest.mark.anyio, pytest.mark.system]  # takes minutes


@pytest.mark.full
@pytest.mark.parametrize(
    ("body", "step"),
    [
        (SMALL, {"method": "PUT"}),
        (LARGE, {"method": "POST", "target": "?uploads"}),
        (LARGE, {"method": "PUT", "target": ".bleepstore/writes"}),
        (LARGE, {"method": "PUT", "target": "partNumber=1"}),
        (LARGE, {"method": "POST", "target": "?uploadId="}),
    ],
    ids=["PutObject", "CreateMultipartUpload", "note", "UploadPart", "CompleteMultipartUpload"],
)
async def test_an_answer_that_is_lost_after_success_is_no_failure(
    storage: AwsBackend, faults: Faults, read: Read, body: bytes, step: dict[str, str]
) -> None:
    """The first attempt has succeeded, so the precondition of the second is false."""
    expect: str | None = ""
    for n in range(2):
        faults.arm(lost, **step)
        blob = await put(storage, body + bytes([n]), expect=expect)
        assert await read(blob) == body + bytes([n])
        expect = blob.token
    assert not [fault for fault in faults._armed if fault[1][0]]


async def test_a_write_that_another_has_overtaken_is_not_taken_for_our_own(
    storage: AwsBackend, faults: Faults
) -> None:
    """The first attempt fails by accident. Then another program writes, so the second must fail."""
    staged = await stage(storage, b"late")
    faults.arm(refused(500, "InternalError"), method="PUT")
    faults.arm(
        after(lambda: put_beside(faults, storage, staged.blob_name)), method="PUT", header="if-none-match"
    )
    with pytest.raises(TokenMismatch):
        await staged.publish(expect="")


async def test_lost_answer_to_a_put_with_kms_is_not_reported_as_a_foreign_change(
    storage: AwsBackend, faults: Faults
) -> None:
    """The ETag of such an object is no digest, so only the core can recognize the write, by its intent."""
    staged = await stage(storage)
    faults.arm(lost, method="PUT")
    faults.arm(said(x_amz_server_side_encryption="aws:kms", etag=f'"{"0" * 32}"'), method="HEAD")
    with pytest.raises(Unavailable):
        await staged.publish(expect="")


async def test_a_delete_whose_answer_is_lost_has_deleted(storage: AwsBackend, faults: Faults) -> None:
    blob = await put(storage)
    faults.arm(lost, method="DELETE")
    await storage.delete(blob.name, token=blob.token)
    assert await storage.stat(blob.name) is None


@pytest.mark.parametrize("status", [400, 403])
async def test_listing_decides_what_a_refused_head_does_not(
    storage: AwsBackend, faults: Faults, status: int
) -> None:
    """An interrupted write must be resolved, or its bucket could never be deleted."""
    blob = await put(storage, key="key")
    await put(storage, key="key-2")
    faults.arm(refused(status), times=99, method="HEAD")
    if status == 400:
        faults.arm(refused(400, "InvalidRequest"), header="range")  # the reply for an object with SSE-C
    found = await storage.stat(blob.name)
    assert found is not None
    assert found.key == "key"
    assert found.token == blob.token
    assert found.size == blob.size
    if status == 400:
        assert await storage.stat("bucket/ke") is None
        faults.arm(refused(400, "XMinioInvalidObjectName"), header="range")
        assert await storage.stat("bucket/a//b") is None
    else:
        with pytest.raises(BackendFailed):
            await storage.stat("bucket/ke")


async def test_a_conflict_of_two_writes_is_asked_about_again(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    faults.arm(refused(409, "ConditionalRequestConflict"), times=2, method="PUT")
    assert await read(await put(storage, expect="")) == SMALL
    faults.arm(refused(409, "ConditionalRequestConflict"), times=10, method="PUT")
    with pytest.raises(Unavailable):
        await put(storage, b"new")


async def test_write_after_a_conflict_sends_its_whole_body_again(storage: AwsBackend, faults: Faults) -> None:
    def omit_digest(params: dict[str, Any], **_: object) -> None:
        params["context"]["client_config"].s3["payload_signing_enabled"] = False

    # As over HTTPS, the signer does not read the body, and so does not rewind it.
    storage.upstream.client.meta.events.register("before-call.s3", omit_digest)
    faults.arm(refused(409, "ConditionalRequestConflict"), method="PUT")
    await put(storage, expect="")
    assert [request.body for request in faults.seen] == [SMALL, SMALL]


async def test_conflict_while_an_upload_is_completed_ends_the_upload(
    storage: AwsBackend, faults: Faults
) -> None:
    """AWS documents that the client must begin a new upload and send all parts again."""
    target = Target(bucket="bucket", key="key")
    upload = NativeUpload(name="e" * 32, handle=await storage.begin_upload("e" * 32, target), target=target)
    part = await storage.stage_part(upload, 1, "f" * 32)
    await part.write(SMALL)
    assembly = await storage.stage_upload(upload, [NativePart(number=1, blob=await part.publish())])
    await assembly.seal()
    faults.arm(refused(409, "ConditionalRequestConflict"), method="POST")
    with pytest.raises(UploadConflict):
        await assembly.publish(expect="")
    assert [request.method for request in faults.seen].count("POST") == 2  # the first began the upload


async def test_an_error_in_an_answer_of_success_is_an_error(
    storage: AwsBackend, faults: Faults, read: Read
) -> None:
    """CompleteMultipartUpload and CopyObject send status 200 before they have the result."""
    error = b"<?xml version='1.0'?><Error><Code>InternalError</Code><Message>late</Message></Error>"
    staged = await stage(storage, LARGE)
    await staged.seal()
    faults.arm(lambda request: request.answer(200, {}, error), times=ATTEMPTS, method="POST")
    with pytest.raises(Unavailable):
        await staged.publish(expect="")
    await staged.discard()
    assert await storage.stat("bucket/key") is None
    source = await put(storage, key="source")
    copy = await storage.stage_copy("c" * 32, source, Target(bucket="bucket", key="copy"))
    await copy.seal()
    faults.arm(lambda request: request.answer(200, {}, error), method="PUT")
    assert await read(await copy.publish(expect="")) == SMALL
