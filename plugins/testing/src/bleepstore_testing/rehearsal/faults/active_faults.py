"""The faults that are in effect, with their counts and the requests that wait for them."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random

from bleepstore.exchange import Exchange, Services
from bleepstore.http.connections.cycle import ClientGone
from bleepstore.http.wildcards import Wildcard
from bleepstore_admin.request_log.access_log import user_name

from bleepstore_testing.rehearsal.faults.fault import WITH_PREFIX, Fault
from bleepstore_testing.rehearsal.faults.message_bodies import has_hung_up
from bleepstore_testing.rehearsal.request_log import RequestLog

POLL_INTERVAL = 0.05
"""Seconds between two checks whether the client of a waiting request has closed its connection."""


class ActiveFault:
    """A fault from its creation to its removal."""

    def __init__(self, id: str, fault: Fault, position: int) -> None:
        self.id = id
        self.fault = fault
        self.position = position
        """The position of the request log when the fault was created."""
        self.matched = self.hits = 0
        self.removed = asyncio.Event()
        self._bucket = Wildcard(fault.bucket or "*")
        self._key = Wildcard(fault.key or "*")
        self._random = Random(fault.seed)  # noqa: S311 - a test must be able to repeat the sequence
        self._waiting: set[asyncio.Event] = set()
        self._changed = asyncio.Event()

    @property
    def waiting(self) -> int:
        """Number of requests that are held or stalled."""
        return len(self._waiting)

    def matches_key(self, key: str) -> bool:
        return self._key.matches(key)

    def matches(self, x: Exchange) -> bool:
        """Whether operation, bucket, user and key fit. The keys of DeleteObjects are not compared here."""
        fault = self.fault
        operation = x.operation.name
        if not fault.applies_to(operation) or fault.user not in (None, user_name(x.identity)):
            return False
        if fault.operation is None and x.operation.service != "s3":
            return False
        if operation == "PostObject" and (x.key is None) != (fault.key is None and fault.user is None):
            return False  # it is intercepted before and after its form is read, and must match only once
        if fault.bucket is not None and (x.bucket_name is None or not self._bucket.matches(x.bucket_name)):
            return False
        if fault.key is None or operation == "DeleteObjects":
            return True
        key = _key(x)
        return key is not None and self.matches_key(key)

    def count(self) -> bool:
        """Count a matching request. Returns whether ``skip``, ``times`` and ``share`` make it a hit."""
        fault = self.fault
        if self.removed.is_set():
            return False
        self.matched += 1
        if self.matched <= fault.skip or self.hits == fault.times:
            return False
        if fault.share is not None and self._random.random() >= fault.share:
            return False
        self.hits += 1
        return True

    async def wait_for_release(self, x: Exchange) -> None:
        """Count as waiting until the fault is released or removed, or the server stops. Raises ClientGone."""
        released = asyncio.Event()
        self._waiting.add(released)
        self._changed.set()
        try:
            await self._pause(x, released)
        finally:
            self._waiting.discard(released)

    async def sleep(self, x: Exchange, seconds: float) -> None:
        """Wait, but only until the fault is removed or the server stops. Raises ClientGone."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._pause(x)

    async def _pause(self, x: Exchange, *events: asyncio.Event) -> None:
        events = (*events, self.removed, x.services.stopping)
        while not any(event.is_set() for event in events):
            await _first(*events, seconds=POLL_INTERVAL)
            if has_hung_up(x):
                raise ClientGone

    async def wait_for_requests(self, services: Services, count: int, seconds: float) -> None:
        """Return when ``count`` requests wait, at the latest after ``seconds``."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while self.waiting < count and not (self.removed.is_set() or services.stopping.is_set()):
                    self._changed.clear()
                    await _first(self._changed, self.removed, services.stopping)

    def release(self) -> None:
        for released in self._waiting:
            released.set()
        self._waiting.clear()


class Match:
    """A request that fits the operation, bucket, key and user of a fault."""

    def __init__(self, active: ActiveFault, x: Exchange) -> None:
        self.active = active
        self.fault = active.fault
        self.x = x
        self._hit: bool | None = None

    @property
    def is_hit(self) -> bool:
        """Whether :meth:`take` has counted the request as a hit."""
        return bool(self._hit)

    def take(self) -> bool:
        """Whether the fault affects the request. The first call counts it: call it just before an effect."""
        if self._hit is None:
            self._hit = self.active.count()
            if self._hit:
                RequestLog.of(self.x.services).note_fault(self.x, self.active.id)
        return self._hit


class ActiveFaults(dict[str, ActiveFault]):
    """The faults by id, the oldest first. ``Services.shared`` holds the instance."""

    @classmethod
    def of(cls, services: Services) -> ActiveFaults:
        faults: ActiveFaults = services.shared.setdefault(cls, cls())
        return faults

    def remove(self, id: str) -> ActiveFault:
        active = self.pop(id)
        active.removed.set()
        active.release()
        return active


async def _first(*events: asyncio.Event, seconds: float | None = None) -> None:
    """Wait until one of the events is set, at most for ``seconds``."""
    tasks = [asyncio.ensure_future(event.wait()) for event in events]
    try:
        await asyncio.wait(tasks, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()


def _key(x: Exchange) -> str | None:
    """The key of the request, or the prefix of a listing."""
    if x.key is None and x.operation.name in WITH_PREFIX:
        return x.query.get("prefix", "")
    return x.key
