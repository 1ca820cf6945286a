"""Lets replication finish before a bucket is aged, because lifecycle rules skip queued versions."""

from __future__ import annotations

import asyncio
import logging
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.replication import WORKING, ReplicationReads

TIMEOUT = 10.0
POLL_INTERVAL = 0.02

log = logging.getLogger("bleepstore.replication")


async def wait_for_copies(services: Services, bucket: BucketRecord) -> None:
    """Wait for the copies of a bucket, except for failed versions and targets that do not work."""
    reads = services.metadata.replication
    deadline = monotonic() + TIMEOUT
    while reads is not None and await _is_copying(reads, bucket.id):
        if monotonic() > deadline:
            log.warning("aging bucket %s while its versions are still waiting for replication", bucket.name)
            return
        await asyncio.sleep(POLL_INTERVAL)


async def _is_copying(reads: ReplicationReads, bucket: int) -> bool:
    targets = await reads.targets(bucket)
    pending = {backlog.target for backlog in await reads.backlogs(bucket) if backlog.pending}
    working = [target for target in targets if target.state == WORKING]
    return any(target.walked is not None or target.target in pending for target in working)
