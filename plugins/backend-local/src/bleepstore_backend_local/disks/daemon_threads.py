"""A thread pool that lets the process exit while one of its threads waits for a disk."""

from __future__ import annotations

import queue
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any, ParamSpec, TypeVar

from bleepstore.shares import SharedThreads

P = ParamSpec("P")
T = TypeVar("T")


class _DaemonPool(ThreadPoolExecutor):
    """Replaces the threads of ThreadPoolExecutor, which Python joins at exit."""

    def __init__(self, max_workers: int, thread_name_prefix: str) -> None:
        super().__init__(max_workers)
        self._name = thread_name_prefix
        self._limit = max_workers
        self._started = 0
        self._calls = queue.SimpleQueue[Callable[[], object] | None]()
        self._idle = deque[None]()
        """One item for each thread that waits for a call. A deque is faster than a semaphore."""
        self._ignored = Future[Any]()

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Queue a call. SharedThreads calls it under a lock, and ignores the future. Raises RuntimeError."""
        self._calls.put(partial(fn, *args, **kwargs))
        if self._idle:
            self._idle.pop()
        elif self._started < self._limit:
            threading.Thread(target=self._serve, name=self._name, daemon=True).start()
            self._started += 1
        return self._ignored

    def _serve(self) -> None:
        while (call := self._calls.get()) is not None:
            call()
            self._idle.append(None)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """End the threads after their calls. Never waits."""
        for _ in range(self._started):
            self._calls.put(None)


class DaemonThreads(SharedThreads, _DaemonPool):
    """Threads that do not keep the process alive.

    Accounts take turns, as in SharedThreads. ``shutdown`` does not wait.
    """
