"""The tables of batch jobs. See :mod:`bleepstore.metadata.job_records`."""

JOB_TABLES = """CREATE TABLE IF NOT EXISTS jobs (
    seq            INTEGER PRIMARY KEY,
    id             TEXT NOT NULL UNIQUE,
    owner          TEXT NOT NULL,
    token          TEXT NOT NULL,
    status         TEXT NOT NULL,
    priority       INTEGER NOT NULL,
    created        INTEGER NOT NULL,
    suspended      INTEGER,
    ended          INTEGER,
    total          INTEGER NOT NULL DEFAULT 0,
    done           INTEGER NOT NULL DEFAULT 0,
    succeeded      INTEGER NOT NULL DEFAULT 0,
    failed         INTEGER NOT NULL DEFAULT 0,
    forgotten      INTEGER NOT NULL DEFAULT 0,
    active_time    INTEGER NOT NULL DEFAULT 0,
    reason         TEXT NOT NULL DEFAULT '',
    failure_code   TEXT NOT NULL DEFAULT '',
    failure        TEXT NOT NULL DEFAULT '',
    manifest_etag  TEXT NOT NULL DEFAULT '',
    tags           BLOB NOT NULL,
    creator        TEXT NOT NULL,
    request        BLOB NOT NULL,
    UNIQUE (owner, token)
);
CREATE INDEX IF NOT EXISTS jobs_open ON jobs (seq) WHERE ended IS NULL OR forgotten < total;
CREATE INDEX IF NOT EXISTS jobs_by_end ON jobs (ended) WHERE ended IS NOT NULL;
CREATE TABLE IF NOT EXISTS job_tasks (
    job      INTEGER NOT NULL,
    number   INTEGER NOT NULL,
    bucket   TEXT NOT NULL,
    key      TEXT NOT NULL,
    version  TEXT NOT NULL,
    status   INTEGER,
    code     TEXT NOT NULL DEFAULT '',
    message  TEXT NOT NULL,
    PRIMARY KEY (job, number)
) WITHOUT ROWID;
"""
