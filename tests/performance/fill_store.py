#!/usr/bin/env python3
"""Fills a bucket of a stopped BleepStore server directly in its database.

    python tests/performance/fill_store.py DATABASE BUCKET SHAPE COUNT [--random]

Millions of PUTs would take too long. The bucket must have one object, with the first key. Its rows are copied
for all other keys, with increasing sequence numbers and names of blobs, as PUTs would create them.
``--random`` gives each object its own bytes and ETag, so that the database compresses like a real one.
"""

from __future__ import annotations

import hashlib
import os
import sqlite3
import sys
import zlib
from pathlib import Path

from keyspace import SHAPES

AT_ONCE = 5_000
"""Number of objects per transaction."""


def fill(database: Path, bucket: str, shape: str, count: int, *, is_random: bool = False) -> None:
    """Add all keys from the second on."""
    db, key = sqlite3.connect(database, isolation_level=None), SHAPES[shape].key
    db.execute("PRAGMA journal_mode = OFF")  # the server switches back to WAL
    db.execute("PRAGMA synchronous = OFF")
    db.row_factory = sqlite3.Row
    (row,) = db.execute(
        "SELECT c.* FROM current c JOIN buckets b ON b.id = c.bucket_id WHERE b.name = ?", (bucket,)
    )
    (last,) = db.execute("SELECT seq FROM state").fetchone()
    inline = db.execute("SELECT crc, data FROM inline WHERE blob = ?", (row["blob"],)).fetchone()
    columns = ", ".join(f":{name}" for name in row.keys())  # noqa: SIM118 - a row iterates over values
    for start in range(1, count, AT_ONCE):
        numbers = range(start, min(start + AT_ONCE, count))
        blobs = [f"{number:012x}{os.urandom(10).hex()}" if inline else None for number in numbers]
        rows = (
            {**row, "key": key(number, count).encode(), "seq": last + number, "blob": blob}
            for number, blob in zip(numbers, blobs, strict=True)
        )
        contents = [tuple(inline or ())] * len(numbers)
        if is_random and inline:
            bodies = [os.urandom(len(inline["data"])) for _ in numbers]
            contents = [(zlib.crc32(body), body) for body in bodies]
            etags = (hashlib.md5(body, usedforsecurity=False).hexdigest() for body in bodies)
            rows = ({**one, "etag": etag} for one, etag in zip(rows, etags, strict=True))
        db.execute("BEGIN")
        db.executemany(f"INSERT INTO current VALUES ({columns})", rows)
        if inline:
            values = ((blob, *content) for blob, content in zip(blobs, contents, strict=True))
            db.executemany("INSERT INTO inline VALUES (?, ?, ?)", values)
        db.execute("UPDATE state SET seq = ?", (last + numbers[-1],))
        db.execute("COMMIT")
    db.close()


if __name__ == "__main__":
    fill(Path(sys.argv[1]), sys.argv[2], sys.argv[3], int(sys.argv[4]), is_random="--random" in sys.argv[5:])
