"""The task that adds checksums to an older store, in short steps between the writes of clients."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import sqlite3
from collections.abc import Awaitable, Callable
from pathlib import Path
from time import monotonic
from typing import Any

from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataUnavailable
from bleepstore.sqlite.checksums.backfill import UNFINISHED, FillChecksums
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.integrity import record_hidden_damage
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.schema import connect
from bleepstore.sqlite.statement_threads import in_thread

PAUSE = 0.01
"""Minimum seconds between two steps."""
PAUSE_FACTOR = 4
"""A pause is this many times as long as its step, so that a busy or slow machine fills more slowly."""
INTERVAL = 1.0
"""Seconds between two checks for missing checksums. A node may get a database that lacks some."""

log = logging.getLogger("bleepstore.sqlite")


async def fill_in_background(path: Path, reader: Reader, apply: Callable[..., Awaitable[Any]]) -> None:
    """Add missing checksums until the task is cancelled. ``apply`` runs a command."""
    was_finished = False
    while True:
        begun = monotonic()
        try:
            unfinished = reader.few_rows(UNFINISHED, ())
            if unfinished and was_finished:
                record_hidden_damage(path)
            was_finished = not unfinished
            for done, total in unfinished:
                counted = await _count_rows(path) if done and total is None else None
                await apply(FillChecksums(id="", at=0, total=counted))
        except (MetadataBusy, MetadataFull, MetadataUnavailable, sqlite3.Error) as error:
            log.debug("rows could not get their checksums, next attempt later: %s", error)
            unfinished = []
        pause = max(PAUSE, PAUSE_FACTOR * (monotonic() - begun))
        await asyncio.sleep(min(pause, INTERVAL) if unfinished else INTERVAL)


async def _count_rows(path: Path) -> int:
    query = "SELECT " + " + ".join(f"(SELECT count(*) FROM {table})" for table in CHECKSUMMED)
    with contextlib.closing(connect(path, read_only=True)) as connection:
        return int(await in_thread(connection, lambda: connection.execute(query).fetchone()[0]))
