"""The problems of a node whose files are not where they should be, and the progress of ``healing``."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator, Mapping
from time import monotonic

from bleepstore.problems import Problem
from bleepstore.terminal import counted, format_bytes

from bleepstore_metadata_raft.files.repair.dead_members import older_members
from bleepstore_metadata_raft.files.repair.healing_pass import Obstacles
from bleepstore_metadata_raft.files.repair.healing_schedule import Healing
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.membership.members import Membership

ROUND_WAIT = 3.0
"""Seconds for which the check waits for a round. Short rounds then cause no problem."""
WAIT = "Keep all nodes running until the files are copied."
ADD_SPACE = (
    "Add a disk to the node with `bleepstore disks add DIR DISK`, or lower its `cluster.weight`. If most "
    "nodes are full, add a node or delete objects."
)
DISK_REMEDY = (
    "Mount the disk. If it is dead, run `bleepstore disks forget DIR {}`: the node then fetches the files."
)
WAIT_FOR_HEALING = "Keep the other nodes running until the files are copied."


async def copy_problems(schedule: RepairSchedule) -> list[Problem]:
    """The problems, from a count that is current."""
    notes = schedule.backend.copies.notes
    owed = notes.owed()
    await schedule.settle(ROUND_WAIT)
    problems = [*_without_copy(schedule), *_missing(schedule), *_draining(schedule)]
    if not problems and not schedule.is_current:
        text = "The node is counting the copies of its files after startup or a change. Some may be missing."
        remedy = "Wait before you stop a node. If this persists, check the node's server log."
        problems.append(Problem(kind="copies-uncounted", severity="warning", text=text, remedy=remedy))
    problems += _healing(schedule.healing, schedule.backend.membership)
    problems += await _full(schedule)
    problems += _shared(schedule.backend.copies.sharing.members)
    problems += _owed((owed | notes.owed()) - schedule.healing.healed_writes)
    return problems


async def _full(schedule: RepairSchedule) -> list[Problem]:
    free_space = schedule.backend.copies.free_space
    passed_over = schedule.repair.count.passed_over
    if schedule.is_draining or schedule.missing_disks or (not passed_over and await free_space.fits(None)):
        return []
    available = await free_space.available()
    text = (
        f"The node is full, so new files are stored on other nodes. It has {format_bytes(available)} "
        f"available and reserves {format_bytes(free_space.kept)} for other data."
    )
    if passed_over:
        text += f" It has no space for {counted(passed_over, 'file')} that it should have."
    return [Problem(kind="node-full", severity="warning", text=text, remedy=ADD_SPACE)]


def _shared(members: Collection[str]) -> Iterator[Problem]:
    if members:
        yield Problem(
            kind="storage-shared",
            severity="critical",
            text=f"The node uses the same storage as {_nodes(members)}, so their copies of a file are one "
            "file. The node deletes no surplus copies, and cannot be drained.",
            remedy="Stop all nodes, give each of them its own copy of the whole storage, and start them "
            "again. Delete nothing from the shared storage.",
        )


def _without_copy(schedule: RepairSchedule) -> Iterator[Problem]:
    count = schedule.repair.count
    if count.lost:
        yield Problem(
            kind="files-without-copy",
            severity="critical",
            text=f"No node has an intact copy of {counted(count.lost, 'file')} that this node should have. "
            "Their objects cannot be read.",
            remedy="If a removed node still has its disk, run `bleepstore cluster join` there and start it. "
            "If you have moved a node's data directory away, copy the files in its objects/blobs back. "
            "Otherwise `bleepstore scrub` on this node lists the objects: upload them again, or delete them.",
        )
    if count.unreachable:
        yield Problem(
            kind="files-without-copy",
            subject="unreachable",
            severity="critical",
            text=f"No reachable node has a copy of {counted(count.unreachable, 'file')} that this node "
            "should have. Their objects cannot be read.",
            remedy="Start the nodes that are down, and mount the missing disks.",
        )


def _missing(schedule: RepairSchedule) -> Iterator[Problem]:
    count = schedule.repair.count
    replicas = schedule.backend.copies.replicas
    members = len(schedule.backend.membership.members)
    too_few = schedule.too_few - count.lost - count.unreachable
    progress = schedule.fetching.describe(monotonic())
    remedy = WAIT
    if count.fault:
        progress += f" The last attempt failed: {count.fault}."
        remedy = "Fix the cause of the failure. The node then continues automatically."
    lack = f"{counted(too_few, 'file')} {'has' if too_few == 1 else 'have'} fewer than {replicas} copies"
    if too_few > 0 and members < replicas:
        text = f"{lack}, because the cluster has {counted(members, 'node')}."
        remedy = "Add a node, or lower `storage.replicas`."
        yield Problem(kind="too-few-copies", severity="warning", text=text, remedy=remedy)
    elif disks := ", ".join(schedule.missing_disks):
        if too_few > 0:
            text = f"{lack}, because one of the node's disks is missing: {disks}."
            remedy = DISK_REMEDY.format(shlex.quote(min(schedule.missing_disks)))
            yield Problem(kind="too-few-copies", severity="warning", text=text, remedy=remedy)
    elif too_few > 0 and count.passed_over and count.missing <= count.lost + count.unreachable:
        text = f"{lack}, because the node is full. It copies them to other nodes if they have space."
        if count.fault:
            text += f" The last attempt failed: {count.fault}."
        yield Problem(kind="too-few-copies", severity="warning", text=text, remedy=ADD_SPACE)
    elif too_few > 0:
        text = f"{lack}. The node is fetching its files: {progress}"
        yield Problem(kind="too-few-copies", severity="warning", text=text, remedy=remedy)
    elif count.missing > count.lost + count.unreachable:
        text = f"The node is taking over {counted(count.missing, 'file')} from other nodes: {progress}"
        yield Problem(kind="files-moving", severity="warning", text=text, remedy=remedy)


def _draining(schedule: RepairSchedule) -> Iterator[Problem]:
    if not schedule.is_draining:
        return
    if not schedule.backend.copies.is_leaving:
        text = "The node cannot be drained: fewer nodes than `storage.replicas` would remain."
        remedy = f"Add a node, or run `bleepstore cluster drain {schedule.backend.membership.me.id} --undo`."
        yield Problem(kind="node-draining", severity="warning", text=text, remedy=remedy)
    elif surplus := schedule.repair.count.surplus:
        text = (
            f"The node is handing {counted(surplus, 'file')} over to other nodes: "
            f"{schedule.draining.describe(monotonic())}"
        )
        yield Problem(kind="node-draining", severity="warning", text=text, remedy=WAIT)


def _owed(owed: Mapping[str, int]) -> Iterator[Problem]:
    for member, writes in owed.items():
        if writes:
            yield Problem(
                kind="too-few-copies",
                subject=member,
                severity="warning",
                text=f"{counted(writes, 'file')} {'was' if writes == 1 else 'were'} written "
                f"with too few copies, because node {member} did not store "
                "its copy.",
                remedy=f"Start node {member}, which then fetches the files, or remove it. "
                "If it is full, add a disk.",
            )


def _healing(healing: Healing, membership: Membership) -> list[Problem]:
    """Report the progress of healing, or why it has stopped."""
    if not healing.dead:
        return []
    dead = _nodes(healing.dead)
    if older := older_members(membership):
        text = (
            f"The copies on {dead} are not being replaced, because {_nodes(older)} last ran release 0.6 or "
            "earlier."
        )
        remedy = "Upgrade and start all nodes. If one will not return, run `bleepstore cluster remove NODE`."
        return [Problem(kind="healing-stopped", severity="warning", text=text, remedy=remedy)]
    if healing.left == 0:
        return []
    if healing.left is None:
        text = f"The node is counting the files that have too few copies without {dead}."
        return [Problem(kind="files-healing", severity="warning", text=text, remedy=WAIT_FOR_HEALING)]

    lack = f"Without {dead}, there are too few copies of {counted(healing.left, 'file')}."
    if healing.obstacles is None:
        text = f"{lack} This node is sending them to other nodes: {healing.progress.describe(monotonic())}"
        return [Problem(kind="files-healing", severity="warning", text=text, remedy=WAIT_FOR_HEALING)]
    cause, other_remedy = _cause_and_remedy(healing.obstacles)
    remedy = f"Start {dead}, or {other_remedy}. Healing continues automatically."
    return [Problem(kind="healing-stopped", severity="warning", text=f"{lack} {cause}", remedy=remedy)]


def _cause_and_remedy(obstacles: Obstacles) -> tuple[str, str]:
    if obstacles.awaited:
        awaited = _nodes(obstacles.awaited)
        return f"Healing is waiting up to `cluster.heal_after` for a response from {awaited}.", awaited
    if obstacles.fault:
        return f"The last attempt to send one failed: {obstacles.fault}.", "fix the cause of the failure"
    if obstacles.full:
        cause = f"Healing has stopped, because the disks of {_nodes(obstacles.full)} would be nearly full."
        return cause, "add an empty disk or a node, or delete objects"
    return "Healing has stopped, because no other node can store a copy.", "add a node"


def _nodes(ids: Collection[str]) -> str:
    noun = "node" if len(ids) == 1 else "nodes"
    return f"{noun} {', '.join(sorted(ids))}"
