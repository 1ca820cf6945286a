"""Remembers whether a start creates the store, so that a refused start can remove it again."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from bleepstore.settings import Settings
from bleepstore.storage import StoreMismatch


class NewStore:
    _database: Path | None = None
    """``None`` if it existed before the start."""
    _objects: Path | None = None

    def note(self, at: str, section: Any) -> None:
        """Call this with the section ``at`` of each engine, before the engine starts."""
        if at in ("metadata.sqlite", "metadata.raft"):
            path = getattr(section, "path", None)
            self._database = None if path is None or os.path.lexists(path) else path
        elif at == "storage.local":
            self._objects = getattr(section, "root_dir", None)

    def discard(self, settings: Settings, error: BaseException) -> None:
        """Call this after the engines have stopped.

        Another backend than the local one may have recorded the id of the store, and would refuse each new
        one. So its database stays, unless the backend has refused this id.
        """
        if self._database is not None and (self._objects is not None or isinstance(error, StoreMismatch)):
            from bleepstore.sqlite.unused_store import discard_new_store

            discard_new_store(self._database, self._objects, settings)
