"""An operator who adds and drains disks without end, and unplugs each disk that is reported as drained."""

from __future__ import annotations

import random
import shutil
import time
from pathlib import Path

from bleepstore_backend_local.disks.disk_list import FIRST, read_list

from tests.faults.durability.store_model import Violation
from tests.support.forking import Warm, fork
from tests.support.waiting import PATIENCE

MAX_ACTIVE = 3


class DiskOperator:
    """The disks are folders in the directory of the server. The first drain is that of ``root_dir``."""

    def __init__(self, directory: Path, warm: Warm, seed: str, log: Path) -> None:
        self._directory = directory
        self._root = directory / "data" / "objects"
        self._warm = warm
        self._random = random.Random(seed)
        self._log = log
        self._unfinished: tuple[str, Path] | None = None
        """A command that was killed, and is run again."""
        self._process = None
        self._disks = 0
        self.finished = {"add": 0, "drain": 0}

    def begin(self) -> str:
        """Start the next command, and return its action."""
        self._unfinished = action, folder = self._unfinished or self._choose()
        self._log.write_bytes(b"")
        arguments = ["disks", action, str(self._root.parent), str(folder)]
        self._process = fork(self._log, arguments, {}, "", self._warm)
        return action

    def wait_for_effect(self) -> None:
        """Wait until the command has begun to change the disks."""
        action, folder = self._unfinished
        deadline = time.monotonic() + PATIENCE
        while self.is_running:
            states = {disk.state for disk in read_list(self._root)}
            if any(folder.iterdir()) and folder != self._root if action == "add" else "draining" in states:
                return
            assert time.monotonic() < deadline, f"`disks {action}` does nothing"
            time.sleep(0.002)

    def _choose(self) -> tuple[str, Path]:
        disks = read_list(self._root)
        active = [self._folder(disk) for disk in disks if disk.state == "active"]
        if len(active) == MAX_ACTIVE or (len(active) > 1 and self._random.random() < 0.6):
            return "drain", self._random.choice(active) if self.finished["drain"] else self._root
        if self._root not in active and self._random.random() < 0.5:
            return "add", self._root
        self._disks += 1
        (folder := self._directory / f"disk-{self._disks}").mkdir()
        return "add", folder

    def _folder(self, disk) -> Path:
        return self._root if disk.id == FIRST else Path(disk.path)

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def wait(self) -> None:
        """Let the command finish. Raises Violation if it fails."""
        self._process.wait(PATIENCE)
        self.kill()

    def kill(self) -> None:
        """End the command. Raises Violation if it has failed."""
        if self._process is None:
            return
        process = self._process
        self._process = None
        process.kill()
        if (status := process.wait()) > 0:
            raise Violation(f"`disks {self._unfinished[0]}` ended with {status}: {self._log.read_text()}")
        if status == 0:
            self.finished[self._unfinished[0]] += 1
            self._unfinished = None

    def finish(self) -> None:
        """Run a killed command to its end."""
        if self._unfinished is not None:
            self.begin()
            self.wait()


def unplug_drained(data: Path) -> None:
    """Destroy the disks that are listed as drained. Raises Violation if one still has a file."""
    for disk in read_list(data / "objects")[1:]:
        if disk.state == "drained" and Path(disk.path).exists():
            if left := [path.name for path in Path(disk.path).glob("blobs/*/*")]:
                raise Violation(f"the drained disk {disk.path} has the files {left}")
            shutil.rmtree(disk.path)
