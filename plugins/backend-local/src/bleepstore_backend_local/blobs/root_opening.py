"""Locks ``root_dir``, and checks its mount and its store. The functions raise OSError."""

from __future__ import annotations

import contextlib
import errno
import os
from pathlib import Path

from bleepstore.sqlite.claims import claimed
from bleepstore.sqlite.system_files import content_of
from bleepstore.storage import BackendFailed, StoreMismatch
from bleepstore.storage.disk_files import is_present, lock, open_lock, write_file

from bleepstore_backend_local.blobs.faults import TWO_MOUNTS
from bleepstore_backend_local.blobs.root_files import (
    DISK_LIST,
    LOCK,
    ONE_DISK,
    SEVERAL_DISKS,
    STORE_ID,
    id_line,
)
from bleepstore_backend_local.blobs.spare_space import pad_lock


def lock_root(root: Path, token: str) -> contextlib.ExitStack:
    """Share the file ``lock`` with the processes that have this token. Raises BackendFailed."""
    with contextlib.ExitStack() as stack:
        file = stack.enter_context(open_lock(root / LOCK, create=True))
        if lock(file):
            file.truncate(0)
            file.write(f"{token} {_first_process(token)}\n".encode())
            pad_lock(file.fileno())
        # Changing the lock from exclusive to shared is not atomic. If another server got the lock in
        # between, the file contains its token.
        lock(file, shared=True, wait=True)
        file.seek(0)
        owner, _, pid = file.read().decode(errors="replace").partition(" ")
        if owner != token:
            raise BackendFailed(f"{root}: is already in use by another BleepStore server (pid {pid.strip()})")
        stack.enter_context(claimed(root / LOCK))
        return stack.pop_all()


def check_one_mount(root: Path) -> None:
    """Check that a finished upload can be renamed from ``tmp`` to ``blobs``. Raises BackendFailed.

    rename(2) compares the mounts before it looks for the file, so the test needs no file and no space.
    """
    try:
        (root / "tmp" / "mount-test").rename(root / "blobs" / "mount-test")
    except OSError as error:
        if error.errno == errno.EXDEV or (root / "tmp").stat().st_dev != (root / "blobs").stat().st_dev:
            raise BackendFailed(f"{root / 'blobs'}: {TWO_MOUNTS}") from error


def identify_root(root: Path, store_id: str, *, fresh: bool, durable: bool) -> None:
    """Compare the store id with that of the folder, or write it to a new folder. Raises StoreMismatch."""
    path = root / STORE_ID
    try:
        stored = path.read_text()
    except FileNotFoundError:
        blobs = root / "blobs"
        has_blobs = is_present(blobs) and any(any(content_of(folder)) for folder in content_of(blobs))
        if has_blobs:
            raise StoreMismatch(f"{root}: contains blobs, but no file {STORE_ID}") from None
        if not fresh:
            raise StoreMismatch(
                f"{root}: does not hold the store {store_id} that the metadata describes; is its disk "
                "mounted? If the objects are elsewhere, pass the server's configuration with --config"
            ) from None
        write_file(path, id_line(store_id, ONE_DISK).encode(), durable=durable)
        return
    if stored == id_line(store_id, SEVERAL_DISKS) and not is_present(root / DISK_LIST):
        raise StoreMismatch(
            f"{root}: has format {SEVERAL_DISKS} (several disks), but no file {DISK_LIST}: run "
            "`bleepstore disks add` for each additional disk"
        )
    if stored in (id_line(store_id, ONE_DISK), id_line(store_id, SEVERAL_DISKS)):
        return
    name, *rest = stored.split() or [""]
    if name == store_id:
        version = " ".join(rest)
        if version in ("", str(ONE_DISK), str(SEVERAL_DISKS)):
            raise StoreMismatch(f"{path}: must contain only the id, a space, the format and a newline")
        raise StoreMismatch(
            f"{root}: has format {version}, but this release needs {ONE_DISK} or {SEVERAL_DISKS}"
        )
    reason = "the metadata is new" if fresh else "the metadata belongs to another store"
    raise StoreMismatch(f"{root}: belongs to store {name}, not to {store_id}: {reason}")


def _first_process(token: str) -> str:
    """The pid in the token of a server. It identifies the server longer than the pid of a worker."""
    parts = token.split("-")
    return parts[1] if len(parts) == 3 else str(os.getpid())
