"""The entries of a folder in the visitor's order, a page at a time.

S3 lists keys by their bytes. Any other order needs the whole folder, so only folders of up to
:data:`MAX_SORTED` entries are sorted.
"""

from __future__ import annotations

import re
import unicodedata
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from bleepstore.client import Object
from bleepstore.client.pages import in_turns

from bleepstore_console.folders.entries import Entry, is_marker, whole_folder
from bleepstore_console.folders.system_files import hides_system_files, is_system_file
from bleepstore_console.visitor import Visitor

PAGE = 200
"""Entries of one page."""
MAX_SORTED = 10_000
COLUMNS = ("name", "size", "changed")
ORDER = "order"
"""Name of the session's note with the last :class:`Order`."""
LARGE_FOLDER = "large_folder"
"""Name of the note that the last folder was too large to sort. Its further pages do not count it again."""
_NUMBER = re.compile(r"0*([0-9]+)")
_ACCENTS = re.compile("[\u0300-\u036f]")


class Order(NamedTuple):
    column: str = "name"
    is_descending: bool = False

    @classmethod
    def of(cls, query: Mapping[str, str], notes: dict[str, Any]) -> Order:
        """The order in a URL, which the session then keeps for pages that name none."""
        if query.get("sort") in COLUMNS:
            notes[ORDER] = cls(query["sort"], query.get("order") == "desc")
        order: Order = notes.get(ORDER, cls())
        return order

    def query(self) -> dict[str, str]:
        return {"sort": self.column, "order": "desc" if self.is_descending else ""}

    def after_click(self, column: str) -> Order:
        """The order after a click on a column.

        A first click shows names from A to Z, and the largest or newest objects. A second reverses it.
        """
        return Order(column, not self.is_descending if column == self.column else column != "name")


@dataclass(frozen=True, kw_only=True)
class FolderPage:
    folders: Sequence[str]
    objects: Sequence[Object]
    order: Order | None
    """``None`` if the folder is too large to sort."""
    after: str
    """The entry before this page; empty on the first page."""
    following: str
    """``after`` of the next page; empty on the last page."""
    preceding: str | None = None
    """``after`` of the previous page, if it exists and is known."""
    start: int = 0
    """Entries before this page, in a sorted folder."""
    totals: Totals | None = None
    previous_key: str | None = None
    next_key: str | None = None
    """The objects before and after the open one."""
    system_files: int = 0
    """The number of system files in the folder, or only on this page if the folder is unsorted."""
    hides_system_files: bool = False


class Totals(NamedTuple):
    """The totals of the direct entries of a folder."""

    folders: int
    objects: int
    size: int


def natural(name: str) -> str:
    """A text that sorts as people expect: numbers by their value, without regard to case and accents."""
    if not name.isascii():
        name = _ACCENTS.sub("", unicodedata.normalize("NFKD", name))
    # Each number begins with its length, so a longer one sorts later.
    return _NUMBER.sub(lambda number: f"0{chr(len(number[1]))}{number[1]}", name.casefold().rstrip("/"))


async def folder_page(visitor: Visitor, bucket: str, prefix: str) -> FolderPage:
    """The page with the open object, or else the page after the entry in the URL."""
    after = visitor.query.get("after", "")
    opened = visitor.query.get("object", "")
    order = Order.of(visitor.query, visitor.session.notes)
    notes = visitor.session.notes
    is_known_as_large = (after or opened) and notes.get(LARGE_FOLDER) == (bucket, prefix)
    entries = None if is_known_as_large else await whole_folder(visitor, bucket, prefix, MAX_SORTED)
    notes[LARGE_FOLDER] = (bucket, prefix) if entries is None else None
    hides = await hides_system_files(visitor)
    if entries is None:
        return await _unsorted_page(visitor, bucket, prefix, after, opened, hides=hides)
    ordinary = entries if hides is None else await without_system_files(entries, prefix)
    system_files = len(entries) - len(ordinary)
    entries = await _sorted(ordinary if hides else entries, len(prefix), order)
    keys = [entry.key for entry in entries]
    start = _start(keys, prefix, order, after)
    if opened in keys and not start <= (position := keys.index(opened)) < start + PAGE:
        start = position - position % PAGE
    shown = entries[start : start + PAGE]
    objects = [entry for entry in entries if not entry.is_folder]
    previous_key, next_key = _neighbours([entry.key for entry in objects], opened)
    return FolderPage(
        folders=[entry.key for entry in shown if entry.is_folder],
        objects=[entry.as_object() for entry in shown if not entry.is_folder],
        order=order,
        after=keys[start - 1] if start else "",
        following=shown[-1].key if start + PAGE < len(keys) else "",
        preceding=keys[start - PAGE - 1] if start > PAGE else "" if start else None,
        start=start,
        totals=Totals(len(entries) - len(objects), len(objects), sum(entry.size for entry in objects)),
        previous_key=previous_key,
        next_key=next_key,
        system_files=system_files,
        hides_system_files=bool(hides),
    )


