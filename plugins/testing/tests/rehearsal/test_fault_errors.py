"""Errors and disconnects, as boto3 sees them."""

from __future__ import annotations

import asyncio
import io
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from bleepstore.errors import S3Error
from bleepstore.exchange import Reply
from bleepstore.s3 import slow_reply
from bleepstore.testing import Server
from bleepstore_testing.rehearsal.faults.injection import completed
from botocore.exceptions import ClientError, ConnectionClosedError

from plugins.testing.tests.rehearsal.faulty_server import (
    bucket,
    client_of,
    keys_in,
    quiet_server,
    refusal,
    s3,
)

__all__ = ["bucket", "s3"]

LARGE = bytes(16 << 20)
"""More than the buffers of a connection hold."""


@pytest.fixture(scope="module", params=[None, {"server": {"http": "asgi"}}], ids=["default", "asgi"])
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with quiet_server(tmp_path_factory.mktemp("faults") / "log", request.param) as running:
        yield running


@pytest.fixture
def pauses(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """The pauses between the attempts of boto3, which are recorded instead of made."""
    seconds: list[float] = []
    monkeypatch.setattr("botocore.endpoint.time", SimpleNamespace(sleep=seconds.append))
    return seconds


def test_errors_have_their_status_and_store_nothing(server: Server, s3: Any, bucket: str) -> None:
    statuses = {
        "SlowDown": 503,
        "RequestTimeout": 400,
        "ExpiredToken": 400,
        "RequestTimeTooSkewed": 403,
        "ConditionalRequestConflict": 409,
        "TokenRefreshRequired": 400,
        "AllAccessDisabled": 403,
        "BadGateway": 502,
        "PermanentRedirect": 301,
        "TemporaryRedirect": 307,
    }
    for code, status in statuses.items():
        with server.fail("PutObject", error=code):
            assert refusal(s3.put_object, Bucket=bucket, Key="a", Body=b"data") == (status, code)
    assert keys_in(s3, bucket) == []


@pytest.mark.parametrize("when", ["before", "after"])
def test_replies_without_body_have_only_the_status(server: Server, s3: Any, bucket: str, when: Any) -> None:
    s3.put_object(Bucket=bucket, Key="a", Body=bytes(2 << 20))
    with server.fail("HeadObject", error="NoSuchKey", when=when):
        assert refusal(s3.head_object, Bucket=bucket, Key="a") == (404, "404")
    with server.fail("GetObject", error="NotModified", when=when):
        assert refusal(s3.get_object, Bucket=bucket, Key="a") == (304, "304")
    with server.fail("HeadBucket", error="PermanentRedirect", when=when):
        assert refusal(s3.head_bucket, Bucket=bucket) == (301, "301")


def test_link_can_be_redirected_and_expired(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="a b", Body=b"data")
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a b"})
    with server.fail(error="TemporaryRedirect"):
        reply = httpx.get(link)
    assert reply.status_code == 307
    assert reply.headers["location"] == link
    with server.fail(error="AccessDenied", message="Request has <expired>"):
        reply = httpx.get(link)
    assert reply.status_code == 403
    assert "<Message>Request has &lt;expired&gt;</Message>" in reply.text


def test_error_after_counts_only_operations_that_took_effect(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="a")
    with server.fail("PutObject", when="after", times=1) as fault:
        assert refusal(s3.put_object, Bucket=bucket, Key="a", IfNoneMatch="*") == (412, "PreconditionFailed")
        assert fault.hits == 0
        assert refusal(s3.put_object, Bucket=bucket, Key="b") == (500, "InternalError")
    assert keys_in(s3, bucket) == ["a", "b"]


@pytest.mark.parametrize(("when", "stored"), [("before", []), ("after", ["a"])])
def test_disconnect_sends_no_reply(server: Server, s3: Any, bucket: str, when: Any, stored: Any) -> None:
    with server.fail(disconnect=when):
        with pytest.raises(ConnectionClosedError):
            s3.put_object(Bucket=bucket, Key="a", Body=LARGE)
        with pytest.raises(ConnectionClosedError):
            s3.head_bucket(Bucket=bucket)
    assert keys_in(s3, bucket) == stored


def test_large_upload_sees_the_error_with_and_without_expect(server: Server, s3: Any, bucket: str) -> None:
    link = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "a"})
    with server.fail("PutObject", error="SlowDown"):
        assert refusal(s3.put_object, Bucket=bucket, Key="a", Body=io.BytesIO(LARGE)) == (503, "SlowDown")
        assert "<Code>SlowDown</Code>" in httpx.put(link, content=LARGE, timeout=60).text


