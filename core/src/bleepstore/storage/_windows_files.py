"""The calls of Windows behind :mod:`bleepstore.storage.disk_files`, which describes these functions."""

from __future__ import annotations

import ctypes
import errno
import os
import time
from ctypes import byref, c_size_t, c_uint32, c_uint64, c_void_p
from importlib import import_module
from pathlib import Path

from bleepstore.backoff import Backoff
from bleepstore.storage._windows_calls import Handle, check, failure, last_error, library
from bleepstore.storage._windows_permissions import private_attributes

_READ = 0x80000000
_WRITE = 0x40000000
_SHARE_ALL = 7
"""Others may read, write, rename and delete the open file, as on Unix."""
_NORMAL = 0x80
"""FILE_ATTRIBUTE_NORMAL: the file has no other attributes."""
_CREATE_NEW, _CREATE_ALWAYS, _OPEN_EXISTING, _OPEN_ALWAYS, _TRUNCATE_EXISTING = range(1, 6)
_NO_INHERIT = 0x80
_ON_DISK = 1
_FAIL_IMMEDIATELY = 1
_EXCLUSIVE = 2
_LOCK_VIOLATION = 33
_END_OF_FILE = 38
_ALREADY_EXISTS = 183
_LOCKED_BYTE = 1 << 62
"""Nobody else can read a locked byte, so it is beyond the content of each file."""
_MAX_PIECE = 1 << 30
REPLACE_TIMEOUT = 2.0
"""Seconds for which a virus scanner, or another reader, may keep a file from being replaced."""


class _Position(ctypes.Structure):
    """An OVERLAPPED."""

    _fields_ = (("status", c_size_t), ("count", c_size_t), ("offset", c_uint64), ("event", c_void_p))


def _handle(file: int) -> Handle:
    return Handle(import_module("msvcrt").get_osfhandle(file))


def open(path: str | os.PathLike[str], flags: int, mode: int = 0o777, /) -> int:
    """Open a file as ``os.open`` does on Unix."""
    # `os.open` would convert line ends, ignore the mode, and keep others from deleting the file.
    access = _READ | _WRITE if flags & os.O_RDWR else _WRITE if flags & os.O_WRONLY else _READ
    if flags & os.O_CREAT:
        action = _CREATE_NEW if flags & os.O_EXCL else _CREATE_ALWAYS if flags & os.O_TRUNC else _OPEN_ALWAYS
    else:
        action = _TRUNCATE_EXISTING if flags & os.O_TRUNC else _OPEN_EXISTING
    security = None if mode & 0o077 else byref(private_attributes())
    if "\0" in (name := os.fspath(path)):
        raise ValueError("embedded null character")
    handle = library("kernel32").CreateFileW(
        name, c_uint32(access), _SHARE_ALL, security, action, _NORMAL, None
    )
    if handle == -1:
        raise failure(path)
    try:
        if action == _CREATE_NEW and library("kernel32").GetFileType(Handle(handle)) != _ON_DISK:
            raise OSError(errno.EINVAL, "Windows reserves this name for a device", name)
        return int(import_module("msvcrt").open_osfhandle(handle, flags & os.O_APPEND | _NO_INHERIT))
    except OSError:
        library("kernel32").CloseHandle(Handle(handle))
        raise


def pread(file: int, length: int, at: int, /) -> bytes:
    buffer = ctypes.create_string_buffer(min(length, _MAX_PIECE))
    count = c_uint32()
    done = library("kernel32").ReadFile(
        _handle(file), buffer, len(buffer), byref(count), byref(_Position(offset=at))
    )
    check(done or last_error() == _END_OF_FILE)
    return ctypes.string_at(buffer, count.value)


def pwrite(file: int, data: bytes, at: int, /) -> int:
    piece = bytes(data[:_MAX_PIECE])
    count = c_uint32()
    write = library("kernel32").WriteFile
    check(write(_handle(file), piece, len(piece), byref(count), byref(_Position(offset=at))))
    return count.value


def replace(source: str | os.PathLike[str], target: str | os.PathLike[str], /) -> None:
    deadline = time.monotonic() + REPLACE_TIMEOUT
    backoff = Backoff(0.005, 0.2)
    while True:
        try:
            return os.replace(source, target)  # noqa: PTH105 - also takes strings
        except PermissionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(backoff.next_delay())


rename = replace
"""``os.rename`` would refuse an existing target."""


def lock(file: int, *, shared: bool, wait: bool) -> bool:
    """Release the descriptor's earlier lock first, as flock(2) does. Windows would keep both."""
    kernel = library("kernel32")
    handle = _handle(file)
    kernel.UnlockFileEx(handle, 0, 1, 0, byref(_Position(offset=_LOCKED_BYTE)))
    flags = (0 if shared else _EXCLUSIVE) | (0 if wait else _FAIL_IMMEDIATELY)
    done = kernel.LockFileEx(handle, flags, 0, 1, 0, byref(_Position(offset=_LOCKED_BYTE)))
    check(done or last_error() == _LOCK_VIOLATION)
    return bool(done)


def make_folder(folder: Path) -> None:
    """Create a private folder."""
    # `mkdir` ignores its mode before Python 3.11.10 and 3.12.4.
    done = library("kernel32").CreateDirectoryW(str(folder), byref(private_attributes(of_folder=True)))
    check(done or (last_error() == _ALREADY_EXISTS and folder.is_dir()), folder)
