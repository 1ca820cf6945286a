"""Keeps the good data of an earlier backup when an update finds damaged objects in the store."""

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

from bleepstore_backend_local.backup.folder import (
    DATABASE,
)
from bleepstore_backend_local.backup.kept_states import keep_state

_OF_KEY = "bucket_id = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2"
_VERSIONS = f"""
    SELECT seq, blob, segments FROM current WHERE {_OF_KEY}
    UNION ALL SELECT seq, blob, segments FROM history WHERE {_OF_KEY} AND NOT marker"""  # noqa: S608 - constants


async def keep_good_data(folder: Path, new: Path, damaged: Sequence[Holder]) -> list[str]:
    """Call this before the database ``new`` replaces the backup's. Returns lines for the operator.

    ``damaged``: the objects of ``new`` with damaged or missing data. Raises OSError, sqlite3.Error,
    MetadataUnavailable.
    """
    earlier = folder / DATABASE
    blobs = {holder.blob for holder in damaged}
    lines = []
    if repaired := await asyncio.to_thread(_repair_inline, earlier, new, blobs):
        lines.append(f"The backup keeps its intact copy of {counted(repaired, 'small object')}.")
    known = await Scan(earlier).known([*blobs])
    rewritten = [holder for holder in damaged if holder.blob not in known]
    if await asyncio.to_thread(_loses_version, earlier, new, rewritten):
        kept = await keep_state(folder, None)
        lines.append(
            f"The previous backup has earlier versions of these objects. It is kept in {kept}: "
            "remove this folder when you do not need it any more."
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
                if isinstance(data, bytes) and zlib.crc32(data) == crc:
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
        keys = ((holder.bucket, holder.key.encode()) for holder in objects)
        return any(set(before.execute(_VERSIONS, key)) - set(after.execute(_VERSIONS, key)) for key in keys)
