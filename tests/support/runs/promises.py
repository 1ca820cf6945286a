"""The promises of ``docs/reference/reliability.md``, and the tests that they name.

The page links to the file of a test. The text of the link is the name without ``test_``, with spaces.

``pytest -p tests.support.runs.promises --collect-only`` imports only the named files. It prints each test
that it has selected and that runs on every machine.
"""

from __future__ import annotations

import inspect
import re
from pathlib import Path

import pytest

from tests.support.repository import ROOT

PAGE = ROOT / "docs/reference/reliability.md"
_TABLE = re.compile(r"^\| promise \|.*\n.*\n((?:\|.*\n)+)", re.MULTILINE)
_LINK = re.compile(r"\[([^]]+)\]\(\.\./\.\./([^)]+\.py)\)")


def tests_by_promise(page: str) -> dict[str, list[str]]:
    """The ids of the tests in the last cell of each row, without parameters."""
    rows = [line.strip("| ").split(" | ") for table in _TABLE.findall(page) for line in table.splitlines()]
    return {
        row[0]: [f"{file}::test_{words.replace(' ', '_')}" for words, file in _LINK.findall(row[-1])]
        for row in rows
    }


NAMED_TESTS = {test for tests in tests_by_promise(PAGE.read_text("utf-8")).values() for test in tests}
_NAMED_FILES = {Path(test.partition("::")[0]) for test in NAMED_TESTS}
_NAMED_PATHS = {ROOT / path for file in _NAMED_FILES for path in (file, *file.parents)}


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    return collection_path not in _NAMED_PATHS or None


def always_runs(item: pytest.Function) -> bool:
    """A function that is defined inside an ``if`` may exist only for root."""
    is_conditional = inspect.getsource(item.function).startswith(" ") and item.cls is None
    return not is_conditional and not any(map(item.get_closest_marker, ("skip", "skipif", "xfail")))


def pytest_collection_finish(session: pytest.Session) -> None:
    for item in session.items:
        if isinstance(item, pytest.Function) and always_runs(item):
            print(f"\nruns: {item.nodeid.partition('[')[0]}")
