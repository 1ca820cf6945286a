"""Reads the mount of a folder from proc_pid_mountinfo(5)."""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path

MOUNTS = Path("/proc/self/mountinfo")


def type_of(folder: Path) -> str:
    """The type of the file system of a folder, such as ``ext4``. It is empty except on Linux."""
    return mount_of(Path(os.path.realpath(folder)), MOUNTS)[0]


def mount_of(folder: Path, table: Path) -> tuple[str, str]:
    """The type and the source of the last mount at the longest part of the path. Empty except on Linux."""
    mounts = {}
    with contextlib.suppress(OSError):
        for line in table.read_bytes().splitlines():
            before, _, after = line.partition(b" - ")
            point = re.sub(rb"\\([0-3][0-7]{2})", lambda code: bytes([int(code[1], 8)]), before.split()[4])
            kind, source, *_ = map(os.fsdecode, after.split(b" "))
            mounts[Path(os.fsdecode(point))] = kind, source
    return next((mounts[path] for path in (folder, *folder.parents) if path in mounts), ("", ""))
