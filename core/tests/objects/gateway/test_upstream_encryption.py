"""Gateways pass the encryption of a write to the cloud, and record its answer."""

import asyncio
import base64
import contextlib
import hashlib
import re
from collections.abc import Callable
from typing import Any

import pytest
from bleepstore.metadata.commands import ENCRYPTION_LEVEL
from bleepstore.objects.gateway.upstream_changes import adopt
from bleepstore.storage import Unavailable, UpstreamEncryption
from bleepstore_testing.memory_backends.memory_upstream import Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

Server = Any
ALGORITHM = "x-amz-server-side-encryption"
KEY = f"{ALGORITHM}-aws-kms-key-id"
ALIAS = "alias/photos"
ARN = "arn:aws:kms:us-east-1:123456789012:key/1"
AES256 = {ALGORITHM: "AES256"}
KMS = {ALGORITHM: "aws:kms", KEY: ALIAS}
KMS_WITH_ARN = {ALGORITHM: "aws:kms", KEY: ARN}
SSE_C = {
    "x-forwarded-proto": "https",
    f"{ALGORITHM}-customer-algorithm": "AES256",
    f"{ALGORITHM}-customer-key": base64.b64encode(bytes(32)).decode(),
    f"{ALGORITHM}-customer-key-md5": base64.b64encode(hashlib.md5(bytes(32)).digest()).decode(),
}
IN_CLOUD = UpstreamEncryption(algorithm="aws:kms", kms_key=ARN)


@pytest.fixture
def upstream() -> Upstream:
    upstream = Upstream(content_tokens=True)
    upstream.kms_keys[ALIAS] = ARN
    return upstream


def encryption_headers(answer: Any) -> dict[str, str]:
    assert answer.status == 200, answer.body
    return {name: value for name, value in answer.headers.items() if name.startswith(ALGORITHM)}


async def set_default(server: Server, algorithm: str, key: str = "") -> Any:
    default = f"<SSEAlgorithm>{algorithm}</SSEAlgorithm>"
    if key:
        default += f"<KMSMasterKeyID>{key}</KMSMasterKeyID>"
    rule = f"<Rule><ApplyServerSideEncryptionByDefault>{default}</ApplyServerSideEncryptionByDefault></Rule>"
    document = f"<ServerSideEncryptionConfiguration>{rule}</ServerSideEncryptionConfiguration>"
    digest = base64.b64encode(hashlib.md5(document.encode()).digest()).decode()
    return await server.send("PUT", "/bucket?encryption", document.encode(), content_md5=digest)


async def put(server: Server, headers: dict[str, str]) -> Any:
    return await server.send("PUT", "/bucket/key", b"data", **headers)


async def copy(server: Server, headers: dict[str, str]) -> Any:
    await server.put("/bucket/source", b"data")
    return await server.send("PUT", "/bucket/key", x_amz_copy_source="bucket/source", **headers)


async def streamed_copy(server: Server, headers: dict[str, str]) -> Any:
    server.upstream.copies = False
    return await copy(server, headers)


async def form(server: Server, headers: dict[str, str]) -> Any:
    fields = {"key": "key", "success_action_status": "200", **headers, "file": "data"}
    body = "".join(
        f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in fields.items()
    )
    content_type = "multipart/form-data; boundary=b"
    return await server.send("POST", "/bucket", f"{body}--b--\r\n".encode(), content_type=content_type)


async def upload(server: Server, headers: dict[str, str]) -> Any:
    created = await server.send("POST", "/bucket/key?uploads", **headers)
    if created.status != 200:
        return created
    path = f"/bucket/key?uploadId={created.text('UploadId')}"
    part = await server.put(f"{path}&partNumber=1", b"data")
    listed = f"<Part><PartNumber>1</PartNumber><ETag>{part.headers['etag']}</ETag></Part>"
    document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>"
    return await server.send("POST", path, document.encode())


writes = pytest.mark.parametrize("write", [put, copy, streamed_copy, form, upload])


@writes
@pytest.mark.parametrize("by_default", [False, True])
async def test_write_with_alias_is_answered_with_arn(server: Server, write: Any, by_default: bool) -> None:
    if by_default:
        answer = await set_default(server, "aws:kms", ALIAS)
        assert answer.status == 200
    answer = await write(server, {} if by_default else KMS)
    assert encryption_headers(answer) == KMS_WITH_ARN
    assert server.upstream.objects["bucket/key"].encryption == IN_CLOUD

    answer = await server.send("HEAD", "/bucket/key")
    assert encryption_headers(answer) == KMS_WITH_ARN
    assert await server.get("/bucket/key") == b"data"


@writes
async def test_write_with_unknown_key_gets_code_of_cloud_and_leaves_nothing(
    server: Server, write: Any
) -> None:
    answer = await write(server, KMS | {KEY: "alias/unknown"})
    assert answer.status == 400
    assert answer.code == "KMS.NotFoundException"
    assert set(server.upstream.traces()) <= {"bucket/source"}
    assert await server.row("key") is None
    assert await server.intents() == []


@writes
async def test_backend_without_encryption_answers_501(server: Server, write: Any) -> None:
    server.gateway.storage.encryption_algorithms = frozenset()
    answer = await write(server, AES256)
    assert answer.status == 501

    answer = await set_default(server, "AES256")
    assert answer.status == 501
    assert "bucket/key" not in server.upstream.objects


@writes
async def test_encrypted_at_rest_answers_aes256_and_records_nothing(
    launch: Callable[..., Any], write: Any
) -> None:
    server = await launch(encrypted_at_rest=True)
    server.gateway.storage.encryption_algorithms = frozenset()
    answer = await write(server, AES256)
    assert encryption_headers(answer) == AES256

    answer = await server.send("HEAD", "/bucket/key")
    assert encryption_headers(answer) == AES256
    assert server.upstream.objects["bucket/key"].encryption is None
    assert feature_level(server) < ENCRYPTION_LEVEL


