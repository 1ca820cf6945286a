"""Limits the folders that uploads create in a bucket with a quota. An empty key can have 510 of them.

The metadata knows no folders. So scans count them, and each process adds those that it has created since.
"""

from __future__ import annotations

import contextlib
import math
from collections import Counter
from collections.abc import AsyncIterator, Mapping
from time import monotonic

from bleepstore.interprocess.shared_memory import PAGE, Area, SharedMemory
from bleepstore.metadata import BucketRecord, MetadataEngine, Reason, Refused, Usage

FOLDER_SIZE = 4096
"""Bytes. A folder takes one block of most file systems."""
FOLDERS_PER_OBJECT = 10


class FolderQuota:
    def __init__(self, metadata: MetadataEngine, memory: SharedMemory) -> None:
        self._metadata = metadata
        self._area: Area = memory.area("folder counts", 16 * PAGE)
        self._created: dict[tuple[int, int], float] = {}
        """The time at which the write of each new folder ended, by bucket and hash of the path."""

    def record(self, folders: Mapping[int, int], began: float) -> None:
        """Publish the counts of a round by bucket. ``began``: by the monotonic clock."""
        self._area.write([began, [entry for entry in folders.items() if entry[1]]])

    @contextlib.asynccontextmanager
    async def creating(self, bucket: BucketRecord, key: str) -> AsyncIterator[None]:
        """Surrounds the write of a key. Raises Refused QUOTA_EXCEEDED if its folders exceed a quota."""
        quotas = await self._metadata.quotas(bucket) if "/" in key else ()
        paths = await self._new_folders(bucket, key) if quotas else []
        if paths:
            began, counted = self._area.read((0, ()))
            # The last scan has counted the folders that were created before it began.
            self._created = {path: ended for path, ended in self._created.items() if ended >= began}
            uncounted = {*self._created, *paths}
            folders = Counter(dict(counted)) + Counter(bucket_id for bucket_id, _ in uncounted)
            for used in quotas:  # all buckets of a folder have one owner
                _check(used, folders[used.bucket] if used.bucket else folders.total())
        self._created.update(dict.fromkeys(paths, math.inf))
        try:
            yield
        finally:
            self._created.update(dict.fromkeys(paths, monotonic()))

    async def _new_folders(self, bucket: BucketRecord, key: str) -> list[tuple[int, int]]:
        """The folders of a key in which there is no row yet."""
        prefixes = [key[: at + 1] for at, letter in enumerate(key) if letter == "/"]

        # A binary search: if a folder has a row, so have all its parents.
        low = 0
        high = len(prefixes)
        while low < high:
            middle = (low + high) // 2
            page = await self._metadata.list_objects(
                bucket.id, prefix=prefixes[middle], delimiter="", after="", limit=1
            )
            if page.entries:
                low = middle + 1
            else:
                high = middle
        return [(bucket.id, hash(prefix)) for prefix in prefixes[low:]]


def _check(used: Usage, folders: int) -> None:
    holder = "The bucket" if used.bucket else "The bucket's owner"
    size = folders * FOLDER_SIZE
    if used.max_bytes is not None and used.counted_bytes + size > used.max_bytes:
        text = f"{used.max_bytes} bytes and has {used.counted_bytes}; {folders} folders need {size} more"
        raise Refused(Reason.QUOTA_EXCEEDED, f"{holder} may store {text}.")
    if used.max_objects is None:
        return
    allowed = used.max_objects * FOLDERS_PER_OBJECT
    if folders > allowed:
        raise Refused(
            Reason.QUOTA_EXCEEDED, f"{holder} may have {allowed} folders, and would have {folders}."
        )
