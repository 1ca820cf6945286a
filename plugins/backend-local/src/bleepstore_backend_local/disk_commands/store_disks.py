"""What the actions of ``disks`` share: the store, its owner, and the listed disk that an argument names."""

from __future__ import annotations

import contextlib
import os
import shlex
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Iterator, Sequence
from pathlib import Path

from bleepstore.interprocess import system
from bleepstore.sqlite.claims import claimed_by_command
from bleepstore.sqlite.directory_locks import is_own
from bleepstore.storage import BackendFailed, StorageFault
from bleepstore.terminal import NO_STORE, CommandFailed, add_json_option

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.blobs.root_files import LOCK, STORE_ID
from bleepstore_backend_local.disks.disk_list import ListedDisk
from bleepstore_backend_local.disks.disk_mark import read_mark
from bleepstore_backend_local.disks.store_settings import disk_timeout
from bleepstore_backend_local.disks.timed_calls import TIMEOUT, absolute, in_time, resolved


def add_disk_argument(parser: ArgumentParser, text: str) -> None:
    """Add ``options.disk`` and ``--json``."""
    parser.add_argument("disk", metavar="DISK", type=disk_path, help=text)
    add_json_option(parser)


def disk_path(text: str) -> Path:
    """The absolute path in an argument. Raises CommandFailed."""
    if not text:  # an unset variable in a script must not select the current folder
        raise CommandFailed("DISK is empty: specify the disk's folder")
    return absolute(text)


def check_further_disks() -> None:
    """Check that a store on this system can have several disks. Raises CommandFailed."""
    if reason := system.not_on_windows("stores with several disks"):
        raise CommandFailed(reason)


def root_of(options: Namespace) -> Path:
    """The absolute ``root_dir`` of an existing store. Raises CommandFailed, OSError."""
    settings = options.settings
    if (backend := settings.storage.backend) != "local":
        raise CommandFailed(f"storage.backend: is {backend}, but only local has disks")
    root: Path = settings.sections["storage.local"].root_dir
    if (root / STORE_ID).exists():
        return absolute(root)
    database = getattr(settings.sections.get(f"metadata.{settings.metadata.engine}"), "path", None)
    if database is None or not database.exists():
        raise CommandFailed(
            f"{database or root}: {NO_STORE}. The server creates a store when it first starts"
        )
    raise CommandFailed(
        f"{root}: does not hold the objects of this store: mount its disk, or use --config to pass the "
        "configuration that sets their directory. Only the local storage backend has disks"
    )


@contextlib.contextmanager
def opened_root(options: Namespace) -> Iterator[Path]:
    """Yield ``root_dir``. The block runs as the owner of the store, and its faults become CommandFailed."""
    root = root_of(options)
    TIMEOUT.set(disk_timeout(options.settings))
    with as_owner(root), failures(root), claimed_by_command(root / LOCK):
        yield root


@contextlib.contextmanager
def failures(where: Path) -> Iterator[None]:
    """Turn the errors of the backend and of disks into CommandFailed."""
    try:
        yield
    except BrokenPipeError:
        raise
    except OSError as error:
        raise CommandFailed(f"{error.filename or where}: {error.strerror}") from error
    except (BackendFailed, StorageFault) as error:
        raise CommandFailed(str(error)) from error


def is_node(options: Namespace) -> bool:
    """Whether the store is a node of a cluster."""
    return bool(options.settings.metadata.engine == "raft")


def owner_of(root: Path) -> tuple[int, int]:
    """User and group of the server. ``root_dir`` itself may be a mount point that belongs to root."""
    status = (root / STORE_ID).stat()
    return status.st_uid, status.st_gid


@contextlib.contextmanager
def as_owner(root: Path) -> Iterator[None]:
    """Act as the server's user if root runs the command, because the server must read all new files."""
    user, group = owner_of(root)
    if is_own(root / STORE_ID):
        yield
        return
    if os.geteuid() != 0:
        raise CommandFailed(f"{root}: belongs to another user: run this as the server's user, or as root")
    own_group = os.getegid()
    own_groups = os.getgroups()
    os.setgroups(_groups_of(user, group))
    os.setegid(group)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(own_group)
        os.setgroups(own_groups)


def _groups_of(user: int, group: int) -> list[int]:
    import pwd

    try:
        return os.getgrouplist(pwd.getpwuid(user).pw_name, group)
    except KeyError:  # the user of a container often has no name
        return [group]


@contextlib.asynccontextmanager
async def attached(root: Path) -> AsyncIterator[LocalBackend]:
    """The backend without the metadata, so a node needs no quorum. Raises BackendFailed, OSError."""
    backend = LocalBackend(root, disk_timeout=TIMEOUT.get())
    await backend.attach((root / STORE_ID).read_text().partition(" ")[0])
    try:
        yield backend
    finally:
        await backend.stop()


def find_disk(root: Path, disks: Sequence[ListedDisk], folder: Path) -> ListedDisk:
    """The listed disk that a path names, even if it is missing or hangs. Raises CommandFailed."""
    paths = {disk: Path(disk.path or root) for disk in disks}
    for identify in (absolute, resolved):
        wanted = identify(folder)
        for disk, path in paths.items():
            if identify(path) == wanted:
                return disk
    with contextlib.suppress(OSError, ValueError):  # a bind mount, or a new mount point
        if in_time(root.samefile, folder):
            return disks[0]
        mark = in_time(read_mark, folder)
        for disk in disks:
            if mark is not None and disk.id == mark.disk:
                return disk
    known = ", ".join(map(str, paths.values()))
    raise CommandFailed(f"{folder}: is not a disk of this store, which has {known}")


def command_line(options: Namespace, command: str, *arguments: Path | str) -> str:
    """A command for the same store, for a message: ``bleepstore disks drain ./data /mnt/disk2``."""
    directory = () if options.directory is None else (options.directory,)
    configuration = () if options.config is None else ("--config", options.config)
    return f"bleepstore {command} {shlex.join(map(str, (*directory, *arguments, *configuration)))}".rstrip()