@writes
async def test_default_of_cloud_keeps_feature_level(server: Server, write: Any) -> None:
    server.upstream.encryption_of = lambda target: IN_CLOUD
    answer = await write(server, {})
    assert encryption_headers(answer) == {}
    server.upstream.encryption_of = lambda target: UpstreamEncryption(algorithm="AES256")
    server.upstream.put("bucket", "key", b"changed")
    answer = await server.send("GET", "/bucket/key")
    assert encryption_headers(answer) == {}
    assert feature_level(server) < ENCRYPTION_LEVEL
    await put(server, KMS)
    assert feature_level(server) == ENCRYPTION_LEVEL


def feature_level(server: Server) -> int:
    return server.engine._reader.feature_level()


@writes
async def test_encryption_that_cloud_ignores_is_not_named(
    server: Server, write: Any, caplog: pytest.LogCaptureFixture
) -> None:
    server.upstream.encryption_of = lambda target: None
    answer = await write(server, AES256)
    assert encryption_headers(answer) == {}

    answer = await server.send("HEAD", "/bucket/key")
    assert encryption_headers(answer) == {}
    assert re.search(r"ignored.*AES256.*\bkey\b", caplog.text)


@pytest.mark.parametrize("algorithm", [None, "AES256"])
async def test_changed_object_gets_its_new_encryption(server: Server, algorithm: str | None) -> None:
    await put(server, KMS)
    encryption = UpstreamEncryption(algorithm=algorithm) if algorithm else None
    server.upstream.put("bucket", "key", b"changed", encryption=encryption)
    answer = await server.send("GET", "/bucket/key")
    assert encryption_headers(answer) == (AES256 if algorithm else {})


@writes
async def test_write_with_lost_response_is_answered_with_arn(server: Server, write: Any) -> None:
    def lose_if_published() -> None:
        if "bucket/key" in server.upstream.objects:
            raise Unavailable("the response was lost")

    server.upstream.when("publish answered", lose_if_published, times=2)
    answer = await write(server, KMS)
    assert encryption_headers(answer) == KMS_WITH_ARN

    answer = await server.send("HEAD", "/bucket/key")
    assert encryption_headers(answer) == KMS_WITH_ARN


async def test_failed_encryption_of_same_bytes_is_not_a_success(server: Server) -> None:
    await put(server, {})
    server.upstream.fail("publish", Unavailable("upstream is down"))
    answer = await put(server, AES256)
    assert answer.status == 503

    answer = await server.send("HEAD", "/bucket/key")
    assert encryption_headers(answer) == {}


async def test_key_id_that_is_not_ascii_is_refused(server: Server) -> None:
    answer = await put(server, KMS | {KEY: "schlüssel"})
    assert answer.code == "InvalidArgument"


@pytest.mark.parametrize("write", [put, copy, upload])
async def test_customer_key_without_support_of_backend_answers_501(server: Server, write: Any) -> None:
    server.gateway.storage.encryption_algorithms = frozenset(("AES256",))
    answer = await write(server, SSE_C)
    assert answer.status == 501
    assert "HTTPS" in answer.text("Message")


@pytest.mark.parametrize("point", ["publish", "publish answered"])
@pytest.mark.parametrize("headers", [KMS, SSE_C], ids=["kms", "customer"])
async def test_encrypted_put_interrupted_by_crash_is_complete_or_absent(
    server: Server, launch: Callable[..., Any], headers: dict[str, str], point: str
) -> None:
    to_read = SSE_C if headers is SSE_C else {}
    await server.put("/bucket/key", b"old", **headers)

    pause = server.upstream.pause(point)
    request = asyncio.create_task(server.send("PUT", "/bucket/key", b"new", x_amz_meta_a="b", **headers))
    await pause.reached.wait()
    await server.die()
    with contextlib.suppress(Exception):
        await request

    server = await launch()
    assert await server.services.objects.recover() == 1

    answer = await server.send("GET", "/bucket/key", **to_read)
    if point == "publish":
        assert answer.body == b"old"
        assert "x-amz-meta-a" not in answer.headers
    else:
        assert answer.body == b"new"
        assert answer.headers["x-amz-meta-a"] == "b"
    if headers is KMS:
        assert encryption_headers(answer) == KMS_WITH_ARN

    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert server.upstream.traces() == []


async def test_object_that_another_program_gave_a_customer_key_can_be_deleted(server: Server) -> None:
    await put(server, {})
    encryption = UpstreamEncryption(algorithm="SSE-C", customer_key=b"another key")
    server.upstream.put("bucket", "key", b"changed", encryption=encryption)
    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert server.upstream.traces() == []


async def test_update_of_unchanged_object_with_customer_key_keeps_its_row(server: Server) -> None:
    await server.put("/bucket/key", b"data", x_amz_meta_a="b", **SSE_C)
    row = await server.row("key")

    adopted = await adopt(server.gateway.engines, "bucket/key", bucket=row.bucket, key="key", seq=row.seq)

    assert adopted
    assert (await server.row("key")).properties == row.properties


async def test_update_of_unchanged_object_ignores_the_default_key_of_the_cloud(server: Server) -> None:
    await put(server, {})
    row = await server.row("key")
    server.upstream.put("bucket", "key", b"data", encryption=IN_CLOUD)

    await adopt(server.gateway.engines, "bucket/key", bucket=row.bucket, key="key", seq=row.seq)

    assert (await server.row("key")).properties.attributes.encryption is None
