"""Opens a folder of drafts only if no other user can change what is in it. All functions block.

A user who may write a bucket can rename its folder of drafts, and put another one there. So owner and mode
are checked on the descriptor that is then used.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import shlex
import stat
from collections.abc import Iterator
from typing import NamedTuple

from bleepstore.storage import AccessRefused

from bleepstore_backend_files.names import DRAFTS, STRAY, Segments, readable
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.safe_access.tree import NOT_THERE, Walk, mount_of, opened

FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
OTHERS = 0o077
OTHERS_WRITE = 0o022
MAX_PROBES = 4096

log = logging.getLogger("bleepstore.files")


class NotPrivate(AccessRefused):
    """A folder for drafts is not private.

    Clients get the text. The note is for the log, and has the path of this machine.
    """

    def __init__(self, walk: Walk, cause: str, owner: int) -> None:
        name = readable("/".join((*walk.path, DRAFTS)))
        super().__init__(f"{name}, which {cause}")
        path = str(walk.root / name)
        self.cause = f"{path} {cause}, so parts of uploads could be swapped"
        self.remedy = (
            f"As a user with sufficient permissions, remove it with `rm -r {shlex.quote(path)}`: it contains "
            "only unfinished uploads, which clients must then send again."
        )
        if cause.startswith("belongs"):
            command = f"chown -R {owner} {shlex.quote(path)}"
            self.remedy += f" If the server ran as that user before, `{command}` keeps them."
        self.add_note(f"{self.cause}. {self.remedy}")


class _Probe(NamedTuple):
    """The owner that the file system gives a private file of the server, and whether it keeps the mode."""

    owner: int
    has_modes: bool


_probes: dict[tuple[object, ...], _Probe] = {}
"""The probes are cached by the state of a folder of drafts, so that an idle server writes nothing."""
_warned: set[int] = set()
"""The devices about which a warning was logged."""


@contextlib.contextmanager
def opened_drafts(root: Root, place: Segments, *, create: bool = False) -> Iterator[Walk | None]:
    """Open the folder of drafts in ``place``. ``None``: there is none. Raises NotPrivate."""
    with opened(root, ()) as walk:
        drafts = None
        if walk is not None:
            if create:
                walk.make(place)
                drafts = _open(walk, create=True)
            elif walk.enter(place):
                drafts = _open(walk, create=False)

        if walk is None or drafts is None:
            if create:
                raise FileNotFoundError(errno.ENOENT, "the served folder is missing")
            yield None
            return

        # Continue the walk with the descriptor that was checked.
        outer = walk.folder
        walk.folder = drafts
        os.close(outer)
        walk.path.append(DRAFTS)
        yield walk


def _open(walk: Walk, *, create: bool) -> int | None:
    """Open the folder for drafts. An empty folder that is not private is replaced, which loses nothing."""
    for attempt in range(5):
        # The folder usually exists, so the first attempt only opens it.
        is_new = create and attempt > 0 and _make(walk)
        try:
            folder = os.open(DRAFTS, FOLDER, dir_fd=walk.folder)
        except PermissionError:
            status = os.stat(DRAFTS, dir_fd=walk.folder, follow_symlinks=False)
            if _remove_if_empty(walk):
                continue
            raise _refusal(walk, status, os.geteuid()) from None
        except OSError as error:
            if error.errno not in NOT_THERE:
                raise
            if not create:
                return None
            if error.errno == errno.ENOENT:
                continue
            raise walk.obstacle(DRAFTS) from None
        try:
            make_private(walk, folder)
        except BaseException as error:
            os.close(folder)
            may_replace = isinstance(error, NotPrivate) and not is_new
            if not (may_replace and _remove_if_empty(walk)):
                raise
        else:
            return folder
    raise BlockingIOError(errno.EAGAIN, f"another program keeps replacing {DRAFTS}")


def _make(walk: Walk) -> bool:
    if walk.has_entry(DRAFTS):
        return False
    try:
        os.mkdir(DRAFTS, 0o700, dir_fd=walk.folder)
    except FileExistsError:
        return False
    return True


def _remove_if_empty(walk: Walk) -> bool:
    try:
        os.rmdir(DRAFTS, dir_fd=walk.folder)
    except OSError as error:
        return error.errno == errno.ENOENT
    return True


def make_private(walk: Walk, folder: int) -> None:
    """Correct the mode if others could only read, or the server lacks a permission. Raises NotPrivate."""
    status = os.fstat(folder)
    lacks_permission = (status.st_mode & stat.S_IRWXU) != stat.S_IRWXU
    if status.st_uid == os.geteuid() and lacks_permission:
        with contextlib.suppress(OSError):
            os.fchmod(folder, stat.S_IMODE(status.st_mode) | stat.S_IRWXU)
        status = os.fstat(folder)
    if status.st_uid == os.geteuid() and not status.st_mode & OTHERS:
        return

    # Some file systems give all files the same owner or mode. A probe shows that, but only for its own mount.
    is_mount = mount_of(folder) != mount_of(walk.folder)
    probe = _Probe(os.geteuid(), has_modes=True) if is_mount else _probe(walk, status)
    if status.st_uid != probe.owner:
        raise _refusal(walk, status, probe.owner)
    is_open_to_others = probe.has_modes and status.st_mode & OTHERS
    if not is_open_to_others:
        return

    may_have_foreign_content = not _is_unwritable(folder, probe.owner) and os.listdir(folder)
    if may_have_foreign_content:
        raise _refusal(walk, status, probe.owner)
    with contextlib.suppress(OSError):
        os.fchmod(folder, stat.S_IMODE(status.st_mode) & ~OTHERS)

    # Check again, because the chmod may have failed, or another user may have just added a file.
    if os.fstat(folder).st_mode & OTHERS_WRITE or not _is_unwritable(folder, probe.owner):
        # Restore the mode. Otherwise the next check would take the folder for private.
        with contextlib.suppress(OSError):
            os.fchmod(folder, stat.S_IMODE(status.st_mode))
        raise _refusal(walk, status, probe.owner)


def _is_unwritable(folder: int, owner: int) -> bool:
    """Whether only its owner can change a folder and all that is in it."""
    for _, _, files, inner in os.fwalk(dir_fd=folder):
        states = [os.fstat(inner)]
        for name in files:
            with contextlib.suppress(FileNotFoundError):
                states.append(os.stat(name, dir_fd=inner, follow_symlinks=False))
        if any(status.st_uid != owner or status.st_mode & OTHERS_WRITE for status in states):
            return False
    return True


def _refusal(walk: Walk, status: os.stat_result, owner: int) -> NotPrivate:
    if status.st_uid != owner:
        return NotPrivate(walk, f"belongs to the user {status.st_uid} and not to the server", owner)
    return NotPrivate(walk, f"has mode {stat.S_IMODE(status.st_mode):o} instead of 700", owner)


def _probe(walk: Walk, drafts: os.stat_result) -> _Probe:
    """Create a file next to the folder of drafts. No other user can change its owner or its mode."""
    state = (mount_of(walk.folder), drafts.st_ino, drafts.st_uid, drafts.st_mode, os.geteuid())
    probe = _probes.get(state)
    if probe is not None:
        return probe
    name = STRAY + os.urandom(16).hex()
    try:
        file = os.open(name, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=walk.folder)
    except PermissionError:
        return _Probe(os.geteuid(), has_modes=True)
    try:
        with contextlib.suppress(OSError):  # an inherited ACL of NFS or ZFS can add permissions
            os.fchmod(file, 0o600)
        status = os.fstat(file)
    finally:
        os.close(file)
        with contextlib.suppress(OSError):
            os.unlink(name, dir_fd=walk.folder)
    if len(_probes) >= MAX_PROBES:
        _probes.clear()
    probe = _Probe(status.st_uid, has_modes=not status.st_mode & OTHERS)
    _probes[state] = probe

    keeps_files_private = probe.owner == os.geteuid() and probe.has_modes
    if not keeps_files_private and status.st_dev not in _warned:
        _warned.add(status.st_dev)
        log.warning(
            "the file system of %s does not preserve the %s of files, so other users may be able to read or "
            "change unfinished uploads",
            walk.root / "/".join(walk.path),
            "owners" if probe.has_modes else "modes",
        )
    return probe


def is_own(status: os.stat_result, folder: os.stat_result) -> bool:
    """Whether a part or upload has the owner of its folder of drafts, and no other user can write a part."""
    has_modes = not folder.st_mode & OTHERS
    is_writable = has_modes and stat.S_ISREG(status.st_mode) and status.st_mode & OTHERS_WRITE
    return status.st_uid == folder.st_uid and not is_writable
