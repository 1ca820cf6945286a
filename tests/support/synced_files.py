"""Shows what a folder would contain after a power failure that loses everything that was not synced.

A sync of a file saves its content, and a sync of a folder saves its names. So a test can assert that data is
durable, and need not know the order of the calls. ``tests/faults/durability`` does this with whole servers.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

import pytest

from tests.support.syncs import watch_syncs


class SyncedFiles:
    """Watches the syncs of this process in the folder ``top``. Its present content counts as synced."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, top: Path) -> None:
        self._top = top
        self._contents: dict[int, bytes] = {}
        """The synced content of each file, by inode."""
        self._entries: dict[int, dict[str, int]] = {}
        """The synced names in each folder and their inodes, by the folder's inode."""
        for path in (top, *top.rglob("*")):
            self._save(path)
        watch_syncs(monkeypatch, top, self._save)

    def exists(self, path: Path) -> bool:
        return self._inode(path) is not None

    def read(self, path: Path) -> bytes | None:
        """The content of a file after the power failure, or ``None`` if the file would be missing."""
        inode = self._inode(path)
        if inode is None:
            return None
        return self._contents.get(inode, b"")

    def _inode(self, path: Path) -> int | None:
        inode = self._top.stat().st_ino
        for name in path.relative_to(self._top).parts:
            entries = self._entries.get(inode, {})
            if name not in entries:
                return None
            inode = entries[name]
        return inode

    def _save(self, path: Path) -> None:
        with suppress(FileNotFoundError):  # another thread has deleted it
            inode = path.stat().st_ino
            if path.is_dir():
                self._entries[inode] = {entry.name: entry.inode() for entry in os.scandir(path)}
            elif path.is_file():
                self._contents[inode] = path.read_bytes()
