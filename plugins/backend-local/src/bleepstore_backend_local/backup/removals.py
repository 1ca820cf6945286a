"""Finds out what an update removes from a backup, and whether that looks like a loss."""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.schema import connect

from bleepstore_backend_local.backup.folder import HIDDEN_BUCKETS, Contents, summary, unless_damaged

LOSS_DIVISOR = 10
"""The removal of more than a tenth of the objects or bytes is a loss."""

_SAME = "n.bucket_id = o.bucket_id AND n.key = o.key AND n.seq = o.seq AND n.etag = o.etag"
_MISSING = f"""FROM (
        SELECT bucket_id, key, seq, etag, size FROM earlier.current
        UNION ALL SELECT bucket_id, key, seq, etag, size FROM earlier.history WHERE NOT marker) o
    WHERE NOT EXISTS (SELECT 1 FROM main.current n WHERE {_SAME})
        AND NOT EXISTS (SELECT 1 FROM main.history n WHERE {_SAME})"""  # noqa: S608 - constants
_HIDDEN = HIDDEN_BUCKETS.format("earlier")
_REMOVED = f"SELECT count(*), coalesce(sum(size), 0) {_MISSING} AND bucket_id NOT IN {_HIDDEN}"
_VERSION = "SELECT key, seq, etag, size"
_REMOVED_WITH_SNAPSHOTS = f"""SELECT count(*), coalesce(sum(size), 0) FROM (
    {_VERSION} {_MISSING} AND bucket_id IN {_HIDDEN}
    EXCEPT {_VERSION} FROM main.current EXCEPT {_VERSION} FROM main.history
    EXCEPT {_VERSION} {_MISSING} AND bucket_id NOT IN {_HIDDEN})"""  # noqa: S608 - constants
"""The versions that only snapshots had. If each snapshot counted in full, their number would hide a loss in
their source, and the removal of one would look like a loss."""
_IS_BEHIND = "SELECT (SELECT seq FROM main.state) < (SELECT seq FROM earlier.state)"
_HAS_REUSED_SEQ = """
    SELECT 1 FROM (SELECT seq, modified FROM main.current UNION ALL SELECT seq, modified FROM main.history)
    WHERE seq <= (SELECT seq FROM earlier.state) AND modified > (
        SELECT max(modified) FROM (
            SELECT modified FROM earlier.current UNION ALL SELECT modified FROM earlier.history))
    LIMIT 1"""
"""A version that was written after the backup has a number that the store had used before."""
_WAS_RESTORED = """
    SELECT 1 FROM main.notes WHERE name GLOB 'restored/*'
        AND name > (SELECT printf('restored/%016x', seq) FROM earlier.state)"""


class Removal(NamedTuple):
    removed: Contents | None
    """The versions that were deleted or replaced in the store. ``None`` if that is unknown."""
    loss: str = ""
    """Why the previous state must be kept, as a sentence."""


def find_removal(earlier: Path, new: Path) -> Removal:
    """Compare the database of a backup with the one that replaces it. Raises sqlite3.Error."""
    with unless_damaged(), contextlib.closing(connect(new, read_only=True)) as database:
        database.execute("ATTACH ? AS earlier", (f"{file_uri(earlier)}?mode=ro&immutable=1",))
        removed = _removed(database)
        before = summary(earlier)
        if database.execute(_IS_BEHIND).fetchone()[0] or (removed.objects and _has_diverged(database)):
            return Removal(removed, "The store was rolled back or restored, and lacks changes of its backup.")
        if any(part * LOSS_DIVISOR > whole for part, whole in zip(removed, before, strict=True)):
            return Removal(removed, f"That is more than a tenth of the previous backup ({before}).")
        return Removal(removed)
    return Removal(None, "The database of the previous backup is damaged, so its objects are unknown.")


def _removed(database: sqlite3.Connection) -> Contents:
    objects, size = database.execute(_REMOVED).fetchone()
    if database.execute(f"SELECT EXISTS {_HIDDEN}").fetchone()[0]:
        more_objects, more_bytes = database.execute(_REMOVED_WITH_SNAPSHOTS).fetchone()
        objects, size = objects + more_objects, size + more_bytes
    return Contents(objects, size)


def _has_diverged(database: sqlite3.Connection) -> bool:
    """Whether the store has continued from a state before the backup."""
    has_notes = database.execute("SELECT 1 FROM main.sqlite_master WHERE name = 'notes'").fetchone()
    queries = (_WAS_RESTORED, _HAS_REUSED_SEQ) if has_notes else (_HAS_REUSED_SEQ,)
    return any(database.execute(query).fetchone() for query in queries)
