"""Makes sure that a gateway writes only to a place whose store marker names it."""

from __future__ import annotations

import asyncio
import contextlib
from time import monotonic

from bleepstore.metadata import BucketRecord, MetadataEngine, ObjectEntry, ObjectRecord
from bleepstore.storage import BackendFailed, StorageFault, StoreMismatch, Unavailable, Unsupported
from bleepstore.storage.cloud_backend import CloudBackend
from bleepstore.storage.native import NativeBackend
from bleepstore.storage.watched import WatchedBackend
from bleepstore.turns import shielded

MARKER_INTERVAL = 60.0
"""Seconds for which writes rely on the last read of the marker."""
BACKUPS = "backups"
"""The store id in the marker of a backup target."""
SAMPLE_SIZE = 100
MIN_CLAIM_SHARE = 0.25
"""The program that deleted a marker may have deleted many objects, but a few can be alike by chance."""
PAGE = 1000


class MarkerLost(StoreMismatch, Unavailable):
    """A write was refused, because the marker is missing or another store has claimed it."""


class MarkerWatch:
    """Reads the marker only for writes, because clouds charge for requests."""

    def __init__(self, metadata: MetadataEngine, storage: NativeBackend) -> None:
        self._metadata = metadata
        self._storage = storage
        self._is_needed = not isinstance(storage, WatchedBackend)  # a folder has a lock
        self._confirmed_at = monotonic()  # the start reads it
        self._read: asyncio.Task[None] | None = None

    async def confirm(self) -> None:
        """Check that the store may write. Raises MarkerLost, Unavailable."""
        if not self._is_needed:
            return
        is_recent = monotonic() - self._confirmed_at < MARKER_INTERVAL
        if is_recent and not self._is_known_lost():
            return
        # Concurrent writes share one read, and none of them may cancel it.
        if self._read is None or self._read.done():
            self._read = asyncio.create_task(self._read_marker(), name="marker")
        await shielded(self._read)

    def _is_known_lost(self) -> bool:
        """Whether another reader of the marker, such as a health check, has found it changed."""
        storage = self._storage
        return isinstance(storage, CloudBackend) and storage.marker.get("store") != self._metadata.store_id

    async def _read_marker(self) -> None:
        try:
            await self._storage.check()
        except StoreMismatch as fault:
            raise MarkerLost(f"{fault}; see `bleepstore import --claim`") from fault
        except Unavailable:
            raise
        except StorageFault:
            # A full service, for example, must still accept deletes.
            if self._is_known_lost():
                raise
        self._confirmed_at = monotonic()


async def start_with_claim(metadata: MetadataEngine, storage: NativeBackend, *, is_forced: bool) -> None:
    """Write the marker for this store, and start the backend.

    Raises StoreMismatch for a backup target, and for a place without the objects of the store.
    """
    store_id = metadata.store_id
    try:
        owner = await storage.read_owner()
    except Unsupported:
        # Such a backend cannot hold backups. Only its start connects it, and tells whose marker it has.
        owner = ""
        if not metadata.fresh:
            with contextlib.suppress(StoreMismatch):
                await storage.start(store_id, fresh=False)
                return
    if owner != store_id:
        await _check_claim(metadata, storage, owner, is_forced=is_forced)
        await storage.claim(store_id)
    await storage.start(store_id, fresh=True)  # this creates a missing marker


async def _check_claim(
    metadata: MetadataEngine, storage: NativeBackend, owner: str | None, *, is_forced: bool
) -> None:
    place = getattr(storage, "place", "the cloud")
    is_unmarked_backup_target = owner is None and await _has_backups(metadata, storage)
    if owner == BACKUPS or is_unmarked_backup_target:
        raise StoreMismatch(f"{place}: is a backup target, which cannot be claimed: check the prefix")

    sample = await sample_rows(metadata)
    if is_forced or not sample:
        return
    share = await matching_share(storage, sample)
    if share < MIN_CLAIM_SHARE:
        raise StoreMismatch(
            f"{place}: has {share:.0%} of a sample of this store's objects: check the bucket and the prefix. "
            "If the others were really deleted or replaced, add --overwrite"
        )


async def _has_backups(metadata: MetadataEngine, storage: NativeBackend) -> bool:
    """A copy of a backup target can lack the marker, but it has the file ``owner/store``."""
    if await metadata.bucket("owner") is not None:
        return False
    return await storage.stat("owner/store") is not None


async def sample_rows(metadata: MetadataEngine) -> list[ObjectRecord]:
    """Rows that are spread over the buckets, and over the first keys of each."""
    candidates = []
    buckets = await metadata.all_buckets(after="", limit=PAGE)
    for bucket in buckets.entries:
        assert isinstance(bucket, BucketRecord)
        page = await metadata.list_objects(bucket.id, prefix="", delimiter="", after="", limit=PAGE)
        entries = [entry for entry in page.entries if isinstance(entry, ObjectEntry)]
        candidates += [(bucket.name, entry) for entry in entries[:: _step(len(entries))]]

    # All empty objects are alike, so they prove little.
    candidates = [(name, entry) for name, entry in candidates if entry.size] or candidates
    rows = []
    for name, entry in candidates[:: _step(len(candidates))]:
        _, row = await metadata.object(name, entry.key)
        if row is not None:
            rows.append(row)
    return rows


def _step(count: int) -> int:
    return count // SAMPLE_SIZE + 1


async def matching_share(storage: NativeBackend, rows: list[ObjectRecord]) -> float:
    """The fraction of the rows whose objects the cloud has. It is 0 without rows."""
    matches = 0
    faults = []
    for row in rows:
        try:
            upstream = None if row.blob is None else await storage.stat(row.blob)
        except (BackendFailed, Unsupported) as fault:
            faults.append(fault)
            continue
        if upstream is None or upstream.size != row.size:
            continue
        if upstream.token == row.token or upstream.etag == row.etag:
            matches += 1
    if faults and not matches:
        raise faults[0]  # it may concern all objects
    return matches / max(len(rows), 1)
