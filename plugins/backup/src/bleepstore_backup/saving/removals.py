"""Counts what an update would remove from a backup, and decides whether that is a loss.

It compares the backup's database with the new copy of the store's database, and changes neither. A version of
an object is *removed* if only the backup has it. Delete markers do not count. An update is a *loss* if

- the store is behind its backup,
- the store has continued from a state before the backup, and at least one version is removed,
- more than a tenth of the backup's versions or of its bytes is removed, or
- the backup's database is damaged.

A loss does not stop the update. It tells the caller to keep the previous backup first.
"""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.schema import connect

from bleepstore_backup.folder import HIDDEN_BUCKETS, Contents, summary, unless_damaged

LOSS_DIVISOR = 10
"""The removal of more than a tenth of the objects or bytes is a loss."""

# In these queries, ``main`` is the new database and ``earlier`` is the backup's. The table ``current`` has
# the current versions, and ``history`` has older versions and delete markers. The store numbers its changes:
# a version's ``seq`` is the change that wrote it, and ``state.seq`` is the latest change.
_SAME = "n.bucket_id = o.bucket_id AND n.key = o.key AND n.seq = o.seq AND n.etag = o.etag"
_MISSING = f"""FROM (
        SELECT bucket_id, key, seq, etag, size FROM earlier.current
        UNION ALL SELECT bucket_id, key, seq, etag, size FROM earlier.history WHERE NOT marker) o
    WHERE NOT EXISTS (SELECT 1 FROM main.current n WHERE {_SAME})
        AND NOT EXISTS (SELECT 1 FROM main.history n WHERE {_SAME})"""  # noqa: S608 - constants
"""The versions that only the backup has."""

_HIDDEN = HIDDEN_BUCKETS.format("earlier")
"""The backup's hidden buckets: snapshots of buckets, unfinished forks and dropped buckets."""

_REMOVED = f"SELECT count(*), coalesce(sum(size), 0) {_MISSING} AND bucket_id NOT IN {_HIDDEN}"
"""The number and size of the versions that are removed from ordinary buckets."""

_VERSION = "SELECT key, seq, etag, size"
_REMOVED_WITH_SNAPSHOTS = f"""SELECT count(*), coalesce(sum(size), 0) FROM (
    {_VERSION} {_MISSING} AND bucket_id IN {_HIDDEN}
    EXCEPT {_VERSION} FROM main.current EXCEPT {_VERSION} FROM main.history
    EXCEPT {_VERSION} {_MISSING} AND bucket_id NOT IN {_HIDDEN})"""  # noqa: S608 - constants
"""The number and size of the removed versions that only snapshots had. Each counts once.

If each snapshot counted in full, many snapshots would hide a loss in their source bucket, and the removal of
one snapshot would look like a loss.
"""

_IS_BEHIND = "SELECT (SELECT seq FROM main.state) < (SELECT seq FROM earlier.state)"

_HAS_REUSED_SEQ = """
    SELECT 1 FROM (SELECT seq, modified FROM main.current UNION ALL SELECT seq, modified FROM main.history)
    WHERE seq <= (SELECT seq FROM earlier.state) AND modified > (
        SELECT max(modified) FROM (
            SELECT modified FROM earlier.current UNION ALL SELECT modified FROM earlier.history))
    LIMIT 1"""
"""Finds a version that is newer than all in the backup, but has a ``seq`` that the backup had reached."""

_WAS_RESTORED = """
    SELECT 1 FROM main.notes WHERE name GLOB 'restored/*'
        AND name > (SELECT printf('restored/%016x', seq) FROM earlier.state)"""
"""Finds the note of a restore that took place after the backup."""


class Removal(NamedTuple):
    removed: Contents | None
    """The versions that were deleted or replaced in the store. ``None`` if that is unknown."""
    loss: str = ""
    """A sentence that says why the update is a loss. Empty if it is not."""


_UNKNOWN = Removal(None, "The database of the previous backup is damaged, so its objects are unknown.")


def find_removal(earlier: Path, new: Path) -> Removal:
    """Compare the database of a backup with the one that replaces it. Raises sqlite3.Error."""
    with unless_damaged(), contextlib.closing(connect(new, read_only=True)) as database:
        # One flipped bit can make a loss look small, or a removed version look like a delete marker.
        if first_damage(earlier) is not None:
            return _UNKNOWN

        database.execute("ATTACH ? AS earlier", (f"{file_uri(earlier)}?mode=ro&immutable=1",))
        removed = _removed(database)
        before = summary(earlier)

        (is_behind,) = database.execute(_IS_BEHIND).fetchone()
        if is_behind or (removed.objects and _has_diverged(database)):
            return Removal(
                removed, "The store was rolled back or restored, and lacks changes that its backup contains."
            )

        loses_many_objects = removed.objects * LOSS_DIVISOR > before.objects
        loses_many_bytes = removed.bytes * LOSS_DIVISOR > before.bytes
        if loses_many_objects or loses_many_bytes:
            return Removal(
                removed, f"That is more than a tenth of the previous backup ({Contents(*before)})."
            )
        return Removal(removed)

    # This is reached only if unless_damaged() has suppressed an error.
    return _UNKNOWN


def _removed(database: sqlite3.Connection) -> Contents:
    """Count the removed versions and their bytes."""
    objects, size = database.execute(_REMOVED).fetchone()

    (has_hidden_buckets,) = database.execute(f"SELECT EXISTS {_HIDDEN}").fetchone()
    if has_hidden_buckets:
        snapshot_objects, snapshot_bytes = database.execute(_REMOVED_WITH_SNAPSHOTS).fetchone()
        objects += snapshot_objects
        size += snapshot_bytes
    return Contents(objects, size)


def _has_diverged(database: sqlite3.Connection) -> bool:
    """Whether the store has continued from a state before the backup."""
    has_notes = database.execute("SELECT 1 FROM main.sqlite_master WHERE name = 'notes'").fetchone()
    if has_notes and database.execute(_WAS_RESTORED).fetchone():
        return True
    # A rollback of the file system leaves no note, but the store then uses the same numbers again.
    return database.execute(_HAS_REUSED_SEQ).fetchone() is not None
