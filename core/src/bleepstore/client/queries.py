"""Queries with SelectObjectContent: the format of an object, the request, and the result as a table.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_SelectObjectContent.html
"""

from __future__ import annotations

import bz2
import codecs
import json
import re
import zlib
from collections.abc import AsyncIterable, AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Literal
from xml.etree.ElementTree import Element, SubElement, tostring

from bleepstore.client.csv_layout import find_layout
from bleepstore.client.text_encodings import certain_encoding, guess_encoding
from bleepstore.client.transport import ClientError

MAX_ROW = 8 * 1024 * 1024
"""Maximum size of a row of a result as JSON, in bytes."""
_TYPES = {
    "parquet": "parquet",
    "csv": "csv",
    "tsv": "csv",
    "tab-separated-values": "csv",
    "json": "json",
    "jsonl": "jsonl",
    "ndjson": "jsonl",
    "jsonlines": "jsonl",
}
"""Formats by the extension of a key, or the last word of a content type."""
_COMPRESSIONS = {"gz": "gzip", "gzip": "gzip", "bz2": "bzip2"}
_SAMPLE = 64 * 1024
_CHARSET = re.compile(r"""charset\s*=\s*["']?([-\w]+)""", re.IGNORECASE | re.ASCII)
_NEXT_RECORD = re.compile(rb"\{.*\}[ \t\r]*\n\s*\{")


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class ObjectFormat:
    """How a query reads an object."""

    type: str
    """``csv``, ``json`` (a document), ``jsonl`` (a value in each line) or ``parquet``."""
    compression: str = "none"
    """``none``, ``gzip`` or ``bzip2``."""
    has_header: bool = True
    """Whether the first line of CSV has the names of the columns."""
    delimiter: str = ","
    is_array: bool = False
    """Whether a JSON document is an array. A query finds its items in ``S3Object[*][*]``."""
    encoding: str = "utf-8"
    """The character set of CSV. Only BleepStore reads others than UTF-8."""
    skip_lines: int = 0
    """The number of lines above the header or first row of CSV. Only BleepStore skips lines."""
    assumed: tuple[str, ...] = ()
    """The names of the guessed fields, among ``encoding``, ``delimiter`` and ``skip_lines``."""

    def assumptions(self) -> str:
        """The guesses for people, such as ``the encoding is windows-1250``; empty if there are none."""
        lines = "the first line is" if self.skip_lines == 1 else f"the first {self.skip_lines} lines are"
        texts = {
            "encoding": f"the encoding is {self.encoding}",
            "delimiter": "the delimiter is " + ("a tab" if self.delimiter == "\t" else f"'{self.delimiter}'"),
            "skip_lines": f"{lines} not part of the table",
        }
        return ", and ".join(texts[name] for name in self.assumed)

    def first_rows(self, limit: int) -> str:
        """A query for the first ``limit`` rows."""
        source = "S3Object[*][*]" if self.type == "json" and self.is_array else "S3Object"
        return f"SELECT * FROM {source} s LIMIT {limit}"  # noqa: S608 - a number and fixed words


def detect_format(
    key: str,
    content_type: str = "",
    start: bytes = b"",
    *,
    type: str | None = None,
    compression: str | None = None,
    has_header: bool = True,
    encoding: str | None = None,
    delimiter: str | None = None,
    skip_lines: int | None = None,
) -> ObjectFormat | None:
    """The format by the extension of the key, or else by the content type; ``None`` if neither names one.

    ``start``: the first 64 KiB of the object. They show the compression and the layout of CSV and JSON. The
    other arguments are the fields of :class:`ObjectFormat` that are known. :func:`is_text_encoding` must
    accept ``encoding``.
    """
    stem, _, extension = key.lower().rpartition(".")
    packing = _COMPRESSIONS.get(extension, "none")
    if packing != "none":
        extension = stem.rpartition(".")[2]
    subtype = re.split(r"/x-|[/+.]", content_type.partition(";")[0].strip().lower())[-1]
    kind = type or _TYPES.get(extension if stem else "") or _TYPES.get(subtype)
    if kind == "parquet" or (kind is None and start.startswith(b"PAR1")):
        return ObjectFormat(type="parquet")
    if kind is None:
        return None
    if start:
        is_bzip2 = re.match(rb"BZh[1-9](1AY&SY|\x17rE8P)", start)
        packing = "gzip" if start.startswith(b"\x1f\x8b") else "bzip2" if is_bzip2 else "none"
    compression = compression or packing
    content = _unpacked(start, compression)
    if kind != "csv":
        content = content.removeprefix(codecs.BOM_UTF8).lstrip(b" \r\n")
        if kind == "json" and type is None and _NEXT_RECORD.match(content):
            kind = "jsonl"
        return ObjectFormat(
            type=kind, compression=compression, is_array=kind == "json" and content[:1] == b"["
        )
    charset = _CHARSET.search(content_type)
    is_cut = max(len(start), len(content)) >= _SAMPLE
    certain = encoding or certain_encoding(content, charset[1].lower() if charset else "", is_cut=is_cut)
    encoding = certain or guess_encoding(content)
    text = content.decode(encoding, "replace").removeprefix("\ufeff")
    if extension == "tsv" or subtype == "tab-separated-values":
        delimiter = delimiter or "\t"
    layout = find_layout(text, delimiter, skip_lines, has_header=has_header)
    return ObjectFormat(
        type=kind,
        compression=compression,
        has_header=has_header,
        encoding=encoding,
        delimiter=layout.delimiter,
        skip_lines=layout.skip_lines,
        assumed=layout.assumed if certain else ("encoding", *layout.assumed),
    )


