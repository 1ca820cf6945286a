"""The test server on Windows ends with the process of the tests, and leaves no folder."""

import contextlib
import ctypes
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from bleepstore.interprocess.system import start_time
from bleepstore.testing import Server
from bleepstore_testing.server.own_requests import OwnClient

from tests.modes.windows.store import CTRL_C, press
from tests.support.waiting import PATIENCE, wait_for

TESTS = """
import json, os, time
from bleepstore.testing import Server

with Server() as server:
    server.create_bucket("photos")
    server._request("PUT", "photos/large", body=bytes(200_000))
    server.requests()
    try:
        print(json.dumps([os.getpid(), server._process.pid]), flush=True)
        while True:
            time.sleep(0.05)
    except KeyboardInterrupt:
        server.create_bucket("after-ctrl-c")
"""


@contextlib.contextmanager
def running_tests(temporary):
    """The process of some tests, its real pid, and the pid of its server."""
    ctypes.WinDLL("kernel32").SetConsoleCtrlHandler(None, False)  # a child inherits that Ctrl-C is ignored
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    environ = os.environ | {"TMPDIR": str(temporary)}
    with subprocess.Popen([sys.executable, "-c", TESTS], env=environ, **pipes) as tests:
        try:
            pids = json.loads(tests.stdout.readline())
            assert list(temporary.iterdir())
            yield tests, *pids
        finally:
            tests.kill()


def test_server_of_killed_tests_ends_and_removes_its_folder(tmp_path):
    (temporary := tmp_path / "my dąta").mkdir()
    with running_tests(temporary) as (tests, _, server):
        tests.kill()
        assert tests.communicate(timeout=PATIENCE) == (b"", b"")  # the server also has standard error
    wait_for(lambda: start_time(server) == -1)
    assert list(temporary.rglob("*")) == []


def test_ctrl_c_ends_the_tests_before_their_server(tmp_path):
    with running_tests(tmp_path) as (tests, pid, server):
        press(CTRL_C, server)  # a console sends it to all of its processes
        press(CTRL_C, pid)
        assert tests.communicate(timeout=PATIENCE)[1] == b""
        assert tests.returncode == 0
    assert start_time(server) == -1
    assert list(tmp_path.iterdir()) == []


def test_server_with_windows_paths_keeps_no_folder_from_being_deleted(tmp_path):
    (current := tmp_path / "current").mkdir()
    (secret := tmp_path / "my sęcret").write_text("other-secret")
    settings = {"users": [{"access_key": "other", "secret_key_file": secret, "rights": "admin"}]}
    with contextlib.ExitStack() as stack:
        with contextlib.chdir(current):
            server = stack.enter_context(Server(settings))
        current.rmdir()
        with contextlib.closing(OwnClient(server.endpoint, "other", "other-secret", server.region)) as other:
            other.request("PUT", "/photos", None)
    assert not Path(server._folder).exists()


def test_served_folder_is_refused_before_the_start(tmp_path):
    with pytest.raises(RuntimeError, match="on Windows has no served folders"), Server(files=tmp_path):
        pass
