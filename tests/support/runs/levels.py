"""Gives each test a level, and selects tests with ``--levels``. pytest without this option runs all.

| level | runs in |
|---|---|
| ``quick`` | `make test`, ``.ci/run`` and `make test-full` |
| ``ci`` | ``.ci/run`` and `make test-full` |
| ``full`` | `make test-full` |

The first of these rules that applies decides:

1. The second run of a test, through ASGI or TLS, is ``full``, unless the test is marked ``both_ways``.
2. The nearest marker ``quick``, ``ci`` or ``full`` names the level. With the names of tests as arguments, a
   marker of a class applies only to these. This gives a level to tests that the class inherits from a kit.
3. Unit tests, the S3 kit and the wire tests are ``quick``, unless they are marked ``system``.
4. All other tests are ``ci``.

Of the ``ci`` tests of a function or class with the marker ``sample(N)``, the last one and every N-th before
it keep that level, and the others are ``full``.

A test that is ``quick`` by rule 3 fails if it starts a process of its own. It may use a shared server.
"""

from __future__ import annotations

import functools
import os
import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.support.runs import process_events

LEVELS = ("quick", "ci", "full")
QUICK_SUITES = ("tests/e2e/", "tests/protocol/wire/", "tests/support/")
"""These folders of ``tests`` count as unit tests."""
SECOND_RUNS = {
    "core/tests/http/": ("serve", "asgi"),
    "tests/protocol/wire/": ("server", "asgi"),
    "tests/protocol/clients/": ("endpoint", "tls"),
}
"""These suites run their tests twice. The values are the fixture and its parameter in the second run."""

_LATER_MODULE = re.compile(r"^pytestmark = .*mark\.(ci|full|system)\b(?!\()", re.MULTILINE)
_SIGNS_OF_CI = re.compile(r"mark\.(ci|system)\b|emulator", re.IGNORECASE)

_started: list[str] = []
"""The Python processes that the current test has started."""


def is_quick_by_default(file: str) -> bool:
    return file.startswith(QUICK_SUITES) or not file.startswith("tests/")


def marked_level(item: pytest.Item) -> str | None:
    """The marker of a parameter comes first, then those of function, class and module."""
    for node in reversed(item.listchain()):
        for marker in reversed(node.own_markers):
            if marker.name in LEVELS and (not marker.args or item.name.partition("[")[0] in marker.args):
                return marker.name
    return None


def _is_second_run(item: pytest.Item) -> bool:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return any(
        item.nodeid.startswith(suite) and parameters.get(fixture) == value
        for suite, (fixture, value) in SECOND_RUNS.items()
    )


def level_of(item: pytest.Item) -> str:
    if item.get_closest_marker("repeated"):
        return "full"
    is_quick = is_quick_by_default(item.nodeid) and not item.get_closest_marker("system")
    return marked_level(item) or ("quick" if is_quick else "ci")


def _outside_samples(items: Sequence[pytest.Item]) -> set[pytest.Item]:
    groups: dict[tuple[str, int], list[pytest.Item]] = {}
    for item in items:
        for node, marker in item.iter_markers_with_node("sample"):
            if level_of(item) == "ci":
                groups.setdefault((node.nodeid.partition("[")[0], marker.args[0]), []).append(item)
    return {item for (_, step), group in groups.items() for n, item in enumerate(group[::-1]) if n % step}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--levels", type=lambda text: text.split(","), help=f"run only these of {','.join(LEVELS)}"
    )


def pytest_configure(config: pytest.Config) -> None:
    if unknown := set(config.option.levels or ()) - set(LEVELS):
        raise pytest.UsageError(f"--levels: {', '.join(sorted(unknown))} is not one of {', '.join(LEVELS)}")
    for line in (
        "quick: `make test` runs it",
        "ci: .ci/run and `make test-full` run it",
        "full: only `make test-full` runs it",
        "sample(n): only every n-th of its ci tests keeps that level",
        "repeated: the second run of a test, through ASGI or TLS",
        "both_ways: its second run has the same level as the first",
    ):
        config.addinivalue_line("markers", line)
    process_events.add_hook(_note_process)


@functools.cache
def _possible_levels(module: Path, file: str) -> set[str]:
    """The levels that the tests of a module can have according to its text."""
    text, is_unit = module.read_text(encoding="utf-8"), is_quick_by_default(file)
    levels = {"full"}
    if "mark.quick" in text or (is_unit and not _LATER_MODULE.search(text)):
        levels.add("quick")
    # The second condition leaves no module that continuous integration never imports.
    if not is_unit or "quick" not in levels or _SIGNS_OF_CI.search(text):
        levels.add("ci")
    return levels


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not import a module that has no tests of the selected levels."""
    is_module = collection_path.match("test_*.py") and collection_path.is_relative_to(config.rootpath)
    if not config.option.levels or not is_module:
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    return _possible_levels(collection_path, file).isdisjoint(config.option.levels) or None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if _is_second_run(item) and not item.get_closest_marker("both_ways"):
            item.add_marker(pytest.mark.repeated)
    selected, others, outside_samples = [], [], _outside_samples(items)
    for item in items:
        level = "full" if item in outside_samples else level_of(item)
        if level == "quick" and item.get_closest_marker("system"):
            raise pytest.UsageError(f"{item.nodeid} is marked `system`, so it cannot be `quick`")
        if level not in _possible_levels(item.path, item.nodeid.partition("::")[0]):
            raise pytest.UsageError(f"{item.nodeid} is `{level}`: its module has to say `mark.{level}`")
        (selected if level in (config.option.levels or LEVELS) else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = selected


def _note_process(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "tests.support.forking":
        _started.append("bleepstore")
    elif event == "subprocess.Popen":
        program = Path(os.fsdecode(arguments[0]))
        if program.parent == Path(sys.executable).parent:
            _started.append(program.name)


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: pytest.FixtureDef[Any]) -> Iterator[None]:
    """The processes of a shared fixture do not count for the test that happens to use it first."""
    before = len(_started)
    try:
        return (yield)
    finally:
        if fixturedef.scope != "function":
            del _started[before:]


def pytest_runtest_logstart() -> None:
    _started.clear()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Iterator[None]:
    result = yield
    if _started and marked_level(item) is None and level_of(item) == "quick":
        pytest.fail(
            f"{item.nodeid} starts a process of its own ({_started[0]}): mark it `ci`, "
            "or `quick` if `make test` needs it (tests/README.md)",
            pytrace=False,
        )
    return result
