"""Writes the lines of access logs into their buckets. One process of each node does this.

Each full file becomes one object for each bucket that was logged. The names of the objects are computed from
the name of the file: after a crash the same objects are written again, and no line is in two objects.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Iterable
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Any

from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataDamaged, MetadataFull, MetadataUnavailable, Refused
from bleepstore.monitoring.failing_work import report_crash
from bleepstore.storage import StorageFault
from bleepstore.terminal import counted
from bleepstore.turns import in_turns
from bleepstore.xml.shapes import BucketLoggingStatus

from bleepstore_features.access_log import POLL_INTERVAL
from bleepstore_features.access_log.collector import note_dropped
from bleepstore_features.access_log.files import Line, LogFiles, RefusedLogs, full_name, read
from bleepstore_features.access_log.problems import LINES_DROPPED, show_refused_logs
from bleepstore_features.access_log.target import Target

OUTAGES = (StorageFault, MetadataBusy, MetadataUnavailable, MetadataFull, OSError)
"""Errors after which a delivery is tried again."""

log = logging.getLogger("bleepstore.upkeep")


async def run(services: Services, due_at: float) -> None:
    """Deliver log files until cancelled.

    Files that are not full are delivered at ``due_at`` (monotonic), and then once in each interval.
    """
    files = LogFiles.of(services)
    interval = services.settings.bucket_logging.interval / 1000
    work = Delivery(services, await asyncio.to_thread(RefusedLogs, files))
    retried_at = services.metadata.iam_seq
    failed = False
    while True:
        now = time.monotonic()
        seq = services.metadata.iam_seq
        due = now >= due_at
        if due:
            due_at = now + interval
        try:
            if due or seq != retried_at or await work.lacks_refused_files():  # a policy may have changed
                await work.retry_refused()
                retried_at = seq
            for path in await asyncio.to_thread(files.full, services.clock(), all=due):
                await work.deliver(path)
            failed = False
        except OUTAGES as error:
            if not failed:
                log.warning("cannot write access logs to their buckets, will retry: %s", error)
            failed = True
            report_crash(
                services, "access-log", error, ran=time.monotonic() - now, delay=POLL_INTERVAL, per="node"
            )
        await asyncio.sleep(min(POLL_INTERVAL, interval))


class Delivery:
    """Delivers files. All methods raise :data:`OUTAGES`, and can then be called again."""

    def __init__(self, services: Services, refused: RefusedLogs) -> None:
        self._services = services
        self._refused = refused
        self._written = set[tuple[str, str]]()
        """Target and key of the objects that were written from files that still exist."""
        self._refusals: dict[str, tuple[str, str]] = {}
        """The owner of the lines that wait, and the reason, by target."""
        self._count = 0
        """Lines in the last file."""

    async def deliver(self, path: Path) -> None:
        """Write the lines of a full file into their buckets, and delete it. Refused lines are kept."""
        lines, described = await asyncio.to_thread(read, path)
        by_target: dict[str, list[Line]] = {}
        async for line in in_turns(lines):
            by_target.setdefault(line.target, []).append(line)
        for digest, own in by_target.items():
            if not await self._write(path.name, own, _target(**described[digest])):
                dropped = await asyncio.to_thread(self._refused.add, path.name, own, described[digest])
                if dropped:
                    reason = "refused lines have reached the size limit (half of bucket_logging.backlog)"
                    note_dropped(self._services, dropped, reason)
                    self._services.problems.record(LINES_DROPPED)
        await asyncio.to_thread(path.unlink)
        self._written.clear()
        self._count = len(lines)
        await self._report()

    async def lacks_refused_files(self) -> bool:
        """Whether an operator has deleted the refused lines of a target."""
        if not self._refusals:
            return False
        oldest = [paths[0] for paths in self._refused.by_target().values()]
        return not await asyncio.to_thread(lambda: all(path.exists() for path in oldest))

    async def retry_refused(self) -> None:
        """Write the refused files of each target, until it refuses one."""
        waiting = self._refused.by_target()
        for paths in waiting.values():
            for path in paths:
                lines, described = await asyncio.to_thread(_read_if_present, path)
                if lines and not await self._write(
                    full_name(path), lines, _target(**described[lines[0].target])
                ):
                    break
                await asyncio.to_thread(self._refused.remove, path)
                self._written.clear()
        if waiting:
            await self._report()

    async def _write(self, name: str, lines: Iterable[Line], target: Target) -> bool:
        """Write the lines of one target from the full file ``name``. Returns ``False`` if they must wait."""
        delivered, _, unique = name.partition("-")
        objects: dict[tuple[str, str], list[str]] = {}
        async for line in in_turns(lines):
            # The digest separates the logs of two buckets with the same target and prefix.
            key = target.key(line.at, int(delivered), _unique(unique, line.target))
            objects.setdefault((line.target, key), []).append(f"{line.text}\n")
        for (digest, key), texts in objects.items():
            if (digest, key) in self._written:
                continue
            try:
                await target.put(self._services, key, "".join(texts).encode())
            except MetadataDamaged as error:
                self._note_refusal(
                    digest, target.owner, f"the access log of {target.source} is delayed: {error}"
                )
                return False
            except OUTAGES:
                raise
            except Exception as error:
                if isinstance(error, S3Error) and error.code == "AccessDenied":
                    text = f"the access log of {target.source} is delayed: {_reason(error)}"
                    self._note_refusal(digest, target.owner, text)
                    return False
                reason = f"bucket {target.bucket} does not accept them: {_reason(error)}"
                note_dropped(self._services, len(texts), reason)
                if await self._services.metadata.bucket(target.source):  # a deleted bucket needs no log
                    self._services.problems.record(LINES_DROPPED)
            self._written.add((digest, key))
        return True

    def _note_refusal(self, digest: str, owner: str, text: str) -> None:
        if self._refusals.get(digest) != (owner, text):
            log.warning("%s", text)
        self._refusals[digest] = owner, text

    async def _report(self) -> None:
        waiting = self._refused.by_target()
        self._refusals = {digest: case for digest, case in self._refusals.items() if digest in waiting}
        await show_refused_logs(self._services, self._refusals.values())
        _, text = next(
            iter(self._refusals.values()), ("", f"{counted(self._count, 'line')} in the last file")
        )
        others = len(self._refusals) - 1
        self._services.report("access-log", f"{text} (and {others} other logs)" if others > 0 else text)


@lru_cache(maxsize=16)
def _unique(name: str, digest: str) -> str:
    return sha256(f"{name} {digest}".encode()).hexdigest()[:16].upper()


def _read_if_present(path: Path) -> tuple[list[Line], dict[str, Any]]:
    # An operator can delete the files of refused lines.
    return read(path) if path.exists() else ([], {})


def _reason(error: Exception) -> str:
    if isinstance(error, Refused):
        return error.detail or error.reason.value
    if isinstance(error, S3Error):
        return str(getattr(error, "__notes__", [error.message])[0])
    return repr(error)


def _target(*, bucket: str, owner: str, region: str, document: str) -> Target:
    """The target that :class:`~bleepstore_features.access_log.collector.Collector` has described."""
    enabled = xml.read(BucketLoggingStatus, document.encode()).logging_enabled
    assert enabled is not None
    return Target(bucket, owner, region, enabled)
