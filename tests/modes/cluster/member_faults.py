"""Members that join and leave while something else fails. The cluster has three to five of them."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tests.modes.cluster.faults import Fault, Scene, are_whole, during, second_fault
from tests.modes.cluster.operator_steps import cluster_action, repeat_action, wait_until_safe
from tests.support.cluster.cluster_nodes import Node
from tests.support.cluster.node_disk import NodeDisk
from tests.support.waiting import wait_for

FEWEST_MEMBERS = 3
MOST_MEMBERS = 5


@contextmanager
def join_node(scene: Scene) -> Iterator[str]:
    """A new node starts. The second fault can hit it, or the node from which it copies."""
    if len(scene.nodes) == MOST_MEMBERS:
        retire(scene, scene.chance.choice(scene.nodes))
    node = _launch_new(scene)
    time.sleep(scene.chance.uniform(0, 3))
    with during(second_fault(scene), scene) as what:
        yield f"{node.name} during {what}"
    _welcome(scene, node)


@contextmanager
def drain_node(scene: Scene) -> Iterator[str]:
    """A node is drained and removed. The second fault can hit it, or a node that gets its files."""
    grow(scene)
    node = scene.chance.choice(scene.nodes)
    repeat_action(scene, "drain", node.address, "--no-wait")
    with during(second_fault(scene), scene) as what:
        yield f"{node.name} during {what}"
    retire(scene, node)


@contextmanager
def remove_node(scene: Scene) -> Iterator[str]:
    """A node dies with its files. The operator removes it, and first tries that during the second fault."""
    grow(scene)
    node = scene.chance.choice(scene.nodes)
    node.kill()
    _forget(scene, node)
    with during(second_fault(scene), scene) as what:
        cluster_action(scene, "remove", node.address)
        yield f"{node.name} during {what}"
    _remove(scene, node)


def grow(scene: Scene) -> None:
    """Make sure that a member can leave, and that the store is safe."""
    if len(scene.nodes) == FEWEST_MEMBERS:
        _welcome(scene, _launch_new(scene))
    else:
        wait_until_safe(scene)


def retire(scene: Scene, node: Node) -> None:
    """Drain, stop and remove a node, as the manual says."""
    node.wait_until_ready()
    if "aws" not in node.settings.get("storage", {}):  # otherwise it has no files
        repeat_action(scene, "drain", node.address)
    node.stop()
    _forget(scene, node)
    _remove(scene, node)


def _launch_new(scene: Scene) -> Node:
    """Start a node with the configuration of the others, at the first free address."""
    model = scene.nodes[0]
    hosts = [f"{model.address.rpartition('.')[0]}.{number}" for number in range(1, MOST_MEMBERS + 1)]
    used = {node.address.partition(":")[0] for node in scene.nodes}
    place = next(place for place, host in enumerate(hosts) if host not in used)
    machine = scene.network.machines[place] if scene.network else None
    folder = model.directory.with_name(f"node-{len(scene.nodes) + len(scene.former) + 1}")
    settings: dict[str, Any] = dict(model.settings)
    settings["cluster"] = {name: value for name, value in settings["cluster"].items() if name != "bind_addr"}
    disk = NodeDisk(folder / "data") if model.disk else None
    node = Node(folder, hosts[place], machine, settings, model.shared_environ, disk)
    scene.nodes.append(node)
    node.launch()
    return node


def _welcome(scene: Scene, node: Node) -> None:
    node.wait_until_ready()
    scene.load.add(node)
    wait_for(lambda: are_whole(scene.nodes), f"{node.name} in service")
    wait_until_safe(scene)


def _forget(scene: Scene, node: Node) -> None:
    """A node that has ended never starts again."""
    node.port = 0
    scene.load.dismiss(node)
    scene.nodes.remove(node)
    scene.former.append(node)
    if node.disk is not None:
        node.disk.close()


def _remove(scene: Scene, node: Node) -> None:
    def is_removed() -> bool:
        if members := [member["address"] for member in scene.nodes[0].status().get("nodes", ())]:
            return (
                node.address not in members or cluster_action(scene, "remove", node.address).returncode == 0
            )
        return False

    wait_for(is_removed, f"removal of {node.name}")
    wait_until_safe(scene)


MEMBERS: tuple[Fault, ...] = (join_node, drain_node, remove_node)
