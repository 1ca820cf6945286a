"""Works on several items of a listing at the same time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import TypeVar

AT_ONCE = 16
"""How many objects are compared in parallel. Each needs a request to the cloud."""

T = TypeVar("T")


async def for_each(
    items: AsyncIterator[T], work: Callable[[T], Awaitable[None]], *, at_once: int = AT_ONCE
) -> None:
    """Run ``work`` for all items, ``at_once`` of them in parallel. Items are read only when they are needed.

    After an error, no more items are started. Those in progress are completed, and the first error is raised.
    """
    turn = asyncio.Lock()
    failed = asyncio.Event()

    async def go() -> None:
        try:
            while True:
                async with turn:
                    if failed.is_set() or (item := await anext(items, None)) is None:
                        return
                await work(item)
        except BaseException:
            failed.set()
            raise

    workers = [asyncio.create_task(go(), name="transfer") for _ in range(at_once)]
    try:
        await asyncio.wait(workers)
        for worker in workers:
            worker.result()
    finally:
        for worker in workers:
            worker.cancel()
        await asyncio.wait(workers)
