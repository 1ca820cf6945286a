"""Sends the whole result of a query as a file, while the query runs."""

from __future__ import annotations

import asyncio
import codecs
import csv
import io
import logging
from collections.abc import AsyncGenerator, Iterable, Mapping
from contextlib import aclosing

from bleepstore.client import ClientError, result_rows
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from bleepstore_console.objects.csv_choices import CsvChoices
from bleepstore_console.objects.files import attachment, file_name
from bleepstore_console.objects.object_query import object_format
from bleepstore_console.objects.previews import preview
from bleepstore_console.visitor import Visitor, screen

log = logging.getLogger("bleepstore.console")

MEDIA_TYPES = {"csv": "text/csv", "jsonl": "application/jsonl"}
SAMPLE = 1024 * 1024
"""Characters of the first rows. Their columns are named in the header of CSV."""
PIECE = 16 * 1024
"""Characters of the rows that are converted in one step of the event loop."""
MAX_COLUMNS = 2000
CELL_MEMORY = 16
"""Characters that each cell counts in addition to its text, so that empty cells also fill a piece."""


class _Download(StreamingResponse):
    """Streams the result of a query.

    If the query fails later, the reply stays incomplete, and the browser reports a failed download.
    """

    def __init__(self, first: bytes, rest: AsyncGenerator[bytes, None], name: str, media_type: str) -> None:
        super().__init__(self._pieces(first), 200, {"content-disposition": attachment(name)}, media_type)
        self._rest = rest

    async def _pieces(self, first: bytes) -> AsyncGenerator[bytes, None]:
        yield first
        async for piece in self._rest:
            yield piece

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async with aclosing(self._rest):
            try:
                await super().__call__(scope, receive, send)
            except ClientError as error:  # its message can quote the object
                log.warning("the download of a query's result is incomplete: %s", error.code)


async def download(visitor: Visitor) -> Response:
    """Send the result of a query as a file. An error before the first rows gets a page."""
    client = visitor.client
    bucket = visitor.bucket
    query = visitor.query
    key = query.get("key", "")
    text = query.get("sql", "")
    extension = query.get("format", "csv")
    if extension not in MEDIA_TYPES:
        raise ClientError(400, "InvalidArgument", "The format of a result must be csv or jsonl.")
    stored, choices = await client.head_object(bucket, key), CsvChoices.of(query)
    source = await object_format(stored, await preview(client, bucket, stored, None, choices), choices)
    if source is None:
        raise ClientError(400, "InvalidArgument", f"{key} cannot be queried: it is not CSV, JSON or Parquet.")
    result = client.select_object_content(bucket, key, text, source)
    pieces = as_csv(result) if extension == "csv" else result
    name = f"{file_name(key).partition('.')[0] or 'query'}-result.{extension}"
    return _Download(await anext(pieces, b""), pieces, name, MEDIA_TYPES[extension])


async def as_csv(result: AsyncGenerator[bytes, None]) -> AsyncGenerator[bytes, None]:
    """A result in JSON as CSV with a header. The byte order mark tells Excel that it is UTF-8.

    A column that first occurs after the sample is added at the right, without a name.
    """
    columns: dict[str, None] = {}
    header: bytes | None = None
    async with aclosing(result), aclosing(_batches(result)) as batches:
        sample: list[list[dict[str, str]]] = []
        async for rows in batches:
            columns |= {name: None for row in rows for name in row}
            if len(columns) > MAX_COLUMNS:
                message = f"The result has more than {MAX_COLUMNS:,} columns. Download it as JSON."
                raise ClientError(400, "InvalidArgument", message)
            sample.append(rows)
            if header is None and (not rows or len(sample) * PIECE >= SAMPLE):
                header = _lines([{name: name for name in columns}], columns) if columns else b""
                yield codecs.BOM_UTF8 + header
            while header is not None and sample:
                yield _lines(sample.pop(0), columns)
                await asyncio.sleep(0)


async def _batches(result: AsyncGenerator[bytes, None]) -> AsyncGenerator[list[dict[str, str]], None]:
    """The rows in lists of about PIECE characters. The last list is empty."""
    rows: list[dict[str, str]] = []
    size = 0
    async for row in result_rows(result):
        rows.append(row)
        size += sum(map(len, row.values())) + CELL_MEMORY * (len(row) + 1)
        if size >= PIECE:
            yield rows
            rows = []
            size = 0
            await asyncio.sleep(0)
    if rows:
        yield rows
    yield []


def _lines(rows: Iterable[Mapping[str, str]], columns: Iterable[str]) -> bytes:
    text = io.StringIO()
    csv.writer(text).writerows([row.get(name, "") for name in columns] for row in rows)
    return text.getvalue().encode(errors="replace")


routes = [screen("/buckets/{bucket}/query", download)]
