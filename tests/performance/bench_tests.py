#!/usr/bin/env python3
"""Measures how long tests with one bucket each take with BleepStore's fixtures and decorator, and with moto.

All run the same tests in turn, with one client. The duration is that of pytest from its start to its end,
and the CPU time is that of all processes. A decorated function also resets the state and creates its bucket.
"""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import time
from pathlib import Path

from bench import Bench, arguments
from peers import EMULATORS

TESTS = """
import pytest

@pytest.mark.parametrize("number", range({tests}))
def test_object(s3_client, s3_bucket, number):
    s3_client.put_object(Bucket=s3_bucket, Key="key", Body=b"body")
    assert s3_client.get_object(Bucket=s3_bucket, Key="key")["Body"].read() == b"body"
"""
DECORATED = """
import boto3
import pytest
from {module} import {decorator}

s3 = boto3.client("s3", "us-east-1", aws_access_key_id="invented", aws_secret_access_key="invented")

@pytest.mark.parametrize("number", range({tests}))
@{decorator}
def test_object(number):
    s3.create_bucket(Bucket="bucket")
    s3.put_object(Bucket="bucket", Key="key", Body=b"body")
    assert s3.get_object(Bucket="bucket", Key="key")["Body"].read() == b"body"
"""
MOTO = """
import re, subprocess, time, urllib.request
from uuid import uuid4

import boto3
import pytest

@pytest.fixture(scope="session")
def s3_client(tmp_path_factory):
    log = tmp_path_factory.mktemp("moto") / "log"
    with log.open("w") as file:
        server = subprocess.Popen(["{program}", "-H", "127.0.0.1", "-p", "0"], stdout=file, stderr=file)
    while not (found := re.search(r"(http://[0-9.]+:[0-9]+)\\n", log.read_text())):
        time.sleep(0.005)
    endpoint = found[1]
    keys = dict(aws_access_key_id="test", aws_secret_access_key="test")
    yield boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **keys)
    server.kill()
    server.wait()

@pytest.fixture
def s3_bucket(s3_client):
    name = str(uuid4())
    s3_client.create_bucket(Bucket=name)
    yield name
    reset = s3_client.meta.endpoint_url + "/moto-api/reset"
    urllib.request.urlopen(urllib.request.Request(reset, method="POST")).close()
"""


def cpu() -> float:
    """CPU time of all ended child processes, in seconds."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def run_pytest(folder: Path, variables: dict[str, str]) -> tuple[float, float]:
    """Return the duration and the CPU time, in seconds."""
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider"]
    begun = time.perf_counter()
    used = cpu()
    done = subprocess.run(
        command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    return time.perf_counter() - begun, cpu() - used


def write_projects(place: Path, tests: int) -> dict[str, tuple[Path, dict[str, str]]]:
    """Return the folder and the variables of each run. Only BleepStore's runs load its pytest plugin."""
    peer = {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "AWS_EC2_METADATA_DISABLED": "true"}
    ours = peer | {"PYTEST_PLUGINS": "bleepstore.pytest_plugin"}
    (packages,) = EMULATORS.glob("moto/lib/python*/site-packages")
    plain = TESTS.format(tests=tests)
    moto_server = MOTO.format(program=EMULATORS / "moto/bin/moto_server")
    mock_aws = DECORATED.format(module="bleepstore.testing", decorator="mock_aws", tests=tests)
    mock_s3 = DECORATED.format(module="bleepstore.testing", decorator="mock_s3", tests=tests)
    moto = DECORATED.format(module="moto", decorator="mock_aws", tests=tests)
    projects = {}
    for number, (name, text, variables) in enumerate(
        (
            ("BleepStore's fixtures", plain, ours),
            ("BleepStore's `mock_aws`", mock_aws, ours),
            ("BleepStore's `mock_s3`", mock_s3, ours),
            ("moto's server", moto_server + plain, peer),
            ("moto's `mock_aws`", moto, peer | {"PYTHONPATH": str(packages)}),
        )
    ):
        folder = place / str(number)
        folder.mkdir()
        (folder / "test_it.py").write_text(text)
        projects[name] = folder, variables
    return projects


def main() -> None:
    parser = arguments(__doc__, [])
    parser.add_argument("--tests", type=int, default=200)
    options = parser.parse_args()
    with Bench(options) as bench:
        projects = write_projects(bench.directory, options.tests)
        for _ in bench.rounds():
            for name, project in projects.items():
                seconds, cpu_seconds = run_pytest(*project)
                bench.record("pytest", name, f"{options.tests} tests", seconds, "s")
                bench.record("pytest", name, "CPU time", cpu_seconds, "s")


if __name__ == "__main__":
    main()
