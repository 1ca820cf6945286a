"""Shares a fixed number of slots or threads between accounts. See ``specs/shares.md``.

A free slot goes to the waiting account that holds the fewest; among equals, to the one whose turn is longest
ago. An account alone can use all slots. If slots are held for a long time, add a *spare* one: only an account
that holds no slot can take it, so it does not wait for the work of another.
"""

from __future__ import annotations

import asyncio
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar
from functools import partial
from operator import itemgetter
from typing import Any, Generic, ParamSpec, TypeVar

__all__ = ["ACCOUNT", "SharedThreads", "Slots"]

_P = ParamSpec("_P")
_T = TypeVar("_T")

ACCOUNT: ContextVar[str] = ContextVar("account", default="")
"""Canonical id of the account for which the current task works. The server sets it when it authenticates a
request. ``""``: an unsigned request, or work of the server itself."""


class Rota(Generic[_T]):
    """Decides whose waiting item gets the next slot. The caller does the waiting and the locking."""

    def __init__(self, count: int, spare: int = 0) -> None:
        self._count = count
        self._spare = spare
        self._used = 0
        self._held: dict[str, int] = {}
        self._waiting: dict[str, deque[_T]] = {}
        """The account whose turn is longest ago comes first."""

    def add(self, account: str, item: _T) -> None:
        self._waiting.setdefault(account, deque()).append(item)

    def take(self) -> tuple[str, _T] | None:
        """Give a slot to the next item. ``None`` if none waits, or none may have a slot now."""
        if not self._waiting or self._used >= self._count + self._spare:
            return None
        account = min(self._waiting, key=self._held_by)
        if self._used >= self._count and account in self._held:
            return None
        items = self._waiting.pop(account)
        item = items.popleft()
        if items:
            self._waiting[account] = items
        self._used += 1
        self._held[account] = self._held_by(account) + 1
        return account, item

    def give_back(self, account: str) -> None:
        self._used -= 1
        self._held[account] -= 1
        if not self._held[account]:
            del self._held[account]
        if account in self._waiting:  # also after accounts that began to wait during its turn
            self._waiting[account] = self._waiting.pop(account)

    def remove(self, account: str, item: _T) -> None:
        """Remove an item if it still waits."""
        with suppress(KeyError, ValueError):
            self._waiting[account].remove(item)
            if not self._waiting[account]:
                del self._waiting[account]

    def waiting(self) -> list[_T]:
        return [item for items in self._waiting.values() for item in items]

    def _held_by(self, account: str) -> int:
        return self._held.get(account, 0)


class Slots:
    """A semaphore for one event loop, at which accounts take turns. Use it with ``async with``."""

    def __init__(self, count: int, *, spare: int = 0) -> None:
        """``spare``: further slots, for accounts that hold none."""
        self._rota = Rota[asyncio.Future[None]](count, spare)

    @property
    def wanted(self) -> bool:
        """Whether a task waits for a slot."""
        return bool(self._rota.waiting())

    async def acquire(self, account: str) -> None:
        """Wait for a slot. A cancelled call takes none."""
        granted = asyncio.get_running_loop().create_future()
        self._rota.add(account, granted)
        self._grant()
        try:
            await granted
        except asyncio.CancelledError:
            if granted.cancelled():
                self._rota.remove(account, granted)
            else:
                self.release(account)
            raise

    def release(self, account: str) -> None:
        """Give back a slot of this account."""
        self._rota.give_back(account)
        self._grant()

    async def __aenter__(self) -> None:
        await self.acquire(ACCOUNT.get())

    async def __aexit__(self, *_: object) -> None:
        self.release(ACCOUNT.get())

    def _grant(self) -> None:
        while (turn := self._rota.take()) is not None:
            account, granted = turn
            if granted.cancelled():
                self._rota.give_back(account)
            else:
                granted.set_result(None)


def even_part(items: Iterable[_T], account_of: Callable[[_T], str], limit: int) -> list[_T]:
    """At most ``limit`` items, in their order. The accounts with the most items lose their last ones."""
    counts, ranked = Counter[str](), list[tuple[int, int, _T]]()
    for item in items:
        account = account_of(item)
        counts[account] += 1
        ranked.append((counts[account], len(ranked), item))
    return [item for *_, item in sorted(sorted(ranked)[:limit], key=itemgetter(1))]


_Call = tuple[Future[Any], Callable[[], Any]]


class SharedThreads(ThreadPoolExecutor):
    """A thread pool in which accounts take turns. A call belongs to the :data:`ACCOUNT` that submits it."""

    def __init__(self, count: int, name: str, *, spare: int = 0) -> None:
        """``name``: the prefix of the threads' names. ``spare``: more threads, for accounts that use none."""
        super().__init__(count + spare, thread_name_prefix=name)
        self._rota = Rota[_Call](count, spare)
        self._rota_lock = threading.Lock()
        self._closed = False

    def submit(self, fn: Callable[_P, _T], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_T]:
        """Call ``fn`` in a thread when it is the account's turn.

        Raises RuntimeError after ``shutdown``, or if no thread can start. Then ``fn`` is not called.
        """
        future = Future[_T]()
        with self._rota_lock:
            if self._closed:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._rota.add(ACCOUNT.get(), (future, partial(fn, *args, **kwargs)))
            if (turn := self._rota.take()) is not None:
                try:
                    super().submit(self._work, [turn])
                except RuntimeError:  # no thread could start, but the call is in the queue of the others
                    if future.cancel():
                        raise
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Accept no more calls. The waiting ones are still made, unless ``cancel_futures`` is set."""
        with self._rota_lock:
            self._closed = True
            cancelled = self._rota.waiting() if cancel_futures else []
        for future, _ in cancelled:
            future.cancel()
        super().shutdown(wait)

    def _work(self, first: list[tuple[str, _Call]]) -> None:
        """Make calls until none may begin. ``first`` is emptied, so that the pool keeps no arguments."""
        turn: tuple[str, _Call] | None = first.pop()
        while turn is not None:
            _make(*turn[1])
            account, turn = turn[0], None
            with self._rota_lock:
                self._rota.give_back(account)
                turn = self._rota.take()


def _make(future: Future[Any], call: Callable[[], Any]) -> None:
    if not future.set_running_or_notify_cancel():
        return
    try:
        result = call()
    except BaseException as error:
        future.set_exception(error)
        del future, call  # the traceback refers to this frame
    else:
        future.set_result(result)
