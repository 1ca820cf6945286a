"""Locks by key within this process. Waiting tasks get a lock in the order of their requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Hashable
from contextlib import asynccontextmanager

from bleepstore.storage import Unavailable

TURN_TIMEOUT = 30.0
"""How many seconds a task waits for a lock."""


class KeyLocks:
    """A lock exists only while a task holds it or waits for it."""

    def __init__(self) -> None:
        self._locks: dict[Hashable, asyncio.Lock] = {}
        self._wanted: dict[Hashable, int] = {}

    def __len__(self) -> int:
        """How many locks exist."""
        return len(self._locks)

    @asynccontextmanager
    async def hold(self, key: Hashable, *, seconds: float = TURN_TIMEOUT) -> AsyncIterator[None]:
        """Hold the lock of a key during the block. Raises Unavailable if ``seconds`` pass before."""
        lock = self._locks.setdefault(key, asyncio.Lock())
        self._wanted[key] = self._wanted.get(key, 0) + 1
        try:
            try:
                async with asyncio.timeout(seconds):
                    await lock.acquire()
            except TimeoutError:
                raise Unavailable("too many writes to this key are waiting") from None
            try:
                yield
            finally:
                lock.release()
        finally:
            self._wanted[key] -= 1
            if not self._wanted[key]:
                del self._locks[key], self._wanted[key]
