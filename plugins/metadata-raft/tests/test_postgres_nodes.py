"""Real nodes with PostgreSQL as the log."""

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from bleepstore_metadata_raft.cli.cluster_client import NO_SPARE

from tests.support.cluster.cluster_commands import cluster, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.cluster.postgres_pair import PostgresPair
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.commands import run_command
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]


@pytest.fixture(scope="module")
def postgres(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PostgresProcess]:
    process = PostgresProcess(tmp_path_factory.mktemp("log") / "postgres")
    process.start()
    yield process
    process.kill()


@pytest.fixture(scope="module")
def nodes(postgres: PostgresProcess, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    """Two nodes are enough with this log."""
    log = {"log": "postgres", "dsn": postgres.dsn}
    with running(
        tmp_path_factory.mktemp("nodes"), None, count=2, cluster=log, storage={"sync": 1}
    ) as started:
        client(started[0]).create_bucket(Bucket="bucket")
        yield started


def keys(node: Node) -> set[str]:
    pages = client(node).get_paginator("list_objects_v2").paginate(Bucket="bucket")
    return {entry["Key"] for page in pages for entry in page.get("Contents", ())}


class Writer(threading.Thread):
    """Puts objects one after the other until it is stopped."""

    def __init__(self, node: Node) -> None:
        super().__init__()
        self.acknowledged: list[str] = []
        self.ending = threading.Event()
        self._client = client(node)
        self.start()

    def run(self) -> None:
        while not self.ending.is_set():
            key = f"{self.name}-{len(self.acknowledged)}"
            self._client.put_object(Bucket="bucket", Key=key, Body=b"bytes")
            self.acknowledged.append(key)

    def goes_on(self) -> None:
        """Wait until more objects were stored."""
        before = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) > before + 20, "further write")

    def end(self) -> set[str]:
        self.ending.set()
        self.join()
        return set(self.acknowledged)


def test_no_acknowledged_write_is_lost_when_postgres_is_killed(
    postgres: PostgresProcess, nodes: list[Node]
) -> None:
    writers = [Writer(node) for node in nodes]
    for _ in range(2):
        for writer in writers:
            writer.goes_on()
        postgres.kill()
        postgres.start()
    for writer in writers:
        writer.goes_on()
    acknowledged = set().union(*(writer.end() for writer in writers))
    for node in nodes:
        assert keys(node) >= acknowledged


def test_either_of_two_nodes_continues_alone(nodes: list[Node]) -> None:
    large = {"Bucket": "bucket", "Key": "large"}
    for victim, survivor in (nodes, reversed(nodes)):
        writer = Writer(survivor)
        writer.goes_on()
        victim.kill()
        writer.goes_on()
        client(survivor).put_object(**large, Body=victim.name.encode() * 50_000)
        acknowledged = writer.end()
        victim.start()
        wait_for(lambda node=victim: keys(node) >= acknowledged, "restarted node")  # noqa: B023
        assert client(victim).get_object(**large)["Body"].read() == victim.name.encode() * 50_000


def test_status_names_postgres_while_it_is_down(postgres: PostgresProcess, nodes: list[Node]) -> None:
    postgres.kill()
    try:
        problem = wait_for_kind(nodes[0], "log-unavailable")
        _, of_cluster = cluster(nodes[0], "status")

        def own_status() -> str:
            text = run_command("status", "--config", nodes[0].configure(), "--endpoint", nodes[0].url).stdout
            return text if "log-unavailable" in text else ""

        of_node = wait_for(own_status, "the problem in bleepstore status")
    finally:
        postgres.start()
    wait_until_green(nodes[0])

    for text in problem["text"], problem["remedy"], of_cluster, of_node:
        assert "PostgreSQL" in text
        assert "cluster.dsn" in text
        assert "majority" not in text
        assert "Start the nodes" not in text
        assert NO_SPARE not in text


def test_status_reports_several_hosts_without_synchronous_standby(tmp_path: Path) -> None:
    pair = PostgresPair(tmp_path)
    try:
        pair.primary.start()
        log = {"log": "postgres", "dsn": pair.dsn}
        with running(tmp_path, None, count=1, cluster=log, storage={"sync": 1}) as (node,):
            problem = wait_for_kind(node, "postgres-no-sync-standby")
            own = run_command("status", "--config", node.configure(), "--endpoint", node.url)
            assert problem["severity"] == "warning"
            assert "postgres-no-sync-standby" in own.stdout

            pair.rebuild_standby()
            wait_until_green(node)
    finally:
        pair.kill()
