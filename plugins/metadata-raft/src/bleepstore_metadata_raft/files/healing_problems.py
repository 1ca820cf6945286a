"""Reports the progress of ``healing``, or why it has stopped."""

from __future__ import annotations

from collections.abc import Collection
from time import monotonic

from bleepstore.problems import Problem
from bleepstore.terminal import counted

from bleepstore_metadata_raft.files.dead_members import older_members
from bleepstore_metadata_raft.files.healing import Healing
from bleepstore_metadata_raft.files.healing_pass import Obstacles
from bleepstore_metadata_raft.membership import Membership

WAIT = "Keep the other nodes running until the files are copied."


def healing_problems(healing: Healing, membership: Membership) -> list[Problem]:
    if not healing.dead:
        return []
    dead = _nodes(healing.dead)
    if older := older_members(membership):
        text = (
            f"The copies on {dead} are not replaced, because {_nodes(older)} last ran release 0.6 or earlier."
        )
        remedy = "Upgrade all nodes. If a node will not return, run `bleepstore cluster remove NODE`."
        return [Problem(kind="healing-stopped", severity="warning", text=text, remedy=remedy)]
    if healing.left == 0:
        return []
    if healing.left is None:
        text = f"The node counts the files that have too few copies without {dead}."
        return [Problem(kind="files-healing", severity="warning", text=text, remedy=WAIT)]

    lack = f"Without {dead}, there are too few copies of {counted(healing.left, 'file')}."
    if healing.obstacles is None:
        text = f"{lack} This node sends them to other nodes: {healing.progress.describe(monotonic())}"
        return [Problem(kind="files-healing", severity="warning", text=text, remedy=WAIT)]
    cause, other_remedy = _cause_and_remedy(healing.obstacles)
    remedy = f"Start {dead}, or {other_remedy}. Healing continues automatically."
    return [Problem(kind="healing-stopped", severity="warning", text=f"{lack} {cause}", remedy=remedy)]


def _cause_and_remedy(obstacles: Obstacles) -> tuple[str, str]:
    if obstacles.awaited:
        awaited = _nodes(obstacles.awaited)
        return f"Healing waits for an answer from {awaited}, for up to `cluster.heal_after`.", awaited
    if obstacles.fault:
        return f"The last attempt to send one failed: {obstacles.fault}.", "fix the cause of the failure"
    if obstacles.full:
        cause = f"Healing has stopped, because the disks of {_nodes(obstacles.full)} would be nearly full."
        return cause, "add an empty disk or a node, or delete objects"
    return "Healing has stopped, because no further node can take a copy.", "add a node"


def _nodes(ids: Collection[str]) -> str:
    noun = "node" if len(ids) == 1 else "the nodes"
    return f"{noun} {', '.join(sorted(ids))}"
