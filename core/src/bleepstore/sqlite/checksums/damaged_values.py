"""Reads damaged values, and describes them. All checks of the database use this."""

from __future__ import annotations

import contextlib
import sqlite3
from collections.abc import Iterator

MAX_FINDINGS = 10
MISMATCH = "a row of the table {} does not match its checksum"


class DamagedRow(sqlite3.DatabaseError):
    """A row differs from its checksum. It is not a refusal, because other nodes would accept the command."""

    def __init__(self, table: str) -> None:
        super().__init__(MISMATCH.format(table))
        self.sqlite_errorcode = sqlite3.SQLITE_CORRUPT


@contextlib.contextmanager
def any_text(database: sqlite3.Connection) -> Iterator[None]:
    """Read texts that are not UTF-8 with replacement characters, until the block ends."""
    before, database.text_factory = database.text_factory, lambda text: text.decode(errors="replace")
    try:
        yield
    finally:
        database.text_factory = before
