"""The copy of the database that a run saves. It is on the store's disk, where clients need space too."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any, TypeVar

from bleepstore.terminal import CommandFailed, format_bytes

from bleepstore_backup.local_backend import DaemonThreads, kept_for_database

POLL_INTERVAL = 0.05
"""Seconds between two looks at the free space."""
FREED_AT_ONCE = 8 * 1024 * 1024
"""Files shrink by this many bytes at a time, because commits can wait while the disk discards blocks."""

T = TypeVar("T")


async def with_work_files(folder: Path, database: Path, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
    """Run ``work``, which writes files ``copy.*`` in the folder, and remove them.

    Raises CommandFailed if they do not fit, or as soon as the store needs their space. Raises OSError.
    """
    remove_work_files(folder)
    size = _size_with_log(database)
    disk = shutil.disk_usage(folder)
    kept = kept_for_database(disk.total)
    too_full = CommandFailed(
        f"{folder}: a backup needs up to {format_bytes(2 * size + kept)} here for a copy of the database "
        f"and for the store's own writes, but only {format_bytes(disk.free)} was free: free some space on "
        "this disk"
    )
    if disk.free < size + kept:
        raise too_full
    task = asyncio.create_task(work(), name="backup")
    try:
        while not (await asyncio.wait((task,), timeout=POLL_INTERVAL))[0]:
            if shutil.disk_usage(folder).free < kept:
                raise too_full
        return task.result()
    finally:
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)
        with contextlib.suppress(PermissionError):  # on Windows, while a thread has a file open
            remove_work_files(folder)


def _size_with_log(database: Path) -> int:
    size = database.stat().st_size
    with contextlib.suppress(FileNotFoundError):
        size += Path(f"{database}-wal").stat().st_size
    return size


def remove_work_files(folder: Path) -> None:
    """Remove the files ``copy.*``.

    Journals are also removed, because SQLite would apply them to the next copy. Raises OSError.
    """
    for path in folder.glob("copy.*"):
        with contextlib.suppress(FileNotFoundError):
            for size in reversed(range(0, path.stat().st_size, FREED_AT_ONCE)):
                os.truncate(path, size)  # a thread may still have it open
            path.unlink()


async def in_background(work: Callable[[], T]) -> T:
    """Call ``work`` in a thread. If this is cancelled, the process does not wait for the thread."""
    threads = DaemonThreads(1, "bleepstore-backup")
    try:
        return await asyncio.get_running_loop().run_in_executor(threads, work)
    finally:
        threads.shutdown(wait=False)
