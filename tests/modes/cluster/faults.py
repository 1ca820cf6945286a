"""What happens to a cluster: each fault begins with its block, says whom it hit, and ends with it."""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, field
from signal import SIGCONT, SIGSTOP
from typing import TypeAlias

from tests.modes.cluster.cluster_clients import Load
from tests.support.cluster.cluster_nodes import Node
from tests.support.cluster.postgres_pair import PostgresPair
from tests.support.cluster.virtual_network import Network
from tests.support.waiting import wait_for


@dataclass
class Scene:
    """Where faults happen."""

    nodes: list[Node]
    """The members."""
    network: Network | None
    postgres: PostgresPair | None
    """What keeps the log, where that is not the nodes."""
    chance: random.Random
    load: Load
    former: list[Node] = field(default_factory=list)
    """The nodes that were removed."""
    victims: set[str] = field(default_factory=set)
    """Names of the nodes that the current faults have hit. A second fault hits another node."""
    remedies: Counter[str] = field(default_factory=Counter)
    """The steps that an operator had to take."""
    recoveries: list[float] = field(default_factory=list)
    """Seconds after which all nodes accepted writes, once they had caught up after a stall."""

    def one(self) -> Node:
        """Any node."""
        return self._hit(self.chance.choice(self._spared()))

    def leader(self) -> Node:
        """The node whose log's server leads."""
        return self._hit(max(self._spared(), key=lambda node: node.elected))

    def _spared(self) -> list[Node]:
        return [node for node in self.nodes if node.name not in self.victims]

    def _hit(self, node: Node) -> Node:
        self.victims.add(node.name)
        return node


Fault: TypeAlias = Callable[[Scene], AbstractContextManager[str]]


def calm(scene: Scene) -> AbstractContextManager[str]:
    """Nothing happens."""
    return nullcontext("nobody")


@contextmanager
def _killed(victims: list[Node]) -> Iterator[str]:
    for node in victims:
        node.kill()
    yield ", ".join(node.name for node in victims)
    for node in victims:
        node.launch()


def kill_one(scene: Scene) -> AbstractContextManager[str]:
    """SIGKILL a node and its log's server."""
    return _killed([scene.one()])


def kill_leader(scene: Scene) -> AbstractContextManager[str]:
    """Kill the node that leads the log."""
    return _killed([scene.leader()])


def kill_all(scene: Scene) -> AbstractContextManager[str]:
    """Kill all nodes at once."""
    return _killed(scene.nodes)


@contextmanager
def kill_postgres(scene: Scene) -> Iterator[str]:
    """SIGKILL the primary of the database that keeps the log."""
    assert scene.postgres is not None
    scene.postgres.primary.kill()
    yield "the database"
    scene.postgres.primary.start()


@contextmanager
def pause(scene: Scene) -> Iterator[str]:
    """Stop a node and its log's server for a while, and let them go on as if nothing had been."""
    node = scene.one()
    node.signal(SIGSTOP)
    yield node.name
    node.signal(SIGCONT)


@contextmanager
def restart(scene: Scene) -> Iterator[str]:
    """Stop a node in order, and start it again, as an upgrade does."""
    node = scene.one()
    node.stop()
    yield node.name
    node.launch()


def are_whole(nodes: Sequence[Node]) -> bool:
    """Whether all are in service, and keep the log, where that is theirs."""
    status = nodes[0].status()
    in_service = [node["id"] for node in status.get("nodes", ()) if node["in_service"]]
    members = len((status.get("log") or {}).get("members", ()))
    keepers = 3 if len(nodes) == 4 else min(len(nodes), 5)
    return len(in_service) == len(nodes) and members == (1 if nodes[0].uses_postgres else keepers)


def alone(nodes: Sequence[Node]) -> set[str]:
    """Files of which there is one copy, and which have to have two."""
    counts = Counter(file for node in nodes for file in node.files())
    undecided = set[str]().union(*(node.in_flight() for node in nodes))
    return {file for file, count in counts.items() if count == 1 and file[-32:] not in undecided}


