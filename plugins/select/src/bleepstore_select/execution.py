"""Puts the SQL of a query together, runs it and sends the records."""

from __future__ import annotations

from contextlib import closing
from itertools import islice

import duckdb

from bleepstore_select import event_stream
from bleepstore_select.formats.csv_table import CsvTable
from bleepstore_select.formats.json_table import JsonTable
from bleepstore_select.formats.result_records import record_of_items, record_of_json
from bleepstore_select.formats.text_stream import Pipe
from bleepstore_select.locked_database import locked_database, query_error
from bleepstore_select.query_error import QueryError, record_too_large
from bleepstore_select.select_request import Limits, SelectRequest, Serialization
from bleepstore_select.server_channel import PIECE, ServerChannel
from bleepstore_select.sql.syntax_tree import Statement, Step
from bleepstore_select.sql.tables import Table
from bleepstore_select.sql.translator import Translator

ROWS_AT_ONCE = 64
MAX_NOTES = 10


def execute(request: SelectRequest, statement: Statement, channel: ServerChannel, limits: Limits) -> None:
    """Run a query, and send its result through the channel. Raises QueryError."""
    try:
        with closing(Pipe(channel)) as pipe:
            database, table = _open(request, statement, channel, limits, pipe)
            translator = Translator(statement, table)
            sql = _sql(statement, translator, table, request.output)
            for note in islice([*table.notes(), *translator.notes], MAX_NOTES if request.notes else 0):
                channel.send(event_stream.event("BleepStoreNote", note.encode(), "text/plain"))
            result = database.execute(sql)
            _send(result, request.output.record_delimiter.encode(), channel, limits.record_bytes)
    except duckdb.Error as error:
        raise query_error(error, request.input.format, limits) from None


def _open(
    request: SelectRequest, statement: Statement, channel: ServerChannel, limits: Limits, pipe: Pipe
) -> tuple[duckdb.DuckDBPyConnection, Table]:
    path = statement.source.path
    if path[:1] == (Step("[*]"),):  # an object is a list of its top-level values
        path = path[1:]
    if path and request.input.format != "JSON":
        message = "Only JSON objects can have a path after S3Object"
        raise QueryError("UnsupportedSqlStructure", message, statement.source.position)
    if request.input.format == "Parquet":
        # Imported here because the other formats do not need fsspec.
        from bleepstore_select.formats.parquet_table import PATH, ObjectFileSystem, ParquetTable

        database = locked_database(PATH, limits, ObjectFileSystem(channel))
        starts = request.scan_range(channel.size)
        return database, ParquetTable(database, None if len(starts) == channel.size else starts)
    database = locked_database(pipe.path, limits)
    if request.input.format == "CSV":
        return database, CsvTable(request, channel, limits, pipe)
    return database, JsonTable(request, channel, limits, pipe, path)


def _sql(statement: Statement, translator: Translator, table: Table, output: Serialization) -> str:
    if table.record is not None and not statement.items:
        record = record_of_json(table.record.sql, output)
    else:
        record = record_of_items(translator.items(), output, star=not statement.items)
    where = "" if statement.where is None else f" WHERE {translator.condition(statement.where)}"
    limit = "" if statement.limit is None else f" LIMIT {statement.limit}"
    rows = f"{table.source()}{where}{limit}"
    if translator.aggregates:  # as on S3, LIMIT limits the records that are aggregated
        aggregates = ", ".join(f"{sql} AS a{index}" for index, sql in enumerate(translator.aggregates))
        rows = f"(SELECT {aggregates} FROM (SELECT * FROM {rows}))"
    return f"SELECT encode({record}) FROM {rows}"


def _send(result: duckdb.DuckDBPyConnection, delimiter: bytes, channel: ServerChannel, limit: int) -> None:
    pending = bytearray()
    while rows := result.fetchmany(ROWS_AT_ONCE):
        records = [row[0] for row in rows]
        if max(map(len, records)) > limit:
            raise record_too_large(limit)
        pending += delimiter.join(records) + delimiter
        if len(pending) >= PIECE // 4:
            channel.send_records(bytes(pending))
            pending.clear()
    channel.send_records(bytes(pending))
