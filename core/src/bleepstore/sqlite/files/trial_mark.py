"""The marks that make a store a trial (``specs/trials.md``). Nothing removes them.

One is a row of ``notes``. The other is a file next to the database, which outlasts an interrupted restore and
damage of the database. Each of them suffices.
"""

from __future__ import annotations

import contextlib
import os
import sqlite3
from pathlib import Path

from bleepstore.settings import ConfigError
from bleepstore.sqlite.apply.usage_counters import UsageCounters
from bleepstore.sqlite.file_uri import file_uri
from bleepstore.sqlite.moved_database import BACKUP_MARKER

TRIAL_LEVEL = 21
"""Feature level of a trial. Earlier releases would run it like its original."""
TRIAL_QUERY = "SELECT 1 FROM notes WHERE name = 'trial'"
IS_TRIAL = "this store is a trial (restore --trial)"
"""The beginning of each refusal."""


def trial_file(database: Path) -> Path:
    return database.with_name(f"{database.name}.trial")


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


def check_own_objects(database: Path, objects: Path | None) -> None:
    """Raise ConfigError unless the objects of a trial are in its data directory, or it has none.

    A trial has the id of its original, so the local backend would accept the original's folder.
    """
    own = database.parent / "objects"
    if objects is not None and os.path.realpath(objects) != os.path.realpath(own):
        raise ConfigError(
            f"storage.local.root_dir: a trial keeps its objects in {own}, and must not use {objects}: "
            "name its data directory on the command line, or remove this setting"
        )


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
