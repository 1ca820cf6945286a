"""The tables of annotations. See :mod:`bleepstore.metadata.object_annotations`."""

ANNOTATION_TABLES = """CREATE TABLE IF NOT EXISTS annotations (
    bucket_id   INTEGER NOT NULL,
    key         BLOB NOT NULL,
    seq         INTEGER NOT NULL,
    name        TEXT NOT NULL,
    size        INTEGER NOT NULL,
    etag        TEXT NOT NULL,
    modified    INTEGER NOT NULL,
    blob        TEXT NOT NULL,
    attributes  TEXT NOT NULL,
    PRIMARY KEY (bucket_id, key, seq, name)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS annotation_garbage (
    blob  TEXT PRIMARY KEY
) WITHOUT ROWID;
"""
