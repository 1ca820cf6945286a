"""A bucket without rules costs nothing: the server's SQL statements for its requests are recorded."""

import re
from itertools import groupby

import pytest

from tests.support.replication import put_rules, rule, versioned_bucket, wait_until_sent
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.full

TRACING = """
import sqlite3
real, log = sqlite3.connect, open({path!r}, "a", buffering=1)
def connect(*arguments, **more):
    connection = real(*arguments, **more)
    connection.set_trace_callback(lambda statement: log.write(" ".join(statement.split()) + "\\n"))
    return connection
sqlite3.connect = connect
"""
TABLES = ("replication_targets", "replication_queue", "replication_ledger", "replicas")
LITERAL = re.compile(r"x?'[^']*'|\b\d+\b")


def statements(server, trace, bucket, key):
    """The statements about a key for two PUTs, a GET, a HEAD and a DELETE, without their values."""
    with S3Client(server.port) as client:
        for method in ("PUT", "PUT", "GET", "HEAD", "DELETE"):
            reply = client.ask(method, f"/{bucket}/{key}", b"data" if method == "PUT" else b"")
            assert reply.status < 300
    lines = trace.read_text().splitlines()
    of_key = (LITERAL.sub("?", line) for line in lines if key.encode().hex() in line or key in line)
    return [line for line, _ in groupby(of_key)]  # after a slow read, a thread runs each read first


def test_requests_run_the_same_statements_while_another_bucket_has_rules(start, tmp_path):
    trace = tmp_path / "statements"
    server = start(prelude=TRACING.format(path=str(trace)))
    server.s3.create_bucket(Bucket="plain")
    buckets = ("plain", versioned_bucket(server.s3, "versioned"))
    before = {bucket: statements(server, trace, bucket, f"first-of-{bucket}") for bucket in buckets}
    lines = [line for line in trace.read_text().splitlines() if not line.startswith("CREATE TEMP TRIGGER")]
    assert not [line for line in lines if re.search("(FROM|INTO) replica", line)]

    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    assert any("replication_queue" in line for line in statements(server, trace, source, "with-rule"))
    wait_until_sent(server, source)
    rows = [server.rows(f"SELECT * FROM {table}") for table in TABLES]

    for bucket in buckets:
        assert statements(server, trace, bucket, f"second-of-{bucket}") == before[bucket]
        assert len(before[bucket]) >= 8
        assert not [line for line in before[bucket] if "replica" in line]
    assert [server.rows(f"SELECT * FROM {table}") for table in TABLES] == rows
