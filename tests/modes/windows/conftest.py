"""The fixtures of the tests for Windows. A run on another system does not collect these tests."""

import functools
import os
import subprocess
import time

import pytest

from tests.modes.windows.store import Store

collect_ignore_glob = [] if os.name == "nt" else ["test_*.py"]


@pytest.fixture(scope="session", autouse=True)
def _later_kills():
    """Wine keeps the sockets of a process that is killed inside a call, as a server is just after a reply."""
    kill = subprocess.Popen.kill
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(
            subprocess.Popen, "kill", lambda process, sleep=time.sleep: sleep(0.03) or kill(process)
        )
        yield


@pytest.fixture
def store(tmp_path):
    """A data directory without a server. Its name has a space and a letter that code page 1252 lacks."""
    with Store(tmp_path / "my dąta") as store:
        yield store


@pytest.fixture(scope="module")
def one_plugin_search():
    """Commands in the process of the tests read the installed distributions only once: Wine is slow at it."""
    from bleepstore.app.plugins import discovery

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(discovery, "entry_points", functools.cache(discovery.entry_points))
        yield
