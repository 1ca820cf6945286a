#!/usr/bin/env python3
"""Fills a bucket of a stopped BleepStore server directly in its database.

    python tests/performance/fill_store.py DATABASE BUCKET SHAPE COUNT [--random]

Millions of PUTs would take too long. The bucket must have one object, with the first key. Its rows are copied
for all other keys, with increasing sequence numbers and names of blobs, as PUTs would create them.
The rows are sealed and counted, so the next start has no more work than any other.
``--random`` gives each object its own bytes and ETag, so that the database compresses like a real one.
"""

from __future__ import annotations

import hashlib
import os
import random
import sqlite3
import sys
import zlib
from contextlib import closing
from pathlib import Path

from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.schema import connect
from keyspace import SHAPES, Shape

AT_ONCE = 5_000
"""Number of objects in memory."""
OWN_COLUMNS = ("key", "seq", "blob", "etag")


def fill(database: Path, bucket: str, shape: str, count: int, *, is_random: bool = False) -> None:
    """Add all keys from the second on."""
    with closing(connect(database, read_only=False)) as db:
        db.execute("PRAGMA journal_mode = OFF")  # the server switches back to WAL
        db.execute("PRAGMA synchronous = OFF")
        ((bucket_id, size),) = db.execute(
            "SELECT id, size FROM current JOIN buckets ON id = bucket_id WHERE name = ?", (bucket,)
        )
        (last,) = db.execute("SELECT seq FROM state").fetchone()
        db.execute("BEGIN")
        copy_rows(db, bucket_id, SHAPES[shape], count, last, is_random=is_random)
        sealed = CHECKSUMMED["current"]
        db.execute(
            f"INSERT INTO current_seals ({sealed.keys}, seal) SELECT {sealed.keys}, seal({sealed.columns}) "
            "FROM current WHERE bucket_id = ? AND seq > ?",
            (bucket_id, last),
        )
        db.execute("COMMIT")
        state = State(db)  # not earlier, because its triggers would seal the rows more slowly
        state.seq += count - 1
        state.usage.add(bucket_id, count - 1, (count - 1) * size)
        state.save()


def copy_rows(
    db: sqlite3.Connection, bucket_id: int, shape: Shape, count: int, last: int, *, is_random: bool
) -> None:
    """Copy the only object of the bucket. ``last`` is the sequence number of the store."""
    same = [name for name in CHECKSUMMED["current"].columns.split(", ") if name not in OWN_COLUMNS]
    quoted = ", ".join(f"quote({name})" for name in same)
    etag, data, *literals = db.execute(
        f"SELECT etag, data, {quoted} FROM current LEFT JOIN inline USING (blob) WHERE bucket_id = ?",
        (bucket_id,),
    ).fetchone()
    insert = (
        f"INSERT INTO current ({', '.join((*OWN_COLUMNS, *same))}) "
        f"VALUES (CAST(? AS BLOB), ?, nullif(?, ''), ?, {', '.join(literals)})"
    )
    for start in range(1, count, AT_ONCE):
        numbers = range(start, min(start + AT_ONCE, count))
        blobs, etags, bodies = ([value] * len(numbers) for value in ("", etag, data))
        if data is not None:
            blobs = [f"{number:012x}{random.getrandbits(80):020x}" for number in numbers]
            if is_random:
                bodies = [os.urandom(len(data)) for _ in numbers]
                etags = [hashlib.md5(body, usedforsecurity=False).hexdigest() for body in bodies]
            rows = zip(blobs, map(zlib.crc32, bodies), bodies, strict=True)
            db.executemany("INSERT INTO inline VALUES (?, ?, ?)", rows)
        keys = [shape.key(number, count) for number in numbers]
        db.executemany(insert, zip(keys, range(last + start, last + numbers.stop), blobs, etags, strict=True))


if __name__ == "__main__":
    fill(Path(sys.argv[1]), sys.argv[2], sys.argv[3], int(sys.argv[4]), is_random="--random" in sys.argv[5:])
