"""Reads the data keys of a database, and tells from their checksums which are damaged. It needs no root key.

``PutDataKey`` stores a checksum in ``notes``. A key that release 0.4 or an earlier one wrote
has no checksum or an outdated one. Such a key is tested (``key_tests``), and the result is kept in
``status/tested-keys.json`` with the checksum of the form that was tested. This file belongs to one node.
"""

from __future__ import annotations

import contextlib
import json
import sqlite3
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any, Literal, NamedTuple, TypeAlias

from bleepstore.interprocess.status_files import write_status_file
from bleepstore.metadata import DataKey
from bleepstore.objects.encryption.keyring import DamagedKey
from bleepstore.sqlite.rows import KEY_CHECKSUM, KEY_COLUMNS, key_checksum
from bleepstore.terminal import counted

TESTED_KEYS = Path("status", "tested-keys.json")

Query: TypeAlias = Callable[[str, Any], Awaitable[Sequence[Any]]]
"""Returns the rows of a statement with its values."""
State: TypeAlias = Literal["intact", "unchecked", "damaged", "missing"]

# One flipped bit changes the type of a value, or makes a text invalid. One statement sees one commit.
_KEYS = f"""
    SELECT seq, CAST(id AS BLOB), CAST(kms_key AS BLOB), CAST(generation AS INTEGER), CAST(provider AS BLOB),
        CAST(provider_key AS BLOB), CAST(wrapped AS BLOB) FROM keys
    UNION ALL
    SELECT NULL, CAST(name AS BLOB), NULL, NULL, NULL, NULL, CAST(value AS BLOB) FROM notes
    WHERE name GLOB '{KEY_CHECKSUM}*' ORDER BY 1"""


class KeyRow(NamedTuple):
    key: DataKey
    """A missing key has only its id."""
    state: State
    expected: str = ""
    """The checksum that the database has for this key."""
    is_needed: bool = True
    """False if a test has found that no object uses it, and no new object would."""
    seq: int = 0

    @property
    def checksum(self) -> str:
        return key_checksum(self.key)

    @property
    def is_broken(self) -> bool:
        return self.state in ("damaged", "missing")

    @property
    def is_fault(self) -> bool:
        """Whether reads or writes fail because of this key."""
        return self.is_broken and self.is_needed


def query_of(database: sqlite3.Connection) -> Query:
    """A query function for a connection. It blocks the event loop, so only command-line tools may use it."""

    async def query(statement: str, values: Any) -> Sequence[Any]:
        return database.execute(statement, values).fetchall()

    return query


async def read_keys(query: Query, directory: Path | None) -> list[KeyRow]:
    """The keys in the order of their creation. The store's ``directory`` has the results of tests."""
    if not await query("SELECT 1 FROM sqlite_master WHERE name = 'keys'", ()):
        return []
    keys = {}
    checksums = {}
    for seq, id, kms_key, generation, provider, provider_key, value in await query(_KEYS, ()):
        if generation is None:
            checksums[_text(id).removeprefix(KEY_CHECKSUM)] = _text(value)
            continue
        texts = {"id": id, "kms_key": kms_key, "provider": provider, "provider_key": provider_key}
        decoded = {name: _text(text) for name, text in texts.items()}
        keys[DataKey(**decoded, generation=generation, wrapped=value or b"")] = seq
    return judge_keys(keys, checksums, directory)


def _text(value: bytes | None) -> str:
    return (value or b"").decode(errors="replace")


