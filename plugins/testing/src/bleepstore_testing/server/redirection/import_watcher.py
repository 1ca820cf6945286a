"""Reports when certain modules are imported, so that a library is patched only if a test uses it."""

from __future__ import annotations

import sys
from collections.abc import Callable, Container, Sequence
from contextlib import suppress
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any


class ImportWatcher:
    """A finder in ``sys.meta_path``. It calls ``report`` before the importer of a module continues."""

    def __init__(self, names: Container[str], report: Callable[[str], None]) -> None:
        self._names = names
        self._report = report

    def start(self) -> None:
        # pyfakefs assumes that the first finder is its own.
        finders: list[Any] = sys.meta_path
        position = finders.index(PathFinder) if PathFinder in finders else 1
        finders.insert(position, self)

    def stop(self) -> None:
        with suppress(ValueError):  # a test has restored an earlier list
            sys.meta_path.remove(self)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if name not in self._names:
            return None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            spec = finder.find_spec(name, path, target)
            if spec is not None:
                if spec.loader is not None:
                    self._report_after_loading(spec.loader)
                return spec
        return None

    def _report_after_loading(self, loader: Any) -> None:
        original = loader.exec_module

        def exec_module(module: ModuleType) -> None:
            original(module)
            if module.__name__ in self._names:  # the loader of an archive is shared
                self._report(module.__name__)

        loader.exec_module = exec_module
