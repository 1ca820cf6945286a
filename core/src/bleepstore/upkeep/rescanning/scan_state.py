"""What the scans of a watched backend have achieved, for all processes and for the next start.

A listing that lacks files is dangerous, because ``sync --delete`` believes it. So listings get 503 until the
rows are complete. The state is the file ``status/scan.json``, which a backup leaves out: a restored store
begins with a first scan.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from dataclasses import asdict, dataclass, field, replace
from time import monotonic
from typing import Any

from bleepstore.admin.readiness import FirstScan
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.interprocess.status_files import write_status_file

LISTINGS = frozenset({"ListBuckets", "ListObjects", "ListObjectsV2", "ListObjectVersions"})
LISTING_TIMEOUT = 5.0
"""Seconds for which a listing waits for a scan."""
POLL_INTERVAL = 0.02
INCOMPLETE = "The first scan of the files has not ended, so the listing would be incomplete. Try again later."

log = logging.getLogger("bleepstore.scan")


@dataclass(frozen=True, slots=True)
class Scanned:
    store: str
    holder: str = ""
    """The process that ended the last round. Empty until the first round of the store has ended."""
    new: list[str] = field(default_factory=list)
    """Buckets whose first scan has not ended."""
    closed: dict[str, str] = field(default_factory=dict)
    """By bucket, why it cannot be listed. The empty name stands for all buckets."""
    unserved: int = 0
    """How many names cannot be buckets or keys."""
    examples: list[str] = field(default_factory=list)
    """The first of them, each with its cause."""


class ScanState(FirstScan):
    """The process that scans writes it, and all processes read it."""

    def __init__(self, services: Services) -> None:
        self._metadata = services.metadata
        self._file = None if services.directory is None else services.directory / "status" / "scan.json"
        self._scanned = Scanned(services.metadata.store_id)
        self._loaded: tuple[int, int] | None = None
        self._is_unsaved = False
        self._is_renewed = False
        """Whether listings no longer wait for the first round after the start."""

    @property
    def scanned(self) -> Scanned:
        if self._file is not None and not self._is_unsaved:
            with contextlib.suppress(OSError, ValueError, TypeError):
                status = self._file.stat()
                if (status.st_ino, status.st_mtime_ns) != self._loaded:
                    scanned = Scanned(**json.loads(self._file.read_bytes()))
                    self._loaded = status.st_ino, status.st_mtime_ns
                    if scanned.store == self._scanned.store:
                        self._scanned = scanned
        return self._scanned

    async def update(self, **changes: Any) -> None:
        """Change fields of :class:`Scanned`. If the disk is full, the next call writes them."""
        scanned = replace(self.scanned, **changes)
        if scanned == self._scanned and not self._is_unsaved:
            return
        self._scanned, self._is_unsaved = scanned, True
        try:
            if self._file is not None:
                await asyncio.to_thread(write_status_file, self._file, json.dumps(asdict(scanned)).encode())
        except OSError as error:
            log.debug("%s cannot be written now: %s", self._file, error)
        else:
            self._is_unsaved = False

    async def has_ended(self, seconds: float) -> bool:
        deadline = monotonic() + seconds
        while not self.scanned.holder and monotonic() < deadline:  # noqa: ASYNC110 - another process ends it
            await asyncio.sleep(POLL_INTERVAL)
        return bool(self.scanned.holder)

    async def guard(self, x: Exchange, handler: Handler) -> Reply:
        """An exchange wrapper. It runs after the authorization, so only those who may list get a cause."""
        if x.operation.name in LISTINGS:
            await self.require_complete(x.bucket_name)
        return await handler(x)

    async def require_complete(self, bucket: str | None) -> None:
        """Wait until a bucket, or the list of buckets, can be listed. Raises S3Error ServiceUnavailable."""
        deadline = monotonic() + LISTING_TIMEOUT
        while True:
            scanned, is_late = self.scanned, monotonic() >= deadline
            if not self._is_renewed:  # after a restart, the rows of the last run are better than no answer
                self._is_renewed = bool(scanned.holder) and (
                    is_late or await self._metadata.is_alive(scanned.holder)
                )
            if self._is_renewed:
                if bucket is not None and (cause := scanned.closed.get("") or scanned.closed.get(bucket)):
                    raise S3Error("ServiceUnavailable", cause)
                if bucket not in scanned.new:
                    return
            if is_late:
                raise S3Error("ServiceUnavailable", INCOMPLETE)
            await asyncio.sleep(POLL_INTERVAL)
