"""Records the blobs that a process is writing. If it dies, its unfinished blobs are found without a scan.

Each process has a *journal*, the file ``journal/NAME``, and locks it. A process counts as *living* while its
journal is locked, and otherwise as *dead*. This module removes only journals, never blobs.
"""

# A journal has *slots* of 33 bytes. Each contains the name of a blob, or spaces if it is free, and ends with
# a line break. A name is written before the file of the blob exists. It is erased after the metadata was
# committed or the blob was removed. The journal is not synced: after a power failure, names may be missing,
# and the scrub finds their blobs.
#
# A process removes its own journal when it closes it, unless names remain. The journal of a dead process is
# removed by `dead` if it has no names, and by `forget` once the caller has dealt with all of them.

from __future__ import annotations

import contextlib
import errno
import logging
import os
import threading
from collections.abc import Collection
from pathlib import Path

from bleepstore.sqlite.system_files import content_of
from bleepstore.storage.disk_files import file_calls, is_locked, open_locked

_NAME_LENGTH = 32
WIDTH = _NAME_LENGTH + 1
"""Bytes of a slot."""
_FREE = b" " * _NAME_LENGTH + b"\n"
_IN_JOURNAL = b"0123456789abcdef \n\0"
"""The bytes that can occur in a journal."""

log = logging.getLogger("bleepstore.local")


class Journal:
    """The journal of this process. Its methods are thread-safe."""

    def __init__(self, folder: Path, name: str, *, writable: bool = True) -> None:
        """Create and lock the journal. Unless ``writable``, it has no file and :meth:`enter` fails."""
        self._folder = folder
        self._path = folder / name
        self._file = -1
        """The descriptor, which holds the lock. It is -1 if the journal is closed or not writable."""
        if writable:
            folder.mkdir(mode=0o700, exist_ok=True)
            with open_locked(self._path) as file:
                self._file = os.dup(file.fileno())

        self._lock = threading.Lock()
        self._slots: dict[str, list[int]] = {}
        """The slots of each name. It can have two, if a write begins before the entry of the last one is
        erased."""
        self._free: list[int] = []
        """The erased slots, which are used again."""
        self._end = 0
        """The first slot that was never used."""

    def enter(self, blob: str) -> None:
        """Add a name, before the file of the blob is created. Raises OSError."""
        with self._lock:
            if self._file < 0:
                raise OSError(errno.EROFS, os.strerror(errno.EROFS), str(self._path))

            slot = self._free[-1] if self._free else self._end
            written = file_calls.pwrite(self._file, blob.encode() + b"\n", slot * WIDTH)
            if written != WIDTH:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(self._path))

            # Take the slot only now, so that it stays available if the write fails.
            if self._free:
                self._free.pop()
            else:
                self._end += 1
            self._slots.setdefault(blob, []).append(slot)

    def leave(self, blob: str) -> None:
        """Erase a name. Never raises, because a name that remains does no harm."""
        with self._lock:
            slots = self._slots.get(blob)
            if slots is None:
                return

            slot = slots[0]  # the oldest entry
            try:
                file_calls.pwrite(self._file, _FREE, slot * WIDTH)
            except OSError as error:
                log.warning("blob %s remains in %s: %s", blob, self._path, error.strerror)
                return

            del slots[0]
            if not slots:
                del self._slots[blob]
            self._free.append(slot)

    def dead(self) -> list[str]:
        """Names in the journals of dead processes. Their empty journals are removed."""
        return self._sweep_dead(())

    def all(self) -> set[str]:
        """Names in the journals of all processes, living or dead."""
        names: set[str] = set()
        for path in _journals(self._folder):
            with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
                names.update(_names(file.read()))
        return names

    def living(self) -> set[str]:
        """Names in the journals of living processes, including this one."""
        names: set[str] = set()
        for path in _journals(self._folder):
            with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
                if path == self._path or is_locked(file):
                    names.update(_names(file.read()))
        return names

    def last_change(self) -> int:
        """The last time that a process began or ended a write, in nanoseconds since 1970. Raises OSError."""
        times = [0]
        for path in _journals(self._folder):
            with contextlib.suppress(FileNotFoundError):
                times.append(path.stat().st_mtime_ns)
        return max(times)

    def forget(self, names: Collection[str]) -> None:
        """Remove journals of dead processes that contain no other names than ``names``."""
        self._sweep_dead(frozenset(names))

    def _sweep_dead(self, resolved: Collection[str]) -> list[str]:
        """Return the unresolved names of dead processes, and remove their journals that have none."""
        all_unresolved: list[str] = []
        for path in _journals(self._folder):
            if path == self._path:
                continue  # on a file system without locks, this process would look dead
            with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
                if is_locked(file):
                    continue

                content = file.read()
                names = _names(content)
                unresolved = [name for name in names if name not in resolved]
                if unresolved:
                    all_unresolved += unresolved
                    continue

                # Any other file may be the user's, if the data directory was chosen by mistake.
                is_journal = bool(names) or not content.strip(_IN_JOURNAL)
                if is_journal:
                    with contextlib.suppress(PermissionError):  # on Windows, another program can keep it
                        path.unlink(missing_ok=True)
        return all_unresolved

    def close(self) -> None:
        """Close the journal. If it still contains names, the file stays for the next process. Idempotent."""
        with self._lock:
            file = self._file
            self._file = -1
            if file < 0:
                return
            if not self._slots:
                self._path.unlink(missing_ok=True)
            os.close(file)


def living_processes(folder: Path) -> int:
    """Number of living processes that have a journal in ``folder``. Raises OSError."""
    count = 0
    for path in _journals(folder):
        with contextlib.suppress(FileNotFoundError), open(path, "rb", opener=file_calls.open) as file:
            if is_locked(file):
                count += 1
    return count


def _journals(folder: Path) -> list[Path]:
    # Names that begin with a dot are locks, or removed files that NFS and FUSE keep while they are open.
    # NAS devices begin the names of their own folders with `@`.
    return sorted(path for path in content_of(folder) if not path.name.startswith((".", "@")))


def _names(content: bytes) -> list[str]:
    lines = (content[at : at + _NAME_LENGTH] for at in range(0, len(content), WIDTH))
    return [line.decode() for line in lines if is_name(line)]


def is_name(line: bytes) -> bool:
    """Whether this is a valid name of a blob: 32 lower-case hex digits."""
    # `translate` deletes the hex digits, so nothing may remain.
    return len(line) == _NAME_LENGTH and not line.translate(None, b"0123456789abcdef")
