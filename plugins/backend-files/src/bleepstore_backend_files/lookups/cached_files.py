"""Checks and reads small files without a thread, if Linux has them in its caches.

The hand-over to a thread costs more than all the rest of a small request. The calls here do not wait for a
drive: RESOLVE_CACHED of openat2(2) and RWF_NOWAIT of preadv2(2) make them fail instead. A network drive may
still wait in ``open`` or ``fstat``, so all file systems of the folder must be local. After any failure, the
caller repeats the work in a thread, which finds the cause.
"""

from __future__ import annotations

import ctypes
import mmap
import os
import re
import struct
import sys
import time
from pathlib import Path

from bleepstore.storage import Blob

from bleepstore_backend_files.names import path_of
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.single_files.states import is_state, token_of

MAX_LENGTH = 256 * 1024
"""The longest span that the event loop reads, in bytes."""
LOCAL = frozenset({b"ext2", b"ext3", b"ext4", b"xfs", b"btrfs", b"f2fs", b"zfs", b"tmpfs"})
MOUNTS = Path("/proc/self/mounts")
MOUNTS_INTERVAL = 1.0
"""Seconds after which the mounts are read again."""

_HAS_CALLS = sys.platform == "linux" and os.uname().machine in ("x86_64", "aarch64") and sys.maxsize > 2**32
"""The numbers below are those of these systems."""
_OPENAT2 = ctypes.c_long(437)
_AT_FDCWD = ctypes.c_long(-100)
_HOW_SIZE = ctypes.c_size_t(24)
_O_PATH = 0x200000
_RWF_NOWAIT = 8
_RESOLVE_NO_SYMLINKS = 0x04
_RESOLVE_CACHED = 0x20
_TO_LOOK, _TO_READ = (
    struct.pack("QQQ", flags | os.O_CLOEXEC, 0, _RESOLVE_NO_SYMLINKS | _RESOLVE_CACHED)
    for flags in (_O_PATH, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY)
)
"""Two values of ``struct open_how``."""
_libc = ctypes.CDLL(None)


class CachedFiles:
    """The files below one folder, for one event loop. If its own path has a link, no file is found."""

    def __init__(self, root: Root) -> None:
        """The path of ``root`` is absolute."""
        self._root = root
        self._path = str(root)
        self._buffer = mmap.mmap(-1, MAX_LENGTH, flags=mmap.MAP_PRIVATE)
        self._address = ctypes.addressof(ctypes.c_char.from_buffer(self._buffer))
        self._is_local = False
        self._valid_until = 0.0

    def is_current(self, blob: Blob) -> bool:
        """Whether the file of a blob is known to have its token."""
        file = self._open(blob, _TO_LOOK)
        if file < 0:
            return False
        try:
            return _has_token(file, blob)
        finally:
            os.close(file)

    def read(self, blob: Blob, start: int, length: int | None) -> bytes | None:
        """A span of a blob. ``None``: it is too long or not cached, or the file has changed."""
        remaining = blob.size - start
        size = max(remaining if length is None else min(length, remaining), 0)
        if size > MAX_LENGTH:
            return None
        file = self._open(blob, _TO_READ)
        if file < 0:
            return None
        try:
            # With an offset, the call takes nothing out of a pipe that has got the name of the file.
            span = struct.pack("PN", self._address, size)
            offset = ctypes.c_long(start)
            is_read = _libc.preadv2(file, span, 1, offset, _RWF_NOWAIT) == size
            return self._buffer[:size] if is_read and _has_token(file, blob) else None
        finally:
            os.close(file)

    def is_usable(self) -> bool:
        """Whether the system has the calls, and all file systems of the folder are local."""
        if (now := time.monotonic()) > self._valid_until:
            self._is_local = _HAS_CALLS and hasattr(_libc, "preadv2") and is_local(self._path)
            self._valid_until = now + MOUNTS_INTERVAL
        return self._is_local

    def _open(self, blob: Blob, how: bytes) -> int:
        """Open the file of a blob. Returns -1 after an error."""
        segments = path_of(blob.name)
        if not self.is_usable() or self._root.hides_any(segments, caseless=True):
            return -1
        if self._root.bucket is not None:
            segments = segments[1:]  # the served folder is the bucket
        path = os.fsencode("/".join((self._path, *segments)))
        return int(_libc.syscall(_OPENAT2, _AT_FDCWD, path, how, _HOW_SIZE))


def _has_token(file: int, blob: Blob) -> bool:
    try:
        return is_state(blob.token, token_of(os.fstat(file)))
    except OSError:
        return False


def is_local(root: str) -> bool:
    """Whether the mounts above and in a folder are all local. The root of a container need not be."""
    try:
        rows = [line.split(b" ") for line in MOUNTS.read_bytes().split(b"\n") if line]
    except OSError:
        return False
    folder = os.fsencode(os.path.normpath(root)).rstrip(b"/") + b"/"
    above = []
    inside = []
    for _, escaped, kind, *_ in rows:
        point = re.sub(rb"\\([0-7]{3})", lambda code: bytes([int(code[1], 8)]), escaped).rstrip(b"/") + b"/"
        if folder.startswith(point):
            above.append((point, kind))
        elif point.startswith(folder):
            inside.append((point, kind))
    above = [mount for mount in above if mount[0] != b"/"] or above
    return bool(above) and all(kind in LOCAL for _, kind in above + inside)
