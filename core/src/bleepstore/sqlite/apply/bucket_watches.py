"""WatchBucket and ExpireWatches. See :mod:`bleepstore.metadata.watch_commands`."""

from __future__ import annotations

from bleepstore.metadata.commands import EVENT_LEVEL
from bleepstore.metadata.watch_commands import ALL_BUCKETS, WATCHED, ExpireWatches, WatchBucket
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.ddl.watch_tables import LAST_NUMBER

_WATCH = "watches WHERE bucket_id = ? AND watcher = ?"


def watch_bucket(transaction: Transaction, command: WatchBucket) -> int | None:
    """Begin, renew or end a watch. Raises Refused NO_SUCH_BUCKET."""
    db = transaction.connection
    bucket = command.bucket
    needs_document = bucket != ALL_BUCKETS and not transaction.facts(bucket).watched
    watch = bucket, command.watcher
    if command.cursor is not None and not db.execute(f"SELECT 1 FROM {_WATCH}", watch).fetchone():
        return None
    transaction.next()
    last: int = db.execute(LAST_NUMBER, (bucket,)).fetchone()[0] or 0
    if command.until is None:
        db.execute(f"DELETE FROM {_WATCH}", watch)
    else:
        db.execute(
            "INSERT INTO watches (bucket_id, watcher, until, cursor) VALUES (?, ?, ?, ?) "
            "ON CONFLICT (bucket_id, watcher) "
            "DO UPDATE SET until = excluded.until, cursor = max(cursor, excluded.cursor)",
            (*watch, command.until, last if command.cursor is None else min(command.cursor, last)),
        )
        if needs_document:
            transaction.put_document(bucket, WATCHED, b"")
        if transaction.level < EVENT_LEVEL:  # below it, changes of tags are not events
            transaction.set_level(EVENT_LEVEL)
    _trim(transaction, bucket)
    return last


def expire_watches(transaction: Transaction, command: ExpireWatches) -> None:
    db = transaction.connection
    transaction.next()
    query = "SELECT DISTINCT bucket_id FROM watches WHERE until < ? ORDER BY bucket_id"
    buckets = db.execute(query, (command.at,)).fetchall()
    db.execute("DELETE FROM watches WHERE until < ?", (command.at,))
    for (bucket,) in buckets:
        _trim(transaction, bucket)


def _trim(transaction: Transaction, bucket: int) -> None:
    """Delete the events that all watchers have read. The bucket may not exist any more."""
    db = transaction.connection
    transaction.load_watches()
    (cursor,) = db.execute("SELECT min(cursor) FROM watches WHERE bucket_id = ?", (bucket,)).fetchone()
    if cursor is not None:
        db.execute("DELETE FROM watched_events WHERE bucket_id = ? AND number <= ?", (bucket, cursor))
        return
    db.execute("DELETE FROM watched_events WHERE bucket_id = ?", (bucket,))
    if transaction.document(bucket, WATCHED) is not None:
        transaction.put_document(bucket, WATCHED, None)
