"""The Unix socket on which the writer receives commands: ``metadata.db-socket``.

exFAT, and Windows drives in WSL and Docker, cannot hold a socket. Only then it is in a new private folder
for temporary files, and the lock file of the writer role has its path. Windows has a port instead
(:mod:`bleepstore.interprocess.secret_port`).
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import socket
import stat
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from bleepstore.storage.disk_files import file_calls

DESCRIPTORS = Path("/proc/self/fd")
FURTHER_FOLDERS = ("/tmp", "/dev/shm")  # noqa: S108 - the socket gets a private folder in them
"""They are tried after the system's folder for temporary files, which may be on the same drive."""
_PREFIX = "bleepstore-"
_NAME = "socket"
_NO_SOCKETS = frozenset(
    {errno.EOPNOTSUPP, errno.ENOTSUP, errno.EPERM, errno.EACCES, errno.ENOSYS, errno.EINVAL, errno.EIO}
)
"""The errors of bind(2) on file systems without sockets. Each driver has chosen its own."""

log = logging.getLogger("bleepstore.sqlite")


def listen(path: Path, role: IO[bytes] | None) -> socket.socket:
    """A bound socket. It replaces the socket of a dead writer. Raises OSError.

    ``role``: the locked file of the writer role, if the socket may be in another folder.
    """
    remove(path, role)
    try:
        return _bound(path)
    except OSError as error:
        if role is None or error.errno not in _NO_SOCKETS:
            raise OSError(error.errno, error.strerror, str(path)) from error
        path.unlink(missing_ok=True)  # FUSE can leave a regular file
        cause = f"cannot hold a socket ({error.strerror})"
    for parent in (None, *FURTHER_FOLDERS):
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            folder = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=parent)).absolute()
            stack.callback(_remove_folder, folder / _NAME)
            listening = stack.enter_context(_bound(folder / _NAME))
            os.pwrite(role.fileno(), os.fsencode(folder / _NAME) + b"\n", 0)
            stack.pop_all()
            log.info("%s %s, so the socket is in %s", path.parent, cause, folder)
            return listening
    text = f"{cause}, and neither can any temporary folder: set TMPDIR to a folder on a local disk"
    raise OSError(errno.EOPNOTSUPP, text, str(path.parent))


def remove(path: Path, role: IO[bytes] | None) -> None:
    """Remove the socket, wherever it is. The caller has the writer role."""
    path.unlink(missing_ok=True)
    if role is not None and (other := _named_in(role)) is not None:
        role.truncate(0)
        _remove_folder(other)


def socket_elsewhere(path: Path, role_path: Path) -> Path | None:
    """The path that the writer has recorded, if the socket is not at ``path``."""
    if os.path.lexists(path):
        return None
    try:
        with role_path.open("rb") as role:
            return _named_in(role)
    except OSError:
        return None


def check_private(other: Path) -> None:
    """Check that only this user can reach a socket. Raises OSError."""
    # Any user could recreate a removed folder.
    folder = other.parent.lstat()
    if not stat.S_ISDIR(folder.st_mode) or folder.st_uid != os.geteuid() or folder.st_mode & 0o022:
        raise PermissionError(errno.EACCES, "it is not a private folder of this user", str(other.parent))


def _named_in(role: IO[bytes]) -> Path | None:
    path = Path(os.fsdecode(file_calls.pread(role.fileno(), 4096, 0).strip(b"\n\0")))
    return (
        path if path.is_absolute() and path.name == _NAME and path.parent.name.startswith(_PREFIX) else None
    )


def _remove_folder(other: Path) -> None:
    with contextlib.suppress(OSError, ValueError):
        check_private(other)
        if os.path.lexists(other) and other.is_socket():
            other.unlink()
        other.parent.rmdir()


@contextlib.contextmanager
def short_path(path: Path) -> Iterator[str]:
    """A path of the socket that fits into a socket address, which is limited to about 100 bytes."""
    if _fits_address(path):
        yield str(path)
        return
    if DESCRIPTORS.is_dir():
        folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
        try:
            yield f"{DESCRIPTORS}/{folder}/{path.name}"
        finally:
            os.close(folder)
        return
    # macOS has no /proc/self/fd, so a link stands for the folder. TMPDIR can itself be too long.
    parent = tempfile.gettempdir()
    if not _fits_address(Path(parent, "bleepstoreXXXXXXXX", "data", path.name)):
        parent = FURTHER_FOLDERS[0]
    with tempfile.TemporaryDirectory(prefix="bleepstore", dir=parent) as place:
        link = Path(place, "data")
        link.symlink_to(path.parent.absolute())
        yield str(link / path.name)


def _fits_address(path: Path) -> bool:
    return len(os.fsencode(path)) < 100


def _bound(path: Path) -> socket.socket:
    """A socket that never, not even for a moment, is accessible to other users."""
    listening = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        with short_path(path) as name:
            before = os.umask(0o177)  # fchmod before bind would work only on Linux
            try:
                listening.bind(name)
            finally:
                os.umask(before)
        listening.setblocking(False)
    except BaseException:
        listening.close()
        raise
    return listening
