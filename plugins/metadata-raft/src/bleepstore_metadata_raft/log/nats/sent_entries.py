"""Caches entries that were sent to all nodes when they were proposed, so that nodes need not read them."""

from __future__ import annotations

from collections.abc import Sequence

KEPT = 16 * 1024 * 1024
"""Maximum size in bytes. Above it, as while a node cannot apply entries, nodes read the log instead."""


class SentEntries:
    """Stores entries by name until their index is known, and then by index until they were read."""

    def __init__(self) -> None:
        self._proposed: dict[str, bytes] = {}
        self._appended: dict[int, bytes] = {}
        self._size = 0

    def propose(self, name: str, entry: bytes) -> None:
        if self._size + len(entry) > KEPT:
            self._proposed.clear()
            self._appended.clear()
            self._size = 0
        self._size += len(entry) - len(self._proposed.get(name, b""))
        self._proposed[name] = entry

    def append(self, index: int, name: str) -> None:
        """Note that the log has the entry at this index."""
        if (entry := self._proposed.pop(name, None)) is not None:
            self._size -= len(self._appended.get(index, b""))
            self._appended[index] = entry

    def forget_appended(self) -> None:
        """Drop the entries whose index is known, so that they are read from the log."""
        self._size -= sum(map(len, self._appended.values()))
        self._appended.clear()

    def after(self, index: int) -> Sequence[tuple[int, bytes]]:
        """The entries that follow ``index`` without a gap. Older ones are dropped."""
        for old in [appended for appended in self._appended if appended <= index]:
            self._size -= len(self._appended.pop(old))
        entries = []
        while (entry := self._appended.get(index + 1)) is not None:
            index += 1
            entries.append((index, entry))
        return entries
