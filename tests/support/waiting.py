"""The one way to wait in a test: poll a condition until it is true, with a generous timeout."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

T = TypeVar("T")

PATIENCE = 120.0
"""The timeout in seconds for anything that a test awaits. It only ends tests that would hang."""
SHORTEST_PAUSE = 0.001
LONGEST_PAUSE = 0.05

Awaited = str | Callable[[], object]
"""The text for the error. A function is called after the timeout, so it can describe the last state."""


def wait_for(condition: Callable[[], T], what: Awaited = "", timeout: float = PATIENCE) -> T:
    """Return the first true result of the condition. Raises TimeoutError."""
    pauses = _pauses(what, timeout)
    while not (result := condition()):
        time.sleep(next(pauses))
    return result


async def async_wait_for(condition: Callable[[], Any], what: Awaited = "", timeout: float = PATIENCE) -> Any:
    """Wait like :func:`wait_for`, while the event loop runs. The condition may return an awaitable."""
    pauses = _pauses(what, timeout)
    while True:
        result = condition()
        if inspect.isawaitable(result):
            result = await asyncio.wait_for(result, PATIENCE)
        if result:
            return result
        await asyncio.sleep(next(pauses))


def _pauses(what: Awaited, timeout: float) -> Iterator[float]:
    """Pauses grow with the wait, and with the cost of a poll, which takes processor time from the server."""
    started = polled = time.monotonic()
    while (now := time.monotonic()) - started < timeout:
        pause = min((now - started) / 10, LONGEST_PAUSE)
        yield max(SHORTEST_PAUSE, pause, min(now - polled, 5 * LONGEST_PAUSE))
        polled = time.monotonic()
    raise TimeoutError(f"waited {timeout:g} s for: {(what() if callable(what) else what) or 'a condition'}")
