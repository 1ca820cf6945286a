"""How an object is shown in its panel. Uploaded content is never run: HTML and SVG are text."""

from __future__ import annotations

import codecs
import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, replace

from bleepstore.client import Client, ClientError, Object, ObjectFormat, guess_encoding, is_text_encoding

from bleepstore_console.objects.content_types import (
    GZIP,
    TEXT,
    UNKNOWN,
    charset,
    detect,
    essence,
    kind_of,
)
from bleepstore_console.objects.csv_choices import DETECTED, CsvChoices
from bleepstore_console.objects.text_formats import MAX_ROWS, indented, table

START = 64 * 1024
"""Bytes that are read of an object, and maximum size of the text that is shown."""
MAX_IMAGE = 32 * 1024 * 1024
MAX_PIXELS = 200_000_000
"""Larger images are shown when the person asks for them."""
MARKDOWN_START = 256 * 1024
"""START for Markdown."""
TABLES = ("text/csv", "text/tab-separated-values")
_BINARY = frozenset(range(32)) - {*b"\t\n\f\r\x1b"}
"""Bytes that text does not have: https://mimesniff.spec.whatwg.org/#binary-data-byte"""
_MARKS = ((codecs.BOM_UTF16_LE, "utf-16"), (codecs.BOM_UTF16_BE, "utf-16"))


@dataclass(frozen=True)
class Preview:
    """How an object is shown."""

    kind: str
    """``image``, ``video``, ``audio``, ``pdf``, ``text``, ``table``, ``empty``, or ``none``."""
    type: str = ""
    """The type with which the browser gets the content."""
    text: str = ""
    rows: Sequence[Sequence[str]] = ()
    is_cut: bool = False
    """Whether the object is longer than ``text`` or ``rows``."""
    is_large: bool = False
    """Whether the browser should load it only when asked."""
    note: str = ""
    """A sentence about a content type that is wrong, or an encoding that was guessed."""
    csv: ObjectFormat | None = None
    """How the text was read, if it is CSV."""
    start: bytes = b""
    """The first bytes of the object, as they are stored."""
    is_markdown: bool = False
    html: str | None = None
    """Formatted Markdown, which a page includes without escaping."""


async def preview(
    client: Client, bucket: str, found: Object, version: str | None = None, choices: CsvChoices = DETECTED
) -> Preview:
    """The preview of an object. Reads only its beginning."""
    if found.size == 0:
        return Preview("empty")
    length = MARKDOWN_START if _is_markdown(found.key, found.content_type) else START
    headers = {"range": f"bytes=0-{length - 1}"}
    try:
        async with await client.get_object(bucket, found.key, version, headers) as reply:
            start = await reply.read(length)
    except ClientError as error:
        return Preview("none", note=error.message)
    stored = start
    is_cut = found.size > len(start)
    if found.headers.get("content-encoding", "").lower() == "gzip" and start.startswith(GZIP):
        start, is_cut = _unpacked(start, is_cut=is_cut)
    result = await shown(start, found.key, found.content_type, found.size, is_cut=is_cut, choices=choices)
    return replace(result, start=stored)


async def shown(
    start: bytes, key: str, declared: str, size: int, *, is_cut: bool = False, choices: CsvChoices = DETECTED
) -> Preview:
    """The preview of content that begins with ``start``."""
    name = essence(declared)
    found = detect(start, declared)
    note = _note(declared, "text") if kind_of(name) else ""
    is_csv = not found and (name in TABLES or key.lower().endswith((".csv", ".tsv")))
    source = await choices.format_of(key, declared, start, "csv") if is_csv else None
    if source and (result := _csv_preview(start, source, note, is_cut=is_cut)):
        return result
    decoded = None if found else _text(start, key, declared, is_cut=is_cut)
    if decoded is not None:
        text, encoding = decoded
        if encoding not in (charset(declared), "utf-16"):
            note = f"Assumed that the encoding is {encoding}."
        if name.endswith("json") or key.lower().endswith(("json", ".ipynb")):
            text = await indented(text, is_cut=is_cut) or text
        sent = f"{TEXT}; charset={encoding}"
        return Preview("text", sent, text, is_cut=is_cut, note=note, is_markdown=_is_markdown(key, declared))
    content_type = found or name
    kind = kind_of(content_type)
    if kind is None:
        return Preview("none")
    is_wrong = (
        name not in UNKNOWN
        and kind_of(name) != kind
        and not (found or "").endswith(("/mp4", "/ogg", "/webm"))
    )
    return Preview(
        kind,
        content_type,
        is_large=kind == "image" and (size > MAX_IMAGE or _pixels(start) > MAX_PIXELS),
        note=_note(declared, content_type) if is_wrong else "",
    )


def _is_markdown(key: str, declared: str) -> bool:
    return key.lower().endswith((".md", ".markdown")) or essence(declared) == "text/markdown"


def _pixels(start: bytes) -> int:
    """The pixels of a PNG or GIF, in which a few bytes can unpack to gigabytes. Other content has 0."""
    width = height = 0
    if len(start) >= 24 and start.startswith(b"\x89PNG"):
        width, height = struct.unpack_from(">II", start, 16)
    elif len(start) >= 10 and start.startswith(b"GIF8"):
        width, height = struct.unpack_from("<HH", start, 6)
    return width * height


def _note(declared: str, content: str) -> str:
    return f"The content type is {declared}, but the content is {content}."


def _csv_preview(start: bytes, source: ObjectFormat, note: str, *, is_cut: bool) -> Preview | None:
    """The preview of CSV, or ``None`` if the content is not text."""
    text = start.decode(source.encoding, "replace").removeprefix("\ufeff")
    if source.compression != "none" or not _BINARY.isdisjoint(text.rstrip("\x1a").encode(errors="replace")):
        return None
    sent = f"{TEXT}; charset={source.encoding}"
    if rows := table(text, source.delimiter, source.skip_lines, is_cut=is_cut):
        return Preview("table", sent, rows=rows, is_cut=is_cut or len(rows) > MAX_ROWS, note=note, csv=source)
    return Preview("text", sent, text, is_cut=is_cut, note=note, csv=source)


def _text(content: bytes, key: str, declared: str, *, is_cut: bool) -> tuple[str, str] | None:
    """The content as text, and its encoding; ``None`` if it is not text."""
    encoding = next((name for mark, name in _MARKS if content.startswith(mark)), charset(declared))
    if not encoding.startswith("utf-16") and not _BINARY.isdisjoint(content):
        return None
    is_text = declared.startswith("text/") or _is_markdown(key, declared)
    names = (encoding, guess_encoding(content)) if is_text else (encoding,)
    for name in filter(is_text_encoding, names):
        try:
            text = codecs.getincrementaldecoder(name)().decode(content, final=not is_cut)
            return text.removeprefix("\ufeff"), name
        except UnicodeError:
            continue
    return None


def _unpacked(content: bytes, *, is_cut: bool) -> tuple[bytes, bool]:
    """The beginning of what gzip packed, and whether there is more."""
    unpacking = zlib.decompressobj(wbits=31)
    try:
        start = unpacking.decompress(content, START)
    except zlib.error:
        return content, is_cut
    return start, is_cut or bool(unpacking.unconsumed_tail)
