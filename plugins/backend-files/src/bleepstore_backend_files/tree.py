"""Opens folders below the served one, segment by segment, so that no link leads out of it."""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from pathlib import Path

from bleepstore.storage import Unsupported
from bleepstore.storage.disk_files import sync_open_folder
from bleepstore.storage.file_names import OURS

from bleepstore_backend_files import attributes
from bleepstore_backend_files.names import Segments
from bleepstore_backend_files.spelling import is_spelled

_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
NOT_THERE = frozenset(
    {errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.EINVAL, errno.EILSEQ}
)
"""Errors of a lookup that mean that no file or folder has this name. With ELOOP, a link has it."""


class Walk:
    """One open folder, which begins at the served one. Use it in ``with``."""

    def __init__(self, root: Path) -> None:
        self.folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
        self.path: list[str] = []

    def __enter__(self) -> Walk:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self.folder)

    def enter(self, path: Segments, *, exact: bool = True) -> bool:
        """Go down as far as the folders exist. Returns whether all do.

        Without ``exact``, another spelling may be found. Then compare the token of the file.
        """
        for name in path:
            try:
                inner = os.open(name, _FOLDER, dir_fd=self.folder)
            except OSError as error:
                if error.errno in NOT_THERE:
                    return False
                raise
            try:
                if exact and not is_spelled(self.folder, name):
                    return False
                self.folder, inner = inner, self.folder
            finally:
                os.close(inner)
            self.path.append(name)
        return True

    def make(self, path: Segments) -> None:
        """Go down, and create missing folders. Raises Unsupported if something else has their name."""
        for name in path:
            if self.enter((name,)):
                continue
            try:
                os.mkdir(name, dir_fd=self.folder)
            except FileExistsError:  # another request may have been first
                if not self.enter((name,)):
                    raise self.obstacle(name) from None
            else:
                if not self.enter((name,)):
                    raise Unsupported(f"the file system does not keep the name {name!r} as it is")
                attributes.mark_as_made(self.folder)

    def look(self, name: str) -> os.stat_result | None:
        """What has this name in the folder, in any spelling. A link is not followed."""
        try:
            return os.stat(name, dir_fd=self.folder, follow_symlinks=False)
        except OSError as error:
            if error.errno in NOT_THERE:
                return None
            raise

    def file(self, name: str) -> os.stat_result | None:
        """The ordinary file with exactly this name."""
        found = self.look(name)
        return found if found and stat.S_ISREG(found.st_mode) and is_spelled(self.folder, name) else None

    def obstacle(self, name: str) -> Unsupported:
        """The fault for an entry of the folder that is in the way of a key."""
        found, path = self.look(name), "/".join((*self.path, name))
        if found is not None and not is_spelled(self.folder, name):
            return Unsupported(f"the file system takes {path} for an existing name with another spelling")
        kind = "not there" if found is None else kind_of(found.st_mode)
        return Unsupported(f"{path} is {kind}, and a name in a folder can be only one thing")

    def is_empty(self) -> bool:
        """Whether the folder has nothing except names that the backend reserves."""
        with os.scandir(self.folder) as entries:
            return all(entry.name.startswith(OURS) for entry in entries)


def kind_of(mode: int) -> str:
    """What an entry of a folder is, for messages."""
    kinds = {stat.S_IFREG: "a file", stat.S_IFDIR: "a folder", stat.S_IFLNK: "a symbolic link"}
    return kinds.get(stat.S_IFMT(mode), "a pipe, socket or device")


@contextlib.contextmanager
def opened(root: Path, path: Segments, *, exact: bool = True) -> Iterator[Walk | None]:
    """Open a folder. ``None``: it does not exist."""
    try:
        walk = Walk(root)
    except (FileNotFoundError, NotADirectoryError):
        yield None
        return
    with walk:
        yield walk if walk.enter(path, exact=exact) else None


def sync_folders(root: Path, path: Segments) -> None:
    """Make the names of a folder and its parents durable. Another request may have just created them."""
    with Walk(root) as walk:
        for name in path:
            sync_open_folder(walk.folder)
            if not walk.enter((name,), exact=False):
                raise FileNotFoundError(errno.ENOENT, "another program has moved the folder")


def remove_made_folders(root: Path, path: Segments) -> None:
    """Remove a folder and its parents in the bucket, as far as they are empty and the server made them."""
    with contextlib.suppress(OSError):
        for depth in range(len(path) - 1, 0, -1):
            with opened(root, path[:depth], exact=False) as parent, opened(root, path[: depth + 1]) as walk:
                if parent is None or walk is None or not attributes.is_made(walk.folder):
                    return
                os.rmdir(path[depth], dir_fd=parent.folder)
