"""The examples of AWS CLI for inventories, run by the program itself, and the reports that they configure."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.accounts import FIRST
from tests.support.aws_cli import example_text
from tests.support.commands import command
from tests.support.server import ServerProcess
from tests.support.warm_program import warm_program

pytestmark = [pytest.mark.system, pytest.mark.full]

BUCKET = "photos"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    server = ServerProcess(tmp_path_factory.mktemp("inventory"))
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()


@pytest.fixture(scope="module")
def program() -> Iterator[Path]:
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:
        yield program


@pytest.fixture(scope="module")
def run(server: ServerProcess, program: Path, tmp_path_factory: pytest.TempPathFactory) -> Any:
    """Runs ``aws s3api`` or ``bleepstore admin inventory`` with the keys of the server."""
    folder = tmp_path_factory.mktemp("home")
    environment = os.environ | {
        "HOME": str(folder),
        "AWS_ACCESS_KEY_ID": FIRST.access_key,
        "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_EC2_METADATA_DISABLED": "true",
        "BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key,
        "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key,
    }

    def run(*words: str) -> subprocess.CompletedProcess[str]:
        line = [str(program), "--endpoint-url", server.url, "s3api", *words]
        if words[0] == "inventory":
            line = [*command(), "admin", *words, "--endpoint", server.url, "--json"]
        return subprocess.run(line, cwd=folder, env=environment, capture_output=True, text=True, timeout=120)

    return run


def examples() -> list[dict[str, Any]]:
    """The configurations in the examples of AWS CLI, for another bucket: AWS reserves the name there."""
    text = example_text("put-bucket-inventory-configuration")
    text = text.replace("amzn-s3-demo-bucket", BUCKET)
    return [json.loads(found) for found in re.findall(r"--inventory-configuration '(\{.*\})'", text)]


def test_examples_of_aws_cli_configure_reports(run: Any) -> None:
    """ORC is refused by name. Wire trap 142"""

    def ok(*words: str) -> Any:
        done = run(*words)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or "{}")

    ok("create-bucket", "--bucket", BUCKET)
    orc, daily = examples()
    put = ("put-bucket-inventory-configuration", "--bucket", BUCKET, "--inventory-configuration")
    refused = run(*put, json.dumps(orc), "--id", "1")
    assert refused.returncode != 0
    assert "(NotImplemented)" in refused.stderr
    assert "Use Parquet or CSV" in refused.stderr
    ok(*put, json.dumps(daily), "--id", "2")
    got = ok("get-bucket-inventory-configuration", "--bucket", BUCKET, "--id", "2")
    assert got["InventoryConfiguration"] == daily
    listing = ok("list-bucket-inventory-configurations", "--bucket", BUCKET)
    assert listing["InventoryConfigurationList"] == [daily]

    (report,) = ok("inventory", "run", BUCKET)["reports"]
    assert report["id"] == "2"
    assert report["destination"] == BUCKET
    assert report["rows"] == 0
    (listed,) = ok("inventory", "list")["inventories"]
    assert listed["bucket"] == BUCKET
    assert listed["id"] == "2"
    assert listed["last_manifest"] == report["manifest"]
    keys = [one["Key"] for one in ok("list-objects-v2", "--bucket", BUCKET)["Contents"]]
    assert len(keys) == 4
    (report,) = ok("inventory", "run", BUCKET, "2")["reports"]
    assert report["rows"] == 4  # the objects of the first report

    unknown = run("inventory", "run", BUCKET, "3")
    assert unknown.returncode != 0
    assert "NoSuchConfiguration" in unknown.stderr
    ok("delete-bucket-inventory-configuration", "--bucket", BUCKET, "--id", "2")
    without = run("inventory", "run", BUCKET)
    assert f"{BUCKET} has no enabled inventory configuration" in without.stderr
    assert "NoSuchBucket" in run("inventory", "run", "missing").stderr
