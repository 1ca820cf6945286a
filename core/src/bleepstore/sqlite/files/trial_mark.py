"""The marks that make a store a trial. Nothing removes them.

One is a row of ``notes``. The other is a file next to the database, which outlasts an interrupted restore and
damage of the database. Each of them suffices.

See ``specs/backups/plain-folders.md#test-restores``.
"""

from __future__ import annotations

import contextlib
import os
import sqlite3
from pathlib import Path

from bleepstore.metadata._store_layout import IS_TRIAL as IS_TRIAL
from bleepstore.metadata._store_layout import check_own_objects as check_own_objects
from bleepstore.metadata._store_layout import trial_file as trial_file
from bleepstore.sqlite.apply.usage_counters import UsageCounters
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.moved_database import BACKUP_MARKER

TRIAL_LEVEL = 21
"""Feature level of a trial. Code with a lower level would run it like its original."""
TRIAL_QUERY = "SELECT 1 FROM notes WHERE name = 'trial'"


def is_trial(database: Path) -> bool:
    """Whether a store has one of the marks. A server may use the database, and it need not exist."""
    if os.path.lexists(trial_file(database)):
        return True
    if not os.path.isfile(database) or os.path.lexists(database.parent / BACKUP_MARKER):  # noqa: PTH113 - Path.is_file can raise
        return False  # the schema of a backup must be checked before any read
    # The row is never only in the log. An ordinary connection would rebuild the log's index after a crash.
    uri = f"{file_uri(database)}?mode=ro&immutable=1"
    with (
        contextlib.suppress(sqlite3.Error, UnicodeDecodeError),
        contextlib.closing(sqlite3.connect(uri, uri=True)) as connection,
    ):
        connection.execute("PRAGMA writable_schema = ON")  # accepts the short file of a running checkpoint
        has_level = connection.execute("SELECT 1 FROM state WHERE feature_level >= ?", (TRIAL_LEVEL,))
        return bool(has_level.fetchall() and connection.execute(TRIAL_QUERY).fetchall())
    return False


def mark_as_trial(database: sqlite3.Connection, now: int) -> None:
    """Write the row and raise the feature level, in the caller's transaction.

    The database must have the tables of this release. Raises sqlite3.Error.
    """
    database.execute("INSERT OR IGNORE INTO notes VALUES ('trial', ?)", (str(now),))
    seq, level, gains = database.execute("SELECT seq, feature_level, gains FROM state").fetchone()
    if level < TRIAL_LEVEL:
        usage = UsageCounters(database)
        usage.load(gains, level)
        usage.set_level(TRIAL_LEVEL, seq)
        database.execute("UPDATE state SET feature_level = ?, gains = ?", (TRIAL_LEVEL, usage.gains()))
