"""Each run looks for a few blobs at the target, so it notices a loss without a listing of all."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore_backend_local.backup.blobs import in_groups
from bleepstore_backend_local.backup.targets.database_files import NAME
from bleepstore_backend_local.backup.targets.files import TargetFiles, blob_file
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.upkeep.blob_tables import BlobTables

SAMPLE = 8
_OLDEST = "SELECT name FROM listed WHERE name IN needed ORDER BY modified LIMIT ?"
_NEXT = "SELECT name FROM sent WHERE name > ? ORDER BY name LIMIT ?"
_SIZE = "SELECT size FROM sent LEFT JOIN sizes USING (name) WHERE name = ?"


def note_oldest(record: LocalRecord, tables: BlobTables) -> None:
    """A rule that expires files hits these first."""
    record.note(oldest_blobs=b"".join(name for (name,) in tables.run(_OLDEST, SAMPLE)))


async def odd_blobs(files: TargetFiles, record: LocalRecord, new: Mapping[bytes, int]) -> list[bytes]:
    """The blobs of a sample that are missing or have another size. It needs an earlier check.

    The sample has the oldest blobs, the next ones of all, and ``new``: stored sizes by name.
    """
    oldest = record.fact("oldest_blobs")
    after = record.fact("sampled") or b""
    names = [name for (name,) in record.database.execute(_NEXT, (after, SAMPLE))]
    record.note(sampled=names[-1] if len(names) == SAMPLE else None)
    names += [name for (name,) in record.database.execute(_NEXT, (b"", SAMPLE - len(names)))]
    if isinstance(oldest, bytes):
        names += [oldest[at : at + NAME] for at in range(0, len(oldest), NAME)]
    sizes = {name: size for name in names for (size,) in record.database.execute(_SIZE, (name,))} | {**new}

    async def is_odd(name: bytes) -> bool:
        size = await files.size(blob_file(name.hex()))
        return size is None or sizes[name] not in (None, size)

    return [name for name, odd in zip(sizes, await in_groups(is_odd, [*sizes]), strict=True) if odd]
