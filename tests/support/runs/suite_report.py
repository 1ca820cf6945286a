"""``pytest -p suite_report``: print each failure at once, and the slowest files at the head of the report.

In CI several suites run side by side for minutes, and pytest shows a traceback only at the end of its suite.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

import pytest

SLOWEST_FILES = 20
MINIMUM_SECONDS = 1.0


class SuiteReport:
    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._seconds: Counter[str] = Counter()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds[report.nodeid.partition("::")[0]] += report.duration
        if report.failed:
            # One write, so that the output of other suites does not interrupt it.
            text = f"\n____ failure in {report.when} of {report.nodeid} ____\n{report.longreprtext}\n"
            self._config.pluginmanager.get_plugin("terminalreporter").write(text, flush=True)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> Iterator[None]:
        slowest = self._seconds.most_common(SLOWEST_FILES)
        lines = [f"{seconds:6.0f} s  {file}\n" for file, seconds in slowest if seconds >= MINIMUM_SECONDS]
        if lines:
            terminalreporter.write_sep("=", f"slowest files, of {self._seconds.total():.0f} s in all tests")
            terminalreporter.write("".join(lines))
        return (yield)


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(SuiteReport(config))
