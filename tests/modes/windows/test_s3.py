"""The S3 API on Windows: the basic areas of the conformance kit, and the upload of the README."""

import json
import os
import re
import shlex
import subprocess
import sys
import sysconfig
import time
from pathlib import Path

import pytest
from bleepstore_testing.kits.s3.run import TimedOut, _deadline

from tests.modes.windows import store as commands
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE

AREAS = {"buckets", "objects", "listing", "multipart"}


def test_basic_areas_of_the_kit_pass(store, tmp_path):
    users = [{"access_key": name, "secret_key": "a-long-secret"} for name in ("first", "second")]
    (tmp_path / "users.yaml").write_text(json.dumps({"auth": {"users": users}}))
    endpoint = store.start("--config", tmp_path / "users.yaml").ready["endpoint"]
    done = commands.run(
        *("conformance", "--endpoint", endpoint, "--json", "-k", " or ".join(f"{area}.py" for area in AREAS)),
        *("--access-key", "first", "--secret-key", "a-long-secret"),
        *("--alt-access-key", "second", "--alt-secret-key", "a-long-secret"),
        timeout=280,
    )
    report = json.loads(done.stdout)
    assert report["areas"].keys() == AREAS
    reasons = {result["reason"] for result in report["results"] if result["outcome"] != "passed"}
    assert reasons <= {"the server accepts signatures for any region"}


def test_kit_ends_a_test_that_takes_too_long():
    def wait():
        for _ in range(1000):
            time.sleep(0.01)

    with pytest.raises(TimedOut), _deadline(0.01):
        wait()


def test_upload_of_the_readme_works(store, monkeypatch, tmp_path):
    """The program that pip has installed is the server. Only the port differs from the README."""
    monkeypatch.setattr(commands, "COMMAND", (Path(sysconfig.get_path("scripts"), "bleepstore.exe"),))
    block = re.search(r"export AWS_ENDPOINT_URL.*?```", (ROOT / "README.md").read_text("utf-8"), re.DOTALL)[0]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
    environ |= dict(re.findall(r"(AWS_\w+)=(\S+)", block))
    environ |= {"AWS_ENDPOINT_URL": store.start().ready["endpoint"], "USERPROFILE": str(tmp_path)}
    for text, arguments in re.findall(r"^(?:echo (\w+) \| )?aws (.*)", block, re.MULTILINE):
        command = [sys.executable, "-m", "awscli", *shlex.split(arguments)]
        done = subprocess.run(
            command, input=text, env=environ, capture_output=True, text=True, timeout=PATIENCE
        )
        assert done.returncode == 0, done.stderr
    assert done.stdout.split()[-2:] == ["5", "hello.txt"]
    assert store.s3.get_object(Bucket="notes", Key="hello.txt")["Body"].read() == b"hello"
    store.stop()
