"""Reads the events of one bucket for all its listeners in this process, and renews their lease.

Listeners have only a cursor. Unread events stay in the database, and memory holds a few pages of them
for all buckets together. See :mod:`bleepstore.metadata.watch_commands`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress
from time import monotonic
from typing import Protocol, TypeAlias

from bleepstore.events import Event
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataUnavailable, Refused
from bleepstore.metadata.watch_commands import MAX_WATCHED_EVENTS, WatchBucket, WatchReads
from bleepstore.s3.error_replies import FAULTS

POLL_INTERVAL = 0.1
"""Seconds between two checks for new events."""
SUPERVISE_INTERVAL = 1.0
"""Seconds between two checks of the connection and the permissions of each listener."""
RENEW_INTERVAL = 10.0
"""Seconds between two renewals of the lease. Each also deletes the events that were read."""
LEASE = 60_000
"""Milliseconds for which events are stored after a renewal."""
RELEASE_TIMEOUT = 1.0
"""Seconds to wait for the end of a lease. Otherwise it expires."""
PAGE = 200
"""Events."""
MAX_PAGES = 8
"""Maximum pages of all feeds in a process. A page has up to 1.5 MB."""
Pages: TypeAlias = "dict[EventFeed, Sequence[tuple[int, Event]]]"
"""The last page of each feed, the least recently used first."""

log = logging.getLogger("bleepstore.watching")


class Listener(Protocol):
    cursor: int
    """The number of the last event that it has read."""

    def wake(self) -> None:
        """Called while it has unread events."""

    def supervise(self) -> None:
        """Called each second, and when the server stops. The listener may end itself."""

    def end(self, cause: str = "") -> None:
        """End the stream, and leave the feed."""


class FeedTimer:
    """One timer for all feeds of a process. While nothing is committed, it wakes none of them."""

    def __init__(self, services: Services, reads: WatchReads) -> None:
        self._services = services
        self._reads = reads
        self._feeds: set[EventFeed] = set()
        self._handle: asyncio.TimerHandle | None = None
        self._state: int | None = None
        self._supervised_at = monotonic()

    def add(self, feed: EventFeed) -> None:
        self._feeds.add(feed)
        if self._handle is None:
            self._schedule()

    def remove(self, feed: EventFeed) -> None:
        self._feeds.discard(feed)
        if not self._feeds and self._handle is not None:
            self._handle.cancel()
            self._handle = None

    def _schedule(self) -> None:
        self._handle = asyncio.get_running_loop().call_later(POLL_INTERVAL, self._tick)

    def _tick(self) -> None:
        self._schedule()
        if self._services.stopping.is_set() or monotonic() >= self._supervised_at + SUPERVISE_INTERVAL:
            self._supervised_at = monotonic()
            for feed in self._feeds:
                feed.supervise()
        state = self._reads.state
        if state is None or state != self._state:
            self._state = state
            for feed in self._feeds:
                feed.poll_soon()


class EventFeed:
    """Reads events once for all its listeners.

    It ends when its last listener has left, and cannot be used again.
    """

    def __init__(
        self, services: Services, reads: WatchReads, bucket: int, pages: Pages, timer: FeedTimer
    ) -> None:
        self._services = services
        self._reads = reads
        self._bucket = bucket
        self._watcher = services.new_id()
        self._listeners: set[Listener] = set()
        self._lease_lock = asyncio.Lock()
        """A renewal must not move the cursor past the position of a listener that is joining."""
        self._has_lease = False
        self._page_lock = asyncio.Lock()
        self._pages = pages
        self._task: asyncio.Task[None] | None = None
        self._timer = timer
        self._must_poll = asyncio.Event()
        self.last = 0
        """The number of the last known event."""
        self.has_ended = False

    async def join(self, listener: Listener) -> bool:
        """Add a listener, which gets all later events. Returns ``False`` if the feed has ended.

        Raises the errors of the metadata engine.
        """
        async with self._lease_lock:
            if self.has_ended:
                return False
            try:
                last = await self._renew()
            except BaseException:
                self.has_ended = not self._has_lease
                raise
            if last is None or self.has_ended:
                return False
            listener.cursor = last
            self._listeners.add(listener)
            self._task = self._task or asyncio.create_task(self._run(), name="events for listeners")
            return True

    def leave(self, listener: Listener) -> None:
        self._listeners.discard(listener)
        if not self._listeners:
            self.poll_soon()

    def poll_soon(self) -> None:
        self._must_poll.set()

    def supervise(self) -> None:
        for listener in list(self._listeners):
            listener.supervise()

    async def wait_until_released(self) -> None:
        """Wait until the lease has ended, if the last listener has left."""
        if self._task is not None and not self._listeners:
            await asyncio.wait((self._task,), timeout=RELEASE_TIMEOUT)

    async def events_after(self, cursor: int) -> Sequence[Event] | None:
        """The next events. ``None`` if they were deleted. Call it only if ``cursor`` is below ``last``."""
        async with self._page_lock:
            page = self._pages.pop(self, ())
            if not (page and page[0][0] <= cursor + 1 <= page[-1][0]):
                page = await self._reads.events(self._bucket, cursor, PAGE)
            if not self.has_ended:
                self._pages[self] = page
            if len(self._pages) > MAX_PAGES:
                del self._pages[next(iter(self._pages))]
        if not page or page[0][0] > cursor + 1:
            return None
        return [event for number, event in page if number > cursor]

    async def _run(self) -> None:
        renewals = asyncio.create_task(self._keep_lease(), name="lease of listeners")
        self._timer.add(self)
        try:
            while not self.has_ended and (self._listeners or self._lease_lock.locked()):
                self._must_poll.clear()
                await self._poll()
                if self._listeners:
                    await self._must_poll.wait()
                elif self._lease_lock.locked():  # a listener may be joining
                    await asyncio.sleep(POLL_INTERVAL)
        except MetadataUnavailable as error:
            self._end(str(error))
        finally:
            self._timer.remove(self)
            renewals.cancel()
            self._end()
        with suppress(*FAULTS, Refused):  # the lease then expires
            await self._apply(None, self.last)

    async def _poll(self) -> None:
        last = await self._reads.last_number(self._bucket, self._watcher)
        if last is None:
            self._end("the bucket was deleted, or the server could not renew its lease on the events")
            return
        self.last = max(self.last, last)
        for listener in list(self._listeners):
            if self.last - listener.cursor > MAX_WATCHED_EVENTS:
                listener.end(f"it is more than {MAX_WATCHED_EVENTS:,} events behind")
            elif listener.cursor < self.last:
                listener.wake()

    async def _keep_lease(self) -> None:
        while True:
            # All feeds renew at the same time, so that one commit serves them. A timer can be a little early.
            await asyncio.sleep(1.5 * RENEW_INTERVAL - (monotonic() + RENEW_INTERVAL / 2) % RENEW_INTERVAL)
            try:
                async with self._lease_lock:
                    await self._renew()
            except (*FAULTS, Refused) as error:  # a poll notices if the lease ends
                log.debug("cannot renew the lease of listeners: %s", error)

    async def _renew(self) -> int | None:
        cursor = min((listener.cursor for listener in self._listeners), default=self.last)
        last = await self._apply(self._services.clock() + LEASE, cursor if self._has_lease else None)
        if last is None:
            self._end("the server could not renew its lease on the events")
        else:
            self._has_lease, self.last = True, max(self.last, last)
        return last

    async def _apply(self, until: int | None, cursor: int | None) -> int | None:
        command = WatchBucket(
            **self._services.stamp(), bucket=self._bucket, watcher=self._watcher, until=until, cursor=cursor
        )
        last: int | None = await self._services.metadata.apply(command)
        return last

    def _end(self, cause: str = "") -> None:
        self.has_ended = True
        self._pages.pop(self, None)
        for listener in list(self._listeners):
            listener.end(cause)
