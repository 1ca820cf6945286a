"""Turns the empty folders that appear shortly after the start into buckets.

Setups run ``minio server /data & sleep 2; mkdir /data/BUCKET``, or create the folder in another container.
The task polls, because shared folders of Docker Desktop and NFS send no notifications.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataFull, Reason, Refused
from bleepstore.metadata.commands import CreateBucket
from bleepstore.settings import ANY_REGION

from bleepstore_minio_compat.start.bucket_folders import BucketFolders, log

DURATION = 120.0
"""Seconds."""
POLL_INTERVAL = 0.1
"""Seconds. The next command of a setup can be an upload."""


async def watch(directory: str, services: Services) -> None:
    end = monotonic() + DURATION
    folders = await asyncio.to_thread(BucketFolders, Path(directory), is_running=True)
    names = folders.buckets
    while True:
        try:
            for name in names:
                await _create(services, name)
        except MetadataFull:
            log.warning("the disk is full: new folders do not become buckets; free up space and restart")
            return
        await asyncio.to_thread(folders.record)
        if monotonic() > end:
            return
        await asyncio.sleep(POLL_INTERVAL)
        names = await asyncio.to_thread(folders.new_buckets)


async def _create(services: Services, name: str) -> None:
    region = services.settings.server.region
    owner = services.accounts.first.id
    region = "us-east-1" if region == ANY_REGION else region
    try:
        await services.metadata.apply(CreateBucket(**services.stamp(), name=name, owner=owner, region=region))
    except Refused as refused:
        if refused.reason is not Reason.BUCKET_EXISTS:
            raise
    else:
        log.info("created a bucket for the empty folder %s", name)
