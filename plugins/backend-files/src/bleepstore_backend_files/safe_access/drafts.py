"""Drafts: the files that writes fill. They are in a hidden folder on the file system of their object.

With a policy that preserves paths, mergerfs refuses to move a file to a folder that its drive does not have
(mergerfs(1), "rename & link"). The draft then becomes a *stray*: a hidden file in the folder of its object.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
import time
from collections.abc import Collection

from bleepstore.sqlite.system_files import is_desktop_file
from bleepstore.storage.disk_files import lock, write_all

from bleepstore_backend_files.names import DRAFTS, LOCK, STRAY, STRAY_NAME, Segments
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.draft_folders import make_private, opened_drafts
from bleepstore_backend_files.safe_access.tree import opened
from bleepstore_backend_files.single_files.reading import PIECE

GRACE = 10
"""Seconds for which a draft without a lock stays: a write closes its draft just before the rename."""
GRACE_WITHOUT_LOCKS = 3600
"""Seconds. On a file system without locks, a newer draft may be that of a slow client of another worker."""
_STARTED = time.time()
OWN_NAME = re.compile(r"[0-9a-f]{32}")
"""The name of a draft, an upload or a part. The server never removes other names in the folder of drafts."""


class Draft:
    """A new, private file. Its lock shows other processes that it is not abandoned."""

    def __init__(self, root: Root, place: Segments, sibling: Draft | None = None) -> None:
        """Create the file in the folder of drafts in ``place``, which ``sibling`` may have just checked."""
        self.id = os.urandom(16).hex()
        self.name = self.id
        self._root = root
        self._place = place
        self._file: int | None = None
        self._inode: int | None = None
        """The inode of a stray. Other users may be able to give its name to another file."""
        if sibling is not None:
            self._folder: int | None = os.dup(sibling.folder)
            try:
                self._file = _create(self.folder, self.name)
            except BaseException:
                self.release()
                raise
            return
        for is_last in (False, True):
            # A draft gets its permissions before it is in its folder, which may be private.
            with opened_drafts(root, place, create=True) as walk:
                assert walk is not None
                try:
                    self._file = _create(walk.folder, self.name)
                except FileNotFoundError:  # another request has replaced the empty folder
                    if is_last:
                        raise
                else:
                    self._folder = os.dup(walk.folder)
                    break

    @property
    def folder(self) -> int:
        """The descriptor of the folder that has the draft."""
        assert self._folder is not None
        return self._folder

    @property
    def file(self) -> int:
        """The descriptor of the draft."""
        if self._file is None:
            self._file = os.open(self.name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=self.folder)
        if self.is_stray:
            self._compare(os.fstat(self._file))
        return self._file

    @property
    def is_stray(self) -> bool:
        """Whether the draft has left the folder of drafts."""
        return self.name != self.id

    def status(self) -> os.stat_result:
        """The state of the draft. Raises NotPrivate, and OSError if another file has its name."""
        if not self.is_stray:
            folder = os.fstat(self.folder)
            if folder.st_uid != os.geteuid() or folder.st_mode & 0o077:
                with opened(self._root, self._place) as walk:
                    if walk is None:
                        raise FileNotFoundError(errno.ENOENT, "another program has moved the folder")
                    make_private(walk, self.folder)
        status = os.stat(self.name, dir_fd=self.folder, follow_symlinks=False)
        self._compare(status)
        return status

    def _compare(self, status: os.stat_result) -> None:
        if self._inode not in (None, status.st_ino):
            raise BlockingIOError(errno.EAGAIN, "another program has replaced the temporary file")

    def move_to(self, folder: int) -> None:
        """Make the draft a private stray in a folder. It must then get its attribute and be synced again."""
        name = STRAY + self.id
        source = self.file
        self.status()  # raises if the draft may have been replaced
        with contextlib.suppress(OSError):
            os.fchmod(source, 0o600)
        try:
            os.rename(self.name, name, src_dir_fd=self.folder, dst_dir_fd=folder)
        except OSError as error:
            if error.errno != errno.EXDEV:
                raise
            copy = _copy(source, folder, name)
            with contextlib.suppress(OSError):
                self.remove()
            self._file = copy
            source = copy
        old = self.folder
        self._folder = os.dup(folder)
        self.name = name
        os.close(old)
        self._inode = os.fstat(source).st_ino

    def close(self) -> None:
        """Close the file before it is renamed: NFS and FUSE keep a name of an open file."""
        file = self._file
        self._file = None
        if file is not None:
            os.close(file)

    def remove(self) -> None:
        """Remove the name of the draft, if it still has it."""
        with contextlib.suppress(OSError):
            self.close()
        if self._folder is not None:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.name, dir_fd=self._folder)

    def release(self) -> None:
        """Close all descriptors. Idempotent."""
        with contextlib.suppress(OSError):
            self.close()
        folder = self._folder
        self._folder = None
        if folder is not None:
            os.close(folder)


def _create(folder: int, name: str) -> int:
    file = os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=folder)
    with contextlib.suppress(OSError):  # the start has warned of a file system without locks
        lock(file)
    return file


def _copy(source: int, folder: int, name: str) -> int:
    file = _create(folder, name)
    offset = 0
    try:
        while piece := os.pread(source, PIECE, offset):
            write_all(file, piece)
            offset += len(piece)
    except BaseException:
        with contextlib.suppress(OSError):
            os.close(file)
        os.unlink(name, dir_fd=folder)
        raise
    return file


def is_draft(folders: Segments, name: str) -> bool:
    """Whether a file is a draft, a part or a lock of the server."""
    if STRAY_NAME.fullmatch(name):
        return True
    if DRAFTS not in folders:
        return False
    return OWN_NAME.fullmatch(name) is not None or name == LOCK


def remove_abandoned(root: Root, place: Segments, active: set[str]) -> None:
    """Remove the drafts of processes that have ended, and the folders of uploads that have no parts."""
    with opened_drafts(root, place) as walk:
        if walk is None:
            return
        for name in filter(OWN_NAME.fullmatch, os.listdir(walk.folder)):  # noqa: PTH208 - a descriptor
            with contextlib.suppress(OSError):
                status = walk.look(name)
                if status is None or not stat.S_ISDIR(status.st_mode):
                    remove_if_abandoned(walk.folder, name, active)
                elif time.time() - status.st_ctime > GRACE:
                    _remove_strays(walk.folder, name, active)
                    os.rmdir(name, dir_fd=walk.folder)  # it fails if the upload has parts


def _remove_strays(drafts: int, upload: str, active: set[str]) -> None:
    folder = os.open(upload, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=drafts)
    try:
        for name in os.listdir(folder):  # noqa: PTH208 - a descriptor
            if STRAY_NAME.fullmatch(name) or is_desktop_file(name):
                remove_if_abandoned(folder, name, active)
    finally:
        os.close(folder)


def remove_stray(root: Root, path: Segments, active: set[str]) -> None:
    """Remove a stray if its process has ended, and the folders that were made for it."""
    with opened(root, path[:-1]) as walk:
        if walk is not None and remove_if_abandoned(walk.folder, path[-1], active):
            walk.remove_made_folders()


def remove_if_abandoned(folder: int, name: str, active: Collection[str] = ()) -> bool:
    """Remove a draft that no process is writing, and return whether it was removed.

    ``active`` has the ids of the drafts of this process.
    """
    status = os.stat(name, dir_fd=folder, follow_symlinks=False)
    age = time.time() - status.st_ctime
    if name.removeprefix(STRAY) in active or age <= GRACE or not stat.S_ISREG(status.st_mode):
        return False

    # A running write locks its draft. If the draft cannot be opened, it already has the permissions of its
    # object, so it is complete.
    with contextlib.suppress(PermissionError):
        file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)
        try:
            if not lock(file, shared=True, strict=True):
                return False
        except PermissionError:  # SMB reports a locked file with EACCES
            return False
        except OSError:
            # The file system has no locks. Another worker of this server may still write a recent draft.
            if age <= GRACE_WITHOUT_LOCKS and status.st_ctime > _STARTED:
                return False
        finally:
            os.close(file)
    os.unlink(name, dir_fd=folder)
    return True
