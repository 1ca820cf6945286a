"""Keeps listings of a served folder complete, because ``sync --delete`` believes them.

A listing waits some seconds for the rows that it needs, and then gets 503.
"""

from __future__ import annotations

import asyncio
import contextlib
from time import monotonic
from typing import cast

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.metadata import BucketRecord
from bleepstore.objects.gateway.folder_objects import FolderObjects
from bleepstore.objects.gateway.key_locks import KeyLocks

from bleepstore_upkeep.rescanning.bucket_scan import BucketScan
from bleepstore_upkeep.rescanning.scan_round import Round
from bleepstore_upkeep.rescanning.scan_state import POLL_INTERVAL, ScanState

LISTINGS = frozenset({"ListBuckets", "ListObjects", "ListObjectsV2", "ListObjectVersions"})
LISTING_TIMEOUT = 5.0
"""Seconds for which a listing waits for a scan."""
INCOMPLETE = "The first scan has not finished, so the listing would be incomplete. Try again later."


class ListingGuard:
    def __init__(self, services: Services, state: ScanState) -> None:
        self._services = services
        self._state = state
        self._waits_for_round = True
        self._turns = KeyLocks()
        self._complete: set[int] = set()
        """The ids of the new buckets that a listing in this process has scanned."""

    async def wrap(self, x: Exchange, handler: Handler) -> Reply:
        """An exchange wrapper. It runs after the authorization."""
        if x.operation.name in LISTINGS:
            await self.require_complete(x.bucket)
        return await handler(x)

    async def require_complete(self, bucket: BucketRecord | None) -> None:
        """Wait until a bucket, or the list of buckets, can be listed. Raises S3Error, StorageFault."""
        if self._waits_for_round:
            await self._wait_for_round(only_buckets=bucket is None)
        if bucket is None:
            return
        scanned = self._state.scanned
        hidden = cast("FolderObjects", self._services.objects).hidden
        is_alive = self._services.metadata.is_alive
        if hidden.buckets is None and scanned.hiding is not None and await is_alive(scanned.holder):
            hidden.buckets = frozenset(scanned.hiding)  # no such row is created while the server runs
        cause = scanned.closed.get("") or scanned.closed.get(bucket.name)  # "" stands for all buckets
        if cause:
            raise S3Error("ServiceUnavailable", cause)
        if scanned.is_new(bucket) and bucket.id not in self._complete:
            await self._scan(bucket)

    async def _wait_for_round(self, *, only_buckets: bool) -> None:
        """Wait until a round has scanned the folder.

        After a restart, the rows of the last run are used if the round takes too long.
        """
        deadline = monotonic() + LISTING_TIMEOUT
        is_alive = self._services.metadata.is_alive
        while monotonic() < deadline:
            scanned = self._state.scanned
            if only_buckets and scanned.has_buckets and not scanned.holder:
                return  # the console needs the buckets to sign in and to show the progress
            if scanned.holder and await is_alive(scanned.holder):
                break
            await asyncio.sleep(POLL_INTERVAL)
        if not self._state.scanned.holder:
            raise S3Error("ServiceUnavailable", INCOMPLETE)
        self._waits_for_round = False

    async def _scan(self, bucket: BucketRecord) -> None:
        """Scan a new bucket now: the next round may be minutes away, and most new buckets are empty."""
        scan = BucketScan(self._services, bucket, Round(), is_first=True)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LISTING_TIMEOUT), self._turns.hold(bucket.id):
                if bucket.id in self._complete or await scan.run():
                    newest = self._state.scanned.newest
                    self._complete = {bucket.id, *(other for other in self._complete if other > newest)}
                    return
        if self._state.scanned.is_new(bucket):
            raise S3Error("ServiceUnavailable", INCOMPLETE)
