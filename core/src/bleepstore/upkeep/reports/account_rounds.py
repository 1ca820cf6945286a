"""Lets the accounts take turns in a round of scheduled reports."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.shares import ACCOUNT
from bleepstore.upkeep.store_listing import all_buckets


async def for_each_bucket(
    services: Services, document: str, work: Callable[[BucketRecord], Awaitable[int]]
) -> int:
    """Call ``work`` for each bucket that has a document, and return the sum of the results.

    Each account has a task of its own, so ``work`` can use :class:`bleepstore.shares.Slots`. An error ends
    only the task of its account, and is raised at the end.
    """
    by_owner: dict[str, list[BucketRecord]] = {}
    async for bucket in all_buckets(services):
        if document in bucket.documents:
            by_owner.setdefault(bucket.owner, []).append(bucket)

    async def run(buckets: Sequence[BucketRecord]) -> int:
        ACCOUNT.set(buckets[0].owner)
        return sum([await work(bucket) for bucket in buckets])

    total = 0
    for result in await asyncio.gather(*map(run, by_owner.values()), return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
        total += result
    return total
