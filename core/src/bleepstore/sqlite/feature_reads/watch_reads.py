"""The reads of watched buckets. See :mod:`bleepstore.metadata.watch_commands`."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.events import Event
from bleepstore.metadata.commands.store_commands import WATCH_LEVEL
from bleepstore.metadata.watch_commands import WatchReads
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.ddl.watch_tables import LAST_NUMBER
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.restore_notes import RESTORE_BEFORE_SEQ
from bleepstore.sqlite.rows import event_record

_EVENTS = f"""
    SELECT number, seq, name, bucket, key, size, etag, at, version, origin, storage_class, replication, NULL,
        {RESTORE_BEFORE_SEQ}
    FROM watched_events WHERE bucket_id = ? AND number > ? ORDER BY number LIMIT ?"""


class SqliteWatchReads(WatchReads):
    def __init__(self, reader: Reader, horizon: ReadHorizon) -> None:
        self._reader = reader
        self._horizon = horizon

    @property
    def state(self) -> int:
        return self._horizon.seq

    async def is_agreed(self) -> bool:
        return self._reader.feature_level() >= WATCH_LEVEL

    async def last_number(self, bucket: int, watcher: str) -> int | None:
        query = f"{LAST_NUMBER} FROM watches WHERE bucket_id = ?1 AND watcher = ?2"
        rows = self._reader.few_rows(query, (bucket, watcher))
        return int(rows[0][0]) if rows else None

    async def events(self, bucket: int, after: int, limit: int) -> Sequence[tuple[int, Event]]:
        rows = await self._reader.rows(_EVENTS, (bucket, after, limit))
        return [(row[0], event_record(row[1:])) for row in rows]

    async def has_expired(self, now: int) -> bool:
        return bool(self._reader.few_rows("SELECT 1 FROM watches WHERE until < ? LIMIT 1", (now,)))
