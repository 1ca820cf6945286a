"""Finds the global variables of all modules that have certain values, under any name."""

from __future__ import annotations

import sys
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from types import ModuleType
from typing import Any

_WITHOUT_MATCH: dict[object, dict[str, ModuleType]] = defaultdict(dict)
"""For each search, the installed modules that it can skip. The data libraries have thousands."""


def find_globals(
    wanted: Collection[Any], *, by_type: bool = False, names: Iterable[str] | None = None
) -> Iterator[tuple[ModuleType, str, Any]]:
    """Yield module, name and value of each variable whose value, or its type, is one of ``wanted``.

    ``names`` are those of the modules to search, by default all.
    """
    ids = frozenset(map(id, wanted))
    skipped = _WITHOUT_MATCH[ids, by_type] if names is None else {}
    for name in tuple(sys.modules) if names is None else names:
        module = sys.modules.get(name)
        # Reading from another type of module can import it, if it is lazy.
        if skipped.get(name) is module or type(module) is not ModuleType:
            continue

        variables = vars(module).copy()
        compared = map(type, variables.values()) if by_type else variables.values()
        if not ids.isdisjoint(map(id, compared)):
            for variable, value in variables.items():
                if id(type(value) if by_type else value) in ids:
                    yield module, variable, value
        elif _is_settled(name, variables):
            skipped[name] = module


def _is_settled(name: str, variables: dict[str, Any]) -> bool:
    """Whether a module is installed and completely imported. Tests may change those of their project."""
    is_standard = name.partition(".")[0] in sys.stdlib_module_names
    is_installed = is_standard or "-packages" in str(variables.get("__file__"))
    return is_installed and not getattr(variables.get("__spec__"), "_initializing", False)
