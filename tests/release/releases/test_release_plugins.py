"""Plugins for the last release work unchanged: their own tests pass, and a server uses their hooks."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tomllib
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.support.commands import command
from tests.support.releases.archives import LAST_RELEASE, archive_of, unpack
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE, wait_for

TOKEN = "a-token-of-some-length"
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def install(source: Path, site: Path) -> None:
    """Make a distribution importable from a folder, with its entry points, as pip would."""
    project = tomllib.loads((source / "pyproject.toml").read_text())["project"]
    shutil.copytree(source / "src", site, dirs_exist_ok=True)
    info = site / f"{project['name'].replace('-', '_')}-{project['version']}.dist-info"
    info.mkdir()
    lines = [f"Name: {project['name']}", f"Version: {project['version']}"]
    lines += [f"Requires-Dist: {dependency}" for dependency in project["dependencies"]]
    (info / "METADATA").write_text("\n".join(["Metadata-Version: 2.1", *lines, ""]))
    points = project["entry-points"]["bleepstore"].items()
    (info / "entry_points.txt").write_text(
        "\n".join(["[bleepstore]", *(f"{k} = {v}" for k, v in points), ""])
    )


@pytest.fixture
def installed(tmp_path: Path) -> Callable[[str], tuple[Path, dict[str, str]]]:
    """``installed(NAME)``: the sources of a plugin of the release, and variables that make it found."""

    def make(name: str) -> tuple[Path, dict[str, str]]:
        source = unpack(archive_of(LAST_RELEASE), tmp_path / "release", "plugins") / "plugins" / name
        install(source, tmp_path / "site")
        return source, {"PYTHONPATH": str(tmp_path / "site")}

    return make


@pytest.mark.system
@pytest.mark.parametrize("name", ["shelf", "cloud"])
def test_generated_plugin_of_the_last_release_passes_its_tests(installed, name):
    source, environ = installed(name)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider"],
        cwd=source,
        env={**environment(), **environ},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout[-8000:] + done.stderr[-2000:]
    assert "passed" in done.stdout.splitlines()[-1]
    assert "skipped" not in done.stdout.splitlines()[-1]


def ask(
    server: ServerProcess, path: str, method: str = "GET", data: bytes | None = None, **headers: str
) -> Any:
    """The answer to a request of the account that has the token: status, headers and body."""
    headers = {"authorization": f"Bearer {TOKEN}", **headers}
    request = urllib.request.Request(server.url + path, data=data, method=method, headers=headers)
    try:
        with DIRECT.open(request, timeout=PATIENCE) as reply:
            return reply.status, reply.headers, reply.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.headers, error.read().decode()


def test_every_hook_of_a_plugin_of_the_last_release_is_used(installed, tmp_path):
    _, environ = installed("example")
    journal = tmp_path / "journal"
    example = {"token": TOKEN, "frozen": ["cold"], "journal": str(journal), "inbox": "inbox"}
    settings = {
        "metadata": {"engine": "scratch"},
        "storage": {"backend": "shelf", "shelf": {"label": "top"}},
        "example": example,
        "buckets": ["cold", "warm"],
    }
    server = ServerProcess(tmp_path / "server", settings=settings, environ=environ, forked=False).start()
    try:
        assert ask(server, "/warm/key", "PUT", b"1" * 100_000)[0] == 200
        assert ask(server, "/cold/key", "PUT", b"1")[0] == 403
        assert ask(server, "/", authorization="Bearer another")[0] == 403
        assert ask(server, "/~warm/key")[2] == "1" * 100_000
        status, headers, text = ask(server, "/warm?greeting")
        assert status == 200
        assert text == "hello from warm"
        assert headers["x-example-operation"] == "GetBucketGreeting"
        wait_for(lambda: ask(server, "/inbox", "HEAD")[0] == 200)
        status, headers, text = ask(server, "/_bleepstore/example/buckets")
        assert status == 200
        assert headers["cache-control"] == "no-store"
        assert text == "3"
        wait_for(lambda: ask(server, "/warm/again", "PUT", b"1") and '"warm"' in journal.read_text())
        assert json.loads(journal.read_text().splitlines()[0])["name"] == "s3:ObjectCreated:Put"
    finally:
        assert server.stop() == 0


def test_command_of_a_plugin_of_the_last_release_runs(installed, tmp_path):
    _, environ = installed("example")
    variables = {**environment(), **environ, "PYTHONWARNINGS": "error", "PATH": os.environ["PATH"]}
    run = [*command(), "greet", "you"]
    done = subprocess.run(run, env=variables, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0
    assert done.stdout == "hello you\n"
    assert done.stderr == ""
