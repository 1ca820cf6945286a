"""Replication sends nothing of a damaged row, and goes on with the other keys."""

import sqlite3
from contextlib import closing

from tests.features.replication.replication_load import QUICK, listed
from tests.support.commands import run
from tests.support.replication import put_rules, rule, versioned_bucket
from tests.support.waiting import wait_for


def test_walk_skips_damaged_key_and_copies_the_others(start):
    server = start(prelude=QUICK)
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    for key in "abbc":
        server.s3.put_object(Bucket=source, Key=key)
    with closing(sqlite3.connect(server.directory / "data/metadata.db", timeout=60)) as database, database:
        assert database.execute("UPDATE history SET marker = 1").rowcount == 1
    put_rules(server.s3, source, rule(copy))
    wait_for(lambda: [entry.key for entry in listed(server, copy)] == ["a", "c"])


def test_status_reports_queue_that_has_lost_a_row(start):
    server = start(prelude=QUICK)
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    with closing(sqlite3.connect(server.directory / "data/metadata.db", timeout=60)) as database, database:
        seal = "INSERT INTO replication_queue_seals SELECT id, x'61', 1, ?, 7, '' FROM buckets WHERE name = ?"
        assert database.execute(seal, (copy, source)).rowcount == 1
    _, row = run("replication", "status", source, "--endpoint", server.url).splitlines()
    assert row.split()[3:6] == ["damaged", "0", "1"]
    assert "damaged row" in row
