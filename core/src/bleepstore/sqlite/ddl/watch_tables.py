"""The tables of watched buckets. See :mod:`bleepstore.metadata.watch_commands`."""

WATCH_TABLES = """CREATE TABLE IF NOT EXISTS watches (
    bucket_id  INTEGER NOT NULL,
    watcher    TEXT NOT NULL,
    until      INTEGER NOT NULL,
    cursor     INTEGER NOT NULL,
    PRIMARY KEY (bucket_id, watcher)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS watched_events (
    bucket_id      INTEGER NOT NULL,
    number         INTEGER NOT NULL,
    seq            INTEGER NOT NULL,
    name           TEXT NOT NULL,
    bucket         TEXT NOT NULL,
    key            BLOB NOT NULL,
    size           INTEGER NOT NULL,
    etag           TEXT NOT NULL,
    at             INTEGER NOT NULL,
    version        TEXT,
    origin         TEXT,
    storage_class  TEXT,
    replication    TEXT,
    PRIMARY KEY (bucket_id, number)
) WITHOUT ROWID;
"""

LAST_NUMBER = """SELECT coalesce((SELECT max(number) FROM watched_events WHERE bucket_id = ?1),
                                 (SELECT max(cursor) FROM watches WHERE bucket_id = ?1))"""
"""The number of a bucket's last event; NULL without a watch. If no event is stored, all cursors have it."""
