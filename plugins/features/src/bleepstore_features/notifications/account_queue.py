"""The events of one account for one target.

New events are handed over until the queue is full. After that, it notes only the seq of the newest, and
reads the missing ones from the database later. So a backlog needs no memory, and delays no other account.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import TypeAlias

from bleepstore.events import Event
from bleepstore.notifications import Notification
from bleepstore.shares import ACCOUNT
from bleepstore.turns import in_turns

from bleepstore_features.notifications.rules import TargetRules

Key: TypeAlias = tuple[str, str]
"""Bucket and key."""
Read: TypeAlias = Callable[[int], Awaitable[tuple[Sequence[Event], int | None]]]
"""Reads a page of events after a seq. Returns those of the account, and the last seq if there is one."""


class AccountQueue:
    """Delivers messages about different keys at the same time, and those about one key one after another."""

    def __init__(
        self,
        account: str,
        rules: TargetRules,
        *,
        window: int,
        read: Read,
        deliver: Callable[[Notification], Awaitable[None]],
        moved: asyncio.Event,
    ) -> None:
        """Create a queue with at most ``window`` unfinished messages.

        ``moved`` is set when :attr:`position` changes.
        """
        self._account = account
        self._rules = rules
        self._window = window
        self._read = read
        self._deliver = deliver
        self._moved = moved
        self._newest = 0
        """The seq of the account's newest event."""
        self._fetched = 0
        """The account's events after this seq are only in the database."""
        self._dropped = 0
        """The account's events up to this seq were dropped."""
        self._waiting: deque[Event] = deque()
        """Events that have no message yet."""
        self._running: dict[int, asyncio.Task[None]] = {}
        """Unfinished messages by the ``seq`` of their event, in this order."""
        self._latest: dict[Key, asyncio.Task[None]] = {}
        """The last unfinished message about each key."""
        self._changed = asyncio.Event()

    @property
    def position(self) -> int | None:
        """The seq up to which all events of the account are finished. ``None``: none is unfinished."""
        if self._running:
            return next(iter(self._running)) - 1
        if self._waiting:
            return self._waiting[0].seq - 1
        return self._fetched if self._fetched < self._newest else None

    def resume(self, position: int, newest: int) -> None:
        """Begin with the stored events after ``position``, up to ``newest``."""
        self._fetched = position
        self._newest = newest

    def add(self, events: Sequence[Event]) -> None:
        """Add the next events of the account."""
        if self._fetched >= self._newest:
            if len(self._waiting) < self._window:
                self._waiting.extend(events)
                self._fetched = events[-1].seq
            else:
                self._fetched = events[0].seq - 1
        self._newest = events[-1].seq
        self._changed.set()

    def forget(self, last: int) -> None:
        """Deliver no events up to the seq ``last``: they were dropped."""
        self._dropped = max(self._dropped, last)
        for seq, task in self._running.items():
            if seq <= last:
                task.cancel()

    async def run(self) -> None:
        """Deliver events until cancelled. Raises the errors of the metadata engine."""
        ACCOUNT.set(self._account)
        async with asyncio.TaskGroup() as group:
            while True:
                self._changed.clear()
                async for event in in_turns(self._startable()):
                    message = await self._rules.message(event)
                    if message is not None and event.seq > self._dropped:
                        self._start(group, event.seq, message)
                    self._waiting.popleft()  # only now, so that the position never passes it
                self._moved.set()
                if not self._waiting and self._fetched < self._newest:
                    await self._catch_up()
                else:
                    await self._changed.wait()

    def _startable(self) -> Iterator[Event]:
        while self._waiting and len(self._running) < self._window:
            yield self._waiting[0]

    async def _catch_up(self) -> None:
        newest = self._newest  # later events may be added during the read, which then misses them
        events, last = await self._read(self._fetched)
        self._waiting.extend(event for event in events if event.seq <= newest)
        self._fetched = newest if last is None else min(last, newest)

    def _start(self, group: asyncio.TaskGroup, seq: int, message: Notification) -> None:
        key = message.bucket, message.key
        task = group.create_task(self._deliver_after(self._latest.get(key), message), name=f"event {seq}")
        self._running[seq] = self._latest[key] = task

        def finish(task: asyncio.Task[None]) -> None:
            if seq > self._dropped and (task.cancelled() or task.exception()):
                return  # the delivery stops, and the cursor must not pass this event
            del self._running[seq]
            if self._latest.get(key) is task:
                del self._latest[key]
            self._changed.set()

        task.add_done_callback(finish)

    async def _deliver_after(self, previous: asyncio.Task[None] | None, message: Notification) -> None:
        if previous is not None:
            await asyncio.wait((previous,))
        await self._deliver(message)
