"""Shares a fixed number of slots or threads between accounts and users. See ``specs/access/shares.md``.

A free slot goes to the waiting account that holds the fewest; among equals, to the one whose turn is longest
ago. The same rule then selects a user of that account. One user alone can use all slots. If slots are held
for a long time, add a *spare* one: only an account that holds no slot can take it, so it does not wait for
the work of another.
"""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from operator import itemgetter
from typing import Any, ParamSpec, TypeVar

from bleepstore.fairness.holders import ACCOUNT, USER, Holder, HolderRota, current_holder

__all__ = ["ACCOUNT", "SharedThreads", "Slots"]

_P = ParamSpec("_P")
_T = TypeVar("_T")


class Slots:
    """A semaphore for one event loop, at which accounts and their users take turns. Use ``async with``."""

    def __init__(self, count: int, *, spare: int = 0, user_spare: int = 0) -> None:
        """Create ``count`` slots.

        ``spare``: further slots, for accounts that hold none. ``user_spare``: further slots, for users that
        hold none while their account does.
        """
        self._rota = HolderRota[asyncio.Future[None]](count, spare, user_spare)

    @property
    def wanted(self) -> bool:
        """Whether a task waits for a slot."""
        return bool(self._rota.waiting())

    async def acquire(self, account: str) -> None:
        """Wait for a slot. A cancelled call takes none."""
        granted = asyncio.get_running_loop().create_future()
        holder = _holder_in(account)
        self._rota.add(holder, granted)
        self._grant()
        try:
            await granted
        except asyncio.CancelledError:
            if granted.cancelled():
                self._rota.remove(holder, granted)
            else:
                self.release(account)
            raise

    def release(self, account: str) -> None:
        """Give back a slot of this account."""
        self._rota.give_back(_holder_in(account))
        self._grant()

    async def __aenter__(self) -> None:
        await self.acquire(ACCOUNT.get())

    async def __aexit__(self, *_: object) -> None:
        self.release(ACCOUNT.get())

    def _grant(self) -> None:
        while (turn := self._rota.take()) is not None:
            holder, granted = turn
            if granted.cancelled():
                self._rota.give_back(holder)
            else:
                granted.set_result(None)


def _holder_in(account: str) -> Holder:
    return account, USER.get() if account == ACCOUNT.get() else ""


def even_part(items: Iterable[_T], account_of: Callable[[_T], str], limit: int) -> list[_T]:
    """Keep at most ``limit`` items, in their order. The accounts with the most items lose their last ones."""
    counts = Counter[str]()
    ranked = list[tuple[int, int, _T]]()
    for item in items:
        account = account_of(item)
        counts[account] += 1
        ranked.append((counts[account], len(ranked), item))
    return [item for *_, item in sorted(sorted(ranked)[:limit], key=itemgetter(1))]


_Call = tuple[Future[Any], Callable[[], Any]]


class SharedThreads(ThreadPoolExecutor):
    """A thread pool in which accounts and their users take turns. A call belongs to its submitter."""

    def __init__(self, count: int, name: str, *, spare: int = 0, user_spare: int = 0) -> None:
        """Create a pool whose thread names begin with ``name``. :class:`Slots` explains the spares."""
        super().__init__(count + spare + user_spare, thread_name_prefix=name)
        self._rota = HolderRota[_Call](count, spare, user_spare)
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
            self._rota.add(current_holder(), (future, partial(fn, *args, **kwargs)))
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

    def _work(self, first: list[tuple[Holder, _Call]]) -> None:
        """Make calls until none may begin. ``first`` is emptied, so that the pool keeps no arguments."""
        turn: tuple[Holder, _Call] | None = first.pop()
        while turn is not None:
            _make(*turn[1])
            holder, turn = turn[0], None
            with self._rota_lock:
                self._rota.give_back(holder)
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
