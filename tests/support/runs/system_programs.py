"""The marker ``system``, for tests that need more than Python and the packages of `make test`.

A test without it must run wherever BleepStore does, so it fails if it starts any other program.
"""

from __future__ import annotations

import os
import platform
import shutil
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

ENVIRONMENT, BASE = (Path(prefix).resolve() / "bin" for prefix in (sys.prefix, sys.base_prefix))
"""All programs of the environment are allowed. Of its base only Python is, because it can be ``/usr/bin``."""
EVERYWHERE = {"false", "git", "sh", "sleep"}
"""What every system has, and git: griffe asks it where sources belong, and does without the answer."""

FIXTURES = {"emulator", "browser", "proxy"}
"""A test with one of these fixtures gets the marker automatically."""

# Importing Azure's SDK asks for this, which starts `uname` only the first time. Any test can be that import.
platform.processor()

_running: list[pytest.Item] = []


def brought_by_python(program: str, search: str | None = None) -> bool:
    """Whether a program is there wherever these tests can run."""
    path = Path(shutil.which(program, path=search) or program)
    folder = path.parent.resolve()
    return path.name in EVERYWHERE or folder == ENVIRONMENT or (folder == BASE and path.match("python*"))


def pytest_itemcollected(item: pytest.Item) -> None:
    if not FIXTURES.isdisjoint(getattr(item, "fixturenames", ())):
        item.add_marker(pytest.mark.system)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Remember which test runs, with its fixtures."""
    _running.append(item)
    try:
        return (yield)
    finally:
        _running.pop()


def _audit(event: str, arguments: tuple[object, ...]) -> None:
    if event != "subprocess.Popen" or not _running or _running[-1].get_closest_marker("system"):
        return
    program = os.fsdecode(arguments[0])  # type: ignore[arg-type]
    if not brought_by_python(program):
        pytest.fail(
            f"{_running[-1].nodeid} starts {program}, which Python does not bring: mark the test "
            "`system` (tests/README.md)"
        )


def pytest_configure(config: pytest.Config) -> None:
    """Watch what is started, and let it have the signals that tests send.

    A shell ignores these for what it starts in the background, and every program would inherit that.
    """
    audit = sys.audit

    def audit_with_check(event: str, *arguments: object) -> None:
        _audit(event, arguments)
        audit(event, *arguments)

    # sys.addaudithook would also report each call of `id` and `open`, and so slow down all tests.
    sys.audit = audit_with_check
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)  # ignored here; whoever is started has the default
