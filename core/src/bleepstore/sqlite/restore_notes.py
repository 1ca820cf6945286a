"""The rows of ``notes`` that record when the store was restored, salvaged or taken out of a cluster.

The name of each is ``restored/`` and the ``seq`` at that moment in 16 hex digits. Its value is the time in
milliseconds since 1970. Only ``after_restore`` writes them.
"""

RESTORED_BACKUP = "restored_backup"
"""Name of the row with the id of the run whose backup the last restore has read, if that was at a URL."""

_TIME = """SELECT CAST(value AS INTEGER) FROM notes WHERE name >= 'restored/' AND name < {}
    ORDER BY name DESC LIMIT 1"""

LAST_RESTORE = _TIME.format("'restored0'")
"""A query with one row, or none."""
RESTORE_BEFORE_SEQ = "coalesce(({}), 0)".format(_TIME.format("printf('restored/%016x', seq)"))
"""An expression with the time of the last restore before the column ``seq``, or 0."""


def note_name(seq: int) -> str:
    return f"restored/{seq:016x}"
