"""The reads of a store for tests. See :mod:`bleepstore.metadata.rehearsal_commands`."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.metadata.rehearsal_commands import RehearsalReads
from bleepstore.metadata.restore_records import Restore
from bleepstore.sqlite.apply.rehearsal_mark import MARK_QUERY
from bleepstore.sqlite.ddl.restore_table import IS_DUE, RESTORE_OF_VERSION
from bleepstore.sqlite.reader import Reader


class SqliteRehearsalReads(RehearsalReads):
    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    async def restore(self, bucket: int, key: str, seq: int | None) -> Restore | None:
        rows = self._reader.few_rows(RESTORE_OF_VERSION, (bucket, key.encode(), seq))
        return Restore(*rows[0]) if rows else None

    async def buckets_with_due_restores(self, now: int) -> Sequence[int]:
        query = f"SELECT DISTINCT bucket_id FROM restores WHERE {IS_DUE}"
        return [bucket for (bucket,) in await self._reader.rows(query, {"now": now})]

    async def is_for_tests(self) -> bool:
        return bool(self._reader.few_rows(MARK_QUERY, ()))
