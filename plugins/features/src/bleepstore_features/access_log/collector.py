"""The access log of buckets: collects the lines of this process.

A request adds its lines to a list. Twice a second the list is written to the files of
:mod:`~bleepstore_features.access_log.files`, in a thread. So a killed process loses less than a second,
and a slow disk does not slow requests.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import logging
import shutil
from collections import Counter
from collections.abc import Mapping
from typing import Any

from bleepstore.auth.regions import region_of
from bleepstore.exchange import EndedReply, Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataUnavailable

from bleepstore_features.access_log import LOGGING
from bleepstore_features.access_log.files import Line, LogFiles
from bleepstore_features.access_log.line import complete, lines
from bleepstore_features.access_log.metrics import DROPPED_LINES
from bleepstore_features.access_log.problems import LINES_DROPPED

INTERVAL = 0.5
"""Seconds between two writes."""
MAX_WAITING = 4 * 1024 * 1024
"""Characters after which the lines of an account are dropped, because the disk is too slow."""

log = logging.getLogger("bleepstore.upkeep")


class Collector:
    def __init__(self, services: Services) -> None:
        self._services = services
        self._files = LogFiles.of(services)
        self._waiting: list[tuple[int, BucketRecord | str, str]] = []
        self._sizes = Counter[str]()
        """Characters of the waiting lines, by the owner of their bucket, if it is known."""
        self._dropped = 0
        """Lines that were dropped since the last write."""
        self._targets: dict[int, tuple[int | None, str, Mapping[str, Any]]] = {}
        """Each bucket's ``iam_seq`` at the last check, and the digest and content of its target."""
        self._writing: asyncio.Task[None] | None = None
        self._finding: asyncio.Task[None] | None = None
        self._is_in_thread = False

    def add(self, reply: EndedReply) -> None:
        """Add the lines of a request, for those of its buckets that have an access log."""
        for of, text in lines(reply):
            if isinstance(of, str) or LOGGING in of.documents:
                if self._finding is None and (isinstance(of, str) or of.id not in self._targets):
                    # At once: the next request may delete the bucket, or the server stops.
                    self._finding = asyncio.create_task(self._find_targets(), name="targets of access logs")
                owner = "" if isinstance(of, str) else of.owner
                if self._sizes[owner] > MAX_WAITING:
                    self._dropped += 1
                    continue
                self._sizes[owner] += len(text)
                self._waiting.append((reply.exchange.now, of, text))
        if self._writing is None:
            self._writing = asyncio.create_task(self._write_soon(), name="access log")

    async def _write_soon(self) -> None:
        """Write the waiting lines, and those of the next half second."""
        try:
            await asyncio.sleep(INTERVAL)
            await self._find_targets()
            taken, targets, dropped = self._take()
            self._is_in_thread = True
            if (taken or dropped) and await asyncio.to_thread(self._write, taken, targets, dropped):
                self._services.problems.record(LINES_DROPPED)
        except Exception:
            log.exception("could not write access log lines")
            self._services.problems.record(LINES_DROPPED)
        finally:
            self._writing = None
            self._is_in_thread = False
        if self._waiting:
            self._writing = asyncio.create_task(self._write_soon(), name="access log")

    async def _find_targets(self) -> None:
        """Read the targets of all waiting lines."""
        try:
            await self._find_buckets()
            waiting = {of.id: of for _, of, _ in self._waiting if isinstance(of, BucketRecord)}
            for bucket in waiting.values():
                await self.find_target(bucket)
        finally:
            self._finding = None

    async def _find_buckets(self) -> None:
        """Load the buckets that waiting lines only name."""
        metadata = self._services.metadata
        named: dict[str, BucketRecord | None] = {}
        for name in {of for _, of, _ in self._waiting if isinstance(of, str)}:
            try:
                bucket = await metadata.bucket(name)
            except (MetadataBusy, MetadataUnavailable):
                bucket = None
            named[name] = bucket if bucket is not None and LOGGING in bucket.documents else None
        if named:
            loaded = (
                (at, named[of] if isinstance(of, str) and of in named else of, text)
                for at, of, text in self._waiting
            )
            self._waiting = [(at, of, text) for at, of, text in loaded if of is not None]

    async def find_target(self, bucket: BucketRecord) -> None:
        """Read the target of a bucket, for requests that end after its configuration was removed."""
        metadata = self._services.metadata
        seq = metadata.iam_seq
        known = self._targets.get(bucket.id)
        if known is not None and seq is not None and known[0] == seq:
            return
        try:
            document = await metadata.bucket_document(bucket.id, LOGGING)
        except (MetadataBusy, MetadataUnavailable):
            return
        if document is not None:
            target = {
                "bucket": bucket.name,
                "owner": bucket.owner,
                "region": region_of(self._services.settings, bucket),
                "document": document.decode(),
            }
            digest = hashlib.sha256(json.dumps(target).encode()).hexdigest()[:16]
            self._targets[bucket.id] = (seq, digest, target)

    def _take(self) -> tuple[list[Line], dict[str, Any], int]:
        """The waiting lines whose target is known, the targets, and how many lines were dropped."""
        waiting = self._waiting
        dropped = self._dropped
        self._waiting = []
        self._sizes = Counter()
        self._dropped = 0
        taken = []
        targets = {}
        for at, of, text in waiting:
            if isinstance(of, str) or of.id not in self._targets:
                dropped += 1
                continue
            _, digest, target = self._targets[of.id]
            targets[digest] = target
            taken.append(Line(at, digest, complete(of, text)))
        return taken, targets, dropped

    def _write(self, taken: list[Line], targets: Mapping[str, Any], dropped: int) -> bool:
        """Append lines to the files. Returns whether any are lost. ``dropped``: those lost before."""
        reason = "the disk or the metadata engine is too slow, or the bucket was deleted"
        try:
            if taken and self._files.append(taken, targets, self._services.clock()):
                dropped += len(taken)
                reason = "the undelivered lines have reached the size limit (bucket_logging.backlog)"
        except OSError as error:
            dropped += len(taken)
            reason = str(error)
        if dropped:
            note_dropped(self._services, dropped, reason)
        return dropped > 0

    async def discard(self) -> None:
        """Close without writing the waiting lines, and delete the files."""
        while self._writing is not None and self._is_in_thread:
            await asyncio.wait((self._writing,))
        self._waiting = []
        self.close()
        shutil.rmtree(self._files.folder, ignore_errors=True)

    def close(self) -> None:
        """Write the remaining lines."""
        for task in filter(None, (self._finding, self._writing)):
            task.cancel()
        if self._waiting and self._write(*self._take()):
            self._services.problems.record(LINES_DROPPED)


def note_dropped(services: Services, count: int, reason: str) -> None:
    """Log and count lines that will not be in any bucket."""
    log.error("dropped %d access log lines: %s", count, reason)
    DROPPED_LINES.add(services, count=count)