async def without_system_files(entries: Sequence[Entry], prefix: str) -> list[Entry]:
    return [entry async for entry in in_turns(entries) if not is_system_file(entry.key[len(prefix) :])]


async def _sorted(entries: Sequence[Entry], name_start: int, order: Order) -> list[Entry]:
    """Sort the entries.

    Folders come first. They have neither size nor time, so they are always sorted by name.
    """
    names = {entry.key: natural(entry.key[name_start:]) async for entry in in_turns(entries)}
    is_reversed = order == Order("name", is_descending=True)
    by_name = sorted(entries, key=lambda entry: names[entry.key])[:: -1 if is_reversed else 1]
    objects = [entry for entry in by_name if not entry.is_folder]
    if order.column == "size":
        objects.sort(key=lambda entry: entry.size, reverse=order.is_descending)
    elif order.column == "changed":
        objects.sort(key=lambda entry: entry.modified, reverse=order.is_descending)
    return [entry for entry in by_name if entry.is_folder] + objects


def _start(keys: Sequence[str], prefix: str, order: Order, after: str) -> int:
    """The position after an entry. If it is gone, only the order of names still has its place."""
    if after in keys:
        start = keys.index(after) + 1
    elif after and order.column == "name":
        name = natural(after[len(prefix) :])
        is_folder = after.endswith("/")

        def is_later(key: str) -> bool:
            if key.endswith("/") != is_folder:
                return is_folder
            return (natural(key[len(prefix) :]) > name) != order.is_descending

        start = bisect_left(keys, True, key=is_later)
    else:
        start = 0
    return start if start < len(keys) else max(len(keys) - 1, 0) // PAGE * PAGE


async def _unsorted_page(
    visitor: Visitor, bucket: str, prefix: str, after: str, opened: str, *, hides: bool | None
) -> FolderPage:
    following = after
    system_files = 0
    for _ in range(MAX_SORTED // PAGE):  # all names that begin with ._ are in a row, and can fill many pages
        page = await visitor.client.list_objects(bucket, prefix, "/", following, limit=PAGE)
        keys = [*page.folders, *(each.key for each in page.objects)]
        system = {key for key in keys if hides is not None and is_system_file(key[len(prefix) :])}
        following, system_files = page.following, system_files + len(system)
        hidden = system if hides else set()
        if len(hidden) < len(keys) or not following:
            break
    objects = [
        each for each in page.objects if each.key not in hidden and not is_marker(each.key, each.size, prefix)
    ]
    previous_key, next_key = _neighbours([each.key for each in objects], opened)
    return FolderPage(
        folders=[folder for folder in page.folders if folder not in hidden],
        objects=objects,
        order=None,
        after=after,
        following=following,
        system_files=system_files,
        hides_system_files=bool(hides),
        previous_key=previous_key,
        next_key=next_key,
    )


def _neighbours(keys: Sequence[str], key: str) -> tuple[str | None, str | None]:
    if key not in keys:
        return None, None
    position = keys.index(key)
    return keys[position - 1] if position else None, keys[position + 1] if key != keys[-1] else None
