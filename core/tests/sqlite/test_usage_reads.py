"""The cost of reading the usage of a bucket, in steps of SQLite's virtual machine."""

from typing import Any

import pytest
from bleepstore.sqlite.rows import OVERHEAD, USAGE, usage_values

BUCKETS = 2000


@pytest.mark.parametrize("query", [USAGE, OVERHEAD])
def test_counts_of_one_bucket_cost_the_same_with_many_buckets(new_database: Any, query: str) -> None:
    steps = 0

    def step() -> None:
        nonlocal steps
        steps += 1

    database = new_database()
    taken = []
    for number in range(1, BUCKETS + 1):
        database.execute(
            "INSERT INTO buckets VALUES (?, ?, 'owner', 'region', 1, NULL, '')", (number, str(number))
        )
        if number in (10, BUCKETS):
            gains = [[bucket, 1, 1, 0, 0, 1] for bucket in range(1, 9)]
            database.execute("UPDATE state SET gains = ?", (str(gains),))
            database.set_progress_handler(step, 1)
            steps = 0
            assert database.execute(query, usage_values("owner", 5)).fetchone()[0] == 1
            taken.append(steps)
            database.set_progress_handler(None, 1)
    assert taken[1] <= taken[0] + 10
