"""The Docker registry (CNCF Distribution) stores blobs as a user with the policy of its own manual.

Authority: "S3 permission scopes" in https://distribution.github.io/distribution/storage-drivers/s3/
"""

import hashlib
import json
import re
import subprocess
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import boto3
import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import MIB, PATIENCE, SMALL, fetch
from tests.support.iam_policies import policy
from tests.support.waiting import wait_for

PROGRAM = TOOLS / "docker-registry" / "bin" / "docker-registry"
OF_BUCKET = ["s3:ListBucket", "s3:GetBucketLocation", "s3:ListBucketMultipartUploads"]
OF_OBJECTS = [
    "s3:PutObject",
    "s3:GetObject",
    "s3:DeleteObject",
    "s3:ListMultipartUploadParts",
    "s3:AbortMultipartUpload",
]
LARGE_BYTES = 33 * MIB
"""The registry uploads in parts of 10 MiB, and copies in parts above 32 MiB."""


@pytest.fixture
def keys(endpoint: Endpoint, s3: Any, bucket: str) -> dict[str, str]:
    """The access key of a new user with the documented policy for a new bucket."""
    s3.create_bucket(Bucket=bucket)
    document = policy(
        {"Effect": "Allow", "Action": OF_BUCKET, "Resource": f"arn:aws:s3:::{bucket}"},
        {"Effect": "Allow", "Action": OF_OBJECTS, "Resource": f"arn:aws:s3:::{bucket}/*"},
    )
    client = boto3.session.Session(endpoint.access_key, endpoint.secret_key).client(
        "iam", endpoint.region, endpoint_url=endpoint.url, verify=str(endpoint.ca) if endpoint.ca else None
    )
    with closing(client) as iam:
        iam.create_user(UserName=bucket)
        iam.put_user_policy(UserName=bucket, PolicyName="registry", PolicyDocument=document)
        return dict(iam.create_access_key(UserName=bucket)["AccessKey"])


@pytest.fixture
def registry(
    endpoint: Endpoint, environment: dict[str, str], bucket: str, keys: dict[str, str], tmp_path: Path
) -> Iterator[HTTPConnection]:
    """A connection to a running registry."""
    assert PROGRAM.exists(), f"{PROGRAM} is missing: `make client-environments`"
    storage = {
        "accesskey": keys["AccessKeyId"],
        "secretkey": keys["SecretAccessKey"],
        "region": endpoint.region,
        "regionendpoint": endpoint.url,
        "bucket": bucket,
    }
    settings = {
        "version": "0.1",
        "storage": {"s3": storage, "delete": {"enabled": True}},
        "http": {"addr": "127.0.0.1:0"},
    }
    configuration = tmp_path / "config.yml"
    log = tmp_path / "registry.log"
    configuration.write_text(json.dumps(settings))
    # It does not start with AWS_CA_BUNDLE, and reads SSL_CERT_FILE.
    unwanted = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CA_BUNDLE")
    variables = {name: value for name, value in environment.items() if name not in unwanted}
    with log.open("wb") as output:
        process = subprocess.Popen(
            [PROGRAM, "serve", configuration], env=variables, stdout=output, stderr=output
        )
    try:
        address = wait_for(lambda: re.search(r"listening on 127.0.0.1:(\d+)", log.read_text()), log.read_text)
        with closing(HTTPConnection("127.0.0.1", int(address[1]), timeout=PATIENCE)) as connection:
            yield connection
    finally:
        process.kill()
        process.wait()
    assert "AccessDenied" not in log.read_text()


def ask(registry: HTTPConnection, status: int, method: str, url: str, body: bytes = b"") -> HTTPResponse:
    target = urlsplit(url)._replace(scheme="", netloc="").geturl()
    registry.request(method, target, body, {"Content-Type": "application/octet-stream"})
    reply = registry.getresponse()
    text = reply.read()
    assert reply.status == status, text
    return reply


def push(registry: HTTPConnection, blob: bytes) -> str:
    """Send the requests of ``docker push`` for one layer. Returns its digest."""
    digest = f"sha256:{hashlib.sha256(blob).hexdigest()}"
    upload = ask(registry, 202, "POST", "/v2/app/blobs/uploads/").headers["Location"]
    upload = ask(registry, 202, "PATCH", upload, blob).headers["Location"]
    ask(registry, 201, "PUT", f"{upload}&digest={digest}")
    return digest


@pytest.mark.ci
def test_registry_with_its_documented_policy_pushes_and_pulls_blobs(
    registry: HTTPConnection,
    endpoint: Endpoint,
    s3: Any,
    bucket: str,
    covered: Callable[[str, Iterable[str]], None],
) -> None:
    for blob, etag_end in ((SMALL, '"'), (hashlib.shake_128(b"layer").digest(LARGE_BYTES), '-2"')):
        digest = push(registry, blob)
        presigned = ask(registry, 307, "GET", f"/v2/app/blobs/{digest}").headers["Location"]
        assert presigned.startswith(f"{endpoint.url}/{bucket}/")
        assert fetch(presigned, endpoint.ca) == blob
        key = urlsplit(presigned).path.removeprefix(f"/{bucket}/")
        assert s3.head_object(Bucket=bucket, Key=key)["ETag"].endswith(etag_end)
        ask(registry, 202, "DELETE", f"/v2/app/blobs/{digest}")
        ask(registry, 404, "GET", f"/v2/app/blobs/{digest}")
    covered("Docker registry", ["push small", "push large", "pull small", "pull large", "delete"])
