"""A cluster with the zones a, a, b and c, in which both nodes of zone a lose their disks."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from bleepstore.settings import Secret
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.log_kinds import meta_group

from tests.support.cluster.cluster_commands import PATIENCE, node_id, wait_until_green
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.waiting import wait_for

ZONES = "aabc"
KEYS = ("members", "keepers")
"""The lists of nodes in the status of the log. While a copy moves, they have four nodes or differ."""


@contextmanager
def zoned_cluster(directory: Path, **settings: Any) -> Iterator[list[Node]]:
    """Four nodes in the order of :data:`ZONES`, with a copy of the log in each zone."""
    with running(directory, None, count=4, sites=[{"zone": zone} for zone in ZONES], **settings) as nodes:
        wait_for_log_in_all_zones(nodes)
        yield nodes


def wait_for_log_in_all_zones(nodes: Sequence[Node]) -> None:
    """Wait until each zone has a current copy of the log, and the cluster has no problem."""
    zones = dict(zip(map(node_id, nodes), ZONES, strict=True))

    def is_spread() -> bool:
        log = nodes[2].status().get("log") or {}
        return all(sorted(zones.get(id, "") for id in log.get(key, ())) == ["a", "b", "c"] for key in KEYS)

    wait_for(is_spread, "a copy of the log in each zone", PATIENCE)
    wait_until_green(nodes[2])


def lose_zone(nodes: Sequence[Node]) -> None:
    """End the nodes of zone a, empty their disks, and wait until the other log servers have no leader.

    If the nodes returned within seconds, a leader in another zone would still admit them.
    """
    for node in nodes[:2]:
        node.kill()
        node.lose_disk()
    cluster: Any = nodes[2].settings["cluster"]
    peers = tuple(cluster["peers"])
    secret = Secret(cluster["secret"])
    group = meta_group(
        ClusterSettings(bind_addr=nodes[2].address, peers=peers, secret=secret), nodes[2].nats_tls()
    )
    assert group is not None
    wait_for(lambda: not asyncio.run(group.quorum(())).has_leader, "servers without a leader", PATIENCE)


def start(*nodes: Node) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()
