"""Nodes whose databases have lost their last writes, as in a power cut, and whose log returns after them."""

from __future__ import annotations

import http.client
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.s3_client import Answer, S3Client

pytestmark = pytest.mark.system
READY = "/_bleepstore/health/ready"
LARGE = b"x" * 300_000
PREFLIGHT = {"origin": "https://example.com", "access-control-request-method": "GET"}


@pytest.fixture
def postgres(tmp_path: Path) -> Iterator[PostgresProcess]:
    database = PostgresProcess(tmp_path / "postgres")
    database.start()
    yield database
    database.kill()


def save_database(node: Node) -> int:
    """Returns the index of the last entry of the log that the copy has."""
    with (
        closing(sqlite3.connect(node.data / "metadata.db")) as source,
        closing(sqlite3.connect(node.directory / "synced.db")) as target,
    ):
        source.backup(target)
        return target.execute("SELECT applied_index FROM state").fetchone()[0]


def cut_power(node: Node) -> None:
    """Kill a node, and take from its database all writes since ``save_database``."""
    node.kill()
    for suffix in ("-wal", "-shm", "-folded"):
        (node.data / f"metadata.db{suffix}").unlink(missing_ok=True)
    shutil.copy(node.directory / "synced.db", node.data / "metadata.db")


def ask(node: Node, target: str, method: str = "GET", headers: dict[str, str] | None = None) -> Answer:
    with closing(S3Client(node.port)) as s3:
        return s3.ask(method, target, b"", headers)


def website_status(node: Node) -> int:
    with closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE)) as connection:
        connection.request("GET", "/", headers={"host": "site.example"})
        return connection.getresponse().status


@pytest.mark.parametrize(
    ("count", "workers", "cut_off"),
    [
        (2, 2, "refuse"),
        pytest.param(1, 1, "refuse", marks=pytest.mark.full),
        pytest.param(3, 1, "answer", marks=pytest.mark.full),
    ],
)
def test_nodes_call_nothing_missing_until_they_have_caught_up(
    tmp_path: Path, postgres: PostgresProcess, count: int, workers: int, cut_off: str
) -> None:
    cluster = {"log": "postgres", "dsn": postgres.dsn, "cut_off": cut_off}
    server = {"websites": {"site.example": "new"}}
    with running(tmp_path, None, count=count, workers=workers, cluster=cluster, server=server) as nodes:
        s3 = client(nodes[0])
        s3.create_bucket(Bucket="old")
        s3.put_object(Bucket="old", Key="synced", Body=b"synced")
        # If a heartbeat arrives between two copies, one node rightly finds that it lacks an entry.
        wait_for(lambda: len({save_database(node) for node in nodes}) == 1)
        s3.put_object(Bucket="old", Key="late", Body=LARGE)
        s3.put_bucket_versioning(Bucket="old", VersioningConfiguration={"Status": "Enabled"})
        rule = {"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}
        s3.put_bucket_cors(Bucket="old", CORSConfiguration={"CORSRules": [rule]})
        s3.create_bucket(Bucket="new")

        postgres.kill()
        for node in nodes:
            cut_power(node)
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()

        for node in nodes:
            # Each node hears from the others that none of them has more.
            wait_for(lambda node=node: b"no contact" not in ask(node, READY).body)
            assert ask(node, READY).status == 503
            assert ask(node, "/old/late").status == 503
            assert ask(node, "/old?list-type=2").status == 503
            assert ask(node, "/old?versioning").status == 503
            assert ask(node, "/old/synced", "OPTIONS", PREFLIGHT).status == 503
            assert ask(node, "/new", "HEAD").status == 503
            assert ask(node, "/").status == 503
            assert website_status(node) == 503
            # After a stall of its own, the node refuses this too for a while.
            wait_for(lambda node=node: ask(node, "/old/synced").body == b"synced", "the object that it has")

        postgres.start()
        for node in nodes:
            wait_for(lambda node=node: ask(node, READY).status == 200)
            assert ask(node, "/old/late").body == LARGE
            assert ask(node, "/old/absent").status == 404
