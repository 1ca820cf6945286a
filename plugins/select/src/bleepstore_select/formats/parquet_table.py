"""A Parquet object as a table. DuckDB reads its ranges through a file system that has only this file."""

from __future__ import annotations

import io
from datetime import UTC, datetime
from typing import Any

from duckdb import DuckDBPyConnection
from fsspec import AbstractFileSystem

from bleepstore_select.query_error import Position, QueryError
from bleepstore_select.server_channel import ServerChannel
from bleepstore_select.sql.syntax_tree import Step
from bleepstore_select.sql.tables import Table, find_column
from bleepstore_select.sql.typed_values import MISSING, Value

PATH = "object://data"
_TYPES = {
    **dict.fromkeys(("tinyint", "smallint", "integer", "utinyint", "usmallint", "uinteger"), "int"),
    **dict.fromkeys(("bigint", "ubigint", "hugeint"), "int"),
    "float": "float",
    "double": "float",
    "decimal": "decimal",
    "boolean": "bool",
    "varchar": "text",
}


class _ObjectFile(io.RawIOBase):
    def __init__(self, channel: ServerChannel) -> None:
        self._channel = channel
        self._offset = 0

    def seek(self, offset: int, whence: int = 0) -> int:
        self._offset = (0, self._offset, self._channel.size)[whence] + offset
        return self._offset

    def read(self, size: int = -1) -> bytes:
        data = self._channel.read(self._offset, self._channel.size if size < 0 else size)
        self._offset += len(data)
        return data


class ObjectFileSystem(AbstractFileSystem):  # type: ignore[misc]
    protocol = "object"
    cachable = False

    def __init__(self, channel: ServerChannel) -> None:
        super().__init__()
        self._channel = channel

    def _open(self, path: str, mode: str = "rb", **options: Any) -> _ObjectFile:
        if mode != "rb":
            raise PermissionError("the object is read-only")
        return _ObjectFile(self._channel)

    def info(self, path: str, **options: Any) -> dict[str, Any]:
        return {"name": path, "size": self._channel.size, "type": "file"}

    def modified(self, path: str) -> datetime:
        return datetime.fromtimestamp(0, UTC)


class ParquetTable(Table):
    def __init__(self, database: DuckDBPyConnection, starts: range | None) -> None:
        """Read the names and types of the columns.

        The query reads only the row groups that begin at the offsets in ``starts``.
        """
        self._database = database
        self._starts = starts
        description = database.execute(f"SELECT * FROM read_parquet('{PATH}') LIMIT 0").description
        self._names = [column[0] for column in description]
        self._values = [_value(f"c{index}", column[1].id) for index, column in enumerate(description)]

    def column(self, step: Step, position: Position) -> Value:
        index = find_column(self._names, step, position)
        return MISSING if index is None or index >= len(self._values) else self._values[index]

    def all_columns(self) -> list[tuple[str, Value]]:
        return list(zip(self._names, self._values, strict=True))

    def source(self) -> str:
        columns = ", ".join(f"c{index}" for index in range(len(self._names)))
        if self._starts is None:
            return f"read_parquet('{PATH}') AS records({columns})"
        if "file_row_number" in map(str.lower, self._names):
            raise QueryError("UnsupportedScanRangeInput", "The object has a column named file_row_number.")
        groups = self._database.execute(
            "SELECT min(least(nullif(dictionary_page_offset, 0), data_page_offset)), min(row_group_num_rows) "
            f"FROM parquet_metadata('{PATH}') GROUP BY row_group_id ORDER BY row_group_id"
        ).fetchall()
        first = sum(rows for offset, rows in groups if offset < self._starts.start)
        end = sum(rows for offset, rows in groups if offset < self._starts.stop)
        rows = f"file_row_number >= {first} AND file_row_number < {end}"
        return f"(SELECT * FROM read_parquet('{PATH}') WHERE {rows}) AS records({columns})"


def _value(column: str, duckdb_type: str) -> Value:
    if duckdb_type in _TYPES:
        # Arithmetic must not overflow at the width in which the file stores a number.
        if _TYPES[duckdb_type] == "int" and duckdb_type not in ("bigint", "hugeint"):
            column = f"CAST({column} AS {'HUGEINT' if duckdb_type == 'ubigint' else 'BIGINT'})"
        return Value(column, _TYPES[duckdb_type])
    if duckdb_type.startswith("timestamp"):
        return Value(f"CAST({column} AS TIMESTAMP)", "timestamp")
    if duckdb_type in ("struct", "list", "map", "array", "variant"):
        return Value(f"coalesce(to_json({column}), CAST('null' AS JSON))", "json")
    return Value(f"CAST({column} AS VARCHAR)", "text")
