"""The commands wait for a long copy, and show its progress."""

import sys
from unittest.mock import Mock

import pytest
from bleepstore.terminal import CommandFailed
from bleepstore_features.snapshots.commands import progress


def state(objects, remaining):
    name = "copying" if remaining else "ready"
    return {"name": "monday", "state": name, "objects": objects, "remaining": remaining}


@pytest.fixture(autouse=True)
def without_pauses(monkeypatch):
    monkeypatch.setattr(progress, "PROGRESS_INTERVAL", 0)


def test_terminal_shows_each_state_until_the_copy_is_ready(capsys, monkeypatch):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setenv("COLUMNS", "80")
    server = Mock(**{"call.side_effect": [state(1500, 500), state(2000, 0)]})
    assert progress.wait_until_ready(server, state(500, 1500), "snapshot") == state(2000, 0)
    first, second, cleared = capsys.readouterr().err.replace("\x1b[K", "").split("\r")[1:]
    assert first.endswith(" 25%  500 of at most 2,000 objects")
    assert " 75%  1,500 of" in second
    assert cleared == ""


def test_failed_poll_says_that_the_server_continues():
    server = Mock(**{"call.side_effect": CommandFailed("AccessDenied")})
    with pytest.raises(CommandFailed, match=r"is still creating the snapshot monday.*AccessDenied"):
        progress.wait_until_ready(server, state(1, 1), "snapshot")
