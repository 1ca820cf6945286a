"""Locks, syncs and atomic writes for the file systems of ``docs/start/installation.md``.

The functions block, and raise OSError. Locks are those of flock(2), and end when their file is closed. Two
rules make them work everywhere, and :func:`open_lock` follows both:

- NFS gives an exclusive lock only to a descriptor that is open for writing (flock(2), "NFS details").
- In Docker Desktop for Mac, a lock on the descriptor that created the file excludes nobody
  (https://github.com/docker/for-mac/issues/7004).

They also work on Windows, where folders are not synced, and a private file has an access list.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Protocol

_UNSUPPORTED = frozenset({errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS, errno.ENOTTY, errno.EINVAL})
"""File systems answer with one of these errors if they do not have a function."""
_PRIVATE = 0o600
_IS_WINDOWS = os.name == "nt" or not hasattr(os, "pread")  # a test of imports removes the functions of Unix
_Name = str | os.PathLike[str]

if _IS_WINDOWS:
    from bleepstore.storage import _windows_files
else:
    import fcntl


class _FileCalls(Protocol):
    def open(self, path: _Name, flags: int, mode: int = 0o777, /) -> int: ...
    def pread(self, file: int, length: int, at: int, /) -> bytes: ...
    def pwrite(self, file: int, data: bytes, at: int, /) -> int: ...
    def rename(self, source: _Name, target: _Name, /) -> None: ...
    def replace(self, source: _Name, target: _Name, /) -> None: ...


file_calls: _FileCalls = _windows_files if _IS_WINDOWS else os
"""``open``, ``pread``, ``pwrite``, ``rename`` and ``replace`` of ``os``, also on Windows.

On Unix this is ``os`` itself. On Windows too, a file is binary, it can be renamed and deleted while it is
open, and a mode without permissions for others makes it private. But ``pread`` and ``pwrite`` change its
position. Pass ``opener=file_calls.open`` to the built-in ``open`` if another process may delete or replace
the file."""


@contextlib.contextmanager
def _naming(path: Path | str | int) -> Iterator[None]:
    """Put the path into the error of a call that knows only a descriptor, or a temporary name."""
    try:
        yield
    except OSError as error:
        if not isinstance(path, int):
            error.filename = os.fspath(path)
        raise


def is_present(path: Path) -> bool:
    """Whether a path exists. It raises the error of a disk, which ``Path.exists`` hides since Python 3.14."""
    try:
        path.stat()
    except (FileNotFoundError, NotADirectoryError):
        return False
    return True


def open_lock(path: Path, *, create: bool = False) -> IO[bytes]:
    """Open a file for :func:`lock`, without a buffer.

    Without ``create``, a file that this process cannot write is opened for reading.
    """
    while True:
        try:
            return open(path, "r+b", buffering=0, opener=file_calls.open)
        except FileNotFoundError:
            if not create:
                raise
        except OSError as error:
            if create or error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
                raise
            return open(path, "rb", buffering=0, opener=file_calls.open)
        os.close(file_calls.open(path, os.O_RDWR | os.O_CREAT, _PRIVATE))


def lock(file: IO[bytes] | int, *, shared: bool = False, wait: bool = False, strict: bool = False) -> bool:
    """Lock a file. Returns ``False`` if another descriptor has it locked, unless ``wait`` is set.

    A file system without locks grants all of them: see :func:`locks_exclude`. With ``strict``, its
    error is raised instead. On NFS, a descriptor that is open only for reading gets a shared lock
    instead of an exclusive one.
    """
    try:
        with _naming(getattr(file, "name", 0)):
            if _IS_WINDOWS:
                descriptor = file if isinstance(file, int) else file.fileno()
                return _windows_files.lock(descriptor, shared=shared, wait=wait)
            fcntl.flock(file, (fcntl.LOCK_SH if shared else fcntl.LOCK_EX) | (0 if wait else fcntl.LOCK_NB))
    except BlockingIOError:
        return False
    except OSError as error:
        if error.errno == errno.EBADF and not shared and not isinstance(file, int):
            return lock(file, shared=True, wait=wait, strict=strict)
        if strict or error.errno not in _UNSUPPORTED:
            raise
    return True


def is_locked(file: IO[bytes] | int) -> bool:
    """Whether another descriptor has an exclusive lock. If not, ``file`` gets a shared one."""
    return not lock(file, shared=True)


def open_locked(path: Path) -> IO[bytes]:
    """Open or create a file, and wait for its exclusive lock.

    If another process removes or renames the file before it is locked, this creates a new one.
    """
    while True:
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(open_lock(path, create=True))
            lock(file, wait=True)
            if is_at(file, path):
                stack.pop_all()
                return file


def is_at(file: IO[bytes], path: Path) -> bool:
    """Whether an open file still has this path. NFS and FUSE rename a file that is removed while open."""
    try:
        return path.stat().st_ino == os.fstat(file.fileno()).st_ino
    except FileNotFoundError:
        return False


def lock_folder(folder: Path | str) -> int | None:
    """A descriptor with the exclusive lock of a folder, or ``None`` if another descriptor has the lock.

    This works on a full disk. If the file system locks only files, it creates ``.lock`` in the folder.
    """
    try:
        if not _IS_WINDOWS:
            return _if_locked(os.open(folder, os.O_RDONLY | os.O_DIRECTORY))
    except OSError as error:
        if error.errno != errno.EBADF:
            raise
    with open_lock(Path(folder, ".lock"), create=True) as file:
        return _if_locked(os.dup(file.fileno()))


def _if_locked(descriptor: int) -> int | None:
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, descriptor)
        if not lock(descriptor):
            return None
        stack.pop_all()
    return descriptor


def locks_exclude(path: Path) -> bool:
    """Test with an existing file whether a lock keeps out another descriptor."""
    with open_lock(path) as first, open_lock(path) as second:
        return not (second.writable() and lock(first, shared=True) and lock(second))


def write_all(file: int, data: bytes | bytearray | memoryview) -> None:
    """Write all of ``data``. One call may write only a part of it, for example if the disk is almost full."""
    view = memoryview(data)
    while view:
        view = view[os.write(file, view) :]


def sync_file(file: int, *, attributes: bool = False) -> None:
    """Write an open file's content and size to the disk. ``attributes``: also times and permissions."""
    if not _flush_drive(file):
        (os.fsync if attributes else getattr(os, "fdatasync", os.fsync))(file)


