"""Nodes that a test starts one by one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from tests.support.cluster.cluster_nodes import PORT, Node, client
from tests.support.cluster.loopback import loopback_network
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import PATIENCE, wait_for

BODIES = {"small": b"small", "large": b"large" * 50_000}
"""An object for the log, and one that is a file."""


@contextmanager
def stopped_nodes(directory: Path, count: int = 3, **cluster: Any) -> Iterator[list[Node]]:
    """Nodes that list each other, and have not started. They end with the block."""
    loopback = loopback_network()
    hosts = [f"{loopback}.{number}" for number in range(1, count + 1)]
    cluster = {"peers": [f"{host}:{PORT}" for host in hosts], **cluster}
    with ExitStack() as stack:
        nodes = [
            Node(directory / f"node-{number}", host, None, {"cluster": cluster}, {}, None)
            for number, host in enumerate(hosts, 1)
        ]
        for node in nodes:
            stack.callback(node.kill)
        yield nodes


@contextmanager
def log_settings(directory: Path, log: str) -> Iterator[dict[str, str]]:
    """The settings for a new log of this kind."""
    if log == "nats":
        yield {}
        return
    postgres = PostgresProcess(directory)
    postgres.start()
    try:
        yield {"log": "postgres", "dsn": postgres.dsn}
    finally:
        postgres.kill()


def configure(nodes: Sequence[Node], **cluster: Any) -> None:
    """Change settings of the section ``cluster`` for the next start."""
    for node in nodes:
        node.settings = {**node.settings, "cluster": {**node.settings["cluster"], **cluster}}


def start_together(nodes: Sequence[Node]) -> None:
    for node in nodes:
        node.launch()
    wait_until_in_service(nodes)


def start_in_order(nodes: Sequence[Node]) -> None:
    """Start each node when the previous one waits for its peers, or has not waited for them."""
    for node in nodes[:-1]:
        node.launch()
        wait_for_line(node, "no answer from", "needs three nodes", "endpoint")
    nodes[-1].launch()


def wait_until_in_service(nodes: Sequence[Node]) -> None:
    for node in nodes:
        node.wait_until_ready()


def wait_for_line(node: Node, *texts: str) -> None:
    """Wait until the node has printed one of the texts."""
    wait_for(lambda: any(text in node.log.read_text() for text in texts), node.log_tail)


def refusal(node: Node) -> str:
    """The output of a node that refuses to start."""
    wait_for(lambda: node.has_ended or "endpoint" in node.log.read_text(), node.log_tail)
    assert node.has_ended, node.log_tail()
    assert node.process.wait(PATIENCE) == 2, node.log_tail()
    return node.log.read_text()


def write_objects(s3: Any, bucket: str = "bucket") -> None:
    s3.create_bucket(Bucket=bucket)
    for key, body in BODIES.items():
        s3.put_object(Bucket=bucket, Key=key, Body=body)


def check_objects(nodes: Sequence[Node], bucket: str = "bucket") -> None:
    for node in nodes:
        for key, body in BODIES.items():
            assert client(node).get_object(Bucket=bucket, Key=key)["Body"].read() == body, (node.name, key)
