"""The commands for snapshots name the remedy if they meet a damaged row."""

import sqlite3
from contextlib import closing

import pytest

from tests.features.snapshots.snapshot_scene import command, snapshot_names


@pytest.mark.full
def test_snapshot_add_and_remove_print_salvage_and_the_object_stays(server):
    bucket = server.bucket("a", "b")
    command(server, "snapshot", "add", bucket, "monday")
    with closing(sqlite3.connect(server.directory / "data/metadata.db", timeout=60)) as database, database:
        assert database.execute("UPDATE blobs SET refs = 3").rowcount
    assert "bleepstore salvage" in command(server, "snapshot", "add", bucket, "tuesday", status=2)
    assert "bleepstore salvage" in command(server, "snapshot", "remove", bucket, "monday", "--yes", status=2)
    server.s3.put_object(Bucket=bucket, Key="c")
    assert snapshot_names(server, bucket) == []
    assert server.read(bucket, "a") == b"a"
    with closing(sqlite3.connect(server.directory / "data/metadata.db", timeout=60)) as database, database:
        database.execute("UPDATE blobs SET refs = 2")  # the fixture checks all rows at its end
