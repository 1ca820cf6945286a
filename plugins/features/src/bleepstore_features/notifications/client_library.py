"""Calls of the client libraries of brokers. Only users of a broker install its library."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from typing import Any

from bleepstore.settings import Duration

POLL_INTERVAL = 0.2
"""Seconds between two checks whether a running call can still be answered."""
CLOSE_TIMEOUT = Duration(2_000)
"""Time in which the broker may answer that a connection is closed."""


@contextlib.asynccontextmanager
async def answer_within(limit: Duration, closed: Callable[[], bool] = lambda: False) -> AsyncIterator[None]:
    """Limit the time of calls. Raises TimeoutError, or ConnectionError if ``closed`` returns true.

    Libraries may wait for an answer on a closed connection, cancel a call when its connection is closed, and
    continue when their caller is cancelled. None of this may stop the task that delivers messages, or keep it
    from stopping.
    """
    task = asyncio.current_task()
    loop = asyncio.get_running_loop()
    assert task is not None
    before = task.cancelling()
    timer: asyncio.TimerHandle

    def poll(was_cancelled: bool = False) -> None:
        nonlocal timer
        # A timeout inside of the library cancels the task too, but only for a moment.
        is_cancelled = task.cancelling() > before
        if (closed() or (is_cancelled and was_cancelled)) and not timeout.expired():
            timeout.reschedule(0)
        else:
            timer = loop.call_later(POLL_INTERVAL, poll, is_cancelled)

    timer = loop.call_later(POLL_INTERVAL, poll)
    error: BaseException | None = None
    try:
        async with asyncio.timeout(limit / 1000) as timeout:
            yield
    except BaseException as raised:
        error = raised
    finally:
        timer.cancel()
    if task.cancelling() > before:
        raise asyncio.CancelledError
    if isinstance(error, TimeoutError) and not closed():
        raise TimeoutError(f"no answer within {limit}") from None
    if isinstance(error, TimeoutError | asyncio.CancelledError):
        raise ConnectionError("the connection was closed") from None
    if error is not None:
        try:
            raise error
        finally:
            error = None  # otherwise the exception and this frame would keep each other


async def close_connection(connection: Any) -> None:
    """Close a connection of a library, if there is one. It raises no errors."""
    if connection is not None:
        with contextlib.suppress(Exception):
            async with answer_within(CLOSE_TIMEOUT):
                await connection.close()
