"""Runs the kit against a server with pytest, and returns a report.

A test is skipped if the server answers that it does not implement the request (``NotImplemented``, status
501). It fails if the answer is wrong or takes too long. The run ends early if the server stops answering.
"""

from __future__ import annotations

import _thread
import contextlib
import http.client
import io
import os
import re
import signal
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from bleepstore.terminal import CommandFailed
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ConnectionError,
    HTTPClientError,
)

from bleepstore_testing.kits.s3 import areas, fixtures
from bleepstore_testing.kits.s3.buckets import Ledger, connect
from bleepstore_testing.kits.s3.expectations import Missing, missing, says_missing
from bleepstore_testing.kits.s3.report import FAILED, PASSED, SKIPPED, Report, Result
from bleepstore_testing.kits.s3.target import Target

TEST_TIMEOUT = 120.0
"""Timeout for one test, in seconds."""
SILENT = 5
"""After this number of tests in a row without an answer, the run checks whether the server is still there."""
MAX_REASON = 240
"""Maximum length of a reason, in characters."""
ASKED = 10.0
"""Timeout for this check, in seconds."""

Progress = Callable[[int, int, Result], None]


class CannotRun(CommandFailed):
    """Raised with the reason if no test could run."""


class Interrupted(KeyboardInterrupt):
    """Raised after Ctrl-C, with the results until then."""

    def __init__(self, report: Report) -> None:
        super().__init__()
        self.report = report


class TimedOut(Exception):
    """Raised in a test that takes too long."""


def run(
    target: Target,
    *,
    expression: str | None = None,
    timeout: float = TEST_TIMEOUT,
    progress: Progress | None = None,
) -> Report:
    """Run the tests that ``expression`` selects (pytest's ``-k``), by default all.

    Raises CannotRun. After Ctrl-C, deletes all buckets and raises Interrupted.
    """
    ledger = Ledger(before=_buckets(target))
    recorder = _Recorder(target, ledger, timeout, progress)
    kit = Path(areas.__file__).parent
    # Tracebacks of pytest are not shown, and each takes longer than a test.
    arguments = ["-c", str(kit.with_name("pytest.ini")), "--tb=no"]
    arguments += ["-k", expression] if expression else []
    arguments += [str(kit / f"{area}.py") for area in areas.AREAS]
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed), _undisturbed():
        try:
            code = pytest.main(arguments, plugins=[fixtures, recorder])
        except (ClientError, BotoCoreError):
            # Raised by a fixture of an interrupted test. The ledger deletes its bucket.
            code = pytest.ExitCode.INTERRUPTED
    if recorder.report.stopped:
        recorder.report.left_behind = dict.fromkeys(ledger.made, "the server stopped answering")
    else:
        with contextlib.suppress(CannotRun):
            # A server can create a bucket and still answer with an error.
            for name in _buckets(target):
                if name.startswith(target.prefix):
                    ledger.made.setdefault(name, connect(str(target.url), target, target.first))
        left = ledger.sweep()
        recorder.report.left_behind = {name: _line(describe(error)) for name, error in left.items()}
    if code == pytest.ExitCode.INTERRUPTED and not recorder.report.stopped:
        recorder.report.stopped = f"interrupted; {recorder.left} tests were not run"
        raise Interrupted(recorder.report)
    if code == pytest.ExitCode.NO_TESTS_COLLECTED:
        raise CannotRun(f"-k {expression} selects no test")
    if code == pytest.ExitCode.USAGE_ERROR:
        raise CannotRun(f"-k {expression} is not a valid pytest expression")
    if code not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.INTERRUPTED):
        raise CannotRun(f"pytest exited with {code}:\n{printed.getvalue()[-4000:]}")
    return recorder.report


def _buckets(target: Target) -> set[str]:
    """Return the names of all buckets. Raises CannotRun if the server does not answer or refuses the keys."""
    client = connect(str(target.url), target, target.first, read_timeout=min(ASKED, target.timeout))
    try:
        return {bucket["Name"] for bucket in client.list_buckets().get("Buckets", [])}
    except ClientError as error:
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode")
        if says_missing(error):
            return set()
        code = error.response["Error"]["Code"]
        raise CannotRun(f"{target.url} does not list buckets: {code} {status}") from error
    except BotoCoreError as error:
        raise CannotRun(f"{target.url} does not answer: {_line(str(error))}") from error
    except ValueError as error:
        raise CannotRun(f"{target.url}: {error}") from error


