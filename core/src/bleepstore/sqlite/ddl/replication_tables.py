"""The tables of bucket replication. See :mod:`bleepstore.metadata.replication`."""

REPLICATION_TABLES = """CREATE TABLE IF NOT EXISTS replication_targets (
    bucket_id  INTEGER NOT NULL,
    target     TEXT NOT NULL,
    enabled    INTEGER NOT NULL,
    walked     BLOB,
    again      INTEGER NOT NULL DEFAULT 0,
    identity   TEXT NOT NULL DEFAULT '',
    state      TEXT NOT NULL DEFAULT 'working',
    error      TEXT NOT NULL DEFAULT '',
    error_at   INTEGER,
    PRIMARY KEY (bucket_id, target)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS replication_queue (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    target     TEXT NOT NULL,
    state      TEXT NOT NULL,
    rule       TEXT NOT NULL,
    work       INTEGER NOT NULL,
    modified   INTEGER NOT NULL,
    queued     INTEGER NOT NULL,
    changed    INTEGER NOT NULL,
    tried      INTEGER NOT NULL DEFAULT 0,
    error      TEXT,
    error_at   INTEGER,
    PRIMARY KEY (bucket_id, key, seq, target)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS replication_queue_by_state ON replication_queue (bucket_id, target, state, key);
CREATE TABLE IF NOT EXISTS replication_ledger (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    seq        INTEGER NOT NULL,
    target     TEXT NOT NULL,
    version    TEXT,
    etag       TEXT NOT NULL,
    PRIMARY KEY (bucket_id, key, seq, target)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS replicas (
    bucket_id  INTEGER NOT NULL,
    key        BLOB NOT NULL,
    version    TEXT NOT NULL,
    seq        INTEGER NOT NULL,
    PRIMARY KEY (bucket_id, key, version)
) WITHOUT ROWID;
"""
