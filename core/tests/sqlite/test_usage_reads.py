"""The cost of reading the usage of a bucket, in steps of SQLite's virtual machine."""

import sqlite3
from typing import Any

import pytest
from bleepstore.sqlite.rows import OVERHEAD, USAGE, usage_values


def add_buckets(database: sqlite3.Connection, ids: range) -> None:
    rows = [(bucket, str(bucket)) for bucket in ids]
    database.executemany("INSERT INTO buckets VALUES (?, ?, 'owner', 'region', 1, NULL, '')", rows)


def steps_of(database: sqlite3.Connection, query: str) -> int:
    """Run the query for the bucket 5, and count its steps."""
    steps = []
    database.set_progress_handler(lambda: steps.append(1), 1)
    row = database.execute(query, usage_values("owner", 5)).fetchone()
    database.set_progress_handler(None, 1)
    assert row[0] == 1
    return len(steps)


@pytest.mark.parametrize("query", [USAGE, OVERHEAD], ids=["usage", "overhead"])
def test_counts_of_one_bucket_cost_the_same_with_many_buckets(new_database: Any, query: str) -> None:
    database = new_database()
    add_buckets(database, range(1, 11))
    gains = [[bucket, 1, 1, 0, 0, 1] for bucket in range(1, 9)]
    database.execute("UPDATE state SET gains = ?", (str(gains),))
    with_few_buckets = steps_of(database, query)

    add_buckets(database, range(11, 2001))
    with_many_buckets = steps_of(database, query)

    assert with_many_buckets <= with_few_buckets + 10
