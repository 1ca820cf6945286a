"""``bleepstore disks list``: shows the disks of a store."""

from __future__ import annotations

import asyncio
import shutil
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from bleepstore.storage import DiskStatus
from bleepstore.terminal import DONE, FOUND, add_json_option, format_bytes, print_json, print_result, table

from bleepstore_backend_local.disk_commands.store_disks import attached, opened_root
from bleepstore_backend_local.disks.disk_list import read_list
from bleepstore_backend_local.disks.drain_progress import read_progress
from bleepstore_backend_local.disks.total_space import space_measures


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Show the size, usage and state of each disk. The exit code is 1 if a disk is missing."
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``disks list``. Raises CommandFailed."""
    with opened_root(options) as root:
        disks = asyncio.run(statuses(root))
    total = {measure.name: int(measure.value) for measure in space_measures(disks)}
    size = total["disk_bytes"]
    free = total["disk_free_bytes"]
    waiting = _waiting_drains(root)
    if options.json:
        listed = [{**_as_json(disk), "waiting": waiting.get(disk.path)} for disk in disks]
        print_json({"disks": listed, "total": _space(size, free)}, indent=2)
    else:
        rows = [(disk.path, *_cells(disk.size, disk.free), _state(disk, disks)) for disk in disks]
        heading = ("DISK", "SIZE", "USED", "FREE", "USE", "STATE")
        print_result(*table([heading, *rows, ("total", *_cells(size, free), "")]))
        print_result(*(f"The drain of {path} is waiting: {reason}." for path, reason in waiting.items()))
    return FOUND if any(map(is_missing, disks)) else DONE


async def statuses(root: Path) -> Sequence[DiskStatus]:
    """All disks, also of a store that has only one. Raises BackendFailed, StorageFault, OSError."""
    async with attached(root) as backend:
        if disks := await backend.disks():
            return disks
    space = shutil.disk_usage(root)
    return [DiskStatus(path=str(root), size=space.total, free=space.free)]


def _waiting_drains(root: Path) -> dict[str, str]:
    """The reason why each waiting drain waits, by the path of its disk."""
    draining = (disk for disk in read_list(root) if disk.state == "draining")
    reasons = {disk.path or str(root): read_progress(root, disk.id).waiting for disk in draining}
    return {path: reason for path, reason in reasons.items() if reason}


def is_missing(disk: DiskStatus) -> bool:
    # A drained disk has no files, so it may be absent.
    return bool(disk.fault) and disk.state != "drained"


def _space(size: int, free: int) -> dict[str, int]:
    return {"size": size, "used": size - free, "free": free}


def _as_json(disk: DiskStatus) -> dict[str, Any]:
    state = {"state": disk.state, "missing": is_missing(disk), "fault": disk.fault or None}
    state["write_fault"] = disk.write_fault or None
    return {"path": disk.path, **state, **_space(disk.size, disk.free), "progress": disk.progress}


def _cells(size: int, free: int) -> tuple[str, ...]:
    if not size:
        return ("-",) * 4
    return (*map(format_bytes, (size, size - free, free)), f"{(size - free) / size:.0%}")


def _state(disk: DiskStatus, disks: Sequence[DiskStatus]) -> str:
    if is_missing(disk):
        return f"missing{' while draining' if disk.state == 'draining' else ''}: {disk.fault}"
    text: str = disk.state
    if disk.state == "draining" and disk.progress is not None:
        text += f", {int(disk.progress * 100)}% done"
    if disk.write_fault:
        text += f", but {disk.write_fault}"
    first = next((other for other in disks if other.size and other.file_system == disk.file_system), disk)
    return text if first is disk or not disk.size else f"{text} (same file system as {first.path})"
