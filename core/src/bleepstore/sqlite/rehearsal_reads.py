"""The reads of a store for tests. See :mod:`bleepstore.metadata.rehearsal_commands`."""

from __future__ import annotations

from bleepstore.metadata.rehearsal_commands import RehearsalReads
from bleepstore.sqlite.apply.rehearsal_mark import MARK_QUERY
from bleepstore.sqlite.reader import Reader


class SqliteRehearsalReads(RehearsalReads):
    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    async def is_for_tests(self) -> bool:
        return bool(self._reader.few_rows(MARK_QUERY, ()))
