"""Matches the wildcards of policies and CORS rules: ``*`` for any characters, ``?`` for one character.

Clients can choose pattern and text, so no combination may take long. The text between two ``*`` is a *piece*.
Each piece is searched once, and its first match is used:

- A piece of literal text is found by a regular expression. This takes linear time, because ``re`` uses the
  algorithm of Knuth, Morris and Pratt.
- A piece with ``?`` between its characters is compared with all positions of the text at once, one bit each.
- Many short pieces in a row are found by one regular expression. It is slow if there is no match, but a
  policy has space for only few such patterns.
- In a text that is longer than any key, such as a header, most pieces are compared with all positions at
  once. Regular expressions would read it again for each of the thousand patterns of a policy.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache, reduce
from itertools import groupby
from operator import or_

MAX_SHORT = 16
"""Maximum length of a short piece. Comparing it at every position of a text is fast enough."""
MIN_JOINED = 32
"""Minimum number of short pieces in a row for which one regular expression is used."""
LONG_TEXT = 1200
"""Length above which a text is searched by bits. The ARNs of objects are shorter."""
LONG_PIECE = 256
"""A literal piece of more characters is always found by a regular expression. A policy has few of them."""
MAX_CACHED_LENGTH = 128
"""Maximum length of a pattern that :func:`wildcard` caches."""
LITERAL_MARKS = {"*": "\ud800", "?": "\ud801"}
"""What stands for a literal ``*`` and ``?`` in a :class:`MarkedWildcard`. No key or header can contain these
lone surrogates."""


class Wildcard:
    """A compiled pattern."""

    __slots__ = ("_first", "_last", "_middle", "_min_length", "_prefix", "text")

    def __init__(self, text: str) -> None:
        self.text = text
        first, *others = text.split("*")
        self._first = _Piece(first)
        self._last = _Piece(others[-1]) if others else None
        self._middle: list[_Piece | _ShortPieces] = []
        for short, group in groupby(filter(None, others[:-1]), lambda piece: len(piece) <= MAX_SHORT):
            pieces = list(group)
            many = short and len(pieces) >= MIN_JOINED
            self._middle += [_ShortPieces(pieces)] if many else map(_Piece, pieces)
        self._min_length = len(text) - len(others)
        self._prefix = first if "?" not in first and not any(others) else None
        """Set for most patterns: a literal text, which a ``*`` may follow."""

    @property
    def fixed(self) -> bool:
        """Whether the pattern has no wildcards, and so matches only one text."""
        return self._last is None and "?" not in self.text

    def memory(self) -> int:
        """An estimate in bytes, with the regular expressions that later matches compile."""
        size = 400 + 2 * len(self.text)
        if self._middle or "?" in self.text:
            size += 500 * (len(self._middle) + 1) + 20 * len(self.text) + 100 * self.text.count("*")
        return size

    def matches(self, text: str) -> bool:
        """Whether the pattern matches the whole ``text``."""
        if self._prefix is not None:
            return text == self._prefix if self._last is None else text.startswith(self._prefix)
        size = len(text)
        first = self._first
        last = self._last
        if size < self._min_length or not first.is_at(text, 0):
            return False
        if last is None:
            return size == first.size
        end = size - last.size
        if not last.is_at(text, end):
            return False
        at = first.size
        for piece in self._middle:
            at = piece.end(text, at, end)
            if at < 0:
                return False
        return True

    def matches_all(self, prefix: str) -> bool:
        """Whether it matches all texts with a prefix."""
        return self.text.endswith("*") and self.matches(prefix)

    def matches_some(self, prefix: str) -> bool:
        """Whether it matches any text with a prefix. Its first ``*`` can take the rest of the prefix."""
        head, star, _ = self.text.partition("*")
        if not star and len(head) < len(prefix):
            return False
        return all(wanted in ("?", character) for wanted, character in zip(head, prefix, strict=False))


class MarkedWildcard(Wildcard):
    """A pattern that can have :data:`LITERAL_MARKS`. Texts get the same marks before they are compared."""

    __slots__ = ()

    def matches(self, text: str) -> bool:
        return super().matches(_marked(text))

    def matches_some(self, prefix: str) -> bool:
        return super().matches_some(_marked(prefix))


@lru_cache(maxsize=8)
def _marked(text: str) -> str:
    # The result is cached, because a policy can compare a long header with a thousand patterns.
    return text.replace("*", LITERAL_MARKS["*"]).replace("?", LITERAL_MARKS["?"])


def _expression(piece: str) -> str:
    return re.escape(piece).replace(r"\?", ".")


class _ShortPieces:
    """Several short pieces, each after a ``*``."""

    __slots__ = ("_pattern", "_pieces")

    def __init__(self, pieces: list[str]) -> None:
        self._pieces = pieces
        self._pattern: re.Pattern[str] | None = None

    def end(self, text: str, at: int, end: int) -> int:
        """The end of the first match of all pieces after ``at``, or -1."""
        if len(text) > LONG_TEXT:
            for piece in self._pieces:
                if (at := _end_by_bits(piece, text, at, end)) < 0:
                    break
            return at
        if self._pattern is None:
            # The groups are atomic, so that a piece that was found is not searched again.
            expression = "".join(f"(?>.*?{_expression(piece)})" for piece in self._pieces)
            self._pattern = re.compile(expression, re.DOTALL)
        match = self._pattern.match(text, at, end)
        return -1 if match is None else match.end()


class _Piece:
    """The text between two ``*``."""

    __slots__ = ("_core", "_literal", "_pattern", "_start", "size", "text")

    def __init__(self, text: str) -> None:
        self.text = text
        self.size = len(text)
        self._core = text.strip("?")
        self._start = text.find(self._core)
        """Position of the core in the piece. Only ``?`` are before and after the core."""
        self._literal = "?" not in self._core
        self._pattern: re.Pattern[str] | None = None

    def is_at(self, text: str, at: int) -> bool:
        at += self._start
        if self._literal:
            return text.startswith(self._core, at)
        return self._compiled().match(text, at) is not None

    def end(self, text: str, at: int, end: int) -> int:
        """The end of the first match after ``at``, or -1."""
        if self._literal and (len(text) <= LONG_TEXT or self.size > LONG_PIECE):
            last = end - self.size + self._start + len(self._core)
            match = self._compiled().search(text, at + self._start, last) if at + self.size <= end else None
            return -1 if match is None else match.start() - self._start + self.size
        return _end_by_bits(self.text, text, at, end)

    def _compiled(self) -> re.Pattern[str]:
        if self._pattern is None:
            self._pattern = re.compile(_expression(self._core), re.DOTALL)
        return self._pattern


def _end_by_bits(piece: str, text: str, at: int, end: int) -> int:
    """The end of the first match of a piece after ``at``, or -1."""
    if at + len(piece) > end:
        return -1
    if "?" not in piece and (near := text.find(piece, at, min(at + 4 * MAX_SHORT, end))) >= 0:
        return near + len(piece)
    bits = _places(text)
    places = -1
    for offset, character in enumerate(piece):
        if character != "?":
            row = bits.get(character, 0) >> (at + offset)
            places = row if places < 0 else places & row
            if not places:
                return -1
    piece_end = at + (places & -places).bit_length() - 1 + len(piece)
    return piece_end if piece_end <= end else -1


@lru_cache(maxsize=8)
def _places(text: str) -> dict[str, int]:
    """The positions of each character in a text: bit N is set for position N."""
    rows: dict[str, bytearray] = {}
    width = len(text) // 8 + 1
    for at, character in enumerate(text):
        row = rows.get(character)
        if row is None:
            row = rows[character] = bytearray(width)
        row[at >> 3] |= 1 << (at & 7)
    return {character: int.from_bytes(row, "little") for character, row in rows.items()}


class Names:
    """A fixed set of short texts, such as all actions. A pattern is compared with all of them at once."""

    def __init__(self, names: Iterable[str]) -> None:
        self._ends: dict[str, int] = {}
        self._rows = {"?": 0}
        """The positions of each character, if the names follow each other with a gap after each."""
        self._starts = at = 0
        for name in names:
            self._starts |= 1 << at
            for character in name:
                self._rows[character] = self._rows.get(character, 0) | 1 << at
                self._rows["?"] |= 1 << at
                at += 1
            self._ends[name] = 1 << at
            at += 1
        self._gaps = sum(self._ends.values())

    def matching(self, patterns: Iterable[Wildcard]) -> set[str]:
        """The names that match one of the patterns."""
        reached = reduce(or_, map(self._reached, patterns), 0)
        return {name for name, end in self._ends.items() if reached & end}

    def has_match(self, pattern: Wildcard) -> bool:
        return bool(self._reached(pattern))

    def _reached(self, pattern: Wildcard) -> int:
        """The gaps after the matching names."""
        places = self._starts
        inside = self._rows["?"]
        for character in pattern.text:
            if character == "*":
                places |= ((places & inside) + inside) ^ inside  # the carry runs to the end of each name
            else:
                places = (places & self._rows.get(character, 0)) << 1
        return places & self._gaps


_cached_names = lru_cache(maxsize=16)(Names)


def matching_names(patterns: Iterable[str], names: frozenset[str]) -> set[str]:
    """The names that match one of the patterns of a policy, which can have ``*`` and ``?``.

    A client may choose the patterns: the time is linear in their length. The names must be few and short.
    """
    return _cached_names(names).matching(map(wildcard, patterns))


_cached_wildcard = lru_cache(maxsize=1024)(Wildcard)


def wildcard(text: str) -> Wildcard:
    """The compiled pattern of a text. Policies share short patterns, such as the names of actions."""
    return _cached_wildcard(text) if len(text) <= MAX_CACHED_LENGTH else Wildcard(text)
