"""Moves a few files off a full ``root_dir``, so that the database on its file system can grow."""

from __future__ import annotations

import contextlib
import logging
import sys

from bleepstore.pacer import Pacer
from bleepstore.storage import StorageFault
from bleepstore.terminal import counted

from bleepstore_backend_local.disks.database_space import kept_for_database, needed_by_database
from bleepstore_backend_local.disks.free_space import usage_of
from bleepstore_backend_local.disks.moving.disk_content import stored_files
from bleepstore_backend_local.disks.moving.file_move import MOVE_ERRORS, FileMove
from bleepstore_backend_local.disks.moving.route import NoCapacity, Route

SMALL = 64 * 1024 * 1024
"""Files up to this size move first. All writes are refused while a large one is copied."""

log = logging.getLogger("bleepstore.local")


def is_too_full(root: str, database: int | None) -> bool:
    """``database``: the file system of ``metadata.db``. Raises OSError."""
    usage = usage_of(root)
    return usage.free < needed_by_database(usage.size) and usage.file_system == database


async def free_database_space(route: Route, pacer: Pacer) -> bool:
    """Move files until the database has enough room. Returns whether it has."""
    root = route.source.root
    moved = 0
    with contextlib.suppress(NoCapacity, OSError, StorageFault):
        for largest in (SMALL, sys.maxsize):
            async for files in stored_files(route.source):
                await route.choose(1)  # ends the search if all disks are full
                for name in (file.name for file in files if file.size <= largest):
                    move = FileMove(route, [name], pacer, lambda _: None)
                    with contextlib.suppress(*MOVE_ERRORS):
                        await move.run()
                    moved += len(move.moved)
                    usage = usage_of(root)
                    if usage.free >= kept_for_database(usage.size):
                        log.info(
                            "moved %s off %s to make room for the database", counted(moved, "file"), root
                        )
                        return True
    return False
