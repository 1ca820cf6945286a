"""Replaces attributes of other libraries, and restores them."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import ExitStack
from types import FunctionType
from typing import Any

from bleepstore_testing.server.redirection.module_globals import find_globals

Function = Callable[..., Any]
_MISSING = object()


class Patches:
    """The changes of a redirection."""

    def __init__(self) -> None:
        self._undo = ExitStack()
        self._refreshers: list[Callable[[], None]] = []

    def set(self, owner: Any, name: str, value: Any) -> None:
        """Set an attribute of a class or a module."""
        original = vars(owner).get(name, _MISSING)
        setattr(owner, name, value)
        self.on_undo(lambda: _restore(owner, name, value, original))

    def replace_globals(self, pairs: list[tuple[Any, Any]], *, except_in: tuple[str, ...] = ()) -> None:
        """Replace originals in all modules that have imported them, under any name.

        ``except_in`` has prefixes of the names of modules.
        """
        replacements = {id(original): replacement for original, replacement in pairs}
        originals = {id(replacement): original for original, replacement in pairs}
        for module, name, value in find_globals(originals.values()):
            if not module.__name__.startswith(except_in):
                self.set(module, name, replacements[id(value)])

        # A module that is imported from now on gets the replacements.
        earlier_modules = set(sys.modules)

        def restore_in_later_modules() -> None:
            later_modules = sys.modules.keys() - earlier_modules
            for module, name, value in find_globals(replacements.values(), names=later_modules):
                setattr(module, name, originals[id(value)])

        self.on_undo(restore_in_later_modules)

    def on_undo(self, step: Callable[[], None]) -> None:
        self._undo.callback(step)

    def on_refresh(self, step: Callable[[], None]) -> None:
        """Run ``step`` whenever a library's cache may be outdated: the route or the test has changed."""
        self._refreshers.append(step)

    def refresh(self) -> None:
        for step in tuple(self._refreshers):
            step()

    def undo(self) -> None:
        self._refreshers.clear()
        self._undo.close()


def _restore(owner: Any, name: str, patched: Any, original: Any) -> None:
    if vars(owner).get(name) is not patched:
        return  # the test's own patch has ended, or still runs
    if original is _MISSING:
        delattr(owner, name)
    else:
        setattr(owner, name, original)


def is_own_function(value: Any, library: str) -> bool:
    """Whether a value is a function of a library, and not a test's mock of it or an earlier patch."""
    if type(value) is FunctionType:
        return str(value.__globals__.get("__name__")).partition(".")[0] == library
    return callable(value) and type(value).__module__ in ("builtins", "nanobind") and type(value) is not type