def _unpacked(start: bytes, compression: str) -> bytes:
    """The first bytes of the content. bzip2 returns none unless ``start`` has a whole block."""
    if compression == "none":
        return start
    decompressor = zlib.decompressobj(wbits=31) if compression == "gzip" else bz2.BZ2Decompressor()
    try:
        return decompressor.decompress(start, _SAMPLE)
    except (zlib.error, OSError):
        return b""


def request_document(
    query: str, source: ObjectFormat, output: Literal["csv", "json"], *, notes: bool = False
) -> bytes:
    """The body of a SelectObjectContent. It has BleepStore's own options only if they are needed."""
    root = Element("SelectObjectContentRequest", xmlns="http://s3.amazonaws.com/doc/2006-03-01/")
    _add(root, Expression=query, ExpressionType="SQL")
    reading = SubElement(root, "InputSerialization")
    _add(reading, CompressionType=source.compression.upper())
    if source.type == "csv":
        _add(
            SubElement(reading, "CSV"),
            FileHeaderInfo="USE" if source.has_header else "NONE",
            FieldDelimiter=source.delimiter,
            AllowQuotedRecordDelimiter="true",
            Comments="",  # by default, rows that begin with # would be left out
        )
        options = {"Notes": "true"} if notes else {}
        if source.encoding != "utf-8" or source.skip_lines:
            options |= {"Encoding": source.encoding, "SkipLines": str(source.skip_lines)}
        if options:
            _add(SubElement(root, "BleepStoreOptions"), **options)
    elif source.type == "parquet":
        SubElement(reading, "Parquet")
    else:
        _add(SubElement(reading, "JSON"), Type="LINES" if source.type == "jsonl" else "DOCUMENT")
    SubElement(SubElement(root, "OutputSerialization"), output.upper())
    return tostring(root, encoding="unicode").encode(errors="replace")


def _add(parent: Element, **texts: str) -> None:
    for name, text in texts.items():
        SubElement(parent, name).text = text


async def result_rows(result: AsyncIterable[bytes]) -> AsyncIterator[dict[str, str]]:
    """The rows of a result in JSON, with each value as text. Raises ClientError."""
    rest = b""
    async for piece in result:
        *lines, rest = (rest + piece).split(b"\n")
        for line in filter(None, lines):
            yield _row(line)
        if len(rest) > MAX_ROW:
            raise ClientError(502, "ReplyTooLarge", f"A result row is larger than {MAX_ROW} bytes.")
    if rest.strip():
        yield _row(rest)


def _row(line: bytes) -> dict[str, str]:
    try:
        # A float would round DECIMAL columns.
        record = json.loads(line, parse_float=Decimal, object_pairs_hook=_with_unique_names)
        values = record if isinstance(record, dict) else {"_1": record}
        return {name: _cell(value) for name, value in values.items()}
    except (ValueError, ArithmeticError, RecursionError):
        raise ClientError(502, "ReplyDamaged", "A result row is not JSON.") from None


def _with_unique_names(members: list[tuple[str, Any]]) -> dict[str, Any]:
    """Add the position to a repeated column name: ``SELECT s.a.id, s.b.id`` gives ``id`` and ``id (2)``."""
    values: dict[str, Any] = {}
    for position, (name, value) in enumerate(members, 1):
        values[f"{name} ({position})" if name in values else name] = value
    return values


def _cell(value: Any) -> str:
    if isinstance(value, str | Decimal):
        return str(value)
    return "" if value is None else json.dumps(value, ensure_ascii=False, default=float)


def as_table(rows: Sequence[Mapping[str, str]], max_columns: int, max_cell: int) -> list[list[str]]:
    """The names of the first columns, and then the rows. Texts longer than ``max_cell`` end with ``…``."""
    names = list(dict.fromkeys(name for row in rows for name in row))[:max_columns]
    table = [names, *([row.get(name, "") for name in names] for row in rows)]
    return [[text if len(text) <= max_cell else f"{text[:max_cell]}…" for text in row] for row in table]
