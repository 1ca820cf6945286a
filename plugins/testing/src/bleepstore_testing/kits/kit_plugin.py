"""A pytest plugin that the kits register when pytest collects them. It needs no entry point.

It prints why the kits skipped tests, which pytest does only with ``-rs``. It also leaves the tests of the
kits to anyio. In its mode ``auto``, pytest-asyncio would run them in another event loop than their fixtures:
https://anyio.readthedocs.io/en/stable/testing.html
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest

_NAME = "bleepstore-kits"


def register(metafunc: pytest.Metafunc) -> None:
    """Register a test with the pytest plugin of the kits.

    Call this for each test of a kit, in the method ``pytest_generate_tests`` of its class.
    """
    plugins = metafunc.config.pluginmanager
    if not plugins.has_plugin(_NAME):
        plugins.register(_KitPlugin(metafunc.config), _NAME)
    plugin: Any = plugins.get_plugin(_NAME)
    plugin.add(metafunc)


def _asks_for_pytest_asyncio(metafunc: pytest.Metafunc) -> bool:
    """Whether the author has chosen that plugin, with its mark or with one of its fixtures."""
    parent = metafunc.definition.parent
    marks = [*getattr(metafunc.function, "pytestmark", ()), *(parent.iter_markers() if parent else ())]
    fixtures = [one.func for definitions in metafunc._arg2fixturedefs.values() for one in definitions]
    is_marked = any(mark.name == "asyncio" for mark in marks)
    return is_marked or any(getattr(fixture, "_force_asyncio_fixture", False) for fixture in fixtures)


class _KitPlugin:
    def __init__(self, config: pytest.Config) -> None:
        self._options = config.option
        self._mode = getattr(config.option, "asyncio_mode", None)
        """The option of pytest-asyncio, which it reads again for each test and fixture."""
        self._tests: set[tuple[type | None, str]] = set()

    def add(self, metafunc: pytest.Metafunc) -> None:
        """Set the mode in which pytest-asyncio collects this test, and remember it for its run."""
        if is_strict := not _asks_for_pytest_asyncio(metafunc):
            self._tests.add((metafunc.cls, metafunc.definition.name))
        self._set_mode(is_strict=is_strict)

    def _set_mode(self, *, is_strict: bool) -> None:
        if hasattr(self._options, "asyncio_mode"):
            self._options.asyncio_mode = "strict" if is_strict else self._mode

    def pytest_collectstart(self) -> None:
        self._set_mode(is_strict=False)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        is_kit = isinstance(item, pytest.Function) and (item.cls, item.originalname) in self._tests
        self._set_mode(is_strict=is_kit)
        return (yield)

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if terminalreporter.hasopt("s"):
            return
        reasons: defaultdict[str, set[str]] = defaultdict(set)
        for report in terminalreporter.stats.get("skipped", ()):
            if (
                isinstance(place := report.longrepr, tuple)
                and Path(__file__).parent in Path(place[0]).parents
            ):
                kit = report.nodeid.partition("[")[0].rpartition("::")[0].rpartition("::")[2]
                reasons[place[2].removeprefix("Skipped: ")].add(kit)
        if reasons:
            terminalreporter.section("not tested by the BleepStore kits", yellow=True)
        for reason, kits in sorted(reasons.items()):
            terminalreporter.line(f"{', '.join(sorted(kits))}: {reason}")
