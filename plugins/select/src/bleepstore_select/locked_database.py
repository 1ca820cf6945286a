"""A DuckDB that can read one path and nothing else, and the codes of S3 Select for its errors.

The parser lets no file function or statement through. This lock is the second defence.
Authority: https://duckdb.org/docs/stable/operations_manual/securing_duckdb/overview
"""

from __future__ import annotations

import re
from typing import Any

import duckdb

from bleepstore_select.query_error import (
    QueryError,
    json_too_large,
    out_of_memory,
    quoted_delimiter,
    record_too_large,
)
from bleepstore_select.select_request import Limits
from bleepstore_select.sql.text_order import cast_cause
from bleepstore_select.sql.typed_values import quoted

_NOT_CONVERTED = re.compile(r"""Could not convert string (["'])(.{1,60})\1 to (?!TIME|BOOL)""")
_RAISED = re.compile(r"Invalid Input Error: <(\w+)> (.*)")
_MALFORMED_JSON = re.compile(r"Malformed JSON, at byte (\d+) in (line|record/value) (\d+): ([^.]*)")
_PARSING_ERRORS = {"CSV": "CSVParsingError", "JSON": "JSONParsingError", "Parquet": "ParquetParsingError"}


def locked_database(path: str, limits: Limits, file_system: Any = None) -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(
        config={
            "threads": limits.threads,
            "memory_limit": f"{limits.memory * 3 // 4}B",  # the rest is for Python and for DuckDB's code
            "temp_directory": "",
            "autoload_known_extensions": False,
            "autoinstall_known_extensions": False,
            "allow_community_extensions": False,
            "allow_persistent_secrets": False,
            "python_enable_replacements": False,
            "enable_external_file_cache": False,
        }
    )
    if file_system is not None:
        database.register_filesystem(file_system)
    database.execute(
        f"SET TimeZone = 'UTC'; SET enable_progress_bar = false; SET allowed_paths = [{quoted(path)}]; "
        "SET enable_external_access = false; SET lock_configuration = true"
    )
    return database


def query_error(error: duckdb.Error, input_format: str, limits: Limits) -> QueryError:
    # A streamed result wraps the error in another one.
    text = str(error).rpartition("\nError: ")[2]
    kind, _, message = text.partition("\n")[0].partition(" Error: ")
    message = re.sub(r""" (in file )?["']?(/dev/fd/\d+|object://data)["']?""", "", message)
    if match := _RAISED.match(text):
        return QueryError(match[1], match[2])
    if kind == "Out of Memory" or isinstance(error, duckdb.OutOfMemoryException):
        return out_of_memory(limits.memory)
    if "Maximum line size" in text or (input_format == "CSV" and "max_line_size" in message):
        return record_too_large(limits.record_bytes)
    if "maximum_object_size" in message:
        return json_too_large(limits.record_bytes)
    if "quoted new lines" in text:
        return quoted_delimiter()
    if match := _MALFORMED_JSON.match(message):
        place = f"byte {match[1]} of record {int(match[3]) - 1}"  # DuckDB's number is one too high
        remedy = " Type LINES needs one value per line." if match[2] == "line" else ""
        return QueryError("JSONParsingError", f"The object is not valid JSON: {match[4]} at {place}.{remedy}")
    if (kind == "Conversion" and not message.startswith("CSV")) or message.startswith("Unknown TimeZone"):
        message = message.partition(" when casting from source column")[0]
        value = _NOT_CONVERTED.match(message)
        cause = cast_cause(value[2]) if value else ""
        return QueryError("CastFailed", f"{message}.{cause}" if cause else message)
    if kind == "Out of Range":
        return QueryError("IntegerOverflow", message)
    if message.startswith("Division by zero"):
        return QueryError("EvaluatorDivisionByZero", "Division by zero.")
    if "escape character" in message.lower():
        return QueryError("LikeInvalidInputs", message)
    if "expression depth" in message:
        return QueryError("UnsupportedSqlStructure", "The SQL expression is nested too deeply.")
    if kind in ("Binder", "Parser"):
        return QueryError("EvaluatorInvalidArguments", message)
    return QueryError(
        _PARSING_ERRORS[input_format], f"The object is not valid {input_format}: {message or text}"
    )
