"""Turns errors of the operating system into the faults of the storage contract."""

from __future__ import annotations

import contextlib
import errno
from collections.abc import Iterator, Mapping

from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    BlobMissing,
    KeyTooLong,
    OutOfSpace,
    ReadOnly,
    StorageFault,
    Unavailable,
    Unsupported,
)
from bleepstore.storage.threads import fault_of

FAULTS: Mapping[int | None, type[StorageFault]] = {
    **dict.fromkeys((errno.ENOENT, errno.ELOOP, errno.ESPIPE), BlobMissing),
    **dict.fromkeys((errno.EISDIR, errno.ENOTDIR, errno.ENOTEMPTY), Unsupported),
    errno.EROFS: ReadOnly,
    errno.ENAMETOOLONG: KeyTooLong,
    **dict.fromkeys((errno.EACCES, errno.EPERM), AccessRefused),
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT), OutOfSpace),
    **dict.fromkeys((errno.EINVAL, errno.EILSEQ, errno.EFBIG, errno.EXDEV, errno.EBUSY), Unsupported),
    **dict.fromkeys((errno.ESTALE, errno.ENOTCONN, errno.EHOSTDOWN, errno.ETIMEDOUT), Unavailable),
    **dict.fromkeys((errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.EAGAIN), Unavailable),
}


@contextlib.contextmanager
def faults(what: str) -> Iterator[None]:
    """Turn an OSError in a thread into a StorageFault. Clients may see its text, so it has no local path."""
    try:
        yield
    except OSError as error:
        raise fault_of(FAULTS.get(error.errno, BackendFailed), what, cause_of(error)) from error


@contextlib.contextmanager
def after_change(what: str) -> Iterator[None]:
    """Turn an OSError after a change into BackendFailed.

    Other faults would tell the core that nothing has changed.
    """
    try:
        yield
    except OSError as error:
        raise fault_of(BackendFailed, what, f"the change may not be durable: {cause_of(error)}") from error


def cause_of(error: OSError) -> str:
    """The text of an error without its path."""
    return error.strerror or type(error).__name__
