"""Detects a database file that is older than its write-ahead log.

SQLite's write-ahead log contains the changes since the log began. If the database file is then replaced by an
older copy, the changes between the copy and the log are missing. SQLite opens such a database, and only later
finds it malformed. So the file ``-folded`` next to the database, the *note*, records the minimum ``seq`` that
the database file must have for its log. It contains three values::

    salt began folded

``salt`` identifies a log by its header. When this log began, the ``seq`` of the database file was at least
``began``. When any later log began, it was at least ``folded``. For each new log, SQLite adds one to the
salt, or chooses a random salt if there was no log file
(https://sqlite.org/fileformat2.html#the_write_ahead_log).

The note is written after the database was synced, and its numbers are lower limits. So it is correct after a
crash at any point. A store without a note, or with the note of an unrelated log, is opened without this
check.
"""

from __future__ import annotations

import contextlib
import logging
import os
import sqlite3
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.storage.disk_files import file_calls

LATER = 1 << 16
"""Maximum number of logs that can have begun since the last note that survived a power cut."""
_MAGIC = (b"\x37\x7f\x06\x82", b"\x37\x7f\x06\x83")

log = logging.getLogger("bleepstore.sqlite")


class FoldedNote:
    """The file ``-folded``, for the process with the writer role."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._log = path.with_name(f"{path.name}-wal")
        self._note = path.with_name(f"{path.name}-folded")
        self._seq = seq_of_file(path)
        self._salt, self._began, self._folded = self._read()
        self._minimum = self._required_seq()
        if self._minimum is None:  # the note is not about this log, or there is no log yet
            self._salt = None
            self._folded = self._seq or 0

    def check(self) -> None:
        """Check that the database is not older than the file on which its log began.

        Raises MetadataFailed.
        """
        if self._seq is not None and self._minimum is not None and self._seq < self._minimum:
            raise MetadataFailed(
                f"{self._path}: is older than the log {self._log.name}, because only a part of a "
                "copy was restored: replace the whole directory"
            )

    def folded(self, seq: int | None = None) -> None:
        """Record that the database file contains ``seq`` without its log; ``None``: only a new log began."""
        salt = _salt_of_log(self._log)
        if salt is None:
            return
        if salt != self._salt:
            self._salt = salt
            self._began = self._folded
        if seq is not None:
            self._folded = seq
        try:
            file = file_calls.open(self._note, os.O_WRONLY | os.O_CREAT, 0o600)
            try:
                os.write(file, f"{salt:010} {self._began:020} {self._folded:020}\n".encode())
            finally:
                os.close(file)
        except OSError as error:
            log.debug("cannot write %s: %s", self._note, error)

    def _read(self) -> tuple[int | None, int, int]:
        with contextlib.suppress(OSError, ValueError):
            salt, began, folded = map(int, self._note.read_bytes().split())
            return salt, began, folded
        return None, 0, 0

    def _required_seq(self) -> int | None:
        """The minimum seq of the database file for the existing log; ``None`` if it is unknown."""
        salt = _salt_of_log(self._log)
        if salt is None or self._salt is None:
            return None
        later = (salt - self._salt) % (1 << 32)
        if later == 0:
            return self._began
        return self._folded if later < LATER else None


def _salt_of_log(path: Path) -> int | None:
    try:
        with path.open("rb", buffering=0) as file:
            head = file.read(32)
    except OSError:
        return None
    return int.from_bytes(head[16:20], "big") if len(head) == 32 and head[:4] in _MAGIC else None


def seq_of_file(path: Path) -> int | None:
    """The ``seq`` of the database without its log; ``None`` if it cannot be read without it."""
    try:
        connection = sqlite3.connect(f"{file_uri(path)}?immutable=1", uri=True)
        try:
            row = connection.execute("SELECT seq FROM state").fetchone()
        finally:
            connection.close()
    except (sqlite3.Error, UnicodeDecodeError):  # a message can quote a damaged schema
        return None
    return row[0] if row is not None and isinstance(row[0], int) else None
