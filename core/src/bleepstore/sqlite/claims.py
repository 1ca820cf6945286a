"""Keeps a second process out of a folder whose locks exclude nobody, as on some shared folders of a VM.

A process that finds such a lock creates a claim next to it, ``.LOCK-claim-RANDOM``, and then looks for other
claims. Two processes that start together may both be refused, but are never both admitted. Processes whose
locks work look for claims too, because a host and its container can differ in that.

A claim names its process, and has a number that the process increases each second. The claim of a dead
process is removed: at once if the process table shows that, otherwise when the number has stopped changing.
"""

from __future__ import annotations

import contextlib
import errno
import logging
import os
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from bleepstore.interprocess.system import start_time
from bleepstore.storage.disk_files import file_calls, is_present, locks_exclude, write_all

HEARTBEAT = 1.0
"""Seconds between two changes of a claim."""
SILENCE = 10.0
"""Seconds without a change after which the process of a claim counts as dead."""
REMEDY = "move the data to a file system with working locks, such as a local disk or a Docker volume"

log = logging.getLogger("bleepstore.sqlite")
_of_command: set[Path] = set()
"""The locks that the running command has claimed. It may open the store, which claims them again."""


@contextlib.contextmanager
def claimed(lock: Path) -> Iterator[None]:
    """Claim the folder for the block if its locks do not work. The caller has locked ``lock``.

    Raises OSError if another process has a claim. It can wait up to :data:`SILENCE` to find that out.
    """
    if locks_exclude(lock) or lock.resolve() in _of_command:
        check_unclaimed(lock)
        yield
        return
    own = lock.with_name(f".{lock.name}-claim-{os.urandom(8).hex()}")
    ended = threading.Event()
    try:
        _write(own, 0)
        beating = threading.Thread(target=_beat, args=(lock, own, ended), name="claim", daemon=True)
        beating.start()
        try:
            check_unclaimed(lock, own)
            yield
        finally:
            ended.set()
            beating.join()
    finally:
        with contextlib.suppress(OSError):
            own.unlink()


@contextlib.contextmanager
def claimed_by_command(lock: Path) -> Iterator[None]:
    """Claim the folder if its locks do not work, for a command that takes no lock. Raises OSError.

    If locks work, such a command can run next to a server.
    """
    check_unclaimed(lock)
    needs_claim = lock.exists() and not has_working_locks(lock.parent)
    with claimed(lock) if needs_claim else contextlib.nullcontext():
        own = {lock.resolve()} - _of_command if needs_claim else set()
        _of_command.update(own)
        try:
            yield
        finally:
            _of_command.difference_update(own)


def claims_of(lock: Path) -> list[Path]:
    """The claims next to a lock file, of living and dead processes."""
    try:
        return sorted(path for path in lock.parent.iterdir() if path.name.startswith(f".{lock.name}-claim-"))
    except (FileNotFoundError, NotADirectoryError):
        return []


def check_unclaimed(lock: Path, own: Path | None = None, *, allow_this_process: bool = False) -> None:
    """Remove the claims of dead processes. Raises OSError if a living one has a claim."""
    claims = claims_of(lock)
    allow_this_process = allow_this_process or (bool(claims) and lock.resolve() in _of_command)
    for claim in claims:
        pid = None if claim == own else _living_owner(claim)
        if pid is not None and not (allow_this_process and _read(claim)[:3] == _this_process()):
            raise OSError(
                errno.EBUSY,
                f"is already in use by another BleepStore process (pid {pid}). Locks do not work here, so "
                f"only one process can use the store: stop that process, or {REMEDY}",
                str(lock.parent),
            )


def _living_owner(claim: Path) -> str | None:
    """The pid in a claim. If that process is dead, the claim is removed."""
    first = latest = _read(claim)
    if len(first) == 4 and first[0] == _process_table() and first[1].isdecimal():
        if str(start_time(int(first[1]))) == first[2]:
            return first[1]
    else:
        deadline = time.monotonic() + SILENCE
        while latest == first and time.monotonic() < deadline and os.path.lexists(claim):
            time.sleep(HEARTBEAT / 10)
            latest = _read(claim)
        if latest != first and len(latest) == 4:
            return latest[1]
    with contextlib.suppress(OSError):  # a snapshot is read-only
        claim.unlink()
    return None


def _beat(lock: Path, own: Path, ended: threading.Event) -> None:
    number = 0
    while not ended.wait(HEARTBEAT):
        number += 1
        with contextlib.suppress(OSError):  # the disk may come back
            if not is_present(own) and claims_of(lock):
                log.critical("%s: another process took over the store while this one was paused", lock.parent)
                os._exit(1)  # an orderly stop would write to the store
            _write(own, number)


def _write(claim: Path, number: int) -> None:
    """Overwrites in place, which needs no space. Network drives send the change when the file is closed."""
    file = file_calls.open(claim, os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        write_all(file, " ".join((*_this_process(), f"{number}\n")).encode())
    finally:
        os.close(file)


def _read(claim: Path) -> list[str]:
    try:
        with claim.open("rb") as file:
            return file.read(1024).decode(errors="replace").split()
    except FileNotFoundError:
        return []


def _this_process() -> list[str]:
    return [_process_table(), str(os.getpid()), str(start_time(os.getpid()))]


def _process_table() -> str:
    """A name that is equal for all processes that see each other's pids."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
        return f"{boot}/{Path('/proc/self/ns/pid').stat().st_ino}"
    except OSError:
        return f"unknown/{os.getpid()}"  # without /proc, a later process with the same pid looks the same


def has_working_locks(folder: Path) -> bool:
    """Test a folder, or the nearest existing one above it, with a file that is removed again.

    If no file can be created, the result is ``True``, and :func:`claimed` decides.
    """
    existing = next(filter(os.path.isdir, (folder, *folder.absolute().parents)), folder)
    probe = existing / f".bleepstore-lock-test-{os.urandom(4).hex()}"
    try:
        probe.touch(mode=0o600)
        try:
            return locks_exclude(probe)
        finally:
            probe.unlink()
    except OSError:
        return True
