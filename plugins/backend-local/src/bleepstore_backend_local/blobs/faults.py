"""Converts errors of the operating system to StorageFaults."""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager

from bleepstore.storage import BackendFailed, OutOfSpace, StorageFault, Unavailable

_FULL = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})
TOO_MANY_FILES = frozenset({errno.EMFILE, errno.ENFILE})
"""These errors are temporary."""
_IN_USE = (32, 33)
"""The errors of Windows for a file that another program, such as a virus scanner, has opened or locked."""
TWO_MOUNTS = (
    "is on a different mount from the tmp folder next to it, so large uploads cannot be stored: mount the "
    "disk at the folder that contains both, and move the files there; mergerfs needs ignorepponrename=true"
)


@contextmanager
def faults(blob: str, *, absent: type[StorageFault] = BackendFailed) -> Iterator[None]:
    """Turn an OSError of a file operation for ``blob`` into a StorageFault.

    ``absent`` is the fault for a missing file. It is BlobMissing for reads. For writes it is BackendFailed,
    because then a folder is missing.
    """
    try:
        yield
    except OSError as error:
        if error.errno == errno.ENOENT and absent is not BackendFailed:
            raise absent(blob) from error
        is_busy = error.errno in TOO_MANY_FILES or getattr(error, "winerror", 0) in _IN_USE
        kind: type[StorageFault]
        if error.errno in _FULL:
            kind = OutOfSpace
        elif is_busy:
            kind = Unavailable
        else:
            kind = BackendFailed

        cause = error.strerror or str(error)
        if error.errno == errno.EXDEV:
            cause = f"its folder {TWO_MOUNTS}"
        fault = kind(f"{blob}: {cause}")
        fault.add_note(cause)
        raise fault from error
