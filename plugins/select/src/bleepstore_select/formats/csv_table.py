"""A CSV object as a table of text columns.

DuckDB splits the fields. Comments, the header and unusual record delimiters are handled here, because DuckDB
also finds comments in the middle of a line, and knows only line ends as delimiters.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Iterator
from itertools import chain, islice

from bleepstore_select.formats import text_stream
from bleepstore_select.formats.csv_line_ends import LINE_ENDS, HiddenLineEnds
from bleepstore_select.formats.csv_quotes import QuoteCheck
from bleepstore_select.query_error import Position, QueryError, record_too_large
from bleepstore_select.select_request import Limits, SelectRequest
from bleepstore_select.server_channel import ServerChannel
from bleepstore_select.sql.syntax_tree import Step
from bleepstore_select.sql.tables import MAX_COLUMNS, Table, find_column
from bleepstore_select.sql.typed_values import Value, quoted, raised

SAMPLE_RECORDS = 5000
"""The longest of the first records decides how many columns ``SELECT *`` has."""
NOTE_RECORDS = 1000
"""The first records show whether a column has numbers."""


class CsvTable(Table):
    def __init__(
        self, request: SelectRequest, channel: ServerChannel, limits: Limits, pipe: text_stream.Pipe
    ) -> None:
        self._options = options = request.input
        self._limit = limits.record_bytes
        self._pipe = pipe
        self._star = False
        self._quotes = QuoteCheck(options)
        self._line_ends = HiddenLineEnds(options)
        self._indexes: dict[Value, int] = {}
        csv.field_size_limit(2**31 - 1)
        starts = request.scan_range(channel.size)
        if len(starts) == channel.size:
            pieces = text_stream.whole_text(channel, options.compression, options.encoding)
            pieces = text_stream.without_lines(pieces, options.skip_lines)
            start = next(pieces, b"")
            blocks = text_stream.whole_records(chain([start], pieces), self._delimiter(start), self._limit)
            header, self._blocks = self._split_header(self._lines(blocks))
        else:
            header = self._open_range(channel, starts)
        first = next((block for block in self._blocks if block), b"")
        self._blocks = chain([first], self._blocks)
        self._names = list(map(self._line_ends.restored, header)) if options.header == "USE" else []
        self._sample = list(islice(self._reader(io.StringIO(first.decode(), newline="")), SAMPLE_RECORDS))
        self._width = max(1, len(header), *map(len, self._sample))
        if self._width > MAX_COLUMNS:
            raise QueryError("OverMaxColumn", f"A record has more than {MAX_COLUMNS:,} fields.")

    def _open_range(self, channel: ServerChannel, starts: range) -> list[str]:
        """Set the blocks for a ScanRange. The header is always at the start of the object."""
        start = channel.read(0, self._limit if self._options.header != "NONE" else 4096)
        channel.scanned = 0
        text_stream.check_start(start)
        delimiter = self._delimiter(start)
        header = list[str]()
        header_end = 0
        if self._options.header != "NONE":
            for line in start.split(delimiter):
                header_end += len(line) + len(delimiter)
                text = next(text_stream.valid_utf8([line.removeprefix(b"\xef\xbb\xbf") + delimiter], 0))
                if header := self._split_header(self._lines([text]))[0]:
                    break
        starts = range(max(starts.start, header_end), starts.stop)
        self._blocks = self._lines(text_stream.scanned_records(channel, starts, delimiter, self._limit))
        return header

    def _delimiter(self, start: bytes) -> bytes:
        """The record delimiter. If the request names a line end, the object may have any of them."""
        if self._options.record_delimiter not in LINE_ENDS:
            return self._options.record_delimiter.encode()
        return b"\r" if b"\n" not in start and b"\r" in start[:-1] else b"\n"

    def _lines(self, blocks: Iterable[bytes]) -> Iterator[bytes]:
        """Blocks of whole records, each in one line, and without comments."""
        comment = self._options.comment.encode()
        in_quotes = False
        unfinished = b""
        comments = re.compile(rb"(?<![^\r\n])" + re.escape(comment) + rb"[^\r\n]*\r?\n?")
        for block in map(self._line_ends.in_block, blocks):
            kept = [unfinished]
            start = 0
            if comment and comment in block and _begins_line(comment, block):
                for match in comments.finditer(block):
                    in_quotes = self._keep(block[start : match.start()], kept, in_quotes=in_quotes)
                    start = match.start() if in_quotes else match.end()
            in_quotes = self._keep(block[start:], kept, in_quotes=in_quotes)
            text = b"".join(kept)
            end = max(text.rfind(b"\n"), text.rfind(b"\r")) + 1 if in_quotes else len(text)
            unfinished = text[end:]
            if len(unfinished) > self._limit:
                message = f"{record_too_large(self._limit).message} A closing quote may be missing."
                raise QueryError("OverMaxRecordSize", message)
            yield text[:end]
        if in_quotes:
            raise QueryError("CSVParsingError", "The object ends in a field that has no closing quote.")

    def _keep(self, lines: bytes, kept: list[bytes], *, in_quotes: bool) -> bool:
        """Check the lines and add them to ``kept``. Returns whether they end inside a quoted field."""
        if not in_quotes and self._quotes.is_simple(lines):
            kept.append(lines)
            return False
        ends_inside = self._quotes.ends_inside(lines, begins_inside=in_quotes)
        kept.append(self._quotes.replace_multiline(lines, self._line_ends.in_field, begins_inside=in_quotes))
        return ends_inside

    def _reader(self, lines: Iterable[str]) -> Iterator[list[str]]:
        options = self._options
        try:
            yield from csv.reader(
                lines,
                delimiter=options.field_delimiter,
                quotechar=options.quote or None,
                quoting=csv.QUOTE_MINIMAL if options.quote else csv.QUOTE_NONE,
                escapechar=options.escape if options.escape != options.quote else None,
            )
        except (csv.Error, ValueError) as error:
            raise QueryError("CSVParsingError", f"The object is not valid CSV: {error}.") from None

    def _split_header(self, blocks: Iterator[bytes]) -> tuple[list[str], Iterator[bytes]]:
        if self._options.header != "NONE":
            for block in blocks:
                text = io.StringIO(block.decode(), newline="")
                if header := next(filter(None, self._reader(iter(text.readline, ""))), None):
                    return header, chain([text.read().encode()], blocks)
        return [], blocks

    def column(self, step: Step, position: Position) -> Value:
        index = find_column(self._names, step, position)
        if index is None and self._options.header != "USE":
            message = (
                f"Without FileHeaderInfo USE, columns are named _1, _2 and so on. Found {step.text[:40]!r}"
            )
            raise QueryError("InvalidColumnIndex", message, position)
        if index is None and self._names:
            raise QueryError("MissingHeaders", self._no_column(step), position)
        self._width = max(self._width, (index or 0) + 1)
        value = self._field(index or 0)
        self._indexes[value] = index or 0
        return value

    def _no_column(self, step: Step) -> str:
        padded = next((name for name in self._names if step.matches(name.strip())), None)
        if padded is None:
            return f"The header ({', '.join(self._names)[:300]}) has no column {step.text[:40]!r}"
        name = '"' + padded[:80].replace('"', '""') + '"'
        return (
            f"Spaces around a name in the header are part of it. Write {name}, or TRIM({name}) if the values "
            f"have spaces too, instead of {step.text[:40]!r}"
        )

    def notes(self) -> list[str]:
        width = len(self._names)
        rows = enumerate(filter(None, self._sample[:NOTE_RECORDS]), 1)
        number = next((number for number, row in rows if width and "".join(row[width:]).strip()), None)
        if number is None:
            return []
        return [
            f"Record {number} has more fields than the header, so values may be in the wrong columns. "
            "A value that contains the delimiter, such as a number with a decimal comma, needs quotes."
        ]

    def sample(self, value: Value) -> list[str] | None:
        index = self._indexes.get(value)
        return (
            None if index is None else [row[index] for row in self._sample[:NOTE_RECORDS] if index < len(row)]
        )

    def _field(self, index: int) -> Value:
        return Value(self._line_ends.restored_sql(f"c{index}"), "text", can_be_missing=True)

    def all_columns(self) -> list[tuple[str, Value]]:
        self._star = True
        names = [*self._names, *(f"_{index + 1}" for index in range(len(self._names), self._width))]
        columns = [(name, self._field(index)) for index, name in enumerate(names)]
        message = (
            f"A record has more than {self._width} fields, but the first records do not. "
            "Select its fields by position (_1, _2 ...) instead of with *."
        )
        check = raised(QueryError("CSVParsingError", message))
        name, first = columns[0]
        sql = f"(CASE WHEN c{self._width} IS NULL THEN {first.sql} ELSE {check} END)"
        return [(name, first._replace(sql=sql)), *columns[1:]]

    def source(self) -> str:
        options = self._options
        self._pipe.feed(self._blocks)
        columns = ", ".join(f"'c{index}': 'VARCHAR'" for index in range(self._width + self._star))
        return (
            f"read_csv({quoted(self._pipe.path)}, columns = {{{columns}}}, auto_detect = false, "
            f"header = false, delim = {quoted(options.field_delimiter)}, quote = {quoted(options.quote)}, "
            f"escape = {quoted(options.escape if options.quote else '')}, comment = '', "
            "nullstr = '\ufdd2', allow_quoted_nulls = false, null_padding = true, strict_mode = false, "
            f"compression = 'none', max_line_size = {self._limit}, "
            f"buffer_size = {max(4 * self._limit, 4 << 20)}, parallel = true)"
        )


def _begins_line(comment: bytes, block: bytes) -> bool:
    return block.startswith(comment) or b"\n" + comment in block or b"\r" + comment in block
