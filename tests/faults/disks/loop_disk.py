"""An ext4 file system in a file. It needs root, ``mkfs.ext4`` and a loop device."""

import os
import shutil
import subprocess
from pathlib import Path

MB = 1000 * 1000


class LoopDisk:
    """Mounted at ``folder``. Raises OSError or CalledProcessError if this machine cannot mount it."""

    def __init__(self, folder: Path, size: int) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self.image = folder.with_suffix(".img")
        self.is_mounted = False
        with self.image.open("wb") as image:
            image.truncate(size)
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", "-b", "4096", self.image], check=True)
        self.mount()

    def mount(self) -> None:
        subprocess.run(["mount", "-o", "loop", self.image, self.folder], check=True)
        self.is_mounted = True

    def unmount(self) -> None:
        """Files that are open stay usable until they are closed."""
        if self.is_mounted:
            subprocess.run(["umount", "--lazy", self.folder], check=True)
            self.is_mounted = False

    def die(self) -> None:
        """Make every read and write of the device fail. The file system stays mounted."""
        device = subprocess.check_output(["findmnt", "-no", "SOURCE", self.folder], text=True).strip()
        os.truncate(self.image, 0)
        subprocess.run(["losetup", "--set-capacity", device], check=True)

    @property
    def used_share(self) -> float:
        """The share from 0 to 1, as ``df`` reports it."""
        usage = shutil.disk_usage(self.folder)
        return usage.used / (usage.used + usage.free)
