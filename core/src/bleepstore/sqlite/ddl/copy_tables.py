"""The tables of running copies. See :mod:`bleepstore.sqlite.apply.copied_rows`."""

COPY_TABLES = """CREATE TABLE IF NOT EXISTS bucket_copies (
    target   INTEGER PRIMARY KEY,
    source   INTEGER NOT NULL,
    cursor   BLOB NOT NULL,
    last     BLOB NOT NULL,
    objects  INTEGER NOT NULL,
    bytes    INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS copied_keys (
    target  INTEGER NOT NULL,
    key     BLOB NOT NULL,
    PRIMARY KEY (target, key)
) WITHOUT ROWID;
"""
"""Keys after ``cursor`` up to ``last`` are left. Quotas reserve ``objects`` and ``bytes`` for them."""
RESERVED = """SELECT coalesce(sum(objects), 0), coalesce(sum(bytes), 0)
    FROM bucket_copies CROSS JOIN buckets b ON b.id = target WHERE b.owner = ?"""
"""The objects and bytes that the running copies of an account will add."""
IS_SNAPSHOT_OF = "b.name > :source || '@' AND b.name < :source || 'A'"
"""The condition for the snapshots of a bucket. ``A`` is the character after ``@``."""
