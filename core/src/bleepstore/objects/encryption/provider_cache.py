"""Remembers the answers of key providers, so that requests seldom wait for one."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from time import monotonic
from typing import Any, Generic, TypeVar

from bleepstore.turns import cancel_all, shielded

T = TypeVar("T")

MAX_ANSWERS = 10_000


class ProviderCache(Generic[T]):
    """Answers by name. Requests that need the same answer at the same time share one call."""

    def __init__(self) -> None:
        self._answers: dict[str, tuple[T, float]] = {}
        self._calls: dict[str, asyncio.Task[T]] = {}

    def get(self, name: str) -> T | None:
        """The answer, unless it is missing or has expired."""
        answer = self._answers.get(name)
        return answer[0] if answer is not None and monotonic() < answer[1] else None

    def forget(self, name: str) -> None:
        self._answers.pop(name, None)

    async def load(self, name: str, ask: Callable[[], Coroutine[Any, Any, T]], seconds: float) -> T:
        """Call ``ask`` and remember its answer for ``seconds``. Errors are not remembered."""

        def finish(call: asyncio.Task[T]) -> None:
            del self._calls[name]
            if not call.cancelled() and call.exception() is None:
                if len(self._answers) >= MAX_ANSWERS:
                    self._answers.clear()
                self._answers[name] = call.result(), monotonic() + seconds

        call = self._calls.get(name)
        if call is None:
            call = self._calls[name] = asyncio.create_task(ask())
            call.add_done_callback(finish)
        return await shielded(call)

    async def close(self) -> None:
        """Cancel the running calls."""
        await cancel_all(self._calls.values())
