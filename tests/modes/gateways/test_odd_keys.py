"""The AWS CLI and odd keys through gateways: a key works, or its PUT is refused, and all can be deleted."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.modes.gateways.runs import environment
from tests.smoke.test_smoke import aws_cli
from tests.support.accounts import FIRST
from tests.support.emulators.upstreams import gateway

pytestmark = [pytest.mark.system, pytest.mark.full]

BUCKET = "odd-keys"
FILES = (
    *("plain", "sp ace/and more", "100%/%41", "a+b", "grün/\U0001f600", "con:aux", "q?x=1&y#f", "-dash"),
    *("tail ", "back\\slash", "s" * 250, "/".join(["deep" * 50] * 4)),
)
"""Keys that are paths of files."""
REFUSED_BY_MINIO = (
    *("a//b", "/leading", "//two", "double//", "s" * 256, "a/" + "s" * 300 + "/b", "k" * 1000),
    "ü" * 200,
)
KEYS = (
    *FILES,
    *REFUSED_BY_MINIO,
    *(
        "a/./b",
        "a/../b",
        ".",
        "..",
        "../above",
        "folder/",
        "a",
        "a/b",
        "a/b/",
        "line\nend",
        "\x01",
        "e\u0301",
    ),
)
"""Keys that a client may choose."""


@pytest.fixture(params=["local", "aws(minio)", "azure(azurite)", "gcp(fake-gcs)"])
def name(request: pytest.FixtureRequest) -> str:
    return str(request.param)


class Client:
    """The AWS CLI and boto3, each at the gateway."""

    def __init__(self, cli: str, url: str) -> None:
        self._cli = cli
        self._url = url
        self._environ = {
            **environment(),
            "AWS_ACCESS_KEY_ID": FIRST.access_key,
            "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_CONFIG_FILE": "/dev/null",
            "AWS_MAX_ATTEMPTS": "1",
        }
        self.s3: Any = boto3.client(
            "s3",
            endpoint_url=url,
            region_name="us-east-1",
            aws_access_key_id=FIRST.access_key,
            aws_secret_access_key=FIRST.secret_key,
            config=Config(s3={"addressing_style": "path"}, retries={"total_max_attempts": 1}),
        )

    def run(self, *arguments: str) -> str:
        """``aws s3`` with these arguments, which must succeed."""
        done = subprocess.run(
            [self._cli, "--endpoint-url", self._url, "s3", *arguments],
            env=self._environ,
            capture_output=True,
            text=True,
            timeout=300,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def keys(self) -> set[str]:
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        return {found["Key"] for page in pages for found in page.get("Contents", ())}

    def is_put(self, key: str) -> bool:
        """Put and read a key; False if that is refused as a mistake of the client."""
        body = key.encode()
        try:
            self.s3.put_object(Bucket=BUCKET, Key=key, Body=body)
        except ClientError as error:
            if error.response["ResponseMetadata"]["HTTPStatusCode"] >= 500:
                raise
            return False
        assert self.s3.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body
        return True


@pytest.fixture
def client(name: str, tmp_path: Path) -> Iterator[Client]:
    with ExitStack() as stack:
        url = stack.enter_context(gateway(name, tmp_path)).url
        yield Client(stack.enter_context(aws_cli()), url)


def test_odd_keys_are_synced_or_refused_and_then_deleted(client: Client, name: str, tmp_path: Path) -> None:
    files = tmp_path / "files"
    back = tmp_path / "back"
    for key in FILES:
        (files / key).parent.mkdir(parents=True, exist_ok=True)
        (files / key).write_text(key)
        os.utime(files / key, (0, 0))  # sync sends files again that changed in the second of their upload
    client.run("mb", f"s3://{BUCKET}")
    client.run("sync", str(files), f"s3://{BUCKET}")
    assert client.keys() == set(FILES)
    assert client.run("sync", str(files), f"s3://{BUCKET}") == ""
    client.run("sync", f"s3://{BUCKET}", str(back))
    assert {key: (back / key).read_text() for key in FILES} == {key: key for key in FILES}
    client.run("rm", "--recursive", f"s3://{BUCKET}")
    assert client.keys() == set()

    taken = {key for key in KEYS if client.is_put(key)}
    assert set(KEYS) - taken == (set(REFUSED_BY_MINIO) if name == "aws(minio)" else set())
    assert client.keys() == taken
    for key in REFUSED_BY_MINIO:  # one that was refused is deleted as any that is not there
        client.s3.delete_object(Bucket=BUCKET, Key=key)
    client.run("rb", "--force", f"s3://{BUCKET}")
    assert client.s3.list_buckets()["Buckets"] == []
