"""Damages a database, and reads what it contains."""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path
from typing import Any

PAGE = 4096


def opened(database: Path) -> contextlib.closing[sqlite3.Connection]:
    """Without its write-ahead log, and without creating a file."""
    return contextlib.closing(sqlite3.connect(f"{database.as_uri()}?immutable=1", uri=True))


def all_rows(database: Path) -> dict[str, list[dict[str, Any]]]:
    with opened(database) as connection:
        connection.row_factory = sqlite3.Row
        tables = connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        return {
            name: [*map(dict, connection.execute(f"SELECT * FROM {name} NOT INDEXED"))] for (name,) in tables
        }


def write_at(file: Path, at: int, data: bytes) -> None:
    with file.open("r+b") as opened_file:
        opened_file.seek(at)
        opened_file.write(data)


def zero_page(database: Path, number: int) -> None:
    write_at(database, (number - 1) * PAGE, bytes(PAGE))


def swap_pages(database: Path, first: int, second: int) -> None:
    content = database.read_bytes()
    for source, target in ((first, second), (second, first)):
        write_at(database, (target - 1) * PAGE, content[(source - 1) * PAGE : source * PAGE])


def flip_bit(file: Path, at: int, bit: int = 0) -> None:
    write_at(file, at, bytes([file.read_bytes()[at] ^ 1 << bit]))
