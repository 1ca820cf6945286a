"""Joins calls that arrive while one of their kind is running. No call waits for others to arrive."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable, Sequence
from typing import Any, TypeAlias, TypeVar

from bleepstore.shares import ACCOUNT
from bleepstore.storage.threads import Calls

from bleepstore_backend_files.names import Segments

MAX_GROUP = 32

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")
_Work: TypeAlias = Callable[[list[_Item]], Sequence[_Result | Exception]]


class GroupedCalls:
    """Runs one call in a thread for several waiting items.

    Each function has at most one running call for each folder and account. Use it on the event loop.
    """

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._waiting: dict[Hashable, list[tuple[Any, asyncio.Future[Any]]]] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def run(self, work: _Work[_Item, _Result], folder: Segments, item: _Item) -> asyncio.Future[_Result]:
        """Add an item to the next call of ``work`` for a folder. Shield the returned future.

        ``work`` runs in a thread, and returns a result or an error for each item.
        """
        key = (work, ACCOUNT.get(), *folder)
        future = asyncio.get_running_loop().create_future()
        if key not in self._waiting:
            self._waiting[key] = []
            task = asyncio.create_task(self._drain(key, work, "/".join(folder)))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        self._waiting[key].append((item, future))
        return future

    async def _drain(self, key: Hashable, work: _Work[Any, Any], name: str) -> None:
        waiting = self._waiting[key]
        try:
            while group := waiting[:MAX_GROUP]:
                try:
                    results = await self._calls.run(name, work, [item for item, _ in group])
                except Exception as error:
                    results = [error] * len(group)
                for (_, future), result in zip(group, results, strict=True):
                    if isinstance(result, Exception):
                        future.set_exception(result)
                    else:
                        future.set_result(result)
                del waiting[: len(group)]
        finally:
            for _, future in self._waiting.pop(key):
                future.cancel()
