"""Deletes expired points, and then the files that no point names. Only this module and ``remove`` delete."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.terminal import counted, format_bytes

from bleepstore_backend_local.backup.blobs import in_groups
from bleepstore_backend_local.backup.targets.files import TargetFiles, blob_file
from bleepstore_backend_local.backup.targets.points import Point, point_file
from bleepstore_backend_local.backup.targets.removal_marks import number_after
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables
from bleepstore_backend_local.backup.targets.upkeep.catalog import Listing
from bleepstore_backend_local.backup.targets.upkeep.known_files import KnownFiles


class Pruning:
    """It stops when another node or copy has made a point, which may name any file. Raises TargetFailed."""

    def __init__(self, files: TargetFiles, known: KnownFiles, listing: Listing) -> None:
        self._files = files
        self._known = known
        self._listing = listing
        self.points = self.files = self.bytes = 0
        """What was deleted."""

    def __str__(self) -> str:
        counts = ((self.points, "expired backup"), (self.files, "unused file"))
        deleted = " and ".join(counted(count, noun) for count, noun in counts if count)
        return deleted and f"Deleted {deleted} ({format_bytes(self.bytes)})."

    async def run(
        self, tables: BlobTables, expired: Sequence[Point], kept: Sequence[Point], before: int
    ) -> None:
        """``tables`` has the blobs that ``kept`` needs. Files of the time ``before`` and later stay."""
        listing = self._listing
        used = {point.base_file for point in kept}
        bases = [one for one in listing.bases.values() if one.name not in used and one.modified < before]
        self._known.forget([*(point.file for point in expired), *(base.name for base in bases)])
        for point in expired:
            if not await self._deleted([point.file], listing.points[point.number].size):
                return
            self.points += 1
        for base in bases:
            if not await self._deleted([base.name], base.size):
                return
            self.files += 1
        tables.run("DELETE FROM chosen")
        tables.run(
            "INSERT INTO chosen SELECT name FROM listed WHERE modified < ? AND name NOT IN needed", before
        )
        tables.run("DELETE FROM sent WHERE name IN chosen")  # first, so that a kill leaves it correct
        for names in tables.chosen():
            query = "SELECT sum(size) FROM chosen JOIN listed USING (name) WHERE name BETWEEN ? AND ?"
            size = tables.value(query, names[0], names[-1])
            if not await self._deleted([blob_file(name.hex()) for name in names], size):
                return
            self.files += len(names)

    async def _deleted(self, names: Sequence[str], size: int) -> bool:
        newest = max(self._listing.points)
        is_ours = await self._files.size(point_file(newest)) == self._listing.points[newest].size
        following = point_file(await number_after(self._files, newest))
        if not is_ours or await self._files.size(following) is not None:
            return False
        await in_groups(self._files.delete, names)
        self.bytes += size
        return True
