"""Creates and locks ``root_dir``, and checks to which store it belongs. The functions raise OSError."""

from __future__ import annotations

import contextlib
import fcntl
import os
from pathlib import Path
from typing import IO

from bleepstore.storage import BackendFailed, StoreMismatch

from bleepstore_backend_local.root_files import (
    DISK_LIST,
    ONE_DISK,
    SEVERAL_DISKS,
    STORE_ID,
    id_line,
    replace_file,
)
from bleepstore_backend_local.spare_space import pad_lock
from bleepstore_backend_local.staging import sync_folder


def make_root(root: Path, *, durable: bool) -> None:
    """Create the folder and its missing parents. Each name is synced before the next folder is created.

    The deepest existing folder is also synced, because an interrupted start may have created it.
    """
    missing, present = [], root
    while not present.exists():
        missing.append(present)
        present = present.parent
    _sync_name(present, durable=durable)
    for folder in reversed(missing):
        folder.mkdir(mode=0o700, exist_ok=True)
        _sync_name(folder, durable=durable)


def _sync_name(folder: Path, *, durable: bool) -> None:
    if durable:
        with contextlib.suppress(PermissionError):  # the parent belongs to another user
            sync_folder(folder.parent)


def lock_root(root: Path, token: str) -> IO[bytes]:
    """Share the file ``lock`` with the processes that have this token. Raises BackendFailed."""
    descriptor = os.open(root / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    file = os.fdopen(descriptor, "r+b", buffering=0)
    try:
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            file.truncate(0)
            file.write(f"{token} {_first_process(token)}\n".encode())
            pad_lock(descriptor)
        # Changing the lock from exclusive to shared is not atomic. If another server got the lock in
        # between, the file contains its token.
        fcntl.flock(file, fcntl.LOCK_SH)
        file.seek(0)
        owner, _, pid = file.read().decode(errors="replace").partition(" ")
        if owner != token:
            raise BackendFailed(f"{root}: is already in use by another BleepStore server (pid {pid.strip()})")
    except BaseException:
        file.close()
        raise
    return file


def identify_root(root: Path, store_id: str, *, fresh: bool, durable: bool) -> None:
    """Compare the store id with that of the folder, or write it to a new folder. Raises StoreMismatch."""
    path = root / STORE_ID
    try:
        stored = path.read_text()
    except FileNotFoundError:
        blobs = root / "blobs"
        if blobs.is_dir() and any(next(folder.iterdir(), None) for folder in blobs.iterdir()):
            raise StoreMismatch(f"{root}: contains blobs, but no file {STORE_ID}") from None
        if not fresh:
            raise StoreMismatch(
                f"{root}: does not hold the store {store_id} of the metadata; is its disk mounted?"
            ) from None
        replace_file(path, id_line(store_id, ONE_DISK), durable=durable)
        return
    if stored == id_line(store_id, SEVERAL_DISKS) and not (root / DISK_LIST).exists():
        raise StoreMismatch(
            f"{root}: has format {SEVERAL_DISKS} (several disks), but no file {DISK_LIST}: "
            "run `bleepstore disks add` for each further disk"
        )
    if stored in (id_line(store_id, ONE_DISK), id_line(store_id, SEVERAL_DISKS)):
        return
    name, _, version = stored.partition(" ")
    if name == store_id:
        raise StoreMismatch(
            f"{root}: has format {version.strip()}, but this release needs {ONE_DISK} or {SEVERAL_DISKS}"
        )
    made = "the metadata is new" if fresh else "the metadata is another store's"
    raise StoreMismatch(f"{root}: belongs to store {name}, not to {store_id}: {made}")


def _first_process(token: str) -> str:
    """The pid in the token of a server. It identifies the server longer than the pid of a worker."""
    parts = token.split("-")
    return parts[1] if len(parts) == 3 else str(os.getpid())
