"""Recognises the database that the last run has checked and saved, by reading it once.

The *tag* of a database is the GMAC (NIST SP 800-38D) of its pages, without the counters that a start raises.
That is many times faster than SHA-256. Key and tag stay in the local record, so no client can aim at a tag.
"""

from __future__ import annotations

import contextlib
import secrets
import sqlite3
from collections import defaultdict
from collections.abc import Iterator
from io import BufferedReader
from pathlib import Path

from bleepstore.sqlite.files.wal_frames import read_at, read_frames
from bleepstore.sqlite.schema import connect
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from bleepstore_backup.targets.database_files import PAGE, lasting_state

KEY = 16
PIECE_PAGES = 64
HEADER_COUNTERS = ((18, 20), (24, 28), (40, 44), (92, 100))
"""These bytes differ in a copy: journal mode, counters, version (https://sqlite.org/fileformat.html)."""


def new_tag(database: Path, run: str) -> bytes | None:
    """A random key, followed by the tag of the database that this run has saved."""
    return _tag(database, run, secrets.token_bytes(KEY))


def has_tag(database: Path, run: str, tag: bytes) -> bool:
    """Whether the database has the content from which the tag was made. In doubt, it has not.

    This process must have no other connection to the database, because closing the file releases its locks
    (https://sqlite.org/howtocorrupt.html#posix_close_bug).
    """
    return _tag(database, run, tag[:KEY]) == tag


def _tag(database: Path, run: str, key: bytes) -> bytes | None:
    """Compute the tag of a database, preceded by its key.

    Returns ``None`` after a concurrent commit, and after errors, which the full check then reports.
    """
    with (
        contextlib.suppress(OSError, sqlite3.Error, ValueError, TypeError),
        database.open("rb") as file,
        contextlib.closing(connect(database, read_only=True)) as connection,
    ):
        connection.execute("BEGIN")
        version = connection.execute("PRAGMA data_version").fetchall()
        state, state_page = lasting_state(connection)
        findings = connection.execute("PRAGMA integrity_check(state)").fetchall()
        ((pages, page_size),) = connection.execute("SELECT * FROM pragma_page_count, pragma_page_size")
        mac = Cipher(algorithms.AES(key), modes.GCM(bytes(12))).encryptor()
        mac.authenticate_additional_data(repr((run, state, findings)).encode())
        for first, piece in _pieces(file, Path(f"{database.resolve()}-wal"), pages):
            for start, end in HEADER_COUNTERS if first == 0 else ():
                piece[start:end] = bytes(end - start)
            if 0 <= (at := (state_page - 1 - first) * PAGE) < len(piece):
                piece[at : at + PAGE] = bytes(PAGE)
            mac.authenticate_additional_data(piece)
        mac.finalize()
        connection.execute("COMMIT")
        if page_size == PAGE and version == connection.execute("PRAGMA data_version").fetchall():
            return key + mac.tag
    return None


def _pieces(file: BufferedReader, log_file: Path, pages: int) -> Iterator[tuple[int, bytearray]]:
    """The database with the pages of its write-ahead log. Each piece has the index of its first page."""
    with contextlib.ExitStack() as stack:
        log = stack.enter_context(log_file.open("rb")).fileno() if log_file.exists() else None
        logged = {} if log is None else _logged_pages(log, pages)
        for first in range(0, pages, PIECE_PAGES):
            piece = bytearray(min(pages - first, PIECE_PAGES) * PAGE)
            file.readinto(piece)
            for index, at in logged.get(first // PIECE_PAGES, {}).items():
                piece[index * PAGE : (index + 1) * PAGE] = read_at(log, at, PAGE)
            yield first, piece


def _logged_pages(log: int, pages: int) -> dict[int, dict[int, int]]:
    """The positions of pages in the log, by piece and index in it. Raises ValueError, OSError."""
    logged = defaultdict[int, dict[int, int]](dict)
    count = 0
    is_committed = True
    for number, frame in enumerate(read_frames(log, PAGE)):
        if not frame.page:
            continue
        if not frame.is_valid or number != count:
            raise ValueError("the log has an invalid frame")
        count, is_committed = count + 1, frame.pages > 0
        if frame.page <= pages:
            piece, index = divmod(frame.page - 1, PIECE_PAGES)
            logged[piece][index] = frame.at
    if not is_committed:
        raise ValueError("the log does not end with a commit")
    return logged
