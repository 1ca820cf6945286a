"""Runs many blocking calls in one thread.

A switch to a thread takes longer than reading or writing a small file. So all calls of one iteration of the
event loop run in the same thread.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Generic, TypeVar

BATCH_SIZE = 32
"""Maximum of calls for one thread. More calls use several threads, as disks and networks handle them in
parallel."""

T = TypeVar("T")
R = TypeVar("R")


class BatchedCalls(Generic[T, R]):
    """Calls ``work`` with each item in a thread."""

    def __init__(self, work: Callable[[T], R]) -> None:
        self._work = work
        self._wanted: list[tuple[T, asyncio.Future[R]]] = []

    def __call__(self, item: T) -> asyncio.Future[R]:
        loop = asyncio.get_running_loop()
        if not self._wanted:
            loop.call_soon(self._begin)
        future: asyncio.Future[R] = loop.create_future()
        self._wanted.append((item, future))
        return future

    def _begin(self) -> None:
        wanted = self._wanted
        self._wanted = []
        loop = asyncio.get_running_loop()
        for at in range(0, len(wanted), BATCH_SIZE):
            items, futures = zip(*wanted[at : at + BATCH_SIZE], strict=True)
            loop.run_in_executor(None, self._run, items).add_done_callback(partial(_settle, futures))

    def _run(self, items: Sequence[T]) -> list[R | Exception]:
        results: list[R | Exception] = []
        for item in items:
            try:
                results.append(self._work(item))
            except Exception as error:
                results.append(error)
        return results


def _settle(futures: Sequence[asyncio.Future[R]], running: asyncio.Future[list[R | Exception]]) -> None:
    if running.cancelled():
        return
    for future, result in zip(futures, running.result(), strict=True):
        if future.done():  # the caller was cancelled
            continue
        if isinstance(result, Exception):
            future.set_exception(result)
        else:
            future.set_result(result)
