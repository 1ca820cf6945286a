"""Opens folders below the served one, segment by segment, so that no link leads out of it.

An excluded name is never found, entered or created.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Iterator

from bleepstore.sqlite.system_files import is_system_entry
from bleepstore.storage import Unsupported
from bleepstore.storage.disk_files import sync_open_folder
from bleepstore.storage.native import RESERVED

from bleepstore_backend_files.names import DRAFTS, STRAY_NAME, Segments
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access import made_folders
from bleepstore_backend_files.single_files.spelling import ignores_case, is_spelled

_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
NOT_THERE = frozenset(
    {errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.EINVAL, errno.EILSEQ}
)
"""Errors of a lookup that mean that no file or folder has this name. With ELOOP, a link has it."""


class Walk:
    """One open folder, which begins at the served one. Use it in ``with``."""

    def __init__(self, root: Root, start: Walk | None = None) -> None:
        """Open the served folder, or else the current folder of the walk ``start``."""
        self.root = root
        self.path: list[str]
        self.folder: int
        if start is None:
            self.path = []
            self.folder = os.open(root.path, os.O_RDONLY | os.O_DIRECTORY)
        else:
            self.path = list(start.path)
            self.folder = os.dup(start.folder)

    def __enter__(self) -> Walk:
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self.folder)

    def branch(self) -> Walk:
        """Another walk, which begins at this folder."""
        return Walk(self.root, start=self)

    def leave(self, parent: os.stat_result) -> bool:
        """Go up. ``False``: another program has moved the folder, and the walk must end."""
        inner = self.folder
        self.folder = os.open("..", _FOLDER, dir_fd=inner)
        os.close(inner)
        self.path.pop()
        return os.path.samestat(parent, os.fstat(self.folder))

    def hides(self, name: str, parents: Segments | None = None) -> bool:
        """Whether a name is out of reach in this folder, or in a folder that would be created in it."""
        parents = self.path if parents is None else parents
        if not self.root.hides(parents, name, caseless=True):
            return False
        # A name that differs from an excluded one only in case is hidden if the file system ignores case.
        return self.root.hides(parents, name) or ignores_case(self.folder)

    def require_names(self, path: Segments) -> None:
        """Check that no name in a path below this folder is out of reach. Raises Unsupported."""
        parents = list(self.path)
        for name in path:
            if self.hides(name, parents):
                raise self.root.refusal(parents, name)
            parents.append(name)

    def has_entry(self, name: str) -> bool:
        """Whether anything has this name, even if it is out of reach."""
        return os.access(name, os.F_OK, dir_fd=self.folder, follow_symlinks=False)

    def enter(self, path: Segments, *, exact: bool = True) -> bool:
        """Go down as far as the folders exist. Returns whether all do.

        Without ``exact``, another spelling may be found. Then compare the token of the file.
        """
        for name in path:
            if self.hides(name):
                return False
            if not self.path and self.root.bucket is not None:  # the served folder is the bucket
                self.path.append(name)
                continue
            try:
                inner = os.open(name, _FOLDER, dir_fd=self.folder)
            except OSError as error:
                if error.errno in NOT_THERE:
                    return False
                raise
            try:
                if exact and not is_spelled(self.folder, name):
                    return False
                self.folder, inner = inner, self.folder  # the swap makes `finally` close the outer folder
            finally:
                os.close(inner)
            self.path.append(name)
        return True

    def make(self, path: Segments, mode: int = 0o777) -> None:
        """Go down, and create missing folders. Raises Unsupported if something else has their name."""
        self.require_names(path)
        for name in path:
            if self.enter((name,)):
                continue
            try:
                os.mkdir(name, mode, dir_fd=self.folder)
            except FileExistsError:  # another request may have been first
                if not self.enter((name,)):
                    raise self.obstacle(name) from None
            else:
                if not self.enter((name,)):
                    raise self.obstacle(name)
                made_folders.remember(self.root, self.path, self.folder)

    def look(self, name: str) -> os.stat_result | None:
        """The status of the entry with this name, in any spelling. A link is not followed."""
        if self.hides(name):
            return None
        try:
            return os.stat(name, dir_fd=self.folder, follow_symlinks=False)
        except OSError as error:
            if error.errno in NOT_THERE:
                return None
            raise

    def file(self, name: str) -> os.stat_result | None:
        """The ordinary file with exactly this name."""
        status = self.look(name)
        if status is None or not stat.S_ISREG(status.st_mode):
            return None
        return status if is_spelled(self.folder, name) else None

    def obstacle(self, name: str, wanted: int = stat.S_IFDIR) -> Unsupported | FileNotFoundError:
        """The error for an entry that is not of the ``wanted`` type. FileNotFoundError: try again."""
        if self.hides(name):
            return self.root.refusal(self.path, name)
        status = self.look(name)
        path = "/".join((*self.path, name))
        if status is None:
            return FileNotFoundError(errno.ENOENT, f"another request or program has just removed {path}")
        if not is_spelled(self.folder, name):
            return Unsupported(f"the file system treats {path} as an existing name with a different spelling")
        if stat.S_IFMT(status.st_mode) == wanted:
            return FileNotFoundError(errno.ENOENT, f"another request or program has just created {path}")
        return Unsupported(f"{path} is {kind_of(status.st_mode)}, so the name is already taken")

    def is_empty(self, *, count_system_files: bool = False) -> bool:
        """Whether the folder has nothing except drafts, system files, and the mark if the bucket has it."""
        is_served_folder = self.root.bucket is not None and len(self.path) == 1
        ours = (DRAFTS, RESERVED) if is_served_folder else (DRAFTS,)
        with os.scandir(self.folder) as entries:
            for entry in entries:
                if entry.name in ours or STRAY_NAME.fullmatch(entry.name):
                    continue
                if count_system_files or not is_system_entry(entry):
                    return False
        return True

    def mount(self) -> tuple[int, bytes]:
        """Identifies the mount that the folder is on."""
        return mount_of(self.folder)

    def is_mount(self) -> bool:
        """Whether a file system is mounted at the folder."""
        # The server need not be able to read the parent of the served folder.
        try:
            parent = os.open("..", _FOLDER | getattr(os, "O_PATH", 0), dir_fd=self.folder)
        except PermissionError:  # macOS has no O_PATH
            return os.stat("..", dir_fd=self.folder).st_dev != os.fstat(self.folder).st_dev
        try:
            return mount_of(parent) != mount_of(self.folder)
        finally:
            os.close(parent)

    def remove_made_folders(self, depth: int = 1) -> None:
        """Go up and remove the empty folders that the server made. The first ``depth`` segments stay."""
        with contextlib.suppress(OSError):  # rmdir(2) fails at the first folder that is not empty
            while len(self.path) > depth and made_folders.is_made(self.root, self.path, self.folder):
                inner = self.folder
                self.folder = os.open("..", _FOLDER, dir_fd=inner)
                try:
                    name = self.path.pop()
                    status = self.look(name)
                    if status is None or not os.path.samestat(status, os.fstat(inner)):
                        return  # another program has moved it
                finally:
                    os.close(inner)
                os.rmdir(name, dir_fd=self.folder)
                made_folders.forget(self.root, (*self.path, name))


def mount_of(folder: int) -> tuple[int, bytes]:
    """Identifies the mount of a folder. A bind mount differs only in ``mnt_id``: see proc_pid_fdinfo(5)."""
    number = b""
    with contextlib.suppress(FileNotFoundError):  # only Linux has this file
        file = os.open(f"/proc/self/fdinfo/{folder}", os.O_RDONLY)
        try:
            number = os.read(file, 256).partition(b"mnt_id:")[2].partition(b"\n")[0]
        finally:
            os.close(file)
    return os.fstat(folder).st_dev, number


def kind_of(mode: int) -> str:
    """The type of an entry of a folder, for messages."""
    kinds = {stat.S_IFREG: "a file", stat.S_IFDIR: "a folder", stat.S_IFLNK: "a symbolic link"}
    return kinds.get(stat.S_IFMT(mode), "a pipe, socket or device")


@contextlib.contextmanager
def opened(root: Root, path: Segments, *, exact: bool = True) -> Iterator[Walk | None]:
    """Open a folder. ``None``: it does not exist."""
    try:
        walk = Walk(root)
    except (FileNotFoundError, NotADirectoryError):
        yield None
        return
    with walk:
        yield walk if walk.enter(path, exact=exact) else None


def sync_folders(root: Root, path: Segments) -> None:
    """Make the names of a folder and its parents durable. Another request may have just created them."""
    with Walk(root) as walk:
        for name in path:
            if walk.path or root.bucket is None:
                sync_open_folder(walk.folder)
            if not walk.enter((name,), exact=False):
                raise FileNotFoundError(errno.ENOENT, "another program has moved the folder")
