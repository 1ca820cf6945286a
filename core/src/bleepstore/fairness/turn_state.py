"""What :mod:`bleepstore.turns` knows about each event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic
from weakref import WeakKeyDictionary


class TurnState:
    """The state of one event loop."""

    def __init__(self) -> None:
        self.first_turn_end: float | None = None
        """The end of the first turn in the current round of the loop."""
        self.thread_calls = 0
        self.busy_since = 0.0
        """The end of the last pause, or the beginning of the thread's work."""

    def end_round(self) -> None:
        self.first_turn_end = None


_STATES: WeakKeyDictionary[asyncio.AbstractEventLoop, TurnState] = WeakKeyDictionary()


def turn_state(loop: asyncio.AbstractEventLoop) -> TurnState:
    return _STATES.get(loop) or _STATES.setdefault(loop, TurnState())


@contextmanager
def pausing_for_thread() -> Iterator[None]:
    """Wait in this block for a thread that often needs Python's global lock. Long work then makes pauses.

    ``sqlite3`` releases the lock for each row. Without pauses, the thread would read one row in each turn.
    """
    turns = turn_state(asyncio.get_running_loop())
    if not turns.thread_calls:
        turns.busy_since = monotonic()
    turns.thread_calls += 1
    try:
        yield
    finally:
        turns.thread_calls -= 1
