"""Checks the quotes of CSV text.

DuckDB accepts ragged records only in a mode in which it also ignores a missing quote, and drops text that
follows a closing quote. It skips one space before an opening quote, and spaces after a closing quote.

Each group that is repeated possessively is atomic: ``(?>...)*+``. Before Python 3.11.5, ``(?:...)*+`` keeps
the text that its last, failed repetition has read (CPython gh-100061). A greedy repeat would need memory for
each repetition.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from bleepstore_select.query_error import QueryError, quoted_delimiter
from bleepstore_select.select_request import Serialization


class QuoteCheck:
    def __init__(self, options: Serialization) -> None:
        self._quote = options.quote.encode()
        self._quoted_delimiters = options.quoted_delimiters
        characters = (options.quote or '"', options.escape or '"', options.field_delimiter)
        quote, escape, delimiter = (re.escape(character) for character in characters)
        escaped = quote * 2 if escape == quote else f"{escape}."
        plain = f"[^{quote}{escape}]*+"
        field = f"{quote}{plain}(?>{escaped}{plain})*+{quote}"
        in_unquoted_field = rf"(?<=[^\r\n])(?<!{delimiter})(?<!{delimiter} )(?<![\r\n] )(?<!\A ){quote}"
        # The first alternative only saves time if all fields are quoted.
        fields = rf"(?>{quote}{plain}{quote}(?:{delimiter}|\r?\n))++|{field} *(?:{delimiter}|[\r\n]|\Z)"
        valid = rf"[^{quote}]*+(?>(?:{in_unquoted_field}|{fields})[^{quote}]*+)*+"
        in_line = rf"[^{quote}{escape}\r\n]*+"
        escaped_in_line = quote * 2 if escape == quote else rf"{escape}[^\r\n]"
        one_line = f"{quote}{in_line}(?>{escaped_in_line}{in_line})*+{quote}"
        without_line_ends = f"[^{quote}]*+(?>(?:{in_unquoted_field}|{one_line})[^{quote}]*+)*+"
        self._next_multiline = re.compile(f"({without_line_ends})({field}|.*)".encode(), re.DOTALL)
        self._regular = re.compile(rf"[^{quote}]*+(?>(?:{fields})[^{quote}]*+)*+".encode(), re.DOTALL)
        self._is_doubled = escape == quote
        self._other_bytes = bytes(range(256)).translate(None, self._quote + b"\r\n")
        self._field = re.compile(field.encode(), re.DOTALL)
        self._valid = re.compile(valid.encode(), re.DOTALL)

    def is_simple(self, text: bytes) -> bool:
        """A fast test for valid lines that each hold one record. Such lines can also fail it."""
        if not self._quote or self._quote not in text:
            return True
        if not self._is_doubled or not self._quoted_delimiters:
            return False
        unpaired = text.translate(None, self._other_bytes).replace(self._quote * 2, b"")
        return self._quote not in unpaired and self._regular.fullmatch(text) is not None

    def ends_inside(self, text: bytes, *, begins_inside: bool) -> bool:
        """Whether these whole lines end inside a quoted field. Raises QueryError."""
        if not self._quote or self._quote not in text:
            return begins_inside
        if begins_inside:
            text = self._quote + text
        valid = self._valid.match(text)
        if valid is None or valid.end() == len(text):
            return False
        if field := self._field.match(text, valid.end()):
            excerpt = text[max(field.start(), field.end() - 30) : field.end() + 10].decode(errors="replace")
            message = f"Text follows the closing quote of a field, near {excerpt!r}. Escape quotes in fields."
            raise QueryError("CSVParsingError", message)
        if not self._quoted_delimiters:
            raise quoted_delimiter()
        return True

    def replace_multiline(
        self, text: bytes, change: Callable[[bytes], bytes], *, begins_inside: bool
    ) -> bytes:
        """Apply ``change`` to the quoted fields that have line ends. ``ends_inside`` has checked the text."""
        if not self._quoted_delimiters or not self._quote or not (begins_inside or self._quote in text):
            return text
        opening = self._quote if begins_inside else b""
        parts = self._next_multiline.findall(opening + text)
        return b"".join([before + change(field) for before, field in parts])[len(opening) :]
