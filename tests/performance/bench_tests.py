#!/usr/bin/env python3
"""Measures how long tests with one bucket each take with BleepStore's fixtures and decorator, and with moto.

    python tests/performance/bench_tests.py [--tests 200] [--turns 3]

All run the same tests in turn, with one client. The table has the fastest run of each: the time of pytest
from start to end, the time of the test functions, and the difference, which includes imports and fixtures. A
decorated function also resets the state and creates its bucket. On a busy machine, compare the CPU time
of all processes instead. The last line is the best start of BleepStore's server.
`make emulators` installs moto.
"""

from __future__ import annotations

import argparse
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bleepstore.testing import Server
from peers import EMULATORS

STARTS = 5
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
        server = subprocess.Popen(["{program}", "-p", "0"], stdout=file, stderr=file)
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


def turn(folder: Path, variables: dict[str, str]) -> tuple[float, float, float]:
    """Run pytest. Return its duration, that of its tests, and its CPU time, in seconds."""
    report = ("--junitxml=report.xml", "-o", "junit_duration_report=call")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *report]
    begun = time.perf_counter()
    used = cpu()
    done = subprocess.run(
        command, cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    whole = time.perf_counter() - begun
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    tests = re.findall(r'<testcase [^>]*time="([0-9.]+)"', (folder / "report.xml").read_text())
    return whole, sum(map(float, tests)), cpu() - used


def start() -> tuple[float, float]:
    """Start the server and end it. Return the time until it was ready, and its CPU time, in seconds."""
    begun = time.perf_counter()
    used = cpu()
    with Server():
        ready = time.perf_counter() - begun
    return ready, cpu() - used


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
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--tests", type=int, default=200)
    parser.add_argument("--turns", type=int, default=3)
    options = parser.parse_args()
    times: dict[str, list[tuple[float, float, float]]] = {}
    with tempfile.TemporaryDirectory() as place:
        projects = write_projects(Path(place), options.tests)
        for _ in range(options.turns):
            for name, project in projects.items():
                times.setdefault(name, []).append(turn(*project))
    print(f"| {options.tests} tests with one bucket each | pytest | tests | difference | CPU time |")
    print("|---|---|---|---|---|")
    for name, turns in times.items():
        whole, tests, used = min(turns)
        print(f"| {name} | {whole:.2f} s | {tests:.2f} s | {whole - tests:.2f} s | {used:.2f} s |")
    ready, used = min(start() for _ in range(STARTS))
    print(f"\nThe server of BleepStore starts in {ready:.2f} s, with {used:.2f} s of CPU time.")


if __name__ == "__main__":
    main()
