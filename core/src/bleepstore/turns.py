"""Lets other requests run during long work on the event loop, and waits for tasks and events."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Iterable
from contextlib import suppress
from time import monotonic
from typing import Any, TypeVar
from weakref import WeakKeyDictionary

from bleepstore.fairness.turn_state import turn_state
from bleepstore.shares import ACCOUNT, Slots

T = TypeVar("T")
MAX_TURN = 0.005
"""After this many seconds, other tasks can run. It is short because a small request needs the event loop
several times, and may wait for many tasks each time."""
_PAUSE = 0.002
"""Seconds for which long work leaves Python's global lock to a thread."""
_SLOTS: WeakKeyDictionary[asyncio.AbstractEventLoop, Slots] = WeakKeyDictionary()
"""The task that holds the slot of its event loop has the turn."""


async def next_turn() -> None:
    """Let other tasks run. Of all tasks that wait here, one continues in each round of the event loop.

    Accounts take turns, and so do the users of each. So a hundred long requests delay a short one no more
    than a single one does.
    """
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:  # a fuzzer steps through the coroutine
        return await asyncio.sleep(0)
    turns = turn_state(loop)
    account = ACCOUNT.get()
    slot = _SLOTS[loop] if loop in _SLOTS else _SLOTS.setdefault(loop, Slots(1))
    await slot.acquire(account)
    try:
        if turns.thread_calls and monotonic() >= turns.busy_since + MAX_TURN:
            await asyncio.sleep(_PAUSE)
            turns.busy_since = monotonic()
        else:
            await asyncio.sleep(0)
    finally:
        slot.release(account)


async def in_turns(items: Iterable[T]) -> AsyncIterator[T]:
    """Yield ``items``, and let other tasks run whenever the caller has worked for :data:`MAX_TURN`.

    The time decides, not the number of items: one item may take a thousand times longer than another.
    """
    end = _end_of_first_turn()
    for item in items:
        yield item
        if monotonic() >= end:
            await next_turn()
            end = monotonic() + MAX_TURN


def _end_of_first_turn() -> float:
    """All work that begins in one round of the loop shares one turn, because none of it has waited yet."""
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:  # a fuzzer steps through the coroutine
        return monotonic() + MAX_TURN
    turns = turn_state(loop)
    if turns.first_turn_end is None:
        turns.first_turn_end = monotonic() + MAX_TURN
        loop.call_soon(turns.end_round)
    return turns.first_turn_end


async def shielded(work: Awaitable[T]) -> T:
    """Wait for ``work``, which continues if the caller is cancelled.

    Since Python 3.14, ``asyncio.shield`` logs a later error of the work, even if other code handles it.
    """
    future = asyncio.ensure_future(work)
    if not future.done():
        await asyncio.wait((future,))
    return future.result()


async def cancel_all(tasks: Iterable[asyncio.Future[Any]]) -> None:
    """Cancel tasks and wait for their end. Their errors are ignored."""
    for task in (cancelled := list(tasks)):
        task.cancel()
    await asyncio.gather(*cancelled, return_exceptions=True)


async def is_set_within(event: asyncio.Event, seconds: float) -> bool:
    """Wait until the event is set, or for ``seconds``. Returns whether it was set."""
    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            return await event.wait()
    return event.is_set()
