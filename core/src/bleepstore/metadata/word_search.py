"""Searches for keys with several words, in any order, without regard to case and accents.

A word matches anywhere in a key. A word with ``*`` is a pattern: it begins at the start of the key, or after
a slash or a space, and it ends at the end of the key. Each piece of a pattern is searched once.

Authority: https://www.unicode.org/reports/tr15/ for the decomposition of characters.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from typing import NamedTuple
from unicodedata import normalize

PATTERN_STARTS = "/ "
_ACCENTS = re.compile("[\u0300-\u036f\u05b0-\u05bd\u064b-\u0655\u1ab0-\u1aff\u1dc0-\u1dff\u3099\u309a]")
"""The accents of Latin, Greek, Cyrillic, Hebrew, Arabic and Japanese. Other scripts' marks are vowels."""
_LETTERS = str.maketrans(
    {
        "æ": "ae",
        "đ": "d",
        "ð": "d",
        "ħ": "h",
        "\u0131": "i",
        "ł": "l",
        "ø": "o",
        "œ": "oe",
        "þ": "th",
        "ŧ": "t",
    }
)
"""Unicode does not decompose these."""
_SEPARATOR = "\ud800"
"""No key can contain it."""
_BATCH = 500
"""Keys that are folded as one text."""
_MAX_REPLACED = 32
"""Up to this number of different characters, ``replace`` for each is faster than ``translate``."""


def fold(text: str) -> str:
    """The text in lower case and without accents: ``strasse`` for ``Straße``, ``lodz`` for ``Łódź``.

    Each character is decomposed alone, because ``normalize`` takes quadratic time for a run of accents.
    """
    text = text.casefold()
    if text.isascii():
        return text
    changes = {old: new for old in set(text) if (new := _fold_character(old)) != old}
    if len(changes) > _MAX_REPLACED:
        return text.translate({ord(old): new for old, new in changes.items()})
    for old, new in changes.items():
        text = text.replace(old, new)
    return text


def _fold_character(character: str) -> str:
    return _ACCENTS.sub("", normalize("NFKD", character).casefold()).translate(_LETTERS)


class Word(NamedTuple):
    """A word or a pattern of a search."""

    pieces: tuple[str, ...]
    """The folded text, split at each ``*``. Only the first and the last piece can be empty."""

    def is_in(self, key: str) -> bool:
        """Whether the word matches a key, which must be the result of :func:`fold`."""
        if len(self.pieces) == 1:
            return self.pieces[0] in key
        first, *middle, last = self.pieces
        at = 0
        if not key.startswith(first):
            starts = [found for mark in PATTERN_STARTS if (found := key.find(mark + first)) >= 0]
            if not starts:
                return False
            at = min(starts) + 1
        at += len(first)
        for piece in middle:
            if (at := key.find(piece, at)) < 0:
                return False
            at += len(piece)
        return key.endswith(last, at)


def read_words(text: str) -> list[Word]:
    """The different words of a text. White space separates them."""
    return [Word(tuple(re.split(r"\*+", word))) for word in dict.fromkeys(fold(text).split())]


async def matching_keys(keys: Sequence[str], words: Sequence[Word]) -> list[int]:
    """The indexes of the keys that have all words. They are compared in a thread, so requests continue."""
    return await asyncio.to_thread(_matching_keys, keys, words) if keys else []


def _matching_keys(keys: Sequence[str], words: Sequence[Word]) -> list[int]:
    indexes = list[int]()
    for start in range(0, len(keys), _BATCH):
        folded = fold(_SEPARATOR.join(keys[start : start + _BATCH]))
        if all(piece in folded for word in words for piece in word.pieces):
            pairs = list(enumerate(folded.split(_SEPARATOR), start))
            for word in words:
                pairs = [pair for pair in pairs if word.is_in(pair[1])]
            indexes += (index for index, _ in pairs)
    return indexes
