"""A store that was filled from outside must not make the server check, count or seal during a benchmark."""

import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from bleepstore.sqlite.apply.usage_counters import has_damaged_counters
from bleepstore.sqlite.checksums.row_checksums import checksummed_tables
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.schema import connect

from tests.support.commands import run
from tests.support.server import ServerProcess


@pytest.mark.ci
def test_filled_store_is_sealed_counted_and_intact(tmp_path):
    bodies = {"empty": b"", "equal": b"text", "random": b"text"}
    database = tmp_path / "data" / "metadata.db"
    server = ServerProcess(tmp_path).start()
    try:
        for bucket, body in bodies.items():
            server.s3.create_bucket(Bucket=bucket)
            server.s3.put_object(Bucket=bucket, Key="object-00000000", Body=body)
    finally:
        server.stop()
    for bucket in bodies:
        words = (database, bucket, "flat", "20", *["--random"] * (bucket == "random"))
        subprocess.run([sys.executable, Path(__file__).with_name("fill_store.py"), *words], check=True)
    with closing(connect(database, read_only=True)) as db:
        assert [*checksummed_tables(db)] == [*CHECKSUMMED]
        assert not has_damaged_counters(db)
    assert "40 inline objects (0.0 MiB): clean" in run("scrub", database.parent)
