"""All objects and folders that are directly in a folder."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import NamedTuple

from bleepstore.client import Object

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.visitor import Visitor

MAX_IN_ONE_CALL = 10_000
"""The limit of BleepStore's call ListFolder."""
ENTRY_MEMORY = 500
"""Bytes that an entry needs in addition to its key."""


class Entry(NamedTuple):
    """An object or a folder. It is cheaper to create than an ``Object``."""

    key: str
    size: int = 0
    modified: float = 0
    """Milliseconds since 1970."""
    etag: str = ""
    is_folder: bool = False

    def as_object(self) -> Object:
        modified = datetime.fromtimestamp(self.modified / 1000, UTC)
        return Object(key=self.key, size=self.size, modified=modified, etag=self.etag)


def is_marker(key: str, size: int, prefix: str) -> bool:
    """Whether this is the empty object that keeps the folder ``prefix`` in existence."""
    return key == prefix and key.endswith("/") and size == 0


async def whole_folder(visitor: Visitor, bucket: str, prefix: str, maximum: int) -> list[Entry] | None:
    """The entries without the folder's marker, or ``None`` if there are more than ``maximum``."""
    if visitor.server.is_bleepstore and maximum <= MAX_IN_ONE_CALL:
        # A policy can allow only listings with certain parameters of ListObjects.
        with suppress_error(403, 404):
            return await _in_one_call(visitor, bucket, prefix, maximum)
    return await _in_pages(visitor, bucket, prefix, maximum)


async def _in_one_call(visitor: Visitor, bucket: str, prefix: str, maximum: int) -> list[Entry] | None:
    query = {"prefix": prefix} if prefix else {}
    reply = await visitor.client.admin(
        "GET", "buckets", bucket, "folder", delimiter="/", limit=maximum, **query
    )
    if not reply["complete"]:
        return None
    keys, sizes, times, etags = (reply["objects"][name] for name in ("key", "size", "modified_ms", "etag"))
    _reserve(visitor, keys + reply["folders"])
    objects = list(map(Entry, keys, sizes, times, etags))
    if objects and is_marker(objects[0].key, objects[0].size, prefix):
        del objects[0]
    return [Entry(folder, is_folder=True) for folder in reply["folders"]] + objects


async def _in_pages(visitor: Visitor, bucket: str, prefix: str, maximum: int) -> list[Entry] | None:
    entries = list[Entry]()
    after = ""
    while len(entries) <= maximum:
        page = await visitor.client.list_objects(bucket, prefix=prefix, delimiter="/", after=after)
        listed = [Entry(folder, is_folder=True) for folder in page.folders] + [
            Entry(each.key, each.size, each.modified.timestamp() * 1000 if each.modified else 0, each.etag)
            for each in page.objects
            if not is_marker(each.key, each.size, prefix)
        ]
        _reserve(visitor, [entry.key for entry in listed])
        entries += listed
        after = page.following
        if not after:
            break
    return entries if len(entries) <= maximum else None


def _reserve(visitor: Visitor, keys: list[str]) -> None:
    visitor.memory.reserve(sum(map(len, keys)) + ENTRY_MEMORY * len(keys))
