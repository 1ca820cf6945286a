"""Runs long statements in threads, which must end before their connection is closed."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable
from typing import ParamSpec, TypeVar

from bleepstore.turns import shielded

P = ParamSpec("P")
T = TypeVar("T")

POLL_INTERVAL = 0.1
"""Seconds between two interrupts, because the first one may hit the thread between two statements."""


async def in_thread(
    connection: sqlite3.Connection, work: Callable[P, T], *args: P.args, **kwargs: P.kwargs
) -> T:
    """Run ``work``, which uses ``connection``, in a thread, and return its result.

    If the caller is cancelled, it interrupts the statement and waits for the thread: closing a connection
    while a statement runs would crash the process with a segmentation fault.
    """
    running = asyncio.ensure_future(asyncio.to_thread(work, *args, **kwargs))
    try:
        return await shielded(running)
    except asyncio.CancelledError:
        while not running.done():
            connection.interrupt()
            await asyncio.wait((running,), timeout=POLL_INTERVAL)
        running.exception()
        raise
