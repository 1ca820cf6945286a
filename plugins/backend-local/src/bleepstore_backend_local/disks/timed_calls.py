"""File operations of commands on a folder whose disk may hang."""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from contextvars import ContextVar
from pathlib import Path
from typing import TypeVar

TIMEOUT = ContextVar("disk_timeout", default=10.0)
"""Seconds. A command sets it to ``storage.local.disk_timeout``."""

T = TypeVar("T")


def in_time(work: Callable[[Path], T], folder: Path | str) -> T:
    """Call ``work`` in a thread that does not delay the exit. Raises its errors, and TimeoutError."""
    result: Future[T] = Future()

    def call() -> None:
        try:
            result.set_result(work(Path(folder)))
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=call, name="bleepstore-disk", daemon=True).start()
    timeout = TIMEOUT.get()
    if not wait([result], timeout).done:
        reason = f"does not respond within {timeout:g} s (storage.local.disk_timeout)"
        raise TimeoutError(errno.ETIMEDOUT, reason, str(folder))
    return result.result()


def absolute(path: Path | str) -> Path:
    """The path without ``..``. Links stay, because the operator may point them elsewhere."""
    return Path(os.path.abspath(path))  # noqa: PTH100 - keeps links


def resolved(path: Path | str) -> Path:
    """The path without links, or as it is if its disk hangs."""
    try:
        return Path(in_time(os.path.realpath, path))
    except OSError:
        return Path(path)
