"""Three system calls of Linux that Python lacks, or lacks in some builds.

Without the first, files are read in threads. Without the second, the disk starts to write when a body is
complete. Without the third, a file gets its space while it is written.
"""

from __future__ import annotations

import ctypes
import errno
import os
import sys
from collections.abc import Callable
from functools import cache
from typing import Any

_NOWAIT = 8
"""RWF_NOWAIT of linux/fs.h."""
_WRITE = 2
"""SYNC_FILE_RANGE_WRITE of linux/fs.h."""
_KEEP_SIZE = 1
"""FALLOC_FL_KEEP_SIZE of linux/falloc.h."""


class _Span(ctypes.Structure):
    """A struct iovec."""

    _fields_ = (("start", ctypes.c_void_p), ("length", ctypes.c_size_t))


def _find(name: str, *arguments: Any) -> Any:
    """Return a function of the C library, or ``None`` if it is missing or its offsets have 32 bits."""
    if sys.platform != "linux" or sys.maxsize < 2**32:
        return None
    function = getattr(ctypes.CDLL(None), name, None)
    if function is not None:
        function.argtypes = arguments
        function.restype = ctypes.c_ssize_t
    return function


_preadv2 = _find("preadv2", ctypes.c_int, ctypes.c_void_p, ctypes.c_int, ctypes.c_int64, ctypes.c_int)
_sync_file_range = _find("sync_file_range", ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint)


def _read_by_python(file: int, buffer: memoryview, at: int) -> int:
    try:
        return os.preadv(file, (buffer,), at, os.RWF_NOWAIT)
    except OSError:
        return 0


def read_by_library(file: int, buffer: memoryview, at: int) -> int:
    """Read as ``os.preadv`` does if Python was built for a C library with ``preadv2``."""
    span = _Span(ctypes.addressof(ctypes.c_char.from_buffer(buffer)), len(buffer)) if buffer else _Span()
    received: int = _preadv2(file, ctypes.byref(span), 1, at, _NOWAIT)
    return max(received, 0)


read_cached: Callable[[int, memoryview, int], int] | None = None
"""Read from the page cache at an offset, without waiting for the disk.

Returns the number of bytes, and 0 after an error. Python from conda-forge lacks ``os.RWF_NOWAIT``; macOS
lacks the system call."""
if hasattr(os, "RWF_NOWAIT"):
    read_cached = _read_by_python
elif _preadv2 is not None:
    read_cached = read_by_library


def begin_writing(file: int, start: int, length: int) -> None:
    """Start to write a span of a file to the disk, and do not wait.

    Only a later sync makes the bytes durable (sync_file_range(2)); it then has little left to write.
    """
    if _sync_file_range is not None:
        _sync_file_range(file, start, length, _WRITE)


@cache
def _fallocate() -> Any:
    if _sync_file_range is None:
        return None
    integer = ctypes.c_int
    offset = ctypes.c_int64
    signature = ctypes.CFUNCTYPE(integer, integer, integer, offset, offset, use_errno=True)
    return signature(("fallocate", ctypes.CDLL(None)))


def allocate(file: int, length: int) -> bool:
    """Take the space for a file, and keep its size. Returns whether the file system can do that.

    Raises OSError if the disk is full. ``os.posix_fallocate`` would write to each block if it cannot.
    """
    if (fallocate := _fallocate()) is None:
        return False
    failed = fallocate(file, _KEEP_SIZE, 0, length) != 0
    if failed and (number := ctypes.get_errno()) in (errno.ENOSPC, errno.EDQUOT):
        raise OSError(number, os.strerror(number))
    return not failed
