"""The table ``restores``. See :mod:`bleepstore.metadata.restore_commands`."""

from bleepstore._time_units import DAY

RESTORE_TABLE = """CREATE TABLE IF NOT EXISTS restores (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    ready      INTEGER NOT NULL,
    days       INTEGER NOT NULL,
    completed  INTEGER NOT NULL,
    PRIMARY KEY (bucket_id, key, seq)
) WITHOUT ROWID;
"""
IS_DUE = f"ready <= :now AND (NOT completed OR (ready / {DAY} + days + 1) * {DAY} <= :now)"
"""The condition for rows whose completion or expiry has no event yet."""
RESTORE_OF_VERSION = """SELECT ready, days FROM restores WHERE bucket_id = ?1 AND key = ?2
    AND seq = coalesce(?3, (SELECT seq FROM current WHERE bucket_id = ?1 AND key = ?2))"""
