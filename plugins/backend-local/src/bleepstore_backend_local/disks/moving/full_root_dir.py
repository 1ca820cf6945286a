"""Moves a few files off a full ``root_dir``, the first disk, so that the metadata database there can grow.

Without that space, all writes are refused. No data is deleted: a file is removed only after its copy on
another disk is verified and durable. A file that cannot move is skipped.
"""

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
"""Files up to this size move first. A large one takes long, and writes fail until space is free."""

log = logging.getLogger("bleepstore.local")


def is_too_full(root: str, database_file_system: int | None) -> bool:
    """Whether the database is on the file system of ``root``, and lacks space there. Raises OSError."""
    usage = usage_of(root)
    return usage.free < needed_by_database(usage.size) and usage.file_system == database_file_system


async def free_database_space(route: Route, pacer: Pacer) -> bool:
    """Move files to the other disks until the database has enough free space. Returns whether it has."""
    root = route.source.root
    moved = 0
    with contextlib.suppress(NoCapacity, OSError, StorageFault):
        for max_size in (SMALL, sys.maxsize):
            async for files in stored_files(route.source):
                # This raises NoCapacity, which ends the search, if no other disk can take even one byte.
                await route.choose(size=1)

                for file in files:
                    if file.size > max_size:
                        continue
                    if await _try_to_move(route, file.name, pacer):
                        moved += 1
                    if _has_enough_space(root):
                        log.info(
                            "moved %s off %s to free space for the database", counted(moved, "file"), root
                        )
                        return True
    return False


async def _try_to_move(route: Route, name: str, pacer: Pacer) -> bool:
    move = FileMove(route, [name], pacer, advanced=lambda _: None)
    with contextlib.suppress(*MOVE_ERRORS):
        await move.run()
    return name in move.moved


def _has_enough_space(root: str) -> bool:
    # This limit is twice that of `is_too_full`, so that the next writes do not start the moves again.
    usage = usage_of(root)
    return usage.free >= kept_for_database(usage.size)
