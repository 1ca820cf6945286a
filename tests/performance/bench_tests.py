#!/usr/bin/env python3
"""Measures how long tests with one bucket each take with BleepStore's fixtures and with moto's server.

    python tests/performance/bench_tests.py [--tests 200] [--turns 3]

Both run the same tests in turn. The table has the best run of each: the time of pytest from start to end, the
time of the tests themselves, and the difference, which includes imports, the start of the server, and
creating and deleting buckets. On a busy machine, compare the processor time of all processes instead. The
last line is the best start of BleepStore's server. `make emulators` installs moto.
"""

from __future__ import annotations

import argparse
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
    """Processor time of all ended child processes, in seconds."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def turn(folder: Path, *options: str) -> tuple[float, float, float]:
    """Run pytest. Return its duration, that of its tests, and its processor time, in seconds."""
    report = ("--junitxml=report.xml", "-o", "junit_duration_report=call")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", *report, *options]
    begun, used = time.perf_counter(), cpu()
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    whole = time.perf_counter() - begun
    if done.returncode:
        sys.exit(done.stdout + done.stderr)
    tests = re.findall(r'<testcase [^>]*time="([0-9.]+)"', (folder / "report.xml").read_text())
    return whole, sum(map(float, tests)), cpu() - used


def start() -> tuple[float, float]:
    """Start the server and end it. Return the time until it was ready, and its processor time, in seconds."""
    begun, used = time.perf_counter(), cpu()
    with Server():
        ready = time.perf_counter() - begun
    return ready, cpu() - used


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--tests", type=int, default=200)
    parser.add_argument("--turns", type=int, default=3)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as place:
        runs: dict[str, tuple[Path, list[str], list[tuple[float, float, float]]]] = {}
        for name, plugins in (("BleepStore", ["-p", "bleepstore.pytest_plugin"]), ("moto_server", [])):
            folder = Path(place, name)
            folder.mkdir()
            (folder / "test_it.py").write_text(TESTS.format(tests=options.tests))
            runs[name] = folder, plugins, []
        (Path(place, "moto_server", "conftest.py")).write_text(
            MOTO.format(program=EMULATORS / "moto/bin/moto_server")
        )
        for _ in range(options.turns):
            for folder, plugins, times in runs.values():
                times.append(turn(folder, *plugins))
    print(f"| {options.tests} tests with one bucket each | pytest | tests | difference | processor time |")
    print("|---|---|---|---|---|")
    for name, (_, _, times) in runs.items():
        whole, tests, used = min(times, key=lambda one: one[0] - one[1])
        print(f"| {name} | {whole:.2f} s | {tests:.2f} s | {whole - tests:.2f} s | {used:.2f} s |")
    ready, used = min(start() for _ in range(STARTS))
    print(f"\nThe server of BleepStore starts in {ready:.2f} s, with {used:.2f} s of processor time.")


if __name__ == "__main__":
    main()
