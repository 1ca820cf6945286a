"""Lists hidden buckets, and adds up the usage of snapshots.

The usage of an account includes its snapshots, but that of a bucket does not.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass

from bleepstore.metadata.bucket_copies import HIDDEN
from bleepstore.metadata.engine import MetadataEngine
from bleepstore.metadata.records import BucketRecord

PAGE = 1000


@dataclass
class SnapshotUsage:
    """The field names are those of the admin API and of the metrics."""

    snapshots: int = 0
    snapshot_objects: int = 0
    snapshot_bytes: int = 0
    """Each snapshot counts in full, although it shares its data."""


async def hidden_buckets(metadata: MetadataEngine, *, after: str = "") -> AsyncIterator[BucketRecord]:
    """Yield the snapshots and the unfinished forks in the order of their names. Dropped ones are omitted."""
    while (reads := metadata.copy_reads) is not None:
        page = await reads.hidden_buckets(after=after, limit=PAGE)
        for bucket in page.entries:
            assert isinstance(bucket, BucketRecord)
            after = bucket.name
            if not bucket.name.startswith(HIDDEN):
                yield bucket
        if not page.truncated:
            return


async def snapshots_by_bucket(
    metadata: MetadataEngine, buckets: Sequence[BucketRecord]
) -> defaultdict[str, SnapshotUsage]:
    """The usage by the name of the source. It may also have other buckets than these."""
    if not buckets:
        return defaultdict(SnapshotUsage)
    first = min(bucket.name for bucket in buckets)
    end = max(f"{bucket.name}A" for bucket in buckets)
    snapshots = []
    async for bucket in hidden_buckets(metadata, after=first):
        if bucket.name >= end:  # ``A`` is the character after ``@``
            break
        snapshots.append((bucket.name.partition(HIDDEN)[0], bucket))
    return await _totals(metadata, snapshots)


async def snapshots_by_owner(metadata: MetadataEngine) -> defaultdict[str, SnapshotUsage]:
    """The usage by the id of the account."""
    return await _totals(metadata, [(bucket.owner, bucket) async for bucket in hidden_buckets(metadata)])


async def _totals(
    metadata: MetadataEngine, hidden: Sequence[tuple[str, BucketRecord]]
) -> defaultdict[str, SnapshotUsage]:
    totals = defaultdict[str, SnapshotUsage](SnapshotUsage)
    snapshots = [(group, bucket) for group, bucket in hidden if not bucket.name.endswith(HIDDEN)]
    usages = await metadata.usages([bucket for _, bucket in snapshots]) if snapshots else ()
    for (group, _), used in zip(snapshots, usages, strict=True):
        total = totals[group]
        total.snapshots += 1
        total.snapshot_objects += used.objects
        total.snapshot_bytes += used.bytes
    return totals
