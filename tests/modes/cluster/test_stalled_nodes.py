"""Writes resume through every node after stalls, and a node that has stalled does not delay the others."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from signal import SIGCONT, SIGSTOP

import pytest

from tests.support.cluster.cluster_nodes import Node, running
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

pytestmark = pytest.mark.system

LONG_PROBATION = """
from bleepstore_metadata_raft.membership import in_service
in_service.PROBATION = (3_600_000, 3_600_000)
"""
"""A prelude. One stall has the effect of many, and a write that waits for the probation never succeeds."""
SMALL = b"small"
FILE = b"file" * 100_000


def put(node: Node, target: str, body: bytes = b"") -> None:
    with S3Client(node.port) as s3:
        wait_for(lambda: s3.ask("PUT", target, body).status == 200, f"PUT {target} through {node.name}")


def write_through(nodes: Sequence[Node]) -> None:
    """Each node must accept both kinds of objects, and the first node must return them at once."""
    for node in nodes:
        for body in SMALL, FILE:
            target = f"/stalls/{node.name}"
            unique = body + os.urandom(8)
            put(node, target, unique)
            with S3Client(nodes[0].port) as s3:
                assert s3.ask("GET", target).body == unique


@contextmanager
def stalled(victims: Sequence[Node], witness: Node) -> Iterator[None]:
    """The block begins when the nodes are out of service. Their NATS servers run, so there is no election."""
    processes = [node.processes[0] for node in victims]
    for pid in processes:
        os.kill(pid, SIGSTOP)
    try:
        put(witness, "/stalls/during", SMALL)  # its answer waits until the victims are out of service
        yield
    finally:
        for pid in processes:
            os.kill(pid, SIGCONT)


def in_service(node: Node) -> int:
    """The number of nodes in service."""
    return sum(member["in_service"] for member in node.status().get("nodes", ()))


def is_ready(node: Node) -> bool:
    with S3Client(node.port) as s3:
        return s3.ask("GET", "/_bleepstore/health/ready").status == 200


def test_writes_resume_through_every_node_after_stalls(tmp_path: Path) -> None:
    # With three copies, each file needs the node that has stalled.
    with running(tmp_path, None, prelude=LONG_PROBATION, storage={"replicas": 3, "sync": 3}) as nodes:
        first, second, third = nodes
        put(first, "/stalls")
        wait_for(lambda: in_service(first) == 3, "all nodes in service")
        with stalled([third], first):
            pass
        write_through(nodes)
        assert in_service(first) == 2, "the node would delay all writes if it stalled again"
        with stalled([second], first):
            wait_for(lambda: is_ready(third), "the return of the node that is needed now")
        write_through(nodes)
        assert not any(node.tracebacks for node in nodes)
