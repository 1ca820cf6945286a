"""Saves the good data of the previous backup when an update finds damaged objects in the store.

An update replaces the backup's database with a new copy of the store's. It then deletes the *blobs*, the
pieces of object data, that the new database does not name. That could lose the last good data in two ways:

- The blob of a small object is *inline*: it is in the database, so the new copy has the store's damage. If
  the previous database has this blob with a matching checksum, it is written into the new one.
- A damaged object was written after the previous backup, and the store no longer has a version that the
  backup has of that key. Then the whole previous backup is kept in a subfolder, which never expires.

A blob that both databases name and that has its own file needs nothing, because the update keeps that file.
This module deletes nothing, refuses no update, and does not repair the store.
"""

from __future__ import annotations

import asyncio
import contextlib
import zlib
from collections.abc import Collection, Sequence
from pathlib import Path

from bleepstore.metadata import Holder
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect
from bleepstore.terminal import counted

from bleepstore_backup.folder import DATABASE
from bleepstore_backup.kept_states import keep_state

_OF_KEY = "bucket_id = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2"
_VERSIONS = f"""
    SELECT seq, blob, segments FROM current WHERE {_OF_KEY}
    UNION ALL SELECT seq, blob, segments FROM history WHERE {_OF_KEY} AND NOT marker"""  # noqa: S608 - constants


async def keep_good_data(folder: Path, new: Path, damaged: Sequence[Holder]) -> list[str]:
    """Save what the backup in ``folder`` has of the damaged objects. Returns lines for the operator.

    Call this before the database ``new`` replaces the backup's. ``damaged`` has the objects of ``new`` with
    damaged or missing data. Raises OSError, sqlite3.Error, MetadataUnavailable.
    """
    earlier = folder / DATABASE
    damaged_blobs = {holder.blob for holder in damaged}
    lines = []

    repaired = await asyncio.to_thread(_repair_inline, earlier, new, damaged_blobs)
    if repaired:
        lines.append(f"The backup keeps its intact copy of {counted(repaired, 'small object')}.")

    blobs_in_backup = await Scan(earlier).known([*damaged_blobs])
    written_since = [holder for holder in damaged if holder.blob not in blobs_in_backup]
    if await asyncio.to_thread(_loses_version, earlier, new, written_since):
        kept = await keep_state(folder, days=None)
        lines.append(
            f"The previous backup contains earlier versions of these objects. It is kept in {kept}: remove "
            "this folder when you no longer need it."
        )
    return lines


def _repair_inline(earlier: Path, new: Path, blobs: Collection[str]) -> int:
    """Copy the intact data of small objects to the new database. Returns their number."""
    repaired = 0
    with (
        contextlib.closing(connect(earlier, read_only=True)) as source,
        contextlib.closing(connect(new, read_only=False)) as target,
    ):
        for blob in blobs:
            for crc, data in source.execute("SELECT crc, data FROM inline WHERE blob = ?", (blob,)):
                is_intact = isinstance(data, bytes) and zlib.crc32(data) == crc
                if is_intact:
                    target.execute(
                        "REPLACE INTO inline (blob, crc, data) VALUES (?, ?, ?)", (blob, crc, data)
                    )
                    repaired += 1
    return repaired


def _loses_version(earlier: Path, new: Path, objects: Sequence[Holder]) -> bool:
    """Whether one of the objects has a version in the earlier database that the new one lacks."""
    with (
        contextlib.closing(connect(earlier, read_only=True)) as before,
        contextlib.closing(connect(new, read_only=True)) as after,
    ):
        for holder in objects:
            bucket_and_key = (holder.bucket, holder.key.encode())
            earlier_versions = set(before.execute(_VERSIONS, bucket_and_key))
            new_versions = set(after.execute(_VERSIONS, bucket_and_key))
            if not earlier_versions.issubset(new_versions):
                return True
    return False
