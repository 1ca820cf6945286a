"""What divides the tests into `make test` and `make test-system`: the marker ``system``.

A test without it needs Python and the packages of this environment alone, so that it runs wherever
BleepStore does. That is held here: it fails when it starts any other program.
"""

from __future__ import annotations

import functools
import os
import re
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
"""Who takes one of these is marked without a word."""

SAYS_IT = re.compile(rf"mark\.system\b|def ({'|'.join(sorted(FIXTURES))})\(")
"""What a module with such tests says, or the ``conftest.py`` beside it."""

_running: list[pytest.Item] = []


def brought_by_python(program: str, search: str | None = None) -> bool:
    """Whether a program is there wherever these tests can run."""
    path = Path(shutil.which(program, path=search) or program)
    folder = path.parent.resolve()
    return path.name in EVERYWHERE or folder == ENVIRONMENT or (folder == BASE and path.match("python*"))


@functools.cache
def may_need_more(module: Path) -> bool:
    """Whether a module can have tests that are marked, by its text."""
    files = (module, module.with_name("conftest.py"))
    return any(SAYS_IT.search(file.read_text()) for file in files if file.exists())


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Of five modules `make test-system` needs one, and each of its processes would import all."""
    if config.option.markexpr not in ("system", "system and not repeated") or not collection_path.match(
        "test_*.py"
    ):
        return None
    return None if may_need_more(collection_path) else True


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark those whose fixtures say it."""
    if not FIXTURES.isdisjoint(getattr(item, "fixturenames", ())):
        item.add_marker(pytest.mark.system)
    if item.get_closest_marker("system") and not may_need_more(item.path):
        raise pytest.UsageError(f"{item.nodeid} is marked `system`: its module has to say `mark.system`")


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
            "`system`, and `make test-system` runs it (tests/README.md)"
        )


def pytest_configure(config: pytest.Config) -> None:
    """Watch what is started, and let it have the signals that tests send.

    A shell ignores these for what it starts in the background, and every program would inherit that.
    """
    sys.addaudithook(_audit)
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)  # ignored here; whoever is started has the default
