"""Readiness: whether a server can answer requests.

Probes come every few seconds and have a timeout of about one second. The metadata is local and is checked for
each probe. The storage may be a remote service: it is checked in the background, one check at a time, and the
result is cached for some seconds. If it does not answer, probes get this result at once. Only the first probe
after a long pause waits for the storage, until it answers or its timeout ends.
"""

from __future__ import annotations

import asyncio
import logging
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from time import monotonic

from bleepstore.auth.users.stored_users import StoredUsers
from bleepstore.exchange import Services, SharedState
from bleepstore.metadata import BucketRecord, MetadataUnavailable
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.storage import (
    AccessRefused,
    OutOfSpace,
    StorageBackend,
    StorageFault,
    StoreMismatch,
    Unavailable,
)

CACHE_SECONDS = 5.0
"""Seconds for which an answer of the storage is cached."""
PROBE_TIMEOUT = 0.5
"""Seconds for which a probe waits for the storage. The default timeout of Kubernetes is one second."""
SILENCE_TIMEOUT = 3.0
"""Seconds without an answer after which the storage counts as unavailable."""
OLD_SECONDS = 20.0
"""Seconds after which an answer is too old to describe the present state."""
USERS_TIMEOUT = 15.0
"""Seconds for which a process is not ready because users of the configuration are missing. It has a limit,
because the store may be unable to take them."""
SILENT = "the storage does not answer"
FAILING = "the storage fails"
REASONS: Sequence[tuple[type[StorageFault], str]] = (
    (AccessRefused, "the storage refuses this server's access"),
    (OutOfSpace, "the storage is full"),
    (StoreMismatch, "the storage does not hold this store"),
    (Unavailable, SILENT),
    (StorageFault, FAILING),
)
"""Replies to probes by kind of fault. Anyone can send a probe, so the details are only in the log."""

log = logging.getLogger("bleepstore.admin")


class Scans(ABC):
    """What the scans of a served folder tell the admin API. Other stores lack it."""

    @staticmethod
    def of(shared: SharedState) -> Scans | None:
        return shared.get(Scans)  # type: ignore[type-abstract]

    @abstractmethod
    async def has_first_ended(self, seconds: float) -> bool:
        """Whether the first scan of the store has ended, after waiting up to ``seconds`` for it."""

    @abstractmethod
    async def require_complete(self, bucket: BucketRecord) -> None:
        """Wait until a bucket can be listed. Raises S3Error ServiceUnavailable, StorageFault."""

    @abstractmethod
    def unserved(self) -> tuple[int, Sequence[str]]:
        """How many names cannot be buckets or keys, and the first of them with their causes."""


class FolderAdvice:
    """Keeps the last remedy for names that are not served, because each page of the console asks for it."""

    def __init__(self, find: Callable[..., dict[str, str]]) -> None:
        self._find = find
        self._last: tuple[object, dict[str, str]] = None, {}

    async def remedy(self, services: Services, examples: Sequence[str]) -> dict[str, str]:
        has_buckets = bool((await services.metadata.all_buckets(after="", limit=1)).entries)
        if (state := (has_buckets, *examples)) != self._last[0]:
            self._last = state, await asyncio.to_thread(self._find, has_buckets=has_buckets)
        return self._last[1]


class Readiness:
    """The readiness of one process."""

    def __init__(self, services: Services, monitor: ProblemMonitor | None = None) -> None:
        self._metadata = services.metadata
        self._monitor = monitor
        self._scans = Scans.of(services.shared)
        self._storage = StorageProbe(services.storage)
        self._awaited_users = services.users if isinstance(services.users, StoredUsers) else None
        self._users_deadline: float | None = None

    async def fault(self) -> str | None:
        """The reason why requests would fail now, or ``None``."""
        try:
            await self._metadata.check()
        except MetadataUnavailable as error:
            return str(error)
        if await self._waits_for_users():
            return "the users of the configuration are not created yet"
        if self._scans is not None and not await self._scans.has_first_ended(PROBE_TIMEOUT):
            return "the first scan of the files has not ended"
        fault, monitor = await self._storage.fault(), self._monitor
        if monitor is None:
            return fault
        if fault is not None:
            monitor.suspect_storage()
        elif self._metadata.replicated and (kinds := monitor.worse_than_others()):
            return f"this node fails requests that other nodes serve: {', '.join(kinds)}"
        return fault

    async def _waits_for_users(self) -> bool:
        if (users := self._awaited_users) is None:
            return False
        self._users_deadline = self._users_deadline or monotonic() + USERS_TIMEOUT
        if monotonic() < self._users_deadline and await users.lacks_configured_keys():
            return True
        self._awaited_users = None
        return False


class StorageProbe:
    """Caches the last answer of a backend. The backend has answered when the server started."""

    def __init__(self, backend: StorageBackend) -> None:
        self._backend = backend
        self._fault: str | None = None
        self._running: asyncio.Task[None] | None = None
        self._begun = float("-inf")
        self._answered = monotonic()

    async def fault(self) -> str | None:
        """The fault of the storage, one of :data:`REASONS`, or ``None``."""
        if self._running is None and monotonic() - self._begun >= CACHE_SECONDS:
            self._begun = monotonic()
            self._running = asyncio.create_task(self._ask(), name="readiness")
        if self._running is not None:
            is_old = self._fault is None and monotonic() - self._answered >= OLD_SECONDS
            await asyncio.wait((self._running,), timeout=PROBE_TIMEOUT + (SILENCE_TIMEOUT if is_old else 0))
        if self._running is not None and monotonic() - self._begun >= SILENCE_TIMEOUT:
            self._note(SILENT, "no response yet")
        return self._fault

    async def _ask(self) -> None:
        try:
            await self._backend.check()
        except StorageFault as fault:
            self._note(next(text for kind, text in REASONS if isinstance(fault, kind)), str(fault))
        except Exception as error:  # a backend must raise only StorageFault, but the storage did not answer
            log.debug("cannot query the storage", exc_info=True)
            self._note(FAILING, f"its check raised {type(error).__name__}")
        else:
            self._note(None, "")
        finally:
            self._answered = monotonic()
            self._running = None

    def _note(self, fault: str | None, cause: str) -> None:
        """Store an answer, and log it if it has changed."""
        if fault == self._fault:
            return
        self._fault = fault
        if fault is None:
            log.warning("ready again: the storage is responding")
        else:
            log.error("not ready: %s (%s)", fault, cause)
