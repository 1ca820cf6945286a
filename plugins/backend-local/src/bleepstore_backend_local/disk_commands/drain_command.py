"""``bleepstore disks drain``: moves all files of a disk to the other disks."""

from __future__ import annotations

import asyncio
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from bleepstore.storage import DiskStatus
from bleepstore.terminal import (
    DONE,
    FOUND,
    INTERRUPTED,
    CommandFailed,
    Line,
    counted,
    format_bytes,
    print_error,
    print_outcome,
)

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.disk_commands.drain_waiting import DrainWatcher, server_runs
from bleepstore_backend_local.disk_commands.store_disks import (
    add_disk_argument,
    attached,
    check_further_disks,
    command_line,
    find_disk,
    opened_root,
)
from bleepstore_backend_local.disks.database_space import kept_for_database
from bleepstore_backend_local.disks.disk_list import (
    FIRST,
    ListedDisk,
    locked_list,
    read_list,
    write_list,
)
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.drain_progress import DrainProgress, clear_progress, read_progress
from bleepstore_backend_local.disks.free_space import space_for
from bleepstore_backend_local.disks.moving.disk_content import stored_files


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Move all files from a disk to the other disks, and wait until it is empty. `bleepstore disks add` "
        "cancels the drain. The exit code is 1 if files cannot be moved."
    )
    add_disk_argument(parser, "the disk's folder")
    parser.add_argument(
        "--no-wait", action="store_true", help="start the drain and return; the server moves the files"
    )


def run(options: Namespace) -> int:
    """Run ``disks drain``. Raises CommandFailed."""
    check_further_disks()
    with opened_root(options) as root:
        disk = asyncio.run(_begin(options, root))
        if disk.state == "draining" and not options.no_wait:
            try:
                asyncio.run(DrainWatcher(root, disk, Line(as_json=options.json)).wait())
            except KeyboardInterrupt:
                print_error(f"{disk.path or root}: {_continuation(options, root)}")
                return INTERRUPTED
        return _print_result(options, root, find_disk(root, read_list(root), options.disk))


async def _begin(options: Namespace, root: Path) -> ListedDisk:
    """List the disk as draining, if it is active. The checks are repeated if the list changes during them."""
    while True:
        listed = read_list(root)
        disk = find_disk(root, listed, options.disk)
        if disk.state == "drained":
            return disk
        path = disk.path or str(root)
        async with attached(root) as backend:
            statuses = await backend.disks()
            _check_presence(options, path, statuses)
            if disk.state == "draining":
                return disk
            _check_others(options, path, statuses)
            disks = backend.disk_set()
            assert disks is not None
            await _check_capacity(disks, statuses, path)
        with locked_list(root) as current:
            if current == listed:
                clear_progress(root, disk.id)
                draining = replace(disk, state="draining")
                write_list(root, [draining if other is disk else other for other in listed])
                return draining


def _check_presence(options: Namespace, path: str, statuses: Sequence[DiskStatus]) -> None:
    for disk in statuses:
        if disk.path == path and disk.fault:
            forget = command_line(options, "disks forget", path)
            raise CommandFailed(f"{path}: {disk.fault}: mount it, or if it is dead, run `{forget}`")


def _check_others(options: Namespace, path: str, statuses: Sequence[DiskStatus]) -> None:
    others = [disk for disk in statuses if disk.state == "active" and disk.path != path]
    if not others:
        add = command_line(options, "disks add", "DISK")
        raise CommandFailed(f"{path}: is the last active disk: add another one first with `{add}`")
    if all(disk.fault for disk in others):
        raise CommandFailed(f"{path}: no other disk can take its files: {others[0].path} {others[0].fault}")


def _continuation(options: Namespace, root: Path) -> str:
    cancel = f"to cancel it, run `{command_line(options, 'disks add', options.disk)}`"
    if server_runs(root):
        return f"the drain continues in the server; {cancel}"
    return (
        "the drain continues when the server starts, or when you run this command without --no-wait; "
        f"{cancel}"
    )


