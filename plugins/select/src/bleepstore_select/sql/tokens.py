"""Splits an SQL expression into tokens, and gives the parsers a cursor on them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from bleepstore_select.query_error import Position, QueryError

_TOKEN = re.compile(
    r"""(?P<space>\s+|--[^\n]*|/\*.*?\*/)
      | (?P<number>(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)
      | (?P<word>[^\W\d]\w*)
      | (?P<string>'(?>[^']|'')*+')
      | (?P<name>"(?>[^"]|"")*+")
      | (?P<timestamp>`[^`]*`)
      | (?P<symbol><=|>=|<>|!=|\|\||[-+*/%=<>()\[\],.;])""",
    re.VERBOSE | re.DOTALL,
)


class Token(NamedTuple):
    kind: str
    """A group of ``_TOKEN``, or ``end``."""
    text: str
    """The text without quotes."""
    position: Position

    @property
    def keyword(self) -> str:
        """A word in upper case, or a symbol. Empty for other kinds."""
        return self.text.upper() if self.kind in ("word", "symbol") else ""

    def __str__(self) -> str:
        return "the end of the expression" if self.kind == "end" else repr(self.text[:40])


def _tokens(expression: str) -> Iterator[Token]:
    offset = 0
    line = 1
    line_start = 0
    while offset < len(expression):
        position = Position(line, offset - line_start + 1)
        match = _TOKEN.match(expression, offset)
        if match is None:
            if expression[offset] in "'\"`":
                raise QueryError("LexerInvalidLiteral", "Unclosed quote", position)
            raise QueryError("LexerInvalidChar", f"Invalid character {expression[offset]!r}", position)
        kind = match.lastgroup or ""
        text = match[0]
        if kind == "symbol" and expression.startswith("/*", offset):
            # Without this error, each further /* would search the rest of the expression again.
            raise QueryError("LexerInvalidLiteral", "No closing */ for the comment", position)
        if "\n" in text:
            line, line_start = line + text.count("\n"), offset + text.rindex("\n") + 1
        offset = match.end()
        if kind in ("string", "name", "timestamp"):
            text = text[1:-1].replace(text[0] * 2, text[0])
        if kind != "space":
            yield Token(kind, text, position)
    yield Token("end", "", Position(line, offset - line_start + 1))


class Cursor:
    """The tokens that are not parsed yet."""

    def __init__(self, expression: str) -> None:
        self._tokens = list(_tokens(expression))
        self._index = 0

    def peek(self, ahead: int = 0) -> Token:
        return self._tokens[min(self._index + ahead, len(self._tokens) - 1)]

    def take(self) -> Token:
        token = self.peek()
        self._index += 1
        return token

    def accept(self, *keywords: str) -> Token | None:
        """Take the next token if it is one of these words or symbols."""
        return self.take() if self.peek().keyword in keywords else None

    def expect(self, keyword: str, code: str = "") -> Token:
        code = code or ("ParseExpectedKeyword" if keyword.isalpha() else "ParseExpectedTokenType")
        if self.peek().keyword != keyword:
            raise self.unexpected(code, keyword if keyword.isalpha() else repr(keyword))
        return self.take()

    def unexpected(self, code: str, expected: str) -> QueryError:
        return QueryError(code, f"Expected {expected} but found {self.peek()}", self.peek().position)
