"""Remembers which folders the server has created for keys. A delete removes only these.

Such a folder has an extended attribute. If its file system has none, the data directory gets a *note*: the
file ``made-folders/DIGEST`` with the folder's identity and path. Notes are not synced and their errors are
ignored, because a lost note only leaves an empty folder. All functions block.
"""

from __future__ import annotations

import contextlib
import ctypes
import hashlib
import os
import struct
from pathlib import Path

from bleepstore_backend_files.names import DRAFTS, Segments
from bleepstore_backend_files.root import Root
from bleepstore_backend_files.single_files import attributes

ATTRIBUTE = "user.bleepstore.made"
NOTES = "made-folders"
AT_EMPTY_PATH = 0x1000
MAX_HANDLE_SZ = 128
STATX_BTIME = 0x800
_STATX = struct.Struct("=I76xqI164x")
"""The fields ``stx_mask`` and ``stx_btime`` of the result of statx(2)."""
_library = ctypes.CDLL(None)
_statx = getattr(_library, "statx", None)
_name_to_handle_at = getattr(_library, "name_to_handle_at", None)


def remember(root: Root, path: Segments, folder: int) -> None:
    """Record that the server has just created this open folder."""
    if attributes.write(folder, ATTRIBUTE, b"1"):
        return
    if note := _note(root, path):
        with contextlib.suppress(OSError):
            note.parent.mkdir(mode=0o700, exist_ok=True)
            note.write_bytes(_content(path, folder))


def is_made(root: Root, path: Segments, folder: int) -> bool:
    """Whether the server has created this open folder."""
    if attributes.read(folder, ATTRIBUTE) is not None:
        return True
    if note := _note(root, path):
        with contextlib.suppress(OSError):
            return note.read_bytes() == _content(path, folder)
    return False


def forget(root: Root, path: Segments) -> None:
    """Delete the note of a folder that was removed."""
    if note := _note(root, path):
        with contextlib.suppress(OSError):
            note.unlink()


def forget_missing(root: Root) -> None:
    """Delete the notes of all folders that no longer exist, as after an ``rm -r``."""
    if root.data_directory is None:
        return
    with contextlib.suppress(OSError):
        for note in (root.data_directory / NOTES).iterdir():
            with contextlib.suppress(OSError):
                path = os.fsdecode(note.read_bytes()).partition("\n")[2]
                if not (root / path).is_dir():
                    note.unlink()


def _note(root: Root, path: Segments) -> Path | None:
    """The file for the note of a folder. Buckets and the folders of uploads need none."""
    if root.data_directory is None or len(path) == 1 or DRAFTS in path:
        return None
    digest = hashlib.sha256(os.fsencode("/".join(path))).hexdigest()
    return root.data_directory.joinpath(NOTES, digest)


def _content(path: Segments, folder: int) -> bytes:
    # After `rm -r` and `mkdir`, the user's folder can have the same path and inode. But it has a different
    # time of creation. NFS may not show that time, and has a different handle instead.
    identity = f"{os.fstat(folder).st_ino} {_creation_time(folder)} {_handle(folder).hex()}"
    return os.fsencode(identity + "\n" + "/".join(path))


def _creation_time(folder: int) -> float:
    """Seconds since 1970, or 0 if the file system does not tell."""
    if _statx is None:
        return getattr(os.fstat(folder), "st_birthtime", 0)
    result = ctypes.create_string_buffer(_STATX.size)
    if _statx(folder, b"", AT_EMPTY_PATH, STATX_BTIME, result) != 0:
        return 0
    mask, seconds, nanoseconds = _STATX.unpack(result.raw)
    return float(seconds + nanoseconds / 1e9) if mask & STATX_BTIME else 0


def _handle(folder: int) -> bytes:
    """The ``struct file_handle`` of name_to_handle_at(2). It is empty if the system has none."""
    if _name_to_handle_at is None:
        return b""
    header = struct.pack("Ii", MAX_HANDLE_SZ, 0)
    handle = ctypes.create_string_buffer(header, len(header) + MAX_HANDLE_SZ)
    mount = ctypes.c_int()
    if _name_to_handle_at(folder, b"", handle, ctypes.byref(mount), AT_EMPTY_PATH) != 0:
        return b""
    return handle.raw.rstrip(b"\0")