def _print_result(options: Namespace, root: Path, disk: ListedDisk) -> int:
    path = disk.path or str(root)
    progress = read_progress(root, disk.id)
    code = DONE
    if disk.state == "drained":
        lines = _drained_lines(options, path, disk, progress)
    elif options.no_wait:
        lines = [f"{path}: {_continuation(options, root)}"]
    else:
        code = FOUND
        lines = [f"{path}: is not drained: {counted(progress.failed_files, 'file')} cannot be moved"]
        lines += [*(f"  {failure}" for failure in progress.failures), options.complete(progress.remedy)]
    facts = {"disk": path, "state": disk.state, "moved_files": progress.moved_files}
    facts |= {"moved_bytes": progress.moved_bytes, "failed_files": progress.failed_files}
    print_outcome({**facts, "other_files": progress.other_files}, *lines, as_json=options.json)
    return code


def _drained_lines(options: Namespace, path: str, disk: ListedDisk, progress: DrainProgress) -> list[str]:
    moved = f"{counted(progress.moved_files, 'file')} with {format_bytes(progress.moved_bytes)} moved"
    lines = [f"{path}: drained, {moved}"]
    if progress.other_files:
        lines.append(f"It still has {counted(progress.other_files, 'file')} that no object uses:")
        lines += [f"  {path}/{other}" for other in progress.other_paths]
        if more := progress.other_files - len(progress.other_paths):
            lines.append(f"  and {more:,} more")
    if disk.id == FIRST:
        return [*lines, "Keep it mounted: it holds the journal and the disk list."]
    forget = command_line(options, "disks forget", path)
    return [*lines, f"You can unmount it. To remove it from the list, run `{forget}`."]


@dataclass(slots=True)
class _Content:
    total: int = 0
    largest: int = 0


async def _check_capacity(disks: DiskSet, statuses: Sequence[DiskStatus], path: str) -> None:
    """Check that the other disks can take a disk's files. Raises CommandFailed, OSError, DiskMissing."""
    targets = [disk for disk in statuses if disk.state == "active" and not disk.fault and disk.path != path]
    capacities = {disk.file_system: _capacity_of(disk, statuses[0]) for disk in targets}
    folders = {disk.root: disk for disk in (disks.first, *disks.further)}
    own = 0  # the bytes that this drain needs
    others = 0  # the bytes that the running drains need
    largest = 0
    for disk in statuses:
        is_readable = disk.path in folders and not disk.fault
        will_be_emptied = disk.path == path or disk.state == "draining"
        if not (is_readable and will_be_emptied):
            continue

        content = await _measure(folders[disk.path])
        # A move within one file system frees as much space as it takes.
        needed = 0 if disk.file_system in capacities else content.total
        if disk.path == path:
            own = needed
            largest = content.largest
        else:
            others += needed
    capacity = sum(capacities.values())
    remedy = "add a disk or delete objects"
    if own and own + others > capacity:
        drains = f", other drains need {format_bytes(others)}" if others else ""
        raise CommandFailed(
            f"{path}: its files need {format_bytes(own)}{drains}, and the other disks have space for "
            f"{format_bytes(capacity)}, so {format_bytes(own + others - capacity)} more is needed: {remedy}"
        )
    most = max(capacities.values())
    if largest > most:
        raise CommandFailed(
            f"{path}: its largest file needs {format_bytes(largest)}, and no other disk has space for more "
            f"than {format_bytes(most)}, so {format_bytes(largest - most)} more is needed: {remedy}"
        )


def _capacity_of(disk: DiskStatus, first: DiskStatus) -> int:
    """The bytes that a drain may move to a disk."""
    # Assume that metadata.db is on the file system of root_dir, as the choice of a disk does.
    kept = kept_for_database(disk.size) if disk.file_system == first.file_system else 0
    return 0 if disk.write_fault else max(disk.free - kept, 0)


async def _measure(disk: BlobFolder) -> _Content:
    content = _Content()
    async for files in stored_files(disk):
        for file in files:
            size = space_for(file.size)
            content.total += size
            content.largest = max(content.largest, size)
    return content
