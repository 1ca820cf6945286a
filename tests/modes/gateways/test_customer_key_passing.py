"""SSE-C through the gateway for S3, in front of MinIO with TLS."""

from __future__ import annotations

import base64
import hashlib
import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.support.certificates import Authority
from tests.support.emulators import aws
from tests.support.emulators.upstreams import BUCKET, PREFIX
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

SMALL = b"a small body"
LARGE = os.urandom((5 << 20) + 1)
SECRET = b"thirty-two bytes of a secret key"
KEY = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": SECRET}
OTHER_KEY = KEY | {"SSECustomerKey": bytes(32)}
SOURCE_KEY = {f"CopySource{name}": value for name, value in KEY.items()}


@dataclass
class Gateway:
    server: ServerProcess
    s3: Any
    cloud: Any

    def read(self, key: str, **more: Any) -> bytes:
        return bytes(self.s3.get_object(Bucket="photos", Key=key, **more)["Body"].read())

    def error_of_read(self, key: str, **more: Any) -> int:
        with pytest.raises(ClientError) as caught:
            self.read(key, **more)
        return int(caught.value.response["ResponseMetadata"]["HTTPStatusCode"])


def in_cloud(key: str) -> dict[str, str]:
    return {"Bucket": BUCKET, "Key": f"{PREFIX}photos/{key}"}


@pytest.fixture
def gateway(tmp_path: Path) -> Iterator[Gateway]:
    tls = Authority.issue(tmp_path)
    with aws.minio(tmp_path / "upstream", tls=tls) as endpoint:
        cloud = endpoint.client()
        cloud.create_bucket(Bucket=BUCKET)
        section = aws.settings(endpoint, "minio", bucket=BUCKET, prefix=PREFIX, part_mib=5)
        settings = {
            "server": {"tls": {"certificate": str(tls.certificate), "key": str(tls.key)}},
            "storage": {"backend": "aws", "aws": section},
            "plugins": {"disabled": ["gcp", "azure"]},
        }
        environ = aws.KEYS | {"AWS_CA_BUNDLE": str(tls.ca)}
        server = ServerProcess(tmp_path / "gateway", settings=settings, environ=environ)
        try:
            s3 = aws.Endpoint(server.start().url, 0, tls.ca).client(retries={"total_max_attempts": 1})
            s3.create_bucket(Bucket="photos")
            yield Gateway(server, s3, cloud)
        finally:
            server.kill()


def test_customer_key_is_passed_to_s3_and_never_stored(gateway: Gateway, tmp_path: Path) -> None:
    """One test, so that MinIO starts once."""
    check_writes(gateway)
    check_copies(gateway)
    check_changes_by_other_programs(gateway)
    for entry in gateway.s3.list_objects_v2(Bucket="photos")["Contents"]:
        gateway.s3.delete_object(Bucket="photos", Key=entry["Key"])
    assert "Contents" not in gateway.cloud.list_objects_v2(Bucket=BUCKET, Prefix=f"{PREFIX}photos/")
    for path in (tmp_path / "gateway").rglob("*"):
        with suppress(OSError):  # a folder, or a socket
            content = path.read_bytes()
            assert SECRET not in content, path
            assert base64.b64encode(SECRET) not in content, path


def check_writes(gateway: Gateway) -> None:
    s3 = gateway.s3
    for key, body in (("empty", b""), ("small", SMALL), ("large", LARGE)):
        for _ in range(2):  # the second write replaces an object with SSE-C
            answer = s3.put_object(Bucket="photos", Key=key, Body=body, ContentType="a/b", **KEY)
        assert answer["SSECustomerAlgorithm"] == "AES256"
        assert hashlib.md5(body).hexdigest() not in answer["ETag"]
        assert gateway.read(key, **KEY) == body
        assert gateway.cloud.get_object(**in_cloud(key), **KEY)["Body"].read() == body
        assert gateway.error_of_read(key) == 400
        assert gateway.error_of_read(key, **OTHER_KEY) == 403
        assert gateway.error_of_read(key, IfNoneMatch=answer["ETag"], **KEY) == 304  # asks the cloud
    assert gateway.read("large", Range="bytes=70000-70009", **KEY) == LARGE[70000:70010]
    for arguments in (KEY, {}, OTHER_KEY, KEY):
        s3.put_object(Bucket="photos", Key="replaced", Body=SMALL, **arguments)
        assert gateway.read("replaced", **arguments) == SMALL


def check_copies(gateway: Gateway) -> None:
    s3 = gateway.s3
    source = {"CopySource": "photos/small", **SOURCE_KEY}
    place = {"Bucket": "photos", "Key": "parts"}
    place["UploadId"] = s3.create_multipart_upload(**place, **KEY)["UploadId"]
    first = s3.upload_part(**place, PartNumber=1, Body=LARGE, **KEY)
    second = s3.upload_part_copy(**place, PartNumber=2, **source, **KEY)["CopyPartResult"]
    parts = [{"PartNumber": number, "ETag": part["ETag"]} for number, part in enumerate((first, second), 1)]
    s3.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})
    assert gateway.read("parts", **KEY) == LARGE + SMALL

    s3.copy_object(Bucket="photos", Key="plain", **source)
    assert gateway.cloud.get_object(**in_cloud("plain"))["Body"].read() == SMALL
    s3.copy_object(Bucket="photos", Key="small", **source, **OTHER_KEY)
    assert gateway.read("small", **OTHER_KEY) == SMALL
    assert gateway.error_of_read("small", **KEY) == 403


def check_changes_by_other_programs(gateway: Gateway) -> None:
    for key in ("plain", "parts", "empty"):
        gateway.cloud.put_object(**in_cloud(key), Body=b"changed", **OTHER_KEY)
    assert gateway.error_of_read("plain") == 400
    assert gateway.read("plain", **OTHER_KEY) == b"changed"
    assert gateway.error_of_read("parts", **KEY) == 403
    assert gateway.read("parts", **OTHER_KEY) == b"changed"
    gateway.cloud.put_object(**in_cloud("large"), Body=b"changed")
    assert gateway.error_of_read("large", **KEY) == 400
    assert gateway.read("large") == b"changed"
