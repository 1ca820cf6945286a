"""SetDialect, and the check that keeps unreachable keys out of a store with a dialect."""

from __future__ import annotations

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.commands import AbortUpload, Command, Release, SetDialect
from bleepstore.metadata.replication_commands import RecordAttempt
from bleepstore.sqlite.apply.transaction import REFUSED_PREFIX, Transaction

DIALECT = "dialect"
"""Name of the row in ``notes`` with the name of the dialect."""
DIALECT_QUERY = f"SELECT value FROM notes WHERE name = '{DIALECT}'"
_ROWS_WITH_KEYS = (
    ("the key", "current", ""),
    ("versions of the key", "history", ""),
    ("an unfinished upload of the key", "uploads", "AND completed IS NULL"),
    ("a running write of the key", "intents", ""),
)
_ENDING = (AbortUpload, RecordAttempt, Release)
"""Commands that only end older work. The record of a completed upload, for example, outlives its object."""


def set_dialect(transaction: Transaction, command: SetDialect) -> str:
    db = transaction.connection
    if (recorded := db.execute(DIALECT_QUERY).fetchone()) is not None:
        return str(recorded[0])
    if command.refused_key_prefix:
        _refuse_keys(transaction, command.refused_key_prefix.encode())
    transaction.bucket_seq = transaction.next()
    notes = (DIALECT, command.name), (REFUSED_PREFIX, command.refused_key_prefix)
    db.executemany("INSERT OR REPLACE INTO notes VALUES (?, ?)", notes)
    transaction.refused_key_prefix = command.refused_key_prefix
    return command.name


def check_key(transaction: Transaction, command: Command) -> None:
    """Refuse a command with BUCKET_STATE if no request could reach its key.

    Such a command comes from a plugin, or from a request that began before the store got its dialect.
    """
    prefix = transaction.refused_key_prefix
    key = getattr(getattr(command, "command", command), "key", None)
    if isinstance(key, str) and key.startswith(prefix) and not isinstance(command, _ENDING):
        raise Refused(Reason.BUCKET_STATE, f"In this store, no key can begin with {prefix!r}.")


def _refuse_keys(transaction: Transaction, prefix: bytes) -> None:
    """Refuse with BUCKET_STATE if a key has the prefix. It costs one seek for each bucket and table."""
    for what, table, condition in _ROWS_WITH_KEYS:
        conflict = transaction.connection.execute(
            f"SELECT name, key FROM buckets CROSS JOIN {table} ON bucket_id = buckets.id "
            f"WHERE key >= ? AND key < ? {condition} ORDER BY name, key LIMIT 1",
            (prefix, prefix + b"\xff"),
        ).fetchone()
        if conflict is not None:
            bucket, key = conflict
            raise Refused(Reason.BUCKET_STATE, f"the bucket {bucket} has {what} {key.decode()!r}")