@pytest.mark.parametrize("mode", ["legacy", "standard"])
def test_boto3_repeats_and_gives_up(server: Server, bucket: str, pauses: list[float], mode: str) -> None:
    s3 = client_of(server, attempts=4, mode=mode)
    server.fail("PutObject", error="SlowDown", times=1)
    server.fail("PutObject", error="RequestTimeout", times=1)
    server.fail("PutObject", disconnect="before", times=1)
    assert s3.put_object(Bucket=bucket, Key="a", Body=b"data")["ResponseMetadata"]["RetryAttempts"] == 3
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"data"
    with server.fail("PutObject") as fault, pytest.raises(ClientError, match="reached max retries: 3"):
        s3.put_object(Bucket=bucket, Key="b")
    assert fault.hits == 4
    assert len(pauses) == 6
    with server.fail("PutObject", error="AccessDenied") as fault:
        assert refusal(s3.put_object, Bucket=bucket, Key="b") == (403, "AccessDenied")
    assert fault.hits == 1


@pytest.mark.usefixtures("pauses")
def test_retry_after_lost_reply_finds_its_own_write(server: Server, bucket: str) -> None:
    s3 = client_of(server, attempts=2)
    with server.fail("PutObject", disconnect="after", times=1):
        assert refusal(s3.put_object, Bucket=bucket, Key="a", IfNoneMatch="*") == (412, "PreconditionFailed")


@pytest.mark.usefixtures("pauses")
def test_completion_is_repeated_after_a_lost_reply(server: Server, bucket: str) -> None:
    s3 = client_of(server, attempts=2)
    upload = {"Bucket": bucket, "Key": "a"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(PartNumber=1, Body=b"data", **upload)["ETag"]}]
    with server.fail("CompleteMultipartUpload", disconnect="after", times=1):
        s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"data"


@pytest.mark.anyio
@pytest.mark.parametrize("code", ["", "InvalidPart"])
async def test_slow_operation_ends_before_a_fault_after_it(monkeypatch: Any, code: str) -> None:
    monkeypatch.setattr(slow_reply, "STATUS_TIMEOUT", 0)
    x: Any = SimpleNamespace(error="", raw_path="/", request_id="1", host_id="2")

    async def work() -> Reply:
        await asyncio.sleep(0.01)
        if code:
            raise S3Error(code)
        return Reply(body=b"<Done/>")

    reply = await completed(lambda x: slow_reply.keep_alive_until(x, work()), x)
    assert isinstance(reply.body, bytes)
    assert x.error == code
    assert reply.body.endswith(b"<Done/>") == (not code)


def test_request_log_names_the_fault_until_reset(server: Server, s3: Any, bucket: str) -> None:
    with server.fail(error="AccessDenied") as denial:
        refusal(s3.list_buckets)
    with server.fail(disconnect="after") as loss, pytest.raises(ConnectionClosedError):
        s3.list_buckets()
    s3.list_buckets()
    requests = server.requests("ListBuckets")
    assert [(one.status, one.fault) for one in requests] == [(403, denial.id), (None, loss.id), (200, None)]
    assert "injected" in requests[0].reason
    server._admin("POST", "rehearsal", "reset")
    assert server.requests() == []


@pytest.mark.full
def test_injected_errors_leave_the_server_healthy(server: Server, s3: Any, bucket: str) -> None:
    for code in ("InternalError", "ServiceUnavailable", "InsufficientStorage", "SignatureDoesNotMatch"):
        with server.fail(error=code):
            for _ in range(5):
                assert refusal(s3.put_object, Bucket=bucket, Key="a")[1] == code
            assert httpx.get(f"{server.endpoint}/_bleepstore/health/ready").status_code == 200
    assert server._admin("GET", "status")["problems"] == []
    s3.put_object(Bucket=bucket, Key="a")
