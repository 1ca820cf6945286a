"""Waits for the end of a drain. While no server runs, this process moves the files."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from bleepstore.storage.disk_files import lock, open_lock
from bleepstore.terminal import CommandFailed, Line, format_bar, format_bytes, print_error

from bleepstore_backend_local.blobs.journal import living_processes
from bleepstore_backend_local.blobs.root_files import LOCK
from bleepstore_backend_local.disk_commands.store_disks import attached
from bleepstore_backend_local.disks.disk_list import ListedDisk, read_list
from bleepstore_backend_local.disks.drain_progress import DrainProgress, read_progress
from bleepstore_backend_local.disks.moving.mover import Mover, unpaced
from bleepstore_backend_local.disks.moving.mover_lock import mover_lock

POLL_INTERVAL = 0.1
PATIENCE = 15.0
"""Seconds without any work after which the command says so."""
SHORT_WAIT = 2.0
"""Seconds for which a wait for uploads is not worth a line."""


def server_runs(root: Path, *, own_journals: int = 0) -> bool:
    # A server that starts during the test of its lock would fail. So the journals are tested first.
    if living_processes(root / "journal") <= own_journals:
        return False
    try:
        with open_lock(root / LOCK) as file:
            return not lock(file)
    except FileNotFoundError:
        return False


class DrainWatcher:
    def __init__(self, root: Path, disk: ListedDisk, line: Line) -> None:
        self._root = root
        self._id = disk.id
        self._path = disk.path or str(root)
        self._line = line
        self._at_start = read_progress(root, disk.id)
        self._progress = self._at_start
        self._worked_at = self._waiting_since = self._mover_seen_at = time.monotonic()
        self._said = ""

    async def wait(self) -> DrainProgress:
        """Return when the disk is drained or the drain is stuck. Raises CommandFailed, OSError."""
        try:
            while not self._has_ended():
                if not server_runs(self._root):
                    await self._move()
                    self._mover_seen_at = time.monotonic()
                else:
                    self._check_server()
                await asyncio.sleep(POLL_INTERVAL)
        finally:
            self._line.show("")
        return self._progress

    async def _move(self) -> None:
        """Move files until a server starts: only a server can give way to its clients."""
        with mover_lock(self._root) as is_mover:
            if not is_mover:
                return
            async with attached(self._root) as backend:
                disks = backend.disk_set()
                assert disks is not None
                working = asyncio.create_task(Mover(disks, unpaced()).work())
                try:
                    while True:
                        done, _ = await asyncio.wait([working], timeout=POLL_INTERVAL)
                        if done:
                            break
                        if self._has_ended() or server_runs(self._root, own_journals=1):
                            return
                    working.result()
                finally:
                    working.cancel()
                    await asyncio.wait([working])

    def _has_ended(self) -> bool:
        state = next((disk.state for disk in read_list(self._root) if disk.id == self._id), None)
        if state not in ("draining", "drained"):
            cause = "forgotten" if state is None else "added again"
            raise CommandFailed(f"{self._path}: the drain was canceled because the disk was {cause}")
        progress = read_progress(self._root, self._id)
        now = time.monotonic()
        if progress.steps != self._progress.steps:
            self._worked_at = now
        if not progress.waiting:
            self._waiting_since = now
        self._progress = progress

        # A report from before this command does not count, because the drain tries its files again.
        is_newly_stuck = progress.is_stuck and progress != self._at_start
        if state == "drained" or is_newly_stuck:
            return True
        self._show()
        return False

    def _is_idle(self) -> bool:
        return time.monotonic() > self._worked_at + PATIENCE

    def _check_server(self) -> None:
        with mover_lock(self._root) as is_free:
            if not is_free:
                self._mover_seen_at = time.monotonic()
            elif time.monotonic() > self._mover_seen_at + PATIENCE:
                raise CommandFailed(
                    f"{self._path}: the running server is not moving any files: if it runs an older "
                    "release, restart it with this one; otherwise check its log. The disk remains in the "
                    "draining state"
                )

    def _show(self) -> None:
        progress = self._progress
        if progress.waiting:
            if progress.remedy or time.monotonic() > self._waiting_since + SHORT_WAIT:
                self._say(f"the drain is waiting: {progress.waiting}. {progress.remedy}".rstrip())
        elif self._is_idle():
            self._say(
                "the drain reports no progress: a disk may be unresponsive or full; see `bleepstore status`"
            )
        if progress.left_bytes is None:
            self._line.show("counting the files")
        else:
            total = progress.moved_bytes + progress.left_bytes
            moved = f"{format_bytes(progress.moved_bytes)} of {format_bytes(total)}"
            self._line.show(f"{format_bar(progress.moved_bytes, total)}  {moved}")

    def _say(self, text: str) -> None:
        if text != self._said:
            self._said = text
            self._line.show("")
            print_error(f"{self._path}: {text}")
