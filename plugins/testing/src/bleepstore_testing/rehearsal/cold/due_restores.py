"""Stores the events of restores that finish or expire."""

from __future__ import annotations

import asyncio

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.restore_commands import SettleRestores
from bleepstore.upkeep.due_work import exclusive

POLL_INTERVAL = 1.0


async def run(services: Services) -> None:
    """The background task, for restores whose time comes by the real clock."""
    reads = services.metadata.rehearsal_reads
    assert reads is not None
    while True:
        for bucket in await reads.buckets_with_due_restores(services.clock()):
            async with exclusive(services, bucket):
                await services.metadata.apply(SettleRestores(**services.stamp(), bucket=bucket))
        await asyncio.sleep(POLL_INTERVAL)


async def settle_aged(services: Services, bucket: BucketRecord, milliseconds: int) -> dict[str, int]:
    """The due work of AgeBucket."""
    return dict(await services.metadata.apply(SettleRestores(**services.stamp(), bucket=bucket.id)))
