"""Keeps a second writable server off a folder, such as one with a restored copy of the data directory.

All processes of one data directory share the lock of a file. The first one writes the name of that directory
into the file, and the others compare it. Only users who may write the folder can open the file, so a reader
cannot block the server.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import shlex
import stat
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from bleepstore.storage import ReadOnly, Unsupported
from bleepstore.storage.disk_files import lock, sync_file
from bleepstore.storage.native import RESERVED

from bleepstore_backend_files.names import BUCKET_NAME, DRAFTS, LOCK
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.draft_folders import NotPrivate, opened_drafts
from bleepstore_backend_files.safe_access.tree import opened

ATTEMPTS = 20
"""How often a process tries again while another one writes its name."""
POLL_INTERVAL = 0.05
"""Seconds between these attempts."""
_OPEN = os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK
"""NFS gives an exclusive lock only to a descriptor that is open for writing (flock(2), "NFS details")."""
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")

log = logging.getLogger("bleepstore.files")


class ServerLock:
    """The lock that admits one writable server to a folder. All methods block."""

    def __init__(self, root: Root, directory: Path, require_mount: Callable[[], None]) -> None:
        self._root = root
        self._top = Root(root.path)
        self._directory = directory
        self._require_mount = require_mount
        self._mutex = threading.Lock()
        self._files: list[int] = []
        self._held: tuple[Path, os.stat_result] | None = None
        """The locked file. If there is none, the served folder."""
        self._has_warned = False
        self._is_closed = False

    def hold(self, *, again: bool = False, create: bool = True) -> None:
        """Take the lock, unless this process has it in the present folder. Raises ReadOnly, NotMounted.

        ``again``: try even if the last attempt found no place for the lock file.
        ``create``: create that file if it is missing.
        """
        with self._mutex:
            if self._held is not None and (self._files or not again):
                held_path, held_status = self._held
                with contextlib.suppress(OSError):
                    if os.path.samestat(held_path.stat(), held_status):
                        return
            self._release()
            if not self._is_closed:
                try:
                    self._take(may_create=create)
                except BaseException:
                    self._release()
                    raise

    def release(self, *, for_good: bool = False) -> None:
        """Release the lock. Idempotent."""
        self._is_closed |= for_good
        if self._mutex.acquire(blocking=False):  # a thread that has it may wait for a drive that hangs
            try:
                self._release()
            finally:
                self._mutex.release()

    def _release(self) -> None:
        self._held = None
        while self._files:
            with contextlib.suppress(OSError):
                os.close(self._files.pop())

    def _take(self, *, may_create: bool) -> None:
        # A server that cannot write next to the mark has its lock in a bucket, so look there first.
        self._held = self._root.path, self._root.path.stat()
        cause = None
        passes = (False, True) if may_create else (False,)
        for create in passes:
            if create:  # the file may be missing because the folder was unmounted just now
                self._require_mount()
            for place in self._places():
                try:
                    self._lock_in(place, create=create)
                except OSError as error:
                    if error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
                        cause = error.strerror
                if create and self._files:
                    break
            if self._files:
                return
        if cause is not None:
            self._warn(cause)

    def _places(self) -> Iterator[str | None]:
        """Yield the places for the lock file.

        ``None`` is the folder of the mark, and the others are buckets.
        """
        yield None
        if self._root.bucket is not None:
            yield self._root.bucket
        elif not self._files:
            yield from sorted(
                filter(BUCKET_NAME.fullmatch, (entry.name for entry in self._root.path.iterdir()))
            )

    def _lock_in(self, bucket: str | None, *, create: bool) -> None:
        path = (self._root.path / RESERVED if bucket is None else self._root / bucket / DRAFTS) / LOCK
        if not create and not os.path.lexists(path):
            return
        with contextlib.ExitStack() as stack:
            if bucket is None:
                walk = stack.enter_context(opened(self._top, (RESERVED,)))
            else:
                try:
                    walk = stack.enter_context(opened_drafts(self._root, (bucket,), create=create))
                except (NotPrivate, Unsupported):
                    return
            if walk is not None:
                self._lock(walk.folder, path)

    def _lock(self, folder: int, path: Path) -> None:
        name = self._name()
        holder = ""
        for attempt in range(ATTEMPTS):
            with contextlib.ExitStack() as stack:
                file = self._open(folder, path)
                stack.callback(os.close, file)
                status = os.fstat(file)
                if self._flock(file, shared=False):
                    if status.st_nlink > 1:  # its other name may be a file of the user
                        os.unlink(LOCK, dir_fd=folder)
                        continue
                    _write(file, f"{name}\n{self._directory.absolute()} on {os.uname().nodename}")
                # The change to a shared lock is not atomic. A server in between has written its name.
                if self._flock(file, shared=True):
                    content = os.pread(file, 1024, 0).decode(errors="replace")
                    written_name, _, holder = content.partition("\n")
                    if written_name in (name, ""):  # a full disk leaves it empty
                        stack.pop_all()
                        self._files.append(file)
                        self._held = path, status
                        return
                    if attempt:  # the first time, the lock may have been that of another process that asks
                        break
            time.sleep(POLL_INTERVAL)
        which = f", whose data directory is {holder}" if holder and holder.isprintable() else ""
        raise ReadOnly(
            f"{self._root} is already served by another writable server{which}: stop that server, or serve "
            "the folder with --read-only"
        )

    def _open(self, folder: int, path: Path) -> int:
        """Create the lock file if it is missing, and open it again."""
        # In Docker Desktop for Mac, a lock on the descriptor that created the file has no effect.
        with contextlib.suppress(FileExistsError):
            file = os.open(LOCK, _OPEN | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=folder)
            _give_to_writers(file, self._root.path.stat())
            os.close(file)
        try:
            file = os.open(LOCK, _OPEN, dir_fd=folder)
        except PermissionError:
            raise ReadOnly(
                f"the user {os.geteuid()} cannot open {path}, so another writable server may be using the "
                f"folder. If none is running, remove the file: `rm {shlex.quote(str(path))}`"
            ) from None
        if not stat.S_ISREG(os.fstat(file).st_mode):
            os.close(file)
            raise OSError(errno.EINVAL, f"{path} is not a file")
        return file

    def _flock(self, file: int, *, shared: bool) -> bool:
        """Try to lock a file. On a file system without locks, this warns and succeeds."""
        try:
            return lock(file, shared=shared, strict=True)
        except PermissionError:  # SMB answers EACCES
            return False
        except OSError as error:
            self._warn(error.strerror)
        return True

    def _name(self) -> str:
        """Identifies the data directory. No copy has the same name, not even on a clone of the machine."""
        status = self._directory.stat()
        machine = os.uname().nodename
        with contextlib.suppress(OSError):  # it is also the same in all containers
            machine = _BOOT_ID.read_text().strip()
        return f"{machine} {status.st_dev} {status.st_ino}"

    def _warn(self, cause: str | None) -> None:
        if not self._has_warned:
            self._has_warned = True
            text = "%s cannot be locked (%s), so make sure that no second writable server uses it"
            log.warning(text, self._root, cause)


def _give_to_writers(file: int, folder: os.stat_result) -> None:
    """Let the users who may write the folder open a file, as far as the server can."""
    for user, group in ((-1, folder.st_gid), (folder.st_uid, -1)):
        with contextlib.suppress(OSError):
            os.fchown(file, user, group)

    has_group_of_folder = os.fstat(file).st_gid == folder.st_gid
    candidates = (stat.S_IWGRP | stat.S_IWOTH) if has_group_of_folder else stat.S_IWOTH
    write_bits = folder.st_mode & candidates
    read_bits = write_bits << 1
    with contextlib.suppress(OSError):
        os.fchmod(file, 0o600 | write_bits | read_bits)


def _write(file: int, text: str) -> None:
    """Replace the lock file's content. Write errors are ignored: a server with a full disk must start."""
    os.ftruncate(file, 0)
    with contextlib.suppress(OSError):
        os.pwrite(file, os.fsencode(text), 0)
        sync_file(file)
