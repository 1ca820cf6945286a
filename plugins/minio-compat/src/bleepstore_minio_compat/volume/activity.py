"""Finds evidence that a volume is in use. MinIO keeps no lock file that would show it."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

PROCESSES = Path("/proc")


def running_server(root: Path) -> int | None:
    """The id of a process ``minio server ROOT`` on this machine, if it is visible to this user."""
    with suppress(OSError):
        for process in PROCESSES.iterdir():
            with suppress(OSError):
                if process.name.isdigit() and _serves(process, root):
                    return int(process.name)
    return None


def _serves(process: Path, root: Path) -> bool:
    if not (process / "comm").read_bytes().startswith(b"minio"):
        return False
    words = os.fsdecode((process / "cmdline").read_bytes()).split("\0")
    for word in words[words.index("server") + 1 :] if "server" in words else ():
        # These links also lead into the file system of a container.
        path = process / "root" / word.lstrip("/") if word.startswith("/") else process / "cwd" / word
        with suppress(OSError):
            if word and path.samefile(root):
                return True
    return False


def changed_path(folder: Path, since: int) -> Path | None:
    """A file or folder that was changed after ``since``, in nanoseconds since 1970."""
    for path in _paths(folder):
        with suppress(OSError):
            if os.lstat(path).st_ctime_ns > since:
                return Path(path)
    return None


def _paths(folder: Path) -> Iterator[str]:
    """Yield a folder and all paths below it.

    Unlike ``os.walk``, it does not keep the names of a large folder in memory.
    """
    yield str(folder)
    stack = [_entries(str(folder))]
    while stack:
        entry = next(stack[-1], None)
        if entry is None:
            stack.pop()
            continue
        yield entry.path
        if entry.is_dir(follow_symlinks=False):
            stack.append(_entries(entry.path))


def _entries(folder: str) -> Iterator[os.DirEntry[str]]:
    with suppress(OSError), os.scandir(folder) as entries:  # the import has reported unreadable folders
        yield from entries
