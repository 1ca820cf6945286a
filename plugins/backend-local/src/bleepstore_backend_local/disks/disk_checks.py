"""The problems of a store with several disks. The core checks their free space."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bleepstore.problems import Problem
from bleepstore.sqlite.disk_reserve import full_below
from bleepstore.storage import DiskStatus
from bleepstore.terminal import printable

from bleepstore_backend_local.blobs.root_files import DISK_LIST
from bleepstore_backend_local.disks.disk_mark import COPY
from bleepstore_backend_local.disks.list_changes import intact_list

REMEDY_FOR_COPY = (
    "If this copy replaces the original, stop both servers, rename or remove the original, and start this "
    "server again. For a second, separate store, restore a backup of the original."
)


def all_problems(disks: Sequence[DiskStatus], *, is_read_only: bool) -> Sequence[Problem]:
    """The problems of the disks and of their list. ``disks`` is their state now, ``root_dir`` first."""
    if is_read_only:
        disks = [replace(disk, write_fault="") for disk in disks]
    return [*disk_problems(disks), *_list_problems(disks)]


def _written(disks: Sequence[DiskStatus]) -> Sequence[DiskStatus]:
    """The present disks that must be writable."""
    # `root_dir` has the journal, so it is written in every state. A drain reports its own obstacles.
    return [disk for disk in disks if not disk.fault and (disk.state == "active" or disk is disks[0])]


def disk_problems(disks: Sequence[DiskStatus]) -> Iterator[Problem]:
    """The missing and the unwritable disks."""
    has_target = any(
        disk.state == "active" and not disk.write_fault and disk.free >= full_below(disk.size)
        for disk in disks
    )
    for disk in disks:
        if disk.fault and disk.state != "drained":
            yield _missing(disk, has_target=has_target)
    for disk in _written(disks):
        if disk.write_fault:
            yield _unwritable(disk, is_first=disk is disks[0], has_target=has_target)


def _missing(disk: DiskStatus, *, has_target: bool) -> Problem:
    path = printable(disk.path)
    remedy = (
        f"Mount it at {path}, or repair it; the server then uses it again. If it is dead, run "
        f"`bleepstore disks forget {shlex.quote(path)}`, which lists the lost objects."
    )
    return Problem(
        kind="disk-missing",
        subject=path,
        severity="critical",
        text=f"The disk {path} {disk.fault}. Reads of files stored only on this disk fail with 503. "
        + _writes(has_target),
        remedy=REMEDY_FOR_COPY if disk.fault.endswith(COPY) else remedy,
    )


def _unwritable(disk: DiskStatus, *, is_first: bool, has_target: bool) -> Problem:
    path = printable(disk.path)
    effect = "It holds the journal, so all writes can fail." if is_first else _writes(has_target)
    return Problem(
        kind="disk-unwritable",
        subject=path,
        severity="warning" if has_target and not is_first else "critical",
        text=f"The disk {path} {disk.write_fault}. {effect}",
        remedy="Check the kernel log, repair the file system, and mount it read-write. "
        f"The server's user must own the folders in {path}.",
    )


def _writes(has_target: bool) -> str:
    return "New files go to the other disks." if has_target else "No other disk has space for new files."


def _list_problems(disks: Sequence[DiskStatus]) -> Iterator[Problem]:
    """Report a missing or damaged list of disks. A running server keeps the last list that it could read."""
    root = disks[0].path
    if intact_list(Path(root)) is not None:
        return
    fault = "is damaged" if Path(root, DISK_LIST).exists() else "is missing"
    present = (disk.path for disk in disks[1:] if disk.state != "drained" and not disk.fault)
    command = f"bleepstore disks add {shlex.quote(next(present, root))}"
    yield Problem(
        kind="disk-list-damaged",
        severity="critical",
        text=printable(
            f"The disk list {root}/{DISK_LIST} {fault}. The server still uses its last list, but writes and "
            "new workers can fail, and the server cannot start again."
        ),
        remedy=printable(f"Run `{command}`, which rebuilds the list."),
    )