@contextmanager
def replace_disk(scene: Scene) -> Iterator[str]:
    """A node dies, and begins anew with an empty disk; all is well when it has its copies."""
    node = scene.one()
    node.kill()
    node.lose_disk()
    yield node.name
    node.launch()
    node.wait_until_ready()
    wait_for(lambda: are_whole(scene.nodes), "new node in service, with a copy of the log")
    missing = alone(scene.nodes)
    wait_for(lambda: not missing & alone(scene.nodes), "second copy of each file")


@contextmanager
def jump_clock(scene: Scene) -> Iterator[str]:
    """A node's clock is wrong for a while."""
    node = scene.one()
    seconds = scene.chance.choice((-60, -4, 4, 60))
    node.clock.write_text(str(seconds))
    yield f"{node.name} by {seconds} s"
    node.clock.write_text("0")


@contextmanager
def fill_disk(scene: Scene) -> Iterator[str]:
    """Nothing can be written to a node's disk any more."""
    node = scene.one()
    assert node.disk is not None
    with node.disk.full():
        yield node.name


@contextmanager
def slow_disk(scene: Scene) -> Iterator[str]:
    """A node's disk takes a few writes a second."""
    node = scene.one()
    assert node.disk is not None
    with node.disk.slow(node.processes):
        yield node.name


@contextmanager
def _network(scene: Scene, what: str, cut: Sequence[tuple[int, int]] = (), **change: float) -> Iterator[str]:
    """``cut``: pairs of places in ``scene.nodes``."""
    assert scene.network is not None
    places = [scene.network.machines.index(node.machine) for node in scene.nodes]
    scene.network.set(cut=[(places[a], places[b]) for a, b in cut], **change)
    yield what
    scene.network.set()


def cut_off(scene: Scene) -> AbstractContextManager[str]:
    """Nothing passes between one node and the others."""
    one, *others = scene.chance.sample(range(len(scene.nodes)), len(scene.nodes))
    cut = [pair for other in others for pair in ((one, other), (other, one))]
    return _network(scene, scene.nodes[one].name, cut=cut)


def cut_one_way(scene: Scene) -> AbstractContextManager[str]:
    """One node hears the others, or one other, and is not heard; or the reverse."""
    one, *others = scene.chance.sample(range(len(scene.nodes)), len(scene.nodes))
    cut = [(one, other) for other in others[: scene.chance.randint(1, len(others))]]
    if scene.chance.random() < 0.5:
        cut = [(b, a) for a, b in cut]
    names = ", ".join(f"{scene.nodes[a].name} to {scene.nodes[b].name}" for a, b in cut)
    return _network(scene, names, cut=cut)


def bad_links(scene: Scene) -> AbstractContextManager[str]:
    """All links are slow and lose packets."""
    loss = scene.chance.choice((0.01, 0.05, 0.2))
    delay = scene.chance.choice((0.0, 0.01, 0.1))
    return _network(scene, f"{loss:.0%} lost, {delay * 1000:.0f} ms", loss=loss, delay=delay)


def second_fault(scene: Scene) -> Fault:
    """A fault that needs no operator, to happen during another one."""
    choices = [kill_one, kill_leader, pause, jump_clock]
    choices += LINKS if scene.network else ()
    choices += DISKS if scene.nodes[0].disk else ()
    choices += POSTGRES if scene.postgres else ()
    return scene.chance.choice(choices)


@contextmanager
def during(fault: Fault, scene: Scene) -> Iterator[str]:
    """The fault, with its name before its victims."""
    with fault(scene) as what:
        yield f"{fault.__name__} {what}"


@contextmanager
def two_at_once(scene: Scene) -> Iterator[str]:
    """A node dies, hangs or loses its disk, and something else fails before it is back."""
    first = scene.chance.choice((kill_one, kill_leader, pause, restart, replace_disk))
    with during(first, scene) as one, during(second_fault(scene), scene) as other:
        yield f"{one} and {other}"


NODES: tuple[Fault, ...] = (kill_one, kill_leader, kill_all, pause, restart, replace_disk, jump_clock)
LINKS: tuple[Fault, ...] = (cut_off, cut_one_way, bad_links)
"""They take a network."""
POSTGRES: tuple[Fault, ...] = (kill_postgres,)
"""They take a log in PostgreSQL."""
DISKS: tuple[Fault, ...] = (fill_disk, slow_disk)
"""They take a disk for each node."""
