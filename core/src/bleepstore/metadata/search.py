"""Searches for objects by a part of their keys, and for the newest or the biggest ones.

Without an index, a search has to look at every object. So it looks at one slice of the keys after the other,
and returns after a short time with what it has found and the key from which it can continue.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from heapq import nsmallest
from itertools import chain
from time import monotonic
from typing import Any, Literal, NamedTuple, TypeAlias

from bleepstore._values import HashableValue

SearchOrder: TypeAlias = Literal["key", "newest", "biggest"]
"""The order of the results. Objects of the same time or size are ordered by key."""


class FoundObject(NamedTuple):
    """An object in the result of a search."""

    key: str
    size: int
    modified: int


class FoundObjects(NamedTuple):
    """The objects that one part of a search has found."""

    objects: list[FoundObject]
    after: str | None
    """The search continues after this key. ``None``: it is complete."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Search(HashableValue):
    """Which objects to search for."""

    text: str = ""
    """The keys must contain this text. Upper and lower case are equal, and so are composed and decomposed
    characters."""
    prefix: str = ""
    order: SearchOrder = "key"
    limit: int
    """Maximum number of objects that are returned at once."""

    def first(self, objects: Iterable[FoundObject]) -> list[FoundObject]:
        """The first ``limit`` of these objects in the order of the search."""
        return nsmallest(self.limit, objects, key=self._rank)

    def _rank(self, found: FoundObject) -> Any:
        if self.order == "key":
            return found.key.encode()
        return -(found.modified if self.order == "newest" else found.size), found.key.encode()


ReadSlice: TypeAlias = "Callable[[str, FoundObject | None], Awaitable[FoundObjects]]"
"""Returns the matches in the next slice, which begins after a key, and the last key of the slice (``None``:
it is the last slice). If the second argument is an object, matches that come after it in the order of the
search can be left out."""


async def search_slices(search: Search, read: ReadSlice, after: str, seconds: float) -> FoundObjects:
    """Read slices until the search is complete, has enough objects, or has taken ``seconds``."""
    found = list[FoundObject]()
    end = monotonic() + seconds
    while True:
        is_full = len(found) == search.limit
        matches, position = await read(after, found[-1] if is_full else None)
        found = search.first(chain(found, matches))
        if search.order == "key" and len(found) == search.limit:
            return FoundObjects(found, found[-1].key)
        if position is None or monotonic() >= end:
            return FoundObjects(found, position)
        after = position


def spellings(text: str) -> list[str]:
    """The text with composed and with decomposed characters: macOS decomposes the names of files."""
    if text.isascii():
        return [text]
    from unicodedata import normalize  # here, because its tables take memory

    return [*dict.fromkeys((text, normalize("NFC", text), normalize("NFD", text)))]


def letter_cases(character: str) -> str:
    """The character, and its lower and upper case if these are single characters."""
    forms = (character, character.lower(), character.upper())
    return "".join(dict.fromkeys(form for form in forms if len(form) == 1))


def key_matcher(text: str) -> Callable[[str], object]:
    """A function that returns a true value for keys that contain the text."""
    patterns = (
        "".join(f"[{re.escape(letter_cases(character))}]" for character in spelling)
        for spelling in spellings(text)
    )
    return re.compile("|".join(patterns)).search
