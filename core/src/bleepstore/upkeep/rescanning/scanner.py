"""The background task that scans a watched backend in rounds. ``specs/folders.md`` has the rules."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection, Sequence
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.pacer import Pacer
from bleepstore.problems import Problem
from bleepstore.storage import NotMounted, StorageFault
from bleepstore.storage.watched import Skipped, WatchedBackend
from bleepstore.upkeep.missing_buckets import find_bucket
from bleepstore.upkeep.rescanning import scan_problems
from bleepstore.upkeep.rescanning.bucket_scan import BucketScan
from bleepstore.upkeep.rescanning.findings import NO_BUCKET_NAME
from bleepstore.upkeep.rescanning.scan_round import Round
from bleepstore.upkeep.rescanning.scan_state import ScanState
from bleepstore.upkeep.rescanning.upstream_listing import gateway_of
from bleepstore.upkeep.store_listing import all_buckets

PROGRESS_INTERVAL = 3.0
"""Seconds between two lines about a first scan."""
CHECK_TIMEOUT = 2.0
"""Seconds for which the check for problems waits for the first scan, so that a short one is no problem."""
CREATION_DELAY = 0.25
"""Seconds that a client gets to commit the bucket whose folder it has just created."""
NOT_MOUNTED = "The folder of this bucket is not mounted."
UNREADABLE = "The server cannot read the folder of this bucket."

log = logging.getLogger("bleepstore.scan")


class Scanner:
    def __init__(self, services: Services, state: ScanState) -> None:
        gateway = gateway_of(services)
        assert gateway is not None
        assert isinstance(gateway.storage, WatchedBackend)
        self._services, self._engines, self._storage = services, gateway.engines, gateway.storage
        self.state = state
        self._current, self._ended = Round(), Round()

    async def run(self, _: Services) -> None:
        while True:
            pause = await self.scan()
            await asyncio.sleep(pause)

    async def scan(self) -> float:
        """Run one round, and return the seconds until the next one. Raises the errors of the engine."""
        request_time = Pacer.of(self._services).request_time
        requests_before, is_first = request_time[0], not self.state.scanned.holder
        self._current = current = Round(self._ended)
        progress = asyncio.create_task(self._show_progress(), name="scan-progress")
        try:
            closed = await self._scan_buckets()
        finally:
            progress.cancel()
        pause = current.pause(had_requests=request_time[0] != requests_before)
        examples = scan_problems.cases(current, "unusable")
        for case in examples:
            if case not in self.state.scanned.examples:
                log.info("not served: %s", case)
        self._ended = current
        await self.state.update(
            holder="" if is_first and "" in closed else self._services.metadata.holder,
            closed=closed,
            unserved=current.counts["unusable"],
            examples=examples,
        )
        summary = f"{current.files:,} files in {monotonic() - current.began:.1f} s"
        if is_first and "" not in closed:
            log.info("the first scan of %s has ended: %s", self._storage.place, summary)
        self._services.report("scan", f"{summary}, {current.adopted:,} changed; next round in {pause:.0f} s")
        return pause

    async def _scan_buckets(self) -> dict[str, str]:
        """Returns the buckets that cannot be listed, as ``Scanned.closed``."""
        try:
            buckets = await self._buckets()
        except StorageFault as fault:
            return {"": self._skip("", fault)}
        closed, new = {}, set(self.state.scanned.new)
        # A new bucket comes last, so that its long first scan delays no other change of this round.
        for bucket in sorted(buckets, key=lambda bucket: bucket.name in new):
            is_new = bucket.name in new
            scan = BucketScan(self._services, self._engines, bucket, self._current, is_first=is_new)
            try:
                await scan.run()
            except StorageFault as fault:
                cause = self._skip(f"{bucket.name}/", fault)
                if is_new or cause == NOT_MOUNTED:
                    closed[bucket.name] = cause
                continue
            except Refused as refused:
                if refused.reason is not Reason.NO_SUCH_BUCKET:
                    raise
            if is_new and scan.is_complete:
                new.remove(bucket.name)
                if self.state.scanned.holder:
                    await self.state.update(new=sorted(new))
        await self.state.update(new=sorted(new))
        return closed

    async def _buckets(self) -> list[BucketRecord]:
        """All buckets, also those without a folder. It creates the missing ones, and records them as new."""
        folders = set()
        for entry in await self._storage.scan_buckets():
            if isinstance(entry, Skipped):
                self._current.skip(entry)
            elif is_bucket_name(entry):
                folders.add(entry)
            else:
                self._current.skip(Skipped("unusable", f"{entry}/", NO_BUCKET_NAME))
        buckets = [bucket async for bucket in all_buckets(self._services)]
        names, scanned = {bucket.name for bucket in buckets}, self.state.scanned
        missing = folders - names
        if missing and scanned.holder:
            await asyncio.sleep(CREATION_DELAY)
            missing = {name for name in missing if await self._services.metadata.bucket(name) is None}
        new = missing | (names.intersection(scanned.new) if scanned.holder else names)
        await self.state.update(new=sorted(new))
        with self._current.not_comparing():
            return buckets + await self._create(missing)

    async def _create(self, names: Collection[str]) -> list[BucketRecord]:
        """DeleteBucket removes the folder before the row. So look for the folder after the row was missed."""
        created = []
        for name in sorted(names):
            try:
                exists = await self._storage.has_bucket(name)
            except StorageFault as fault:
                self._skip(f"{name}/", fault)
                continue
            if exists and (bucket := await find_bucket(self._services, name, make=True)):
                created.append(bucket)
        return created

    def _skip(self, path: str, fault: StorageFault) -> str:
        """Record that a folder cannot be scanned. Returns the cause for clients, which has no path."""
        cause = str(fault).removeprefix(f"{path.removesuffix('/')}: ")
        self._current.skip(
            Skipped("unmounted" if isinstance(fault, NotMounted) else "unreadable", path, cause)
        )
        return NOT_MOUNTED if isinstance(fault, NotMounted) else UNREADABLE

    def _progress(self) -> str:
        return f"{self._current.files:,} files in {monotonic() - self._current.began:.0f} s"

    async def _show_progress(self) -> None:
        while True:
            await asyncio.sleep(PROGRESS_INTERVAL)
            self._services.report("scan", f"{self._progress()} so far")
            if not self.state.scanned.holder:
                log.info("first scan of %s: %s so far", self._storage.place, self._progress())
            elif self._current.adopted:
                log.info("scan of %s: %s so far", self._storage.place, self._progress())

    async def problems(self, _: Services) -> Sequence[Problem]:
        has_ended = await self.state.has_ended(CHECK_TIMEOUT)
        problems = scan_problems.of_round(self._storage.place, self._ended)
        if not has_ended:
            problems.append(scan_problems.first_scan(self._storage.place, self._progress()))
        return problems