def judge_keys(
    keys: Mapping[DataKey, int], checksums: Mapping[str, str], directory: Path | None
) -> list[KeyRow]:
    """Decide for each data key whether it is intact.

    ``keys`` has each key's ``seq``, and is sorted by it. ``checksums`` has the stored ones, by key id.
    """
    stored = _compare(keys, checksums)
    if len(keys) == len(checksums) and all(state == "intact" for state in stored):
        return [KeyRow(key, "intact", checksums[key.id], seq=seq) for key, seq in keys.items()]
    tests = {} if directory is None else _read_tests(directory)
    noted = _compare(keys, {id: checksum for id, (checksum, _) in tests.items()})
    newest = {key.kms_key: key for key in keys}.values()
    rows = []
    for key, by_database, by_test in zip(keys, stored, noted, strict=True):
        row = KeyRow(key, by_database, checksums.get(key.id, ""), seq=keys[key])
        if by_database != "intact" and by_test == "intact":
            result = tests[key.id][1]
            is_needed = result != "unused" or key in newest
            row = row._replace(state="intact" if result == "intact" else "damaged", is_needed=is_needed)
        elif by_database == "unchecked":
            row = row._replace(state=by_test)
        rows.append(row)
    for id in sorted({*checksums, *tests} - {key.id for key in keys}):
        is_needed = tests.get(id, ("", ""))[1] != "unused"
        rows.append(KeyRow(missing_key(id), "missing", checksums.get(id, ""), is_needed))
    return rows


def _compare(keys: Collection[DataKey], checksums: Mapping[str, str]) -> list[State]:
    """Compare keys with their checksums."""
    # A rotation by 0.4 added a key without a checksum, and wrapped the others again. So theirs are outdated.
    last_added = max((at for at, key in enumerate(keys) if key.id not in checksums), default=-1)
    states: list[State] = []
    for at, key in enumerate(keys):
        if key.id not in checksums:
            states.append("unchecked")
        elif checksums[key.id] == key_checksum(key):
            states.append("intact")
        else:
            states.append("unchecked" if key.provider and at < last_added else "damaged")
    return states


def missing_key(id: str) -> DataKey:
    return DataKey(id=id, kms_key="", generation=0, provider="", provider_key="", wrapped=b"")


def marked_keys(rows: Sequence[KeyRow]) -> list[DataKey]:
    """The result of ``MetadataEngine.data_keys``."""
    present = (row for row in rows if row.state != "missing")
    return [DamagedKey(**asdict(row.key)) if row.is_broken else row.key for row in present]


def store_checksums(database: sqlite3.Connection, rows: Sequence[KeyRow]) -> None:
    """Make a copy of a database show these states without the results of tests. Raises sqlite3.Error."""
    database.execute("DELETE FROM notes WHERE name GLOB ?", (f"{KEY_CHECKSUM}*",))
    for row in rows:
        if row.state in ("intact", "damaged") or row.is_fault:
            value = row.checksum if row.state == "intact" else row.expected or "damaged"
            database.execute("INSERT INTO notes VALUES (?, ?)", (KEY_CHECKSUM + row.key.id, value))


def _read_tests(directory: Path) -> Mapping[str, tuple[str, str]]:
    """Checksum and result by id. Empty if the file is missing or damaged."""
    with contextlib.suppress(OSError, ValueError, TypeError, AttributeError, RecursionError):
        document = json.loads((directory / TESTED_KEYS).read_bytes())
        return {id: (str(checksum), str(result)) for id, (checksum, result) in document.items()}
    return {}


def write_tests(directory: Path, rows: Sequence[KeyRow]) -> None:
    """Keep the states that the checksums of the database do not show. Raises OSError."""
    tests = {
        row.key.id: (row.checksum, row.state if row.is_needed else "unused")
        for row in rows
        if row.state != "unchecked" and row.checksum != row.expected
    }
    if tests == _read_tests(directory):
        return
    write_status_file(directory / TESTED_KEYS, json.dumps(tests).encode())


def put_key(database: sqlite3.Connection, key: DataKey, seq: int) -> None:
    """Store a key in a copy of a database. It replaces a row with its id or its generation."""
    values = (*(getattr(key, name) for name in KEY_COLUMNS.split(", ")), seq)
    database.execute(f"REPLACE INTO keys ({KEY_COLUMNS}, seq) VALUES (?, ?, ?, ?, ?, ?, ?)", values)


def unchecked_keys(rows: Sequence[KeyRow]) -> list[str]:
    """A line for the operator, if there are keys that could not be checked."""
    count = sum(row.state == "unchecked" for row in rows)
    text = (
        f"{counted(count, 'data key')} from an earlier release could not be checked. The server checks such "
        "keys at startup if it has their root key or KMS key."
    )
    return [text] if count else []