def sync_folder(folder: Path | str) -> None:
    """Write the names in a folder to the disk. Some network drives cannot, which is not an error."""
    if _IS_WINDOWS:
        return
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        with _naming(folder):
            sync_open_folder(descriptor)
    finally:
        os.close(descriptor)


def sync_open_folder(descriptor: int) -> None:
    """Sync a folder that is open, like :func:`sync_folder`."""
    try:
        if not _flush_drive(descriptor):
            os.fsync(descriptor)
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise


def _flush_drive(descriptor: int) -> bool:
    # On macOS, fsync(2) leaves data in the cache of the drive. SMB refuses the call that empties it.
    command = None if _IS_WINDOWS else getattr(fcntl, "F_FULLFSYNC", None)
    if command is None:
        return False
    try:
        fcntl.fcntl(descriptor, command)
    except OSError as error:
        if error.errno not in _UNSUPPORTED:
            raise
        return False
    return True


def make_folder(folder: Path, *, durable: bool = True) -> None:
    """Create a private folder and its parents. ``durable``: sync each name before the next is created.

    The deepest existing folder is also synced, because an interrupted start may have created it.
    """
    missing = []
    present = folder
    while not is_present(present):
        if present == present.parent:  # a drive of Windows
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(present))
        missing.append(present)
        present = present.parent
    for path in (present, *reversed(missing)):
        if path is not present and _IS_WINDOWS:
            _windows_files.make_folder(path)
        elif path is not present:
            path.mkdir(mode=0o700, exist_ok=True)
        if durable:
            with contextlib.suppress(PermissionError):  # the parent belongs to another user
                sync_folder(path.parent)


def write_file(
    path: Path, data: bytes, *, durable: bool = True, replace: bool = True, like: os.stat_result | None = None
) -> None:
    """Write a private file atomically: readers see the old or the new content.

    ``durable``: the same holds after a power failure. ``replace``: if it is ``False``, an existing file
    raises FileExistsError. ``like``: the file gets this owner, and this mode if it is the mode of a file.
    """
    draft = path.with_name(f"{path.name}-{os.getpid()}-{os.urandom(4).hex()}")
    with _naming(path):
        descriptor = file_calls.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, _PRIVATE)
        try:
            try:
                if like is not None and not _IS_WINDOWS:
                    _copy_permissions(like, descriptor)
                write_all(descriptor, data)
                if durable:
                    sync_file(descriptor)
            finally:
                os.close(descriptor)
            if replace:
                file_calls.replace(draft, path)
            else:
                _name_if_free(draft, path)
        finally:
            draft.unlink(missing_ok=True)
    if durable:
        sync_folder(path.parent)


def _copy_permissions(like: os.stat_result, descriptor: int) -> None:
    # Change only what differs, because file systems without owners and modes refuse both calls.
    current = os.fstat(descriptor)
    if (current.st_uid, current.st_gid) != (like.st_uid, like.st_gid):
        os.fchown(descriptor, like.st_uid, like.st_gid)
    if stat.S_ISREG(like.st_mode) and current.st_mode != like.st_mode:
        os.fchmod(descriptor, like.st_mode)


def _name_if_free(draft: Path, path: Path) -> None:
    if _IS_WINDOWS:
        draft.rename(path)  # never replaces a file there
        return
    try:
        path.hardlink_to(draft)
        return
    except OSError as error:
        if error.errno != errno.EPERM and error.errno not in _UNSUPPORTED:
            raise
    # exFAT has no hard links (link(2), EPERM). All callers take the lock of the folder instead.
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        lock(folder, wait=True)
        if os.path.lexists(path):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST))
        draft.rename(path)
    finally:
        os.close(folder)
