"""Calls functions of Windows that Python lacks. Other systems can import this module, but not use it.

Authority for all functions and constants: https://learn.microsoft.com/windows/win32/api/
"""

from __future__ import annotations

import ctypes
import os
from functools import cache
from typing import Any

Handle = ctypes.c_void_p
"""Wrap each handle in this, because ctypes passes a plain number in 32 bits."""
_ctypes: Any = ctypes
"""The type checker of another system does not know the names for Windows."""


@cache
def library(name: str) -> Any:
    """A library of the system. Its functions return 32 bits, which is enough for a handle."""
    return _ctypes.WinDLL(name, use_last_error=True)


def last_error() -> int:
    """The code of the last call that failed in this thread."""
    return int(_ctypes.get_last_error())


def failure(path: str | os.PathLike[str] | None = None) -> OSError:
    """The error of the last call, with the class and ``errno`` that Python's own functions give it."""
    error: OSError = _ctypes.WinError(last_error())
    if path is not None:
        error.filename = os.fspath(path)
    return error


def check(result: int, path: str | os.PathLike[str] | None = None) -> None:
    """Turn the result 0, by which most functions report a failure, into an OSError."""
    if not result:
        raise failure(path)
