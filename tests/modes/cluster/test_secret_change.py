"""The procedure "Change the cluster secret" of docs/operate/cluster.md, with both logs."""

from __future__ import annotations

import random
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.modes.cluster.shortened_log import start
from tests.support.cluster.cluster_commands import cluster
from tests.support.cluster.cluster_nodes import PORT, Node, client, running
from tests.support.cluster.node_ports import is_encrypted
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

OBJECTS = {"inline": b"small", "file": random.Random(1).randbytes(200_000)}


@pytest.fixture(params=["nats", pytest.param("postgres", marks=pytest.mark.full)])
def log_settings(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[dict[str, str]]:
    if request.param == "nats":
        yield {}
        return
    postgres = PostgresProcess(tmp_path / "postgres")
    postgres.start()
    yield {"log": "postgres", "dsn": postgres.dsn}
    postgres.kill()


def set_new_secret(node: Node) -> None:
    node.settings["cluster"]["secret"] = "the-new-secret"


def test_secret_changed_while_all_nodes_are_stopped_keeps_the_store(
    tmp_path: Path, log_settings: dict[str, str]
) -> None:
    with running(tmp_path, None, cluster=log_settings) as nodes:
        first, second, forgotten = nodes
        client(first).create_bucket(Bucket="bucket")
        for key, body in OBJECTS.items():
            client(first).put_object(Bucket="bucket", Key=key, Body=body)

        for node in nodes:
            node.stop()
        set_new_secret(first)
        set_new_secret(second)
        start(first, second)
        client(second).put_object(Bucket="bucket", Key="later", Body=OBJECTS["file"])

        # The old secret no longer admits a command or a node.
        assert cluster(forgotten, "status")[0] == 2
        forgotten.launch()
        wait_for(lambda: forgotten.has_ended, "the exit of the node with the old secret")
        assert "cluster.secret: differs" in forgotten.log.read_text()

        set_new_secret(forgotten)
        start(forgotten)
        wait_for(lambda: cluster(first, "status")[0] == 0, "a cluster without problems")
        if not log_settings:
            assert all(is_encrypted(node.address.partition(":")[0], PORT) for node in nodes)
        for node in nodes:
            for key, body in {**OBJECTS, "later": OBJECTS["file"]}.items():
                assert client(node).get_object(Bucket="bucket", Key=key)["Body"].read() == body
