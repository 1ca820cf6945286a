"""The log has two histories: one on a node that was down, and one with which the others have continued.

Of four nodes, A, B and C keep the log. A and B acknowledge writes while C and D are down. B returns from an
older image of its disk, and continues with C. Then A returns, and then D.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.modes.cluster.shortened_log import TIMEOUT, start
from tests.support.cluster.cluster_commands import node_id
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.waiting import wait_for

LOST = [f"lost-{number:02}" for number in range(40)]
KEPT = [f"kept-{number:02}" for number in range(40)]


def serving(node: Node) -> set[str]:
    """The ids of the nodes that answer and are in service."""
    return {one["id"] for one in node.status().get("nodes", ()) if one["version"] and one["in_service"]}


def write(node: Node, keys: Sequence[str]) -> None:
    s3 = client(node)
    for key in keys:
        s3.put_object(Bucket="bucket", Key=key, Body=key.encode())


def keys_of(node: Node) -> list[str]:
    return [entry["Key"] for entry in client(node).list_objects_v2(Bucket="bucket").get("Contents", ())]


@contextmanager
def forked_cluster(folder: Path) -> Iterator[list[Node]]:
    """A, B, C and D. Only B and C run. They have :data:`KEPT`, and only A has :data:`LOST`."""
    with running(folder, None, count=4) as nodes:
        client(nodes[0]).create_bucket(Bucket="bucket")

        def three_keepers() -> Sequence[str]:
            members = (nodes[0].status().get("log") or {}).get("members", ())
            return members if len(members) == 3 else ()

        keepers = wait_for(three_keepers, "three copies of the log", TIMEOUT)
        a, b, c, d = sorted(nodes, key=lambda node: node_id(node) not in keepers)
        for node in d, c, b:
            node.stop()
        data = b.directory / "data"
        image = b.directory / "image"
        shutil.copytree(data, image, ignore=shutil.ignore_patterns("*.sock", "*-socket"))
        start(b)
        write(a, LOST)
        a.kill()
        b.kill()
        shutil.rmtree(data)
        image.rename(data)
        start(b, c)
        write(b, KEPT)
        yield [a, b, c, d]
