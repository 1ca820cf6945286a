"""Removes the files of one server from the page cache."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path


def drop(directory: Path) -> None:
    """Drop all files below ``directory``, so that their next read comes from the disk."""
    os.sync()  # the kernel keeps pages that are not written yet
    for folder, _, names in os.walk(directory):
        for path in (Path(folder, name) for name in names):
            with contextlib.suppress(FileNotFoundError):  # the server can remove a file at any time
                if path.is_file():
                    with path.open("rb", buffering=0) as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
