"""All objects and folders that are directly in a folder."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import NamedTuple

from bleepstore.client import Object

from bleepstore_console.visitor import Visitor

ENTRY_MEMORY = 500
"""Bytes that an entry needs in addition to its key."""


class Entry(NamedTuple):
    """An object or a folder. It is cheaper to create than an ``Object``."""

    key: str
    size: int = 0
    modified: float = 0
    """Seconds since 1970."""
    etag: str = ""
    is_folder: bool = False

    def as_object(self) -> Object:
        modified = datetime.fromtimestamp(self.modified, UTC)
        return Object(key=self.key, size=self.size, modified=modified, etag=self.etag)


def is_marker(key: str, size: int, prefix: str) -> bool:
    """Whether this is the empty object that keeps the folder ``prefix`` in existence."""
    return key == prefix and key.endswith("/") and size == 0


async def whole_folder(visitor: Visitor, bucket: str, prefix: str, maximum: int) -> list[Entry] | None:
    """The entries without the folder's marker, or ``None`` if there are more than ``maximum``."""
    entries, after = list[Entry](), ""
    while len(entries) <= maximum:
        page = await visitor.client.list_objects(bucket, prefix=prefix, delimiter="/", after=after)
        listed = [Entry(folder, is_folder=True) for folder in page.folders] + [
            Entry(each.key, each.size, each.modified.timestamp() if each.modified else 0, each.etag)
            for each in page.objects
            if not is_marker(each.key, each.size, prefix)
        ]
        visitor.memory.reserve(sum(len(entry.key) + ENTRY_MEMORY for entry in listed))
        entries += listed
        after = page.following
        if not after:
            break
    return entries if len(entries) <= maximum else None
