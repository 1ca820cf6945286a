"""Real nodes that join, move and are removed."""

import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.cluster.cluster_nodes import PORT, Node, client, running
from tests.support.cluster.loopback import loopback_network
from tests.support.cluster.virtual_network import make_network
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system


@pytest.fixture
def make(tmp_path: Path) -> Iterator[Callable[..., Node]]:
    """``make(NUMBER, **CLUSTER)``: starts a node with its own address."""
    loopback = loopback_network()
    made: list[Node] = []

    def one(number: int, *, launch: bool = True, **cluster: Any) -> Node:
        settings = {"discovery": "gossip", "peers": [f"{loopback}.1:{PORT}"], **cluster}
        folder = tmp_path / f"node-{number}"
        address = f"{loopback}.{number}"
        node = Node(folder, address, None, {"cluster": settings}, {}, None)
        made.append(node)
        if launch:
            node.launch()
        return node

    yield one
    for node in made:
        node.kill()


def join(node: Node, *options: str) -> str:
    command = (sys.executable, "-m", "bleepstore", "cluster", "join", "--config", str(node.configure()))
    done = subprocess.run([*command, *options, str(node.directory / "data")], capture_output=True, text=True)
    return done.stdout + done.stderr


def members(node: Node) -> dict[str, str]:
    return {one["id"]: one["address"] for one in node.status().get("nodes", ()) if one["in_service"]}


def test_nodes_with_one_configuration_find_their_own_addresses(tmp_path: Path) -> None:
    network, why = make_network()
    if network is None:
        pytest.skip(f"there can be no network namespaces here: {why}")
    try:
        with running(tmp_path, network, cluster={"bind_addr": ":9100"}) as nodes:
            addresses = [f"{machine.address}:9100" for machine in network.machines]
            wait_for(lambda: sorted(members(nodes[1]).values()) == addresses, lambda: members(nodes[1]))
    finally:
        network.close()


@pytest.mark.full
def test_new_node_with_a_single_peer_replaces_dead_node(make: Callable[..., Node]) -> None:
    first, second, dead = nodes = [make(number, node_id=f"node-{number}") for number in (1, 2, 3)]
    for node in nodes:
        node.wait_until_ready()
    put = client(second)
    put.create_bucket(Bucket="bucket")
    put.put_object(Bucket="bucket", Key="key", Body=b"bytes")
    dead.kill()
    new = make(4, launch=False, node_id="node-4")
    assert "removed\nnode-4: can join" in join(new, "--replace", "node-3")
    new.start()
    assert "a store already exists" in join(new)
    # The log moves from the dead node to the new one, and the dead one no longer counts for a majority.
    keepers = {"node-1", "node-2", "node-4"}
    wait_for(
        lambda: set((second.status().get("log") or {}).get("members", ())) == keepers, "log on the new node"
    )
    removed = b"its node is not a member"
    wait_for(
        lambda: any(removed in node.log.read_bytes() for node in (first, second, new)), "log without the dead"
    )
    first.kill()
    client(new).put_object(Bucket="bucket", Key="after", Body=b"x")
    assert client(new).get_object(Bucket="bucket", Key="key")["Body"].read() == b"bytes"
