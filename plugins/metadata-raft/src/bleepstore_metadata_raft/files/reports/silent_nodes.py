"""Reports what has become of the files of *silent* nodes, which do not answer ``status``.

If all holders of some files are silent, these files are unreachable, which is a critical problem. Otherwise
the problem of each silent node says whether ``healing`` has replaced its copies.

Each node counts only the files that it should hold (``copy_problems``). So it reports a file whose copy it
has not received yet, for example with a low ``storage.sync`` or during a drain. No node that runs counts the
files of the other slices, so their share is computed from the placement.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bleepstore.problems import NodeStatus, Problem
from bleepstore.storage import ENDINGS

from bleepstore_metadata_raft.files.placement import Placement

HEALING_KINDS = ("files-healing", "healing-stopped", "too-few-copies", "files-without-copy")
"""Healing is not complete while a node reports one of these problems."""
HEALED = "Healing is complete: the other nodes have replaced these copies."
NOT_HEALED = (
    "They have not all been replaced yet. Healing begins after `cluster.heal_after`, unless that is off."
)


def with_file_problems(
    nodes: Sequence[NodeStatus],
    placement: Placement,
    draining: Collection[str],
    healed: Mapping[str, Collection[str]],
) -> list[NodeStatus]:
    """The statuses with a problem for unreachable files, or else with the state of healing.

    ``healed``: see :attr:`Roster.healed`.
    """
    silent = {node.node for node in nodes if not node.answers}
    problem = _unreachable_files(placement, silent, healed)
    if problem is None:
        return _with_healing_state(nodes, draining, healed)

    # All nodes must choose the same reporter. It must answer, because the alerts of a silent node never end.
    reporter = min(nodes, key=lambda node: (not node.answers, node.node))
    return [replace(node, problems=(*node.problems, problem)) if node is reporter else node for node in nodes]


def _with_healing_state(
    nodes: Sequence[NodeStatus], draining: Collection[str], healed: Mapping[str, Collection[str]]
) -> list[NodeStatus]:
    """The statuses, in which the problem of a silent node says whether its copies have been replaced."""
    answering = [node for node in nodes if node.answers]
    is_healing = any(problem.kind in HEALING_KINDS for node in answering for problem in node.problems)
    statuses = []
    for node in nodes:
        if node.answers or node.node in draining:
            statuses.append(node)
            continue
        have_finished = all(node.node in healed.get(healer.node, ()) for healer in answering)
        state = HEALED if answering and have_finished and not is_healing else NOT_HEALED
        problems = [replace(problem, text=f"{problem.text} {state}") for problem in node.problems]
        statuses.append(replace(node, problems=tuple(problems)))
    return statuses


def _unreachable_files(
    placement: Placement, silent: Collection[str], healed: Mapping[str, Collection[str]]
) -> Problem | None:
    """The problem, if the members in ``silent`` are the only holders of some slices."""
    holders_of_slices = [_with_substitutes(placement, f"{ending:02x}", healed) for ending in ENDINGS]
    unreachable = [holders for holders in holders_of_slices if holders.issubset(silent)]
    if not unreachable:
        return None
    names = sorted(set().union(*unreachable))
    subject = f"Node {names[0]} does" if len(names) == 1 else f"Nodes {', '.join(names)} do"
    share = len(unreachable) / len(ENDINGS)
    return Problem(
        kind="files-unreachable",
        severity="critical",
        text=f"{subject} not answer, and no other node holds a copy of about {share:.1%} of the files. The "
        "affected objects cannot be read.",
        remedy="Start the nodes that are down, or repair the network. Do not remove them or wipe their "
        "disks: the files would be lost. A higher `storage.replicas` lets more nodes fail at the same time.",
    )


def _with_substitutes(placement: Placement, ending: str, healed: Mapping[str, Collection[str]]) -> set[str]:
    """The holders of a slice, and the members to which ``healing`` has sent its files if they had space."""
    having = set(placement.holders(ending))
    wanted = len(having)
    while True:
        # A substitute may have continued the healing after the next holder died.
        replaced = {dead for healer in having for dead in healed.get(healer, ())}
        remaining = having - replaced
        others = [id for id in placement.order(ending) if id not in having | replaced]
        if len(remaining) >= wanted or not others:
            return having
        having.add(placement.across_zones(others, remaining)[0])
