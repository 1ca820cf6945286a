"""A part of the contract of :class:`~bleepstore.metadata.MetadataEngine`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from bleepstore.metadata.bucket_copies import CopyReads
from bleepstore.metadata.errors import MetadataUnavailable
from bleepstore.metadata.records import (
    AgedVersion,
    ChangedKeys,
    DeleteMarker,
    Lock,
    ObjectEntry,
    ObjectRecord,
    PastListing,
    VersionEntry,
)


class VersionReads:
    """Reads the versions of a bucket, for lifecycle rules, reports, undo and snapshots."""

    @property
    def copy_reads(self) -> CopyReads | None:
        """The reads of snapshots and forks. Without them, both are refused with 501."""
        return None

    async def lock(self, version: ObjectRecord) -> Lock | None:
        """The object lock of a version; ``None`` if it never had one. A point read."""
        return None

    async def delete_marker(self, bucket: int, key: str, version: str | None = None) -> DeleteMarker | None:
        """The version with that id, or without one the latest version, if it is a delete marker."""
        return None

    async def aged_versions(
        self, bucket: int, *, prefix: str, after: tuple[str, int], limit: int
    ) -> Sequence[AgedVersion]:
        """Versions and delete markers by key, the newest of a key first.

        ``after``: key and seq of the last entry of the previous page. An engine without this method supports
        no lifecycle rules.
        """
        raise MetadataUnavailable("this metadata engine cannot list the ages of versions")

    async def copy_versions(self, bucket: int, file: Path, *, prefix: str = "", older: bool = False) -> bool:
        """Copy the current objects of a bucket to a new SQLite file, all from the same state of the bucket.

        ``older``: copy also older versions and delete markers. The file gets the table of
        :mod:`bleepstore.metadata.version_copy`, whose rows are ordered by key, the newest of a key first.
        Returns ``False`` without any effect if the engine cannot do this. The caller then reads pages,
        between which other requests may change the bucket. Raises MetadataUnavailable.
        """
        return False

    async def objects_at(
        self, bucket: int, time: int, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> PastListing:
        """The objects and common prefixes that a bucket with versioning had at a time, after ``after``.

        ``time``: milliseconds since 1970. Versions that were deleted permanently since then are missing.
        """
        raise MetadataUnavailable("this metadata engine cannot list the objects of an earlier time")

    async def changed_keys(self, bucket: int, time: int, *, prefix: str, after: str) -> ChangedKeys:
        """Keys whose object is not the same as at a time, after ``after``. The engine chooses the page size.

        The bucket has versioning. Keys that have no version any more are missing.
        """
        raise MetadataUnavailable("this metadata engine cannot compare a bucket with an earlier time")


def only_version(entry: ObjectEntry) -> VersionEntry:
    """The version of an object in an engine without versioning."""
    return VersionEntry(
        key=entry.key,
        seq=0,
        version=entry.version,
        is_latest=True,
        marker=False,
        size=entry.size,
        etag=entry.etag,
        modified=entry.modified,
        owner=entry.owner,
        storage_class=entry.storage_class,
        checksum_algorithm=entry.checksum_algorithm,
        checksum_type=entry.checksum_type,
    )
