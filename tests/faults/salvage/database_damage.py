"""Damages a database, and reads what it contains."""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path
from typing import Any

from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

PAGE = 4096


def opened(database: Path) -> contextlib.closing[sqlite3.Connection]:
    """Open the database without its write-ahead log, and without creating a file."""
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


def root_page(database: Path, name: str) -> int:
    with opened(database) as connection:
        return connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (name,)).fetchone()[0]


def last_child(database: Path, interior_page: int) -> int:
    at = (interior_page - 1) * PAGE + 8
    return int.from_bytes(database.read_bytes()[at : at + 4])


def leaves_of(database: Path, name: str) -> list[int]:
    """The leaves of a table, in the order of their keys."""
    content = database.read_bytes()

    def below(number: int) -> list[int]:
        page = content[(number - 1) * PAGE : number * PAGE]
        if page[0] in (10, 13):
            return [number]
        cells = (int.from_bytes(page[12 + 2 * n : 14 + 2 * n]) for n in range(int.from_bytes(page[3:5])))
        return [leaf for at in (*cells, 8) for leaf in below(int.from_bytes(page[at : at + 4]))]

    return below(root_page(database, name))


def place_of(database: Path, table: str, data: bytes) -> int:
    """The position of some bytes in a leaf of a table."""
    content = database.read_bytes()
    places = (content.find(data, (leaf - 1) * PAGE, leaf * PAGE) for leaf in leaves_of(database, table))
    return next(at for at in places if at >= 0)


def change(database: Path, statement: str, *, with_checksums: bool = True) -> None:
    """Change values as flipped bits would have done before the rows got their checksums."""
    with contextlib.closing(sqlite3.connect(database)) as connection, connection:
        if with_checksums:
            maintain_checksums(connection)
        assert connection.execute(statement).rowcount
