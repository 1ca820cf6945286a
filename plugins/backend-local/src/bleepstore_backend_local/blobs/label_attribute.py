"""Keeps the label of a blob in an extended attribute of its file.

The value is the label, followed by the CRC-32 of the blob's name and the label (u32, little-endian). The
attribute is synced, linked and deleted together with its file, and it is not a part of the file's content.

Authority: xattr(7) of Linux; setxattr(2) and getxattr(2) of macOS, for which Python has no functions.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import sys
import zlib
from pathlib import Path

from bleepstore.storage import MAX_LABEL

ATTRIBUTE = "user.bleep"
"""It is short, because name and value share about 70 bytes in an inode of ext4."""
_SUM = 4


def write_label(file: int, blob: str, label: bytes) -> None:
    """Label the open file of a blob. Raises OSError."""
    _set(file, label + _checksum(blob, label))


def read_label(path: Path | str, blob: str) -> bytes | None:
    """The label of a blob's file; ``None`` if the file or its label is missing or damaged."""
    try:
        value = _get(path)
    except OSError:
        return None
    label = value[:-_SUM]
    return label if label and value[-_SUM:] == _checksum(blob, label) else None


def copy_label(source: Path, target: int) -> None:
    """Give the open file ``target`` the label of ``source``, if it has one and the file system allows it."""
    with contextlib.suppress(OSError):
        _set(target, _get(source))


def _checksum(blob: str, label: bytes) -> bytes:
    return zlib.crc32(blob.encode() + label).to_bytes(_SUM, "little")


if hasattr(os, "setxattr"):

    def _set(file: int, value: bytes) -> None:
        os.setxattr(file, ATTRIBUTE, value)

    def _get(path: Path | str) -> bytes:
        return os.getxattr(path, ATTRIBUTE)

elif sys.platform in ("darwin", "linux"):
    # A build of Python for Linux can also lack the functions. Linux ignores the further arguments of macOS.
    _library = ctypes.CDLL(None, use_errno=True)
    _library.getxattr.restype = ctypes.c_ssize_t

    def _checked(result: int) -> int:
        if result < 0:
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        return result

    def _set(file: int, value: bytes) -> None:
        _checked(_library.fsetxattr(file, ATTRIBUTE.encode(), value, ctypes.c_size_t(len(value)), 0, 0))

    def _get(path: Path | str) -> bytes:
        buffer = ctypes.create_string_buffer(MAX_LABEL + _SUM)
        size = _library.getxattr(
            os.fsencode(path), ATTRIBUTE.encode(), buffer, ctypes.c_size_t(len(buffer)), 0, 0
        )
        return buffer.raw[: _checked(size)]

else:

    def _set(file: int, value: bytes) -> None:
        raise OSError("extended attributes are used only on Linux and macOS")

    def _get(path: Path | str) -> bytes:
        raise OSError("extended attributes are used only on Linux and macOS")
