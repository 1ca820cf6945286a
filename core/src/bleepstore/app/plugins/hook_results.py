"""Checks what plugins return from hooks.

Without this a wrong value would cause an error much later, in a request or a background task, and the error
would not name the plugin.
"""

from __future__ import annotations

import contextlib
import traceback
from collections.abc import Callable, Iterator
from inspect import iscoroutine
from pathlib import Path
from typing import Any

import pluggy

from bleepstore.optional.own_packages import BUNDLED
from bleepstore.terminal import CommandFailed


class WrongContribution(Exception):
    """A hook failed or returned a wrong value. The message is one line without the name of the plugin."""


class StartFailed(CommandFailed):
    """The server cannot start, or the store cannot be opened."""


def remedy(plugin: str) -> str:
    """The end of a message: how to start the server without a plugin."""
    return f"to start the server without it, remove its settings and add {plugin} to plugins.disabled"


@contextlib.contextmanager
def blamed_on(plugin: str) -> Iterator[None]:
    """Turn :class:`WrongContribution` into :class:`StartFailed` with the name of the plugin."""
    try:
        yield
    except WrongContribution as error:
        raise StartFailed(f"plugin {plugin}: {error}; {remedy(plugin)}") from error


def contributions(
    implementation: pluggy.HookImpl, kind: type | Callable[..., Any], **arguments: Any
) -> tuple[Any, ...]:
    """The objects of ``kind`` that one plugin returns from a hook. ``kind`` may be ``callable``."""
    hook = implementation.function.__name__
    returned = call(implementation, **arguments)
    wanted = "callables" if kind is callable else f"instances of {kind.__name__}"
    if returned is None:
        return ()
    try:
        objects = tuple(returned)
    except TypeError as error:
        raise WrongContribution(
            f"{hook} must return a list of {wanted}, but returned {_shown(returned)}"
        ) from error
    for one in objects:
        if not (isinstance(one, kind) if isinstance(kind, type) else kind(one)):
            raise WrongContribution(f"{hook} must return {wanted}, but one item is {_shown(one)}")
    return objects


def call(implementation: pluggy.HookImpl, **arguments: Any) -> Any:
    """Call a hook of one plugin. Raises WrongContribution for every exception in it."""
    hook = implementation.function.__name__
    try:
        returned = implementation.function(*(arguments[name] for name in implementation.argnames))
        if isinstance(returned, Iterator):
            returned = tuple(returned)  # errors of a generator are raised here
    except Exception as error:
        raise WrongContribution(f"{hook} failed: {one_line(error)}") from error
    if iscoroutine(returned):
        returned.close()
        raise WrongContribution(f"{hook} must not be async: hooks are not awaited")
    return returned


def _shown(value: Any) -> str:
    text = f"the class {value.__name__}" if isinstance(value, type) else repr(value)
    return text if len(text) <= 80 else f"{text[:80]}..."


def one_line(error: BaseException) -> str:
    """An exception as text for the end of a message, with file and line if a plugin's code raised it."""
    not_of_plugins = ("bleepstore.", "importlib", *(f"{package}." for package in BUNDLED))
    frames = [
        f" ({Path(frame.f_code.co_filename).name}:{line})"
        for frame, line in traceback.walk_tb(error.__traceback__)
        if not frame.f_globals.get("__name__", "").startswith(not_of_plugins)
    ]
    return f"{type(error).__name__}: {' '.join(str(error).split())}{''.join(frames[-1:])}"
