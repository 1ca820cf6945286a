"""The users and access keys in a database that no engine has open."""

from __future__ import annotations

import contextlib
import sqlite3
from pathlib import Path

from bleepstore.auth.users.iam_records import UserRecord
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.sqlite.schema import connect


def active_keys(database: Path) -> dict[str, list[str]]:
    """The active access keys of each user, by the user's name. Raises sqlite3.Error."""
    return {user.name: [key.id for key in user.keys if key.active] for user in _users(database)}


def source_keys(database: Path) -> set[str]:
    """The names of the keys in ``auth.key_file`` that users need. Raises sqlite3.Error."""
    keys = (key for user in _users(database) for key in user.keys if key.active)
    return {key.made_from for key in keys if key.sealed or not key.configured}


def users_key_file(configured: Path | None, directory: Path) -> Path | None:
    """Where a server with this ``auth.key_file`` and this data directory now looks for those keys."""
    return KeyFile(configured, directory).path


def _users(database: Path) -> list[UserRecord]:
    with contextlib.closing(connect(database, read_only=True)) as connection:
        # Databases of release 0.1 have no such table.
        if connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'iam'").fetchone() is None:
            return []
        rows = connection.execute("SELECT body FROM iam WHERE name GLOB 'user/*' ORDER BY name")
        try:
            return [UserRecord.load(body) for (body,) in rows]
        except (ValueError, KeyError, TypeError) as error:
            raise sqlite3.DatabaseError(f"{database}: the record of a user is damaged") from error
