"""Nodes that get almost no processor time, and the promise that writes resume when they have caught up.

The nodes are stopped and continued in turns. For them this is like a starved machine, but it needs no root,
and takes nothing from other programs.
"""

from __future__ import annotations

import os
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from signal import SIGCONT, SIGSTOP

from tests.modes.cluster.cluster_clients import SIZES, Client
from tests.modes.cluster.faults import Scene
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for

STALLS = (0.3, 1.5, 5.0)
"""Seconds of a stall. The longest takes a node out of service."""
TURNS = (0.05, 0.2, 1.5)
"""Seconds for which a node runs between two stalls. In the longest it can return to service."""
BOUND = 5.0
"""Seconds after which each node must have accepted writes, once all have caught up."""
PROMPT = 1.0
"""The nodes count as caught up while each answers a strong read within these seconds."""


@contextmanager
def starve(scene: Scene) -> Iterator[str]:
    """Some or all nodes stall repeatedly, with or without their NATS servers."""
    chance = scene.chance
    victims = [scene.one() for _ in range(chance.randint(1, len(scene.nodes)))]
    with_log = chance.random() < 0.5
    ending = threading.Event()
    with ThreadPoolExecutor(len(victims)) as pool:
        starving = []
        for node in victims:
            processes = node.processes if with_log else node.processes[:1]
            starving.append(pool.submit(_stall_in_turns, processes, random.Random(chance.random()), ending))
        try:
            yield ", ".join(node.name for node in victims) + (" with NATS" if with_log else "")
        finally:
            ending.set()
    for task in starving:
        task.result()
    scene.recoveries.append(check_recovery(scene))


def _stall_in_turns(processes: Sequence[int], chance: random.Random, ending: threading.Event) -> None:
    """The first stall is the longest, so that even a short fault has an effect."""
    stall = max(STALLS)
    while not ending.is_set():
        _signal(processes, SIGSTOP)
        time.sleep(stall)
        _signal(processes, SIGCONT)
        ending.wait(chance.choice(TURNS))
        stall = chance.choice(STALLS)


def _signal(processes: Sequence[int], number: int) -> None:
    for pid in processes:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def check_recovery(scene: Scene) -> float:
    """Write a small object and a file through each node. Raises AssertionError if that takes too long.

    Returns the seconds that it took after the nodes had caught up. An election or a slow machine does not
    count: this time begins again after each strong read that is slow or fails.
    """
    ending = threading.Event()
    caught_up: float | None = None

    def write(node: Node, size: int) -> None:
        with _client(scene, node, f"recovery{len(scene.recoveries)}-{node.name}-{size}") as client:
            wait_for(lambda: ending.is_set() or client.put_new_key(size), f"a write through {node.name}")

    def have_written() -> bool:
        nonlocal caught_up
        if not all(node.call(_is_prompt(scene, node)) for node in scene.nodes):
            caught_up = None
        elif caught_up is None:
            caught_up = time.monotonic()
        waiting = [name for name, task in writes.items() if not task.done()]
        is_late = caught_up is not None and time.monotonic() - caught_up > BOUND
        assert not (waiting and is_late), f"{BOUND:g} s after the nodes caught up, no write of {waiting}"
        return not waiting

    with ThreadPoolExecutor(2 * len(scene.nodes)) as pool:
        writes: dict[str, Future[None]] = {
            f"{size} bytes through {node.name}": pool.submit(write, node, size)
            for node in scene.nodes
            for size in (min(SIZES), max(SIZES))
        }
        try:
            wait_for(have_written, "writes after the stalls")
        finally:
            ending.set()
    for task in writes.values():
        task.result()
    return 0.0 if caught_up is None else time.monotonic() - caught_up


def _is_prompt(scene: Scene, node: Node) -> Callable[[], bool]:
    def ask() -> bool:
        began = time.monotonic()
        with _client(scene, node, "probe") as client:
            return client.catch_up() and time.monotonic() - began < PROMPT

    return ask


def _client(scene: Scene, node: Node, name: str) -> closing[Client]:
    """A client for the calling thread, which moves to the machine of the node."""
    node.enter()
    return closing(Client(scene.load.traffic, node, name))
