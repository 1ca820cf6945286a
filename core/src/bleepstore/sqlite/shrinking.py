"""Returns free pages of the database to the disk, so that deleted small objects make space for large ones.

SQLite reuses the pages of deleted rows, but does not shrink the file automatically. If ``PRAGMA auto_vacuum``
is INCREMENTAL, it can move used pages from the end of the file to free pages, and truncate the file.
The process with the writer role does so in short steps, between transactions. An older database has to be
rebuilt first, with ``bleepstore compact``.
"""

from __future__ import annotations

import asyncio
import logging
import shutil
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from time import monotonic
from typing import Any

from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataUnavailable
from bleepstore.metadata.commands import Command
from bleepstore.sqlite.statement_threads import in_thread

SPARE_PAGES = 4096
"""Number of pages that stay free in the database, because the writer needs them when the disk is full."""
INTERVAL = 1.0
"""Seconds between two checks for free pages."""
STEP = 0.01
"""Seconds of one step."""
REST = 20
"""While the disk has free space, the pause between two steps is this many times as long as a step."""
ROOMY = 4
"""A disk has free space if at least one part in this many is free."""
FEW_PAGES = 4096
"""With at most this many used pages, a complete rebuild takes less time than the steps."""
INCREMENTAL = 2
"""The value of ``PRAGMA auto_vacuum`` if the database can be shrunk without a rebuild."""

log = logging.getLogger("bleepstore.sqlite")


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Shrink(Command):
    """Return free pages to the disk for at most ``seconds``. Result: the number of remaining free pages.

    It changes no row, and so it is never in a replicated log.
    """

    frees = True

    seconds: float


def shrink(connection: sqlite3.Connection, command: Shrink) -> int:
    end = monotonic() + command.seconds
    while monotonic() < end and free_pages(connection) > SPARE_PAGES:
        # Python ends this statement after its first page, whatever its argument.
        connection.execute("PRAGMA incremental_vacuum(1)")
    return free_pages(connection)


def free_pages(connection: sqlite3.Connection) -> int:
    return int(connection.execute("PRAGMA freelist_count").fetchone()[0])


class Shrinking:
    """Returns the free pages above ``SPARE_PAGES`` to the disk, while this process has the writer role."""

    def __init__(
        self,
        path: Path,
        query: Callable[[str, Any], list[Any]],
        connect: Callable[[], sqlite3.Connection],
        apply: Callable[..., Awaitable[int]],
    ):
        """Prepare the task. ``query`` reads with an existing connection, as each further one takes 0.3 MB.

        ``connect`` opens a connection that can write, for a rebuild. ``apply`` runs a command.
        """
        self._path = path
        self._query = query
        self._connect = connect
        self._apply = apply

    async def run(self) -> None:
        """Return free pages to the disk until the task is cancelled."""
        checks = 0  # since pages were returned, while the file still has them
        while self._pragma("auto_vacuum") == INCREMENTAL:
            await asyncio.sleep(INTERVAL)
            try:
                if self._pragma("freelist_count") > SPARE_PAGES:
                    checks = 1
                    await self._shrink()
                else:
                    checks = checks + 1 if checks and self._is_file_too_long() else 0
                # A reader, or a commit during the checkpoint, prevents the truncation. Retry with backoff.
                if checks.bit_count() == 1:
                    await self._cause_checkpoint()
            except (MetadataBusy, MetadataFull, MetadataUnavailable, sqlite3.Error, OSError) as error:
                log.debug("the database could not be shrunk, next attempt later: %s", error)

    async def _shrink(self) -> None:
        while (free := self._pragma("freelist_count")) > SPARE_PAGES:
            has_ample_space = self._has_ample_space()
            pages = self._pragma("page_count")
            if pages - free <= FEW_PAGES and not has_ample_space:
                await self._rebuild()
            else:
                await self._apply(Shrink(id="", at=0, seconds=STEP))
                await asyncio.sleep(STEP * REST if has_ample_space else 0)

    async def _rebuild(self) -> None:
        with closing(self._connect()) as connection:
            connection.execute("PRAGMA wal_autocheckpoint = 0")  # only ``checkpoints`` runs checkpoints
            await in_thread(connection, connection.execute, "VACUUM")

    async def _cause_checkpoint(self) -> None:
        # A checkpoint truncates the file, and the next one runs after two transactions.
        for _ in range(2):
            await self._apply(Shrink(id="", at=0, seconds=0))

    def _is_file_too_long(self) -> bool:
        return self._path.stat().st_size > self._pragma("page_count") * self._pragma("page_size")

    def _pragma(self, name: str) -> int:
        return int(self._query(f"PRAGMA {name}", ())[0][0])

    def _has_ample_space(self) -> bool:
        disk = shutil.disk_usage(self._path.parent)
        return disk.free > disk.total // ROOMY
