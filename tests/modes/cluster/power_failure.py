"""A power cut of all nodes, whose disks lose what was not synced."""

from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from signal import SIGSTOP

from tests.modes.cluster.cluster_clients import BUCKET, SIZES, Client
from tests.modes.cluster.faults import Scene
from tests.modes.cluster.traffic import Traffic
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import S3Client

DATABASE_DELAY = 3.0
"""Seconds for which the nodes answer clients before PostgreSQL is back."""


@contextmanager
def cut_power(scene: Scene) -> Iterator[str]:
    """All nodes lose power just after a write. From its first answer on, no node may deny this write.

    The checkers do not judge the reads of a node that is not in service, so this fault does it.
    """
    traffic = scene.load.traffic
    key = _write_new_key(traffic, scene.nodes[0])

    for node in scene.nodes:
        node.signal(SIGSTOP)  # no process may notice that its disk or another node is gone
    for node in scene.nodes:
        assert node.disk is not None
        node.disk.lose_power()
    if scene.postgres is not None:
        scene.postgres.primary.kill()
    for node in scene.nodes:
        node.kill()
    yield ", ".join(node.name for node in scene.nodes)

    for node in scene.nodes:
        assert node.disk is not None
        node.disk.regain_power()
    for node in scene.nodes:
        node.launch()
    with ThreadPoolExecutor(len(scene.nodes)) as pool:
        readers = [pool.submit(_read_until_found, node, key) for node in scene.nodes]
        if scene.postgres is not None:
            wait_for(lambda: all(map(_has_started, scene.nodes)), "started nodes")
            time.sleep(DATABASE_DELAY)
            scene.postgres.primary.start()
    for reader in readers:
        reader.result()


def _has_started(node: Node) -> bool:
    """A node that had only just joined can have lost that entry. It then opens no port without the log."""
    return bool(node.port or node.has_ended or node.log_lines("it has not read the log in PostgreSQL yet"))


def _write_new_key(traffic: Traffic, node: Node) -> str:
    name = f"power{len(traffic.history)}"
    with closing(Client(traffic, node, name)) as client:
        node.call(lambda: wait_for(lambda: client.put_new_key(max(SIZES)), "a write before the power cut"))
        return client.last_name


def _read_until_found(node: Node, key: str) -> None:
    """Raises AssertionError if the node says that the object does not exist."""
    node.enter()
    node.wait_until_ready()

    def is_found() -> bool:
        with closing(S3Client(node.port)) as s3:
            head = s3.ask("HEAD", f"/{BUCKET}/{key}")
            listing = s3.ask("GET", f"/{BUCKET}?list-type=2&prefix={key}")
        assert head.status in (200, 503), f"{node.name} denies the acknowledged write {key}: {head.status}"
        if listing.status != 503:
            is_listed = f"<Key>{key}</Key>".encode() in listing.body
            assert is_listed, f"{node.name} denies the acknowledged write {key} in a listing"
        return head.status == listing.status == 200

    wait_for(is_found, f"{key} on {node.name}")
