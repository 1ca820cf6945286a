"""What a move or a copy has done, for its undo. It is compressed, and has a maximum size."""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterator
from typing import Literal, NamedTuple

MAX_JOURNAL = 8 * 1024 * 1024
"""Bytes. An object with a usual name needs about 30."""
CHUNK = 200
"""Changes that are compressed together."""


class Change(NamedTuple):
    kind: Literal["moved", "copied", "merged"]
    """``merged``: the empty object of a folder was deleted, because the destination has one."""
    source: str
    target: str
    source_etag: str = ""
    etag: str = ""
    modified: str = ""
    replaced: str = ""
    """The version id of the object that was replaced; ``null`` if it had none."""


class Journal:
    def __init__(self) -> None:
        self._chunks: list[bytes] = []
        self._recent: list[Change] = []
        self.count = self.size = 0
        self.overflowed = False
        """If so, the journal stays empty: half an undo would only add to the disorder."""

    def add(self, change: Change) -> None:
        if not self.overflowed:
            self._recent.append(change)
            self.count += 1
        if len(self._recent) >= CHUNK:
            self.compress()

    def compress(self) -> None:
        if self._recent:
            self._chunks.append(zlib.compress(json.dumps(self._recent).encode(), 1))
            self.size += len(self._chunks[-1])
            self._recent = []
        if self.size > MAX_JOURNAL:
            self._chunks = []
            self.count = 0
            self.size = 0
            self.overflowed = True

    def groups(self) -> Iterator[list[Change]]:
        """The changes, the last group first."""
        self.compress()
        for chunk in reversed(self._chunks):
            yield [Change(*fields) for fields in json.loads(zlib.decompress(chunk))]
