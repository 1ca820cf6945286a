"""Imports a module at its first use, with the code that it had when the server started.

``pip install --upgrade`` replaces the files of a running server, and a busy server may lack a descriptor
to open them. So :func:`keep_source` reads the source at the start. That takes a fraction of the time and
memory of an import. The import later uses the cached bytecode if it belongs to this source and can be read,
and otherwise compiles the source.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import find_spec
from types import ModuleType
from typing import Any

_IMPORT = re.compile(rb"\nfrom (bleepstore[\w.]*) import (\([^)]*|.*)")
"""The form in which modules of the core import each other."""


class _KeptLoader(SourceFileLoader):
    """Loads a module as if its file had not changed since this object was created."""

    def __init__(self, fullname: str, path: str) -> None:
        super().__init__(fullname, path)
        self._stats = super().path_stats(path)
        self.source: bytes | None = super().get_data(path)
        """``None`` after the import."""

    def path_stats(self, path: str) -> Mapping[str, Any]:
        return self._stats if self.source is not None else super().path_stats(path)

    def get_data(self, path: str) -> bytes:
        return self.source if self.source is not None and path == self.path else super().get_data(path)

    def set_data(self, path: str, data: Any, *, _mode: int = 0o666) -> None:
        """Cache the bytecode, unless that would replace the cache of a newer file."""
        try:
            is_unchanged = super().path_stats(self.path) == self._stats
        except OSError:
            return
        if is_unchanged:
            super().set_data(path, data, _mode=_mode)

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        self.source = None
        _finder.specs.pop(self.name, None)


class _KeptFinder:
    def __init__(self) -> None:
        self.specs: dict[str, ModuleSpec] = {}

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        return self.specs.get(fullname)


_finder = _KeptFinder()


def keep_source(name: str) -> None:
    """Keep the source of a module of the core, and of the core's modules that it would import.

    Packages, and modules that are not source files, are imported now. Raises OSError.
    """
    if name in sys.modules or name in _finder.specs or (spec := find_spec(name)) is None:
        return
    if type(spec.loader) is not SourceFileLoader or spec.submodule_search_locations is not None:
        import_module(name)
        return
    spec.loader = loader = _KeptLoader(name, spec.loader.path)
    _finder.specs[name] = spec
    if _finder not in sys.meta_path:
        sys.meta_path.insert(0, _finder)
    for module, names in _IMPORT.findall(loader.source or b""):
        keep_source(imported := module.decode())
        attributes = getattr(sys.modules.get(imported), "__dict__", {})
        if "__path__" in attributes:  # the names may be modules
            for attribute in re.findall(r"\w+", names.decode()):
                if attribute not in attributes:
                    keep_source(f"{imported}.{attribute}")
