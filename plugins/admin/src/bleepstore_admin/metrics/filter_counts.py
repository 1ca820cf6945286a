"""Counts requests separately for each metrics configuration of a bucket.

Requests to other buckets cost one comparison. The others are collected, and counted once a second in memory
that the processes of a server share.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/metrics-configurations.html
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from operator import itemgetter
from typing import TYPE_CHECKING

from bleepstore.access import account_number
from bleepstore.exchange import EndedReply, Services
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataUnavailable
from bleepstore.shares import even_part
from bleepstore.turns import in_turns, next_turn
from bleepstore.xml.configuration_set import METRICS

if TYPE_CHECKING:
    from bleepstore_admin.metrics.bucket_filters import Filters

MAX_FILTERS = 1000
"""Maximum number of counted configurations in all buckets. Each account keeps the configurations that had the
most recent requests."""
INTERVAL = 1.0
"""Seconds between two counts."""
RECEIVED, SENT, STATUSES = range(3)
"""Positions in a row: bytes received and sent, then requests by the first digit of the status."""
FIELDS = STATUSES + 6

Counts = Mapping[tuple[str, str], Sequence[int]]
"""The numbers by the name of the bucket and the id of the configuration."""
_Key = tuple[str, str, str]
"""The number of the bucket's account, the name of the bucket and the id of the configuration."""

log = logging.getLogger("bleepstore.monitoring")


class FilterCounts:
    """A reply observer. Create one for each server in a process."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._area = SharedMemory.of(services).area("filters", 512 * 1024)
        self._waiting: list[tuple[BucketRecord, str | None, str, int, int, int]] = []
        self._filters: dict[int, tuple[int | None, Filters]] = {}
        """The filters of each bucket, with the ``iam_seq`` at which its configurations were read."""
        self._task: asyncio.Task[None] | None = None

    def __call__(self, reply: EndedReply) -> None:
        x = reply.exchange
        bucket = x.bucket
        if bucket is None or METRICS not in bucket.documents:
            return
        stored = None if x.object is None else x.object.tags
        tags = x.headers.get("x-amz-tagging", "") if stored is None else stored.decode()
        self._waiting.append((bucket, x.key, tags, reply.status // 100, reply.received, reply.sent))
        if self._task is None:
            self._task = asyncio.create_task(self._count_soon(), name="metrics of buckets")

    async def _count_soon(self) -> None:
        try:
            while self._waiting:  # also those that end during a count
                await asyncio.sleep(INTERVAL)
                await self.flush()
        except Exception:
            log.exception("requests were not counted for the metrics of their buckets")
        finally:
            self._task = None

    async def flush(self) -> None:
        """Count the collected requests now."""
        waiting, self._waiting = self._waiting, []
        sums: dict[_Key, list[int]] = {}
        buckets = {bucket.id: bucket for bucket, *_ in waiting}
        filters = {id: await self.filters(bucket) for id, bucket in buckets.items()}
        owners = {id: account_number(bucket.owner) for id, bucket in buckets.items()}
        async for bucket, key, tags, hundreds, received, sent in in_turns(waiting):
            owner = owners[bucket.id]
            for id in filters[bucket.id].matching(key, tags):
                numbers = sums.setdefault((owner, bucket.name, id), [0] * FIELDS)
                numbers[RECEIVED] += received
                numbers[SENT] += sent
                numbers[STATUSES + hundreds] += 1
            if len(sums) > MAX_FILTERS:  # adding takes no turns
                self._add(sums)
                sums = {}
        if sums:
            self._add(sums)

    async def filters(self, bucket: BucketRecord) -> Filters:
        """The filters of a bucket. There are none while its metadata is not available."""
        from bleepstore_admin.metrics.bucket_filters import Filters, read_filters

        metadata = self._services.metadata
        seq = metadata.iam_seq
        known = self._filters.get(bucket.id)
        if known is not None and seq is not None and known[0] == seq:
            return known[1]
        try:
            document = await metadata.bucket_document(bucket.id, METRICS)
        except (MetadataBusy, MetadataUnavailable):
            return Filters({})
        await next_turn()
        is_same = known is not None and known[1].digest == hash(document)
        filters = known[1] if known is not None and is_same else await read_filters(document)
        if len(self._filters) >= MAX_FILTERS:
            self._filters.clear()
        self._filters[bucket.id] = seq, filters
        return filters

    async def totals(self, buckets: Iterable[BucketRecord]) -> Counts:
        """The counts of all processes since the start of the server, for the present configurations."""
        await self.flush()
        counted = self._read()
        keys: dict[str, list[_Key]] = {}
        for bucket in buckets:
            owner = account_number(bucket.owner)
            if METRICS in bucket.documents and len(own := keys.setdefault(owner, [])) < MAX_FILTERS:
                own += [(owner, bucket.name, id) for id in (await self.filters(bucket)).ids]
        shown = even_part(chain.from_iterable(keys.values()), itemgetter(0), MAX_FILTERS)
        return {key[1:]: counted.get(key, [0] * FIELDS) for key in shown}

    def _read(self) -> dict[_Key, Sequence[int]]:
        return {(owner, bucket, id): numbers for owner, bucket, id, numbers in self._area.read(())}

    def _add(self, sums: Mapping[_Key, Sequence[int]]) -> None:
        with self._area.locked():
            totals = self._read()
            for key, numbers in sums.items():
                before = totals.pop(key, [0] * FIELDS)  # so that the last rows have the last requests
                totals[key] = [old + new for old, new in zip(before, numbers, strict=True)]
            kept = even_part(reversed(totals), itemgetter(0), MAX_FILTERS)
            self._area.write([(*key, totals[key]) for key in reversed(kept)])

    def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
