"""Damage to the files in which the nodes keep the log."""

from __future__ import annotations

import os
import random
import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from math import inf
from pathlib import Path
from signal import SIGCONT, SIGSTOP
from typing import TypeAlias

from tests.modes.cluster.faults import Fault, Scene
from tests.modes.cluster.log_damage import log_folder
from tests.modes.cluster.member_faults import FEWEST_MEMBERS, retire
from tests.modes.cluster.operator_steps import follow_remedies
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for

MISSED_WRITES = 50
"""Acknowledged writes that the stopped node of ``shorten_log`` misses."""
ELECTION_SECONDS = 20.0
"""The time that two nodes get to elect a leader and to accept writes, before the third one starts."""
Harm: TypeAlias = Callable[[Path, int, random.Random], None]
"""Damages a file from an offset on."""


def cut(path: Path, offset: int, chance: random.Random) -> None:
    """Remove the end of a file."""
    os.truncate(path, offset)


def flip(path: Path, offset: int, chance: random.Random) -> None:
    """Flip a bit at the offset, and three bits after it."""
    data = bytearray(path.read_bytes())
    for position in {offset, *(chance.randrange(offset, len(data)) for _ in range(3))}:
        data[position] ^= 1 << chance.randrange(8)
    path.write_bytes(data)


def _sizes(node: Node, pattern: str) -> dict[Path, int]:
    paths = log_folder(node).glob(f"*/jetstream/**/{pattern}")
    return {path: path.stat().st_size for path in paths}


def _damage(node: Node, harm: Harm, pattern: str, seed: float, earlier: Mapping[Path, int] | None) -> str:
    """Damage files at random offsets, or all that was appended since they had ``earlier`` sizes."""
    chance = random.Random(seed)
    count = 0
    for path, size in sorted(_sizes(node, pattern).items()):
        offset = int(chance.random() * size) if earlier is None else earlier.get(path, 0)
        if offset < size:
            harm(path, offset, chance)
            count += 1
    return f"{node.name} ({harm.__name__} {count} of {pattern}{' anywhere' * (earlier is None)})"


@contextmanager
def damage_log(scene: Scene) -> Iterator[str]:
    """A node dies, and starts with damaged entries, indexes or snapshots of its log."""
    chance = scene.chance
    node = scene.leader() if chance.random() < 0.5 else scene.one()
    node.kill()
    pattern = chance.choice(("*.blk", "*.blk", "index.db", "snap.*"))
    yield _damage(node, chance.choice((cut, flip)), pattern, chance.random(), None)
    node.launch()
    follow_remedies(scene)


@contextmanager
def shorten_log(scene: Scene) -> Iterator[str]:
    """Only one intact log has the last writes, and a majority starts without it."""
    chance = scene.chance
    while len(scene.nodes) > FEWEST_MEMBERS:
        retire(scene, chance.choice(scene.nodes))
    behind, damaged, intact = chance.sample(scene.nodes, FEWEST_MEMBERS)
    how = chance.choice(("cut", "flip", "cut anywhere", "flip anywhere", "roll back"))
    _wait_for_writes(scene)
    what = lose_last_writes(scene, behind, damaged, how, lambda: _wait_for_writes(scene))
    _start_first(scene, damaged, behind)
    yield f"{what} starts with {behind.name}, before {intact.name}"
    intact.launch()
    follow_remedies(scene)


def lose_last_writes(scene: Scene, behind: Node, damaged: Node, how: str, write: Callable[[], None]) -> str:
    """Stop one node, let the others acknowledge writes, kill them, and damage these writes in one log."""
    log = log_folder(damaged)
    copy = damaged.directory / "earlier-log"
    damaged.signal(SIGSTOP)
    earlier = _sizes(damaged, "*.blk")
    shutil.copytree(log, copy)
    damaged.signal(SIGCONT)
    behind.stop()
    write()
    for node in scene.nodes:
        node.kill()
    if how == "roll back":
        shutil.rmtree(log)
        shutil.move(copy, log)
        return f"{damaged.name} (all files rolled back)"
    shutil.rmtree(copy)
    harm = cut if how.startswith("cut") else flip
    return _damage(damaged, harm, "*.blk", scene.chance.random(), None if "anywhere" in how else earlier)


def _wait_for_writes(scene: Scene) -> None:
    start = scene.load.traffic.now()
    wait_for(lambda: _writes_since(scene, start) >= MISSED_WRITES, "writes")


def _start_first(scene: Scene, *nodes: Node) -> None:
    """Return when these nodes acknowledge writes or have ended, or after the time for an election."""
    launched = scene.load.traffic.now()
    end = time.monotonic() + ELECTION_SECONDS
    for node in nodes:
        node.launch()
    while time.monotonic() < end and not all(node.has_ended for node in nodes):
        for node in nodes:
            node.learn_port()
        if _writes_since(scene, launched):
            return
        time.sleep(0.2)


def _writes_since(scene: Scene, start: float) -> int:
    writes = (one for one in scene.load.traffic.history if one.kind == "write" and not one.refused)
    return sum(start < one.start and one.end < inf for one in writes)


LOG_FILES: tuple[Fault, ...] = (damage_log, shorten_log)
"""They need a log that the nodes keep."""
