"""Access logs of buckets: the examples of AWS CLI turn them on, and GoAccess reads them."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent
from typing import Any

import boto3
import pytest
from bleepstore_testing.server.server import Server

from tests.support.aws_cli import example_text
from tests.support.repository import ROOT
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

GOACCESS = ROOT / ".tools/system/bin/goaccess"
BUCKET = "demo-bucket"
"""It logs into itself, as in the examples. No bucket can have their name ``amzn-s3-demo-bucket``."""


@pytest.fixture
def server() -> Iterator[Server]:
    bob = {"access_key": "bob", "secret_key": "bobs-secret", "email": "bob@example.com"}
    with Server({"bucket_logging": {"interval": "500ms"}, "auth": {"users": [bob]}}) as server:
        server.create_bucket(BUCKET)
        yield server


def read_log(server: Server, prefix: str, last: str) -> list[str]:
    """The lines of all log objects, as soon as they contain ``last``."""
    s3 = boto3.client(
        "s3",
        endpoint_url=server.endpoint,
        region_name=server.region,
        aws_access_key_id=server.access_key,
        aws_secret_access_key=server.secret_key,
    )
    s3.put_object(Bucket=BUCKET, Key=last, Body=b"12345")

    def read_lines() -> list[str]:
        keys = [one["Key"] for one in s3.list_objects_v2(Bucket=BUCKET, Prefix=prefix).get("Contents", ())]
        texts = [s3.get_object(Bucket=BUCKET, Key=key)["Body"].read().decode() for key in keys]
        return [line for text in texts for line in text.splitlines()]

    wait_for(lambda: any(f"/{last} " in line for line in read_lines()), read_lines)
    return read_lines()


@pytest.mark.parametrize("number", [1, 2])
def test_example_of_aws_cli_turns_the_log_on(server: Server, tmp_path: Path, number: int) -> None:
    example = re.split(r"\*\*Example \d", example_text("put-bucket-logging").replace("amzn-s3-", ""))[number]
    blocks = re.findall(r"(?:Contents of ``(\S+)``)?::\n\n((?: +.*\n|\n)+)", example)
    for name, text in blocks:
        if name:
            (tmp_path / name).write_text(text.strip())
    commands = [dedent(text) for name, text in blocks if not name]
    assert len(commands) == 2
    aws = f"{Path(sys.executable).with_name('aws')} --endpoint-url {server.endpoint}"
    script = "\n".join(commands).replace("aws s3api", f"{aws} s3api")
    environment = {**os.environ, **server.environment(), "HOME": str(tmp_path)}
    subprocess.run(["sh", "-ec", script], cwd=tmp_path, env=environment, check=True, timeout=120)
    expected: dict[str, Any] = json.loads((tmp_path / "logging.json").read_text())
    assert read_log(server, expected["LoggingEnabled"]["TargetPrefix"], "key")


def test_goaccess_reads_all_lines(server: Server, tmp_path: Path) -> None:
    """Some lines have texts of hostile clients."""
    assert GOACCESS.exists(), f"{GOACCESS} is missing: make system-tools"
    s3 = boto3.client(
        "s3",
        endpoint_url=server.endpoint,
        region_name=server.region,
        aws_access_key_id=server.access_key,
        aws_secret_access_key=server.secret_key,
    )
    enabled = {"TargetBucket": BUCKET, "TargetPrefix": "log/"}
    s3.put_bucket_logging(Bucket=BUCKET, BucketLoggingStatus={"LoggingEnabled": enabled})
    for key in ('a" 200 "b', "new\nline", "ключ", "[x] y"):
        s3.put_object(Bucket=BUCKET, Key=key, Body=b"123")
        s3.get_object(Bucket=BUCKET, Key=key)
    s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "new\nline"}]})
    lines = read_log(server, "log/", "last")
    (tmp_path / "log").write_text("".join(f"{line}\n" for line in lines))
    report = tmp_path / "report.json"
    invalid = tmp_path / "invalid"
    options = ["--log-format=AWSS3", "--no-global-config", f"--invalid-requests={invalid}", "-o", str(report)]
    subprocess.run([GOACCESS, str(tmp_path / "log"), *options], check=True, timeout=120, capture_output=True)
    found = json.loads(report.read_text())
    assert not invalid.exists() or invalid.read_text() == ""
    assert found["general"]["valid_requests"] == len(lines)
    assert found["general"]["failed_requests"] == 0
    statuses = {one["data"].partition(" ")[0] for one in found["status_codes"]["data"][0]["items"]}
    assert "200" in statuses
