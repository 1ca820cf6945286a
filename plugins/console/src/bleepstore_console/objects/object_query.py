"""The table of a CSV, JSON or Parquet object in its panel: the first rows, or the result of a query."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import aclosing
from dataclasses import dataclass
from http import HTTPStatus

from bleepstore._time_units import seconds_in_words
from bleepstore.client import ClientError, Object, ObjectFormat, as_table, result_rows

from bleepstore_console.objects.content_types import GZIP
from bleepstore_console.objects.csv_choices import CsvChoices
from bleepstore_console.objects.previews import Preview
from bleepstore_console.visitor import Visitor

MAX_ROWS = 100
MAX_COLUMNS = 50
MAX_CELL = 200
MAX_ROWS_IN_WINDOW = 500
"""If the table fills the window."""
TIMEOUT = 30
"""Seconds for which a page waits for a query."""


@dataclass(frozen=True)
class Query:
    """The text of the field, and its result."""

    text: str
    table: Sequence[Sequence[str]] | None = None
    """Names of the columns, then the rows. ``None``: the panel shows the preview."""
    is_cut: bool = False
    """Whether the result has more rows or columns than ``table``."""
    error: str = ""
    notes: Sequence[str] = ()
    """Sentences of the server about the query, such as that a column was compared as text."""


async def object_format(found: Object, preview: Preview, choices: CsvChoices) -> ObjectFormat | None:
    """How a query reads the object; ``None`` if it is not CSV, JSON or Parquet."""
    if not preview.start or preview.kind not in ("text", "table", "none"):
        return None
    if preview.csv and not preview.start.startswith(GZIP):
        return preview.csv
    return await choices.format_of(found.key, found.content_type, preview.start)


async def object_query(
    visitor: Visitor, bucket: str, found: Object, preview: Preview, source: ObjectFormat | None
) -> Query | None:
    """The query of the URL, or one for the first rows. ``None`` if the object cannot be queried."""
    if not visitor.server.has_select or source is None:
        return None
    text = visitor.query.get("sql", "").strip()
    if not text:
        text = source.first_rows(MAX_ROWS)
        is_one_record = source.type == "json" and not source.is_array and preview.kind == "text"
        if preview.kind == "table" or is_one_record:
            return Query(text)  # the preview shows the same without a query
    try:
        async with asyncio.timeout(TIMEOUT):
            return await _run(visitor, bucket, found.key, text, source)
    except TimeoutError:
        return Query(
            text, error=f"The query was stopped after {seconds_in_words(TIMEOUT)}. Use bleepstore sql for it."
        )
    except ClientError as error:
        if error.code == "InvalidTextEncoding" and source.type == "csv":
            return Query(text, error=f"{error} If it is text, select its encoding below.")
        return None if error.status == HTTPStatus.NOT_IMPLEMENTED else Query(text, error=str(error))


async def _run(visitor: Visitor, bucket: str, key: str, text: str, source: ObjectFormat) -> Query:
    rows: list[dict[str, str]] = []
    is_cut = False
    max_rows = MAX_ROWS_IN_WINDOW if visitor.query.get("full") else MAX_ROWS
    notes: list[str] = []
    result = visitor.client.select_object_content(bucket, key, text, source, on_note=notes.append)
    async with aclosing(result):
        async for row in result_rows(result):
            await asyncio.sleep(0)  # one piece of the result can have many wide rows
            if len(rows) == max_rows:
                is_cut = True
                break
            rows.append({name: row[name][: MAX_CELL + 1] for name in list(row)[: MAX_COLUMNS + 1]})
    is_cut = is_cut or len({name for row in rows for name in row}) > MAX_COLUMNS
    return Query(text, as_table(rows, MAX_COLUMNS, MAX_CELL), is_cut, notes=notes)
