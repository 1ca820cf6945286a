"""The mover as a background task of the server, and its problems."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator

from bleepstore.exchange import Services
from bleepstore.pacer import Pacer
from bleepstore.problems import Problem

from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.drain_progress import read_progress
from bleepstore_backend_local.disks.moving.mover import POLL_INTERVAL, Mover
from bleepstore_backend_local.disks.moving.mover_lock import is_kept_by_removal, mover_lock
from bleepstore_backend_local.disks.timed_calls import absolute


async def move_files(services: Services, disks: DiskSet) -> None:
    database = None
    if services.directory is not None:
        with contextlib.suppress(OSError):
            database = services.directory.stat().st_dev
    mover = Mover(disks, Pacer.of(services), database)
    while True:
        if mover.has_work():
            with mover_lock(disks.first.root) as is_mover:
                if is_mover:
                    await mover.work()
                elif is_kept_by_removal():
                    await mover.report_hanging_removal()
        await asyncio.sleep(POLL_INTERVAL)


def waiting_drains(disks: DiskSet) -> Iterator[Problem]:
    """The drains that need the operator."""
    for disk in disks.listed:
        if disk.state != "draining":
            continue
        progress = read_progress(disks.first.root, disk.id)
        if progress.remedy:
            path = disk.path or str(absolute(disks.first.root))
            text = f"The drain of {path} is waiting: {progress.waiting}."
            yield Problem(
                kind="drain-waiting", subject=path, severity="warning", text=text, remedy=progress.remedy
            )
