"""File locks of a data directory: one server may use it, and one process of that server writes.

All processes of a server lock ``metadata.db-server``. The first one writes its token into the file; workers
inherit the token and share the lock; a second server is refused. The token contains the pid of the server's
first process. If that process has died, its workers still finish their requests, and a new server waits for
them. The process with the writer role locks ``metadata.db-writer``. If locks exclude nobody, ``claims``
admits only one process.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import re
import secrets
import tempfile
import time
from pathlib import Path
from typing import IO

from bleepstore.interprocess.system import is_owner, start_time
from bleepstore.metadata import MetadataFailed
from bleepstore.sqlite.claims import claimed
from bleepstore.storage.disk_files import is_at, is_locked, lock, open_lock

TOKEN = "BLEEPSTORE_SERVER_TOKEN"  # noqa: S105 - the name of a variable
"""Name of the environment variable that passes the server's token to its workers."""
RUNNING = "BLEEPSTORE_SERVER_RUNNING"
"""Name of the environment variable with the same token for workers that are started later: the store must
exist."""
ORPHANS_TIMEOUT = 60.0
"""Seconds that a new server waits for the workers of a dead one. They drain for ``server.shutdown_grace``."""
POLL_INTERVAL = 0.05
_TOKEN = re.compile(r"[0-9a-f]{32}-(\d+)-(\d+)")

log = logging.getLogger("bleepstore.sqlite")


def new_token() -> str:
    """A token for a server whose first process is this one."""
    pid = os.getpid()
    return f"{secrets.token_hex(16)}-{pid}-{start_time(pid)}"


def server_token() -> str:
    """The token of this process's server; a new one if none was inherited."""
    return os.environ.get(TOKEN) or new_token()


def has_inherited_token(path: Path) -> bool:
    """Whether a process of the same server has already been admitted with this lock file."""
    token = os.environ.get(TOKEN)
    if not token:
        return False
    with contextlib.suppress(OSError), path.open("rb") as file:
        return _content(file).partition(" ")[0] == token
    return False


def check_user(path: Path) -> None:
    """Check that this process has the same user as the server that made ``path``. Raises MetadataFailed.

    The server could not read the files that this process makes.
    """
    if path.exists() and not is_own(path):
        raise MetadataFailed(f"{path.parent}: belongs to another user: run this as the server's user")


def is_own(path: Path) -> bool:
    """Whether this process would create a file with the same owner. exFAT gives all files one owner."""
    if is_owner(status := path.stat()):
        return True
    with contextlib.suppress(OSError), tempfile.NamedTemporaryFile(dir=path.parent, prefix=".") as file:
        return os.fstat(file.fileno()).st_uid == status.st_uid
    return False


def check_store(path: Path, token: str) -> None:
    """Check that a worker that is started later finds the store of its server. Raises MetadataFailed.

    Otherwise it would make a new, empty store, for example if another file system was mounted over the data.
    """
    if os.environ.get(RUNNING) == token:
        with contextlib.suppress(FileNotFoundError), path.open("r+b") as file:
            if _content(file).partition(" ")[0] == token:
                return
            if not lock(file):
                return  # another server has the directory: ``admit`` reports it
        raise MetadataFailed(f"{path.parent}: the store of this server is missing: is its volume mounted?")


async def admit(path: Path, token: str) -> contextlib.ExitStack:
    """Lock the data directory for this server, until the result is closed.

    Raises :class:`MetadataFailed` if another server uses it, or if workers of a dead server do not end in
    time.
    """
    return _with_claim(await _wait_for_share(path, token), path)


def take_store(path: Path) -> contextlib.ExitStack | None:
    """Lock the data directory for this process alone, or return ``None`` if a server has its lock."""
    file = take_role(path)
    return None if file is None else _with_claim(file, path)


def _with_claim(file: IO[bytes], path: Path) -> contextlib.ExitStack:
    with contextlib.ExitStack() as stack:
        stack.enter_context(file)
        try:
            stack.enter_context(claimed(path))
        except OSError as error:
            raise MetadataFailed(f"{error.filename or path}: {error.strerror}") from error
        return stack.pop_all()


async def _wait_for_share(path: Path, token: str) -> IO[bytes]:
    deadline = time.monotonic() + ORPHANS_TIMEOUT
    said = False
    while True:
        file = _share(path, token)
        if not is_at(file, path):  # a refused start has removed its store in the meantime
            file.close()
            continue
        owner, _, writer = _content(file).partition(" ")
        if owner == token:
            return file
        holders = _holders(file)
        file.close()
        first = _TOKEN.fullmatch(owner)
        if first is None or start_time(int(first[1])) == int(first[2]):
            pid = writer.strip() if first is None else first[1]
            raise MetadataFailed(f"{path.parent}: is already in use by another BleepStore server (pid {pid})")
        workers = f"workers of a BleepStore server that has died (pid {', '.join(holders) or 'unknown'})"
        if time.monotonic() > deadline:
            raise MetadataFailed(f"{path.parent}: is still in use by {workers}: stop them")
        if not said:
            log.warning("%s: is in use by %s: waiting for their requests to finish", path.parent, workers)
            said = True
        await asyncio.sleep(POLL_INTERVAL)


def _share(path: Path, token: str) -> IO[bytes]:
    """Lock the file, shared. If no other process had it locked, write this server's token into it."""
    file = _open(path)
    try:
        if lock(file):
            file.truncate(0)
            file.write(f"{token} {os.getpid()}\n".encode())
        # The change from exclusive to shared is not atomic: a server that locked it in between has written
        # its token.
        lock(file, shared=True, wait=True)
    except OSError as error:
        file.close()
        raise MetadataFailed(f"{path}: {error.strerror}") from error
    return file


def _content(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace")


def _holders(file: IO[bytes]) -> list[str]:
    """The pids of other processes that have a file locked, on systems with ``/proc/locks``."""
    node = str(os.fstat(file.fileno()).st_ino)
    pids = []
    with contextlib.suppress(OSError):
        for line in Path("/proc/locks").read_text().splitlines():
            fields = line.split()  # 1: FLOCK ADVISORY READ 1234 08:01:5678 0 EOF
            if fields[1] == "FLOCK" and fields[5].rpartition(":")[2] == node:
                pids.append(fields[4])
    return [pid for pid in dict.fromkeys(pids) if pid != str(os.getpid())]


def take_role(path: Path) -> IO[bytes] | None:
    """The file that is locked for the writer role, or ``None`` if another process has the role."""
    file = _open(path)
    if lock(file):
        return file
    file.close()
    return None


def has_writer(path: Path) -> bool:
    with contextlib.suppress(OSError), path.open("rb") as file:
        return is_locked(file)
    return False


def release(file: IO[bytes] | contextlib.ExitStack | None) -> None:
    """Release a lock. Idempotent."""
    if file is not None:
        with contextlib.suppress(OSError):
            file.close()


def _open(path: Path) -> IO[bytes]:
    try:
        return open_lock(path, create=True)
    except OSError as error:
        raise MetadataFailed(f"{path}: {error.strerror}") from error
