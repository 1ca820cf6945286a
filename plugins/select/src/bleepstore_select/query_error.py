"""The error of a query. This module imports nothing of the core, so that the query process starts fast."""

from __future__ import annotations

from typing import NamedTuple


class Position(NamedTuple):
    """A place in the SQL expression. Both numbers start at 1."""

    line: int
    column: int


class QueryError(Exception):
    """A query cannot be answered. ``code`` is the error code of S3 Select."""

    def __init__(self, code: str, message: str, position: Position | None = None) -> None:
        if position is not None:
            message = f"{message} at line {position.line}, column {position.column}."
        super().__init__(code, message)
        self.code = code
        self.message = message


def record_too_large(limit: int) -> QueryError:
    message = f"A record is longer than {limit:,} bytes (server setting select.record_bytes)."
    return QueryError("OverMaxRecordSize", message)


def json_too_large(limit: int) -> QueryError:
    message = (
        f"A JSON record is longer than {limit:,} bytes (server setting select.record_bytes). A path such as "
        "S3Object[*].items[*] splits a document into records, if the document is smaller than 1/64 of "
        "select.memory."
    )
    return QueryError("OverMaxRecordSize", message)


def out_of_memory(limit: int) -> QueryError:
    message = f"The query needs more than {limit >> 20:,} MiB of memory (server setting select.memory)."
    return QueryError("OverMaxMemory", message)


def quoted_delimiter() -> QueryError:
    message = (
        "A quoted field is not closed within its record. Add the quote, or set AllowQuotedRecordDelimiter."
    )
    return QueryError("CSVParsingError", message)