@contextlib.contextmanager
def _undisturbed() -> Iterator[None]:
    """Hide the configuration of pytest and SDKs in the environment, so that only the target counts."""
    kept = dict(os.environ)
    for name in kept:
        if name.startswith(("PYTEST_", "AWS_")) and name != "AWS_CA_BUNDLE":
            del os.environ[name]
    nothing = {"AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
    os.environ.update(nothing, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(kept)


@dataclass
class _Recorder:
    """The pytest plugin that collects the results of a run."""

    target: Target
    ledger: Ledger
    timeout: float
    progress: Progress | None
    report: Report = field(init=False)
    _outcome: tuple[str, str] = (PASSED, "")
    _seconds: float = 0.0
    _silent: int = 0
    _chosen: int = 0

    def __post_init__(self) -> None:
        self.report = Report(str(self.target.url))

    @property
    def left(self) -> int:
        """The number of tests that have not run."""
        return self._chosen - len(self.report.results)

    def pytest_configure(self, config: pytest.Config) -> None:
        config.stash[fixtures.TARGET] = self.target
        config.stash[fixtures.LEDGER] = self.ledger

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self._chosen = len(session.items)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        with _deadline(self.timeout):
            return (yield)

    pytest_runtest_setup = pytest_runtest_teardown = pytest_runtest_call

    def pytest_runtest_logstart(self) -> None:
        self._outcome = (PASSED, "")
        self._seconds = 0.0

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Iterator[None]:  # `yield` returns the report
        self._seconds += call.duration
        error = call.excinfo.value if call.excinfo else None
        # Buckets that a teardown cannot delete are deleted or reported at the end of the run.
        if error is not None and call.when != "teardown":
            self._outcome = self._judge(error)
        return (yield)

    def _judge(self, error: BaseException) -> tuple[str, str]:
        self._silent = self._silent + 1 if _is_silence(error) else 0
        reason = reason_to_skip(error)
        if reason is not None:
            return SKIPPED, reason
        text = describe(error).replace(str(self.target.url), "ENDPOINT")
        return FAILED, _line(re.sub(rf"{re.escape(self.target.prefix)}[\w.-]*", "BUCKET", text))

    def pytest_runtest_logfinish(self, nodeid: str, location: Sequence[Any]) -> None:
        if self._outcome[0] == PASSED:
            self._silent = 0
        path, _, test = nodeid.partition("::")
        result = Result(Path(path).stem, test, *self._outcome, seconds=round(self._seconds, 3))
        self.report.results.append(result)
        if self.progress:
            self.progress(len(self.report.results), self._chosen, result)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        outcome = yield
        if self._silent >= SILENT:
            self._silent = 0
            try:
                _buckets(self.target)
            except CannotRun as error:
                self.report.stopped = f"{error}; {self.left} tests were not run"
                item.session.shouldstop = self.report.stopped
        return outcome


@contextlib.contextmanager
def _deadline(seconds: float) -> Iterator[None]:
    """Raise TimedOut in the main thread if the block takes longer.

    Without SIGALRM, a call that waits for the server is not interrupted, and ends with its own timeout.
    """

    def expired(*_: object) -> None:
        raise TimedOut(f"took longer than {seconds:g} s")

    if not hasattr(signal, "SIGALRM"):
        before = signal.signal(signal.SIGTERM, expired)  # Windows never sends it
        timer = threading.Timer(seconds, _thread.interrupt_main, [signal.SIGTERM])
        timer.start()
        try:
            yield
        finally:
            signal.signal(signal.SIGTERM, before)
            timer.cancel()
            timer.join()
        return
    before = signal.signal(signal.SIGALRM, expired)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


def reason_to_skip(error: BaseException) -> str | None:
    """Return the reason if this error skips the test, and ``None`` if the test has failed."""
    if isinstance(error, pytest.skip.Exception | Missing):
        return _line(str(error))
    if isinstance(error, ClientError) and says_missing(error):
        return missing(error)
    # Transfers of boto3 replace the error of the client by their own.
    if type(error).__module__.startswith("boto3") and error.__context__ is not None:
        return reason_to_skip(error.__context__)
    return None


def _is_silence(error: BaseException) -> bool:
    kinds = (ConnectionError, HTTPClientError, TimedOut, http.client.HTTPException, OSError)
    return isinstance(error, kinds)


def describe(error: BaseException) -> str:
    """Describe the error of a test in one line."""
    if isinstance(error, ClientError):
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode")
        found = error.response.get("Error", {})
        return f"{error.operation_name} answered {found.get('Code')} {status}: {found.get('Message')}"
    if isinstance(error, AssertionError) and str(error):
        return str(error)
    if isinstance(error, KeyError):
        return f"the reply has no {error}"
    return f"{type(error).__name__}: {error}"


def _line(text: str) -> str:
    first = " ".join(text.replace("Use -v to get more diff", "").split())
    return first if len(first) <= MAX_REASON else f"{first[:MAX_REASON]}..."
