"""Finds the snapshots and forks that ``bleepstore rekey`` must rewrite.

A running copy gets each row as it was when the copy began, so it can get an old key after its source was
rewritten. ``rekey`` therefore finishes a copy before it reads it, and then looks for copies that began since.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataEngine, Reason, Refused
from bleepstore.metadata.bucket_copies import COPY_OF, HIDDEN, CopyRows
from bleepstore.metadata.hidden_buckets import hidden_buckets
from bleepstore.upkeep.store_listing import all_buckets

ROWS = 100
"""Rows of one command. The writes of clients wait for it."""
MAX_ATTEMPTS = 4


async def encrypting_bucket(metadata: MetadataEngine, bucket: BucketRecord) -> BucketRecord:
    """The bucket whose default encryption applies to ``bucket``: for a snapshot, its source."""
    source, _, snapshot = bucket.name.partition(HIDDEN)
    return (await metadata.bucket(source) if snapshot else None) or bucket


class RekeyedCopies:
    """The methods raise the errors of the metadata engine."""

    def __init__(self, services: Services, names: Collection[str], *, dry_run: bool) -> None:
        # ``names`` has the selected buckets, or is empty for all. A bucket includes its snapshots.
        self._services = services
        self._names = names
        self._dry_run = dry_run
        self._reads = services.metadata.copy_reads

    async def ids(self, *, with_forks_of_selected: bool = False) -> list[int]:
        """The selected snapshots and forks, the oldest first."""
        if self._reads is None:
            return []
        await self._services.metadata.current()
        selected = set()
        # A finished fork moves from the first listing to the second.
        for listing in (hidden_buckets(self._services.metadata), all_buckets(self._services)):
            async for bucket in listing:
                if COPY_OF not in bucket.documents:
                    continue
                names = {bucket.name.partition(HIDDEN)[0]}
                if with_forks_of_selected and (copy := await self._reads.copy(bucket.id)):
                    names.add(copy.origin.source)
                if not self._names or not names.isdisjoint(self._names):
                    selected.add(bucket.id)
        return sorted(selected)

    async def finished(self, target: int) -> BucketRecord | None:
        """Finish a copy, except in a dry run, and return its bucket. ``None``: it was removed."""
        assert self._reads is not None
        copy = await self._reads.copy(target)
        if copy is not None and copy.state == "copying" and not self._dry_run:
            try:
                while not await self._copy_page(target):
                    pass
            except Refused as refused:
                if refused.reason is not Reason.NO_SUCH_BUCKET:
                    raise
                return None
            copy = await self._reads.copy(target)
        return None if copy is None or copy.state == "dropped" else copy.bucket

    async def _copy_page(self, target: int) -> bool:
        """Try again if a busy server refuses a command that arrives late."""

        async def apply() -> bool:
            command = CopyRows(**self._services.stamp(), target=target, rows=ROWS)
            return bool(await self._services.metadata.apply(command))

        for _ in range(MAX_ATTEMPTS - 1):
            with suppress(MetadataBusy):
                return await apply()
        return await apply()
