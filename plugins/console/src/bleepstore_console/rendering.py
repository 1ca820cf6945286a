"""Renders templates. Every value is escaped."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote, urlencode

import jinja2
from bleepstore._time_units import seconds_in_words
from bleepstore.client.pages import in_turns
from bleepstore.terminal import counted, format_bytes, format_time
from starlette.responses import HTMLResponse, Response, StreamingResponse

from bleepstore_console.field_values import to_field
from bleepstore_console.file_types import file_type
from bleepstore_console.static_files import STATIC, STYLE_SHEETS

SECONDS_PER_DAY = 86_400
PIECE = 1024 * 1024
"""Bytes of a page that are sent together. Most pages are smaller."""


def size(count: int | None) -> str:
    """A number of bytes as the command line writes it: ``2.4 MiB``. Scripts have ``static/sizes.js``."""
    return "" if count is None else format_bytes(count)


def folders_and_objects(folders: int, objects: int, separator: str = ", ") -> str:
    """Format counts as ``2 folders, 1 object``, without a part that is zero."""
    counts = {"folder": folders, "object": objects}
    return separator.join(counted(count, noun) for noun, count in counts.items() if count)


def ago(time: datetime | None, now: datetime | None = None) -> str:
    """How long ago: ``3 minutes ago``, with one unit. It is the time itself if it was more than a week."""
    if time is None:
        return ""
    seconds = ((now or datetime.now(UTC)) - time).total_seconds()
    if seconds < 60:
        return "just now"
    unit = next(unit for unit in (SECONDS_PER_DAY, 3600, 60) if seconds >= unit)
    return (
        format_time(time)
        if seconds >= 8 * SECONDS_PER_DAY
        else f"{seconds_in_words(seconds // unit * unit)} ago"
    )


def day(time: datetime | None, now: datetime | None = None) -> str:
    """The age of a time of which only the day is known: ``today``, ``yesterday``, ``3 days ago``."""
    if time is None:
        return ""
    days = ((now or datetime.now(UTC)).date() - time.date()).days
    if days < 1:
        return "today"
    return "yesterday" if days == 1 else f"{seconds_in_words(days * SECONDS_PER_DAY)} ago"


def interval(seconds: float) -> str:
    """Format the time after "every" or "per": ``hour``, ``15 minutes``."""
    text = seconds_in_words(seconds)
    is_one_unit = seconds in (1, 60, 3600, SECONDS_PER_DAY)
    return text.removeprefix("1 ") if is_one_unit else text


def address(path: str, /, **query: Any) -> str:
    """A URL below the console: the path's parts are quoted, and arguments without value are left out."""
    given = {name: value for name, value in query.items() if value not in (None, "", False)}
    text = quote(path, safe="/")
    return f"{text}?{urlencode(given, quote_via=quote, safe='/')}" if given else text


def _environment() -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.PackageLoader("bleepstore_console"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters.update(size=size, ago=ago, day=day, time=format_time)
    environment.filters.update(duration=seconds_in_words)
    environment.globals.update(address=address, static=STATIC, style_sheets=STYLE_SHEETS)
    environment.filters.update(counted=counted, file_type=file_type, exact=to_field)
    environment.globals.update(folders_and_objects=folders_and_objects)
    return environment


_templates = _environment()


def render(template: str, **values: Any) -> str:
    return _encoded(_templates.get_template(template).render(values)).decode()


async def page_response(template: str, status: int, /, **values: Any) -> Response:
    """A page that is rendered in turns. A long one is sent while it is rendered."""
    stream = _templates.get_template(template).stream(values)
    stream.enable_buffering(100)
    texts = in_turns(stream)

    async def next_piece() -> bytes:
        piece = bytearray()
        while len(piece) < PIECE and (text := await anext(texts, None)) is not None:
            piece += _encoded(text)
        return bytes(piece)

    async def pieces(piece: bytes) -> AsyncIterator[bytes]:
        while piece:
            yield piece
            piece = await next_piece()

    first = await next_piece()
    if len(first) < PIECE:
        return HTMLResponse(first, status)
    return StreamingResponse(pieces(first), status, media_type="text/html")


def _encoded(text: str) -> bytes:
    # Metadata and JSON can have halves of surrogate pairs, which UTF-8 does not have.
    return text.encode(errors="replace")
