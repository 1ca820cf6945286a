"""Describes disks that are full or nearly full. The server imports it only if it has such a disk."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from bleepstore.problems import Problem
from bleepstore.sqlite.disk_reserve import full_below, nearly_full_below
from bleepstore.terminal import format_bytes


def disk_problems(disks: Mapping[str, tuple[int, int]]) -> Sequence[Problem]:
    """``disks``: size and free bytes of the disks with little space, for ``metadata`` and ``objects``."""
    if len(disks) == 2 and disks["metadata"][0] == disks["objects"][0]:  # most probably one disk
        return (_problem("metadata", "metadata and objects", *min(disks.values())),)
    return [_problem(content, content, *disk) for content, disk in disks.items()]


def _problem(subject: str, content: str, size: int, free: int) -> Problem:
    space = f"{format_bytes(free)} of {format_bytes(size)} are free"
    remedy = (
        f"Enlarge the disk, or delete objects or other files, until {format_bytes(nearly_full_below(size))} "
        "are free. `bleepstore admin usage` shows the size of each bucket, and `bleepstore admin uploads` "
        "shows unfinished uploads."
    )
    if free >= full_below(size):
        text = f"The disk of the {content} is nearly full: {space}. When it is full, writes fail with 507."
        return Problem(kind="disk-nearly-full", subject=subject, severity="warning", text=text, remedy=remedy)
    return Problem(
        kind="disk-full",
        subject=subject,
        severity="critical",
        text=f"The disk of the {content} is full: {space}. Writes that need it fail with 507.",
        remedy=remedy,
        fails_requests=subject == "metadata",  # a node can store the files of objects on other nodes
    )
