"""What the scans of a served folder have achieved, for all processes and for the next start.

It is the file ``status/scan.json``, which a backup leaves out. So a restored store begins with a first scan.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
from dataclasses import asdict, dataclass, field
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.interprocess.status_files import write_status_file
from bleepstore.metadata import BucketRecord

POLL_INTERVAL = 0.02
"""Seconds."""

log = logging.getLogger("bleepstore.scan")


@dataclass(frozen=True, slots=True)
class Scanned:
    store: str
    holder: str = ""
    """The process that ended the last round. Empty until the first round of the store has ended."""
    has_buckets: bool = False
    """Whether a round has created the buckets of all folders."""
    newest: int = 0
    """The highest id of a bucket in the last round. Later buckets have higher ids."""
    unfinished: list[int] = field(default_factory=list)
    """The ids of older buckets that no round has scanned completely."""
    closed: dict[str, str] = field(default_factory=dict)
    """The reason why each bucket cannot be listed. The empty name stands for all buckets."""
    unserved: int = 0
    """How many names cannot be buckets or keys."""
    examples: list[str] = field(default_factory=list)
    """The first of them, each with its cause."""
    hiding: list[int] | None = None
    """The ids of the buckets that may have rows below excluded names. ``None``: that is unknown."""

    def is_new(self, bucket: BucketRecord) -> bool:
        """Whether a bucket may have files that were there from its beginning and have no rows."""
        return bucket.id > self.newest or bucket.id in self.unfinished


class ScanState:
    """The process that scans writes it, and all processes read it."""

    def __init__(self, services: Services) -> None:
        self._file = None if services.directory is None else services.directory / "status" / "scan.json"
        self._scanned = Scanned(services.metadata.store_id)
        self._loaded: tuple[int, int] | None = None
        self._is_unsaved = False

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

    async def save(self, scanned: Scanned) -> None:
        """Publish a new state. On a full disk only this process has it, and the next call writes it."""
        if scanned == self._scanned and not self._is_unsaved:
            return
        self._scanned = scanned
        self._is_unsaved = True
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
