"""Replaces attributes of other libraries, and restores them."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from types import ModuleType
from typing import Any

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
        for module, name, value in module_globals(except_in):
            if id(value) in replacements:
                self.set(module, name, replacements[id(value)])

        # A module that is imported from now on gets the replacements.
        earlier_modules = set(sys.modules)
        originals = {id(replacement): original for original, replacement in pairs}

        def restore_in_later_modules() -> None:
            for module, name, value in module_globals(except_in, earlier_modules):
                if id(value) in originals:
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


def module_globals(
    except_in: tuple[str, ...] = (), skipped: set[str] | None = None
) -> Iterator[tuple[ModuleType, str, Any]]:
    """Yield module, name and value of each global variable outside the standard library."""
    for module_name, module in tuple(sys.modules.items()):
        is_standard = module_name.partition(".")[0] in sys.stdlib_module_names
        is_skipped = module_name.startswith(except_in) or module_name in (skipped or ())
        # Reading from another type of module can import it, if it is lazy.
        if type(module) is ModuleType and not is_standard and not is_skipped:
            for name, value in tuple(vars(module).items()):
                yield module, name, value
