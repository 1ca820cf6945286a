"""Finds the file system of a folder, and the disks below it.

Two file systems can be on one disk: partitions, logical volumes, subvolumes of Btrfs and datasets of ZFS.
Linux shows that in proc_pid_mountinfo(5) and sys_dev(5). On other systems, each file system is one disk.
"""

from __future__ import annotations

import contextlib
import os
import re
import stat
from pathlib import Path
from typing import NamedTuple

from bleepstore.storage.disk_files import is_present

from bleepstore_backup.local_backend import MOUNTS, mount_of

BLOCK_DEVICES = Path("/sys/dev/block")
TRANSIENT = ("tmpfs", "ramfs", "overlay")
"""Types of file systems that end with a restart or with their container."""


class FileSystem(NamedTuple):
    device: int
    mount_point: Path
    disks: frozenset[str]
    """Names that are equal if the disks are the same."""
    is_transient: bool = False


def file_system_of(folder: Path) -> FileSystem:
    """The file system on which a folder is, or would be created. Raises OSError."""
    real = Path(os.path.realpath(folder))
    existing = next((path for path in (real, *real.parents) if is_present(path)), Path(real.anchor))
    device = existing.stat().st_dev
    mount_point = next(path for path in (existing, *existing.parents) if os.path.ismount(path))
    kind, source = mount_of(existing, MOUNTS)
    disks = {f"device {device}", *_disks_below(device)}
    if kind == "zfs":
        disks.add(f"pool {re.split('[/@]', source)[0]}")
    elif source.startswith("/dev/"):  # the files of Btrfs do not have the number of their block device
        with contextlib.suppress(OSError):
            if stat.S_ISBLK((node := Path(source).stat()).st_mode):
                disks |= _disks_below(node.st_rdev)
        if kind == "btrfs":
            disks.add(source)
    return FileSystem(device, mount_point, frozenset(disks), kind in TRANSIENT)


def _disks_below(device: int) -> set[str]:
    if not hasattr(os, "major"):
        return set()
    return _whole_disks(BLOCK_DEVICES / f"{os.major(device)}:{os.minor(device)}")


def _whole_disks(link: Path) -> set[str]:
    """The whole disks below a block device.

    A partition is a folder in its disk. A logical volume or a RAID lists its devices in ``slaves``.
    """
    try:
        device = link.resolve(strict=True)
    except OSError:
        return set()
    if (device / "partition").exists():
        device = device.parent
    return {disk for below in device.glob("slaves/*") for disk in _whole_disks(below)} or {str(device)}
