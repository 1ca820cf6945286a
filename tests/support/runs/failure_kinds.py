"""What a failure was, for `again.py`: a slow or crowded machine's, or one that counts whatever comes after.

``pytest -p failure_kinds --outcomes=FILE`` leaves in FILE, as JSON, which tests passed, the message of each
skip, and the excuse of each failure: "timed out", "port taken", "left open", or null. Every failure that is
not recognized has null: one lost write that a second run does not repeat is still a lost write.
"""

from __future__ import annotations

import errno
import functools
import http.client
import json
import re
from collections.abc import Generator, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from tests.support.repository import ROOT

TIMED_OUT = "timed out"
PORT_TAKEN = "port taken"
LEFT_OPEN = "left open"
"""Python found a socket or file that some test before had left: who fails for it is there by chance."""
NEVER = ROOT / "tests/faults/durability"
"""Tests of what is kept by a server that is killed: nothing there is chance."""
DAMNING = re.compile(
    r"Traceback \(most recent call last\)|(?<![\w.:-])(?<!:\d\d,)5\d\d(?![\w.:-])|InternalError|SlowDown"
)
"""Said by a server, or of one."""
IN_USE = re.compile(r":\d+: is already in use|address already in use", re.IGNORECASE)
"""What BleepStore and other programs say of a port when they end."""
LOGS = ("log", "*.log", "err", "stderr")
LONGEST = 8 * 1024 * 1024
"""Bytes at the end of a log that are looked through."""

_answered_5xx = False


def excuse(error: BaseException, statement: str = "") -> str | None:
    """What excuses an exception that was raised by this statement."""
    if isinstance(error, BaseExceptionGroup):
        excuses = {excuse(each) for each in error.exceptions}
        if None in excuses:
            return None
        # "left open" needs no check of the server, so it must not stand for another excuse.
        return min(map(str, excuses - {LEFT_OPEN}), default=LEFT_OPEN)
    if type(error) is RuntimeError and error.__cause__ is not None:  # it only adds what was awaited
        return excuse(error.__cause__)
    if isinstance(error, OSError) and error.errno == errno.EADDRINUSE:
        return PORT_TAKEN
    if isinstance(error, RuntimeError) and IN_USE.search(str(error)):
        return PORT_TAKEN
    if isinstance(error, pytest.PytestUnraisableExceptionWarning):
        return LEFT_OPEN if isinstance(error.__cause__, ResourceWarning) else None
    if isinstance(error, AssertionError):
        return TIMED_OUT if statement.lstrip().startswith("assert time.monotonic() <") else None
    if isinstance(error, pytest.fail.Exception):
        return TIMED_OUT if str(error).startswith("Timeout (>") else None
    # The standard library's, and every client's: ReadTimeoutError, ConnectTimeout, TimeoutExpired ...
    return TIMED_OUT if any("Timeout" in kind.__name__ for kind in type(error).__mro__) else None


def _evidence(item: pytest.Item, report: pytest.TestReport, error: BaseException) -> Iterator[str]:
    """What was said by the exceptions, by the test, and by the servers that it started."""
    seen: set[int] = set()
    link: BaseException | None = error
    while link is not None and id(link) not in seen:
        seen.add(id(link))
        yield str(link)
        link = link.__cause__ or link.__context__
    yield from (text for _, text in report.sections)
    folder = getattr(item, "funcargs", {}).get("tmp_path")
    for pattern in LOGS if folder else ():
        for path in folder.rglob(pattern):
            if path.is_file():
                with path.open("rb") as log:
                    log.seek(max(0, path.stat().st_size - LONGEST))
                    yield log.read().decode(errors="replace")


def _shows_server_fault(item: pytest.Item, report: pytest.TestReport, error: BaseException) -> bool:
    return _answered_5xx or any(map(DAMNING.search, _evidence(item, report, error)))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[Any]) -> Generator[None, Any, Any]:
    """Add the excuse to the report, which may be on its way to another process."""
    global _answered_5xx
    report = yield
    if report.failed:
        report.excuse = None
        info = call.excinfo
        if info is not None and NEVER not in item.path.parents:
            report.excuse = excuse(info.value, str(info.traceback[-1].statement))
            # pytest raises the warning only after the code of a step has passed, so it hides no failure.
            is_harmless = report.excuse == LEFT_OPEN
            if report.excuse and not is_harmless and _shows_server_fault(item, report, info.value):
                report.excuse = None
    if call.when == "teardown":
        _answered_5xx = False
    return report


class Outcomes:
    """Collects them in the process that sees all reports."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.passed: set[str] = set()
        self.failed: dict[str, str | None] = {}
        self.skipped: dict[str, str] = {}

    def pytest_collectreport(self, report: pytest.CollectReport | pytest.TestReport) -> None:
        """A whole module can be skipped too."""
        if report.skipped:
            self.skipped[report.nodeid] = report.longrepr[2].removeprefix("Skipped: ")

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """One of a test's three steps; each that fails needs an excuse."""
        name = report.nodeid
        if report.failed:
            new = getattr(report, "excuse", None)  # a worker that died has none
            self.failed[name] = new and self.failed.get(name, new) and new
        elif report.skipped and not hasattr(report, "wasxfail"):
            self.pytest_collectreport(report)
        elif report.when == "call":
            self.passed.add(name)

    def pytest_sessionfinish(self) -> None:
        """Write the file."""
        found = {"passed": sorted(self.passed - self.failed.keys()), "failed": self.failed}
        self.path.write_text(json.dumps({**found, "skipped": self.skipped}))


def _watch(config: pytest.Config, kind: type[Any], method: str) -> None:
    """Look at the status of each answer when this method has read it."""
    original = getattr(kind, method)

    @functools.wraps(original)
    def watched(answer: Any, *arguments: Any, **named: Any) -> None:
        global _answered_5xx
        original(answer, *arguments, **named)
        _answered_5xx = _answered_5xx or answer.status >= 500

    setattr(kind, method, watched)
    config.add_cleanup(lambda: setattr(kind, method, original))


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add ``--outcomes``."""
    parser.addoption("--outcomes", type=Path, metavar="FILE", help="where outcomes and excuses are left")


def pytest_configure(config: pytest.Config) -> None:
    """Watch the answers that clients get, SDKs that try again among them."""
    _watch(config, http.client.HTTPResponse, "begin")
    with suppress(ImportError):  # the project's own client of a bare socket
        from tests.support.wire import raw_http

        _watch(config, raw_http.RawReply, "__init__")
    if config.option.outcomes is not None and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Outcomes(config.option.outcomes))
