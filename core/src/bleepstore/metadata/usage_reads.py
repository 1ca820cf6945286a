"""A part of the contract of :class:`~bleepstore.metadata.MetadataEngine`."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.metadata.records import (
    BucketRecord,
    Usage,
)


class UsageReads:
    """Reads usage and quotas."""

    async def usage(self, owner: str, bucket: int = 0) -> Usage:
        """Usage and quota of the bucket with that id, or without one of all buckets of ``owner`` together.

        Exact: updated in the same transaction as the objects. An engine without this method has no quotas.
        """
        return Usage(owner=owner, bucket=bucket)

    async def usages(self, buckets: Sequence[BucketRecord]) -> Sequence[Usage]:
        """The :meth:`usage` of each of these buckets."""
        return [await self.usage(bucket.owner, bucket.id) for bucket in buckets]

    async def quotas(self, bucket: BucketRecord) -> Sequence[Usage]:
        """The :meth:`usage` of the bucket and of its owner, each only if it has a quota."""
        both = [await self.usage(bucket.owner, one) for one in (bucket.id, 0)]
        return [used for used in both if used.limited]

    async def over_quota(self) -> Sequence[Usage]:
        """Buckets and accounts that exceed their quotas in bytes, with the actual overhead of each.

        It can be more than in :meth:`usage`, in a store whose quotas do not count overhead yet.
        """
        return ()

    async def is_counted(self, bucket: BucketRecord) -> bool:
        """Whether :meth:`usage` of a bucket equals a full count. Scans the bucket."""
        return True
