"""A plugin of pytest that runs given tests in their order, and records the start of each test."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

ORDER = "test-order.txt"
"""If this file exists in the root of the copy, it has the ids of the tests to run."""
STARTS = "test-starts.txt"
"""Each line has a time and the id of a test. It is readable even if pytest hangs or crashes."""


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    order = config.rootpath / ORDER
    if order.exists():
        by_id = {item.nodeid: item for item in items}
        items[:] = [by_id[test] for test in order.read_text().splitlines() if test in by_id]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    with (item.config.rootpath / STARTS).open("a") as file:
        print(time.time(), item.nodeid, file=file)


def started_tests(root: Path) -> dict[str, float]:
    """The tests of the run that has just ended, in their order, with the seconds that each took."""
    records = [line.split(" ", 1) for line in (root / STARTS).read_text().splitlines()]
    times = [float(start) for start, _ in records] + [time.time()]
    return {test: times[n + 1] - times[n] for n, (_, test) in enumerate(records)}
