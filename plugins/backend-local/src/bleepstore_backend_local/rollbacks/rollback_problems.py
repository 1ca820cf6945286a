"""The problems of disks that may have an older state."""

from __future__ import annotations

from pathlib import Path

from bleepstore.problems import Problem
from bleepstore.terminal import printable


def unchecked_disk(path: str, *, is_older: bool, progress: str) -> Problem:
    path = printable(path)
    cause = (
        "has an older state than the server last saw, so objects may have lost their files"
        if is_older
        else "may have lost files while the server did not see it"
    )
    return Problem(
        kind="disk-unchecked",
        subject=path,
        severity="critical" if is_older else "warning",
        text=f"The disk {path} {cause}. {printable(progress)}",
        remedy="Keep the server running with all its disks. This problem ends when it has looked up all "
        "files, and objects without a file are then listed as `damaged-object`.",
    )


def older_metadata(directory: Path, disk: str) -> Problem:
    folder = printable(str(directory.absolute()))
    return Problem(
        kind="metadata-rolled-back",
        severity="critical",
        is_loss=True,
        text=f"The directory {folder} has an older state than the disk {printable(disk)}. The store has "
        "forgotten all later changes, also those of users and policies.",
        remedy="If you still have the current directory, stop the server and put it back. Otherwise stop the "
        "server, and restore a newer backup or run `bleepstore salvage DIR NEW`, which finds the newer files "
        "of the other disks. To keep the older state, run "
        "`bleepstore status --acknowledge metadata-rolled-back`.",
    )
