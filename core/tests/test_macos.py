"""The server without the calls that only Linux has, and without fork. No macOS runs these tests."""

import os
import signal
import socket
import subprocess
import sys
import tomllib
import urllib.request
from pathlib import Path

import pytest
from bleepstore.auth.signatures.presign import presign
from packaging.requirements import Requirement

from tests.support.repository import ROOT
from tests.support.waiting import wait_for

NEW_PROCESS = (sys.executable, "-c", "import os, sys; os.execv(sys.argv[1], sys.argv[1:])")
MACOS = {"environ": {"PYTHONPATH": str(Path(__file__).parent / "macos")}, "through": NEW_PROCESS}


CHECK = """
import os, pathlib, sys
assert sys.platform == "darwin" and not hasattr(os, "fdatasync") and not pathlib.Path("/proc/self").exists()
"""
START_CHILDREN = """
import os, subprocess, sys
from tests.support.commands import run_command
check, folder = sys.argv[1:]
os.chdir(folder)
for environ in (None, {}, {"PYTHONPATH": folder}):
    subprocess.run([sys.executable, "-c", check], env=environ, check=True)
run_command("version", prelude=check).check_returncode()
"""


def url_of(server, method):
    keys = {"access_key": "bleepstore", "secret_key": "bleepstore-secret"}
    return presign(method, "bucket", "key", endpoint=f"http://127.0.0.1:{server.port}", **keys)


def round_trip(server, content):
    urllib.request.urlopen(urllib.request.Request(url_of(server, "PUT"), content, method="PUT")).close()
    with urllib.request.urlopen(url_of(server, "GET")) as reply:
        return reply.read()


def workers_of(server):
    pid = server.process.pid
    return {int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()}


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize(
    "workers", [pytest.param("1", marks=pytest.mark.full), pytest.param("2", marks=pytest.mark.ci)]
)
def test_objects_are_kept_without_the_calls_of_linux(launch, workers):
    server = launch("data", "--workers", workers, "--bucket", "bucket", **MACOS).ready()
    for content in (b"in the database", b"x" * 3_000_000):
        assert round_trip(server, content) == content
    assert server.end() == 0
    assert server.complaints == ""


@pytest.mark.full
def test_worker_is_replaced_without_fork_and_ends_with_the_supervisor(launch):
    server = launch("data", "--workers", "2", "--bucket", "bucket", **MACOS).ready()
    first = workers_of(server)
    for pid in first:
        os.kill(pid, signal.SIGKILL)
    wait_for(lambda: len(workers_of(server) - first) == 2, "two new workers")
    assert round_trip(server, b"bytes") == b"bytes"
    server.process.kill()
    wait_for(lambda: not is_listening(server.port), "the end of the workers")


@pytest.mark.full
def test_worker_without_fork_reports_why_it_cannot_start(launch, tmp_path):
    launch(str(tmp_path / "data"), **MACOS).ready()
    second = launch(str(tmp_path / "data"), "--workers", "2", **MACOS)
    assert second.process.wait(60) == 2
    assert second.complaints.count("already in use") == 1


def test_simulation_reaches_started_and_forked_processes(tmp_path):
    environ = {**os.environ, "PYTHONPATH": "core/tests/macos"}
    subprocess.run([sys.executable, "-c", START_CHILDREN, CHECK, tmp_path], cwd=ROOT, env=environ, check=True)


@pytest.mark.parametrize(("machine", "allowed"), [("x86_64", False), ("arm64", True)])
def test_intel_macs_get_no_cryptography_without_a_wheel(machine, allowed):
    listed = tomllib.loads((ROOT / "core/pyproject.toml").read_text())["project"]["dependencies"]
    mac = {"sys_platform": "darwin", "platform_machine": machine}
    limits = [
        one.specifier
        for one in map(Requirement, listed)
        if one.name == "cryptography" and (one.marker is None or one.marker.evaluate(mac))
    ]
    assert all("48.0.1" in limit for limit in limits)
    assert all("49.0.0" in limit for limit in limits) == allowed
