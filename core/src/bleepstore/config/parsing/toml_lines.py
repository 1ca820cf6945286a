"""Finds the line of each key and list item in TOML, which ``tomllib`` does not report.

Authority: https://toml.io/en/v1.0.0. The text is known to be valid.
"""

from __future__ import annotations

import re
import tomllib
from collections import deque

KeyPath = tuple[str, ...]
_TOKEN = re.compile(
    r"""\#[^\n]*
    | "{3}(?:\\.|[^\\])*?"{3,5} | '{3}.*?'{3,5}
    | "(?:\\.|[^"\\])*" | '[^']*'
    | [][{},=.\n] | [^][{},=.\s\#"']+
    """,
    re.VERBOSE | re.DOTALL,
)


def toml_lines(text: str) -> dict[KeyPath, int]:
    """The first line of each path. ``[1]`` is the second item of a list."""
    return _Scanner(text).scan()


class _Scanner:
    def __init__(self, text: str) -> None:
        self._lines: dict[KeyPath, int] = {}
        self._items: dict[KeyPath, int] = {}
        """The index of the last table in each array of tables."""
        self._tokens: deque[tuple[str, int]] = deque()
        line = 1
        for token in _TOKEN.findall(f"{text}\n"):
            if not token.startswith("#"):
                self._tokens.append((token, line))
            line += token.count("\n")

    def scan(self) -> dict[KeyPath, int]:
        table: KeyPath = ()
        while self._tokens:
            if self._skip("["):
                table = self._header()
            elif not self._skip("\n"):
                self._value(self._key(table, "="))
        return self._lines

    def _skip(self, *symbols: str) -> bool:
        return self._tokens[0][0] in symbols and bool(self._tokens.popleft())

    def _header(self) -> KeyPath:
        is_array = self._skip("[")
        at = self._key((), "]")
        if is_array:
            self._items[at] = self._items.get(at, -1) + 1
            at = (*at, f"[{self._items[at]}]")
            self._lines[at] = self._tokens.popleft()[1]
        return at

    def _key(self, at: KeyPath, end: str) -> KeyPath:
        while not self._skip(end):
            word, line = self._tokens.popleft()
            if word != ".":
                at += (f"[{self._items[at]}]",) if at in self._items and end == "]" else ()
                at += (tomllib.loads(f"key={word}")["key"] if word[0] in "\"'" else word,)
                self._lines.setdefault(at, line)
        return at

    def _value(self, at: KeyPath) -> None:
        if self._skip("["):
            count = 0
            while not self._skip("]"):
                if not self._skip(",", "\n"):
                    item, count = (*at, f"[{count}]"), count + 1
                    self._lines[item] = self._tokens[0][1]
                    self._value(item)
        elif self._skip("{"):
            while not self._skip("}"):
                if not self._skip(",", "\n"):
                    self._value(self._key(at, "="))
        else:
            while self._tokens[0][0] not in (",", "]", "}", "\n"):
                self._tokens.popleft()
