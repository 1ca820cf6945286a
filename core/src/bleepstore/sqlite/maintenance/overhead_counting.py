"""Counts the overhead of large buckets in the background, after a quota was set.

A command that read millions of rows would delay all writes. So after ``SetQuota`` the writer only counts
changes. A long read then gets the current overhead of the bucket and the sum of the changes, both from one
state. Their difference is the overhead at the time of ``SetQuota``, and can be recorded at any time.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Any

from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataUnavailable
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.scan import Scan

INTERVAL = 1.0
"""Seconds between two searches for such buckets."""

log = logging.getLogger("bleepstore.sqlite")


async def count_overhead(reader: Reader, scan: Scan, apply: Callable[..., Awaitable[Any]]) -> None:
    """Count the overhead of buckets until the task is cancelled. ``apply`` runs a command."""
    while True:
        await asyncio.sleep(INTERVAL)
        try:
            while (bucket := reader.uncounted_bucket()) is not None:
                for command in await scan.missing_overhead(*bucket):
                    await apply(command)
        except (MetadataBusy, MetadataFull, MetadataUnavailable) as error:
            log.debug("cannot count a bucket's overhead, will retry: %s", error)
