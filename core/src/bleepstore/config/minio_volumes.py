"""Recognises the data directory of MinIO, which is neither a store nor a directory of objects.

It has a folder ``.minio.sys``. Each object is a folder with a file ``xl.meta``, which the core cannot read.
Older volumes have the format ``fs``: their objects are plain files.
"""

from __future__ import annotations

import json
import os
import shlex
from contextlib import suppress
from itertools import islice
from pathlib import Path

from bleepstore.interprocess import system

SYSTEM_FOLDERS = (".minio.sys", ".rustfs.sys")
"""RustFS has the same layout."""
OBJECT_FILE = "xl.meta"
MAX_FOLDERS = 200
"""Maximum folders to search for an object if the system folder is missing."""


def first_bytes(path: Path, count: int) -> bytes:
    """Read the start of a regular file. Anything else gives no bytes, because a FIFO would block."""
    if not os.path.isfile(path):  # noqa: PTH113 - Path.is_file raises PermissionError
        return b""
    with suppress(OSError), path.open("rb") as file:
        return file.read(count)
    return b""


def has_plain_files(folder: Path) -> bool:
    """Whether a folder is a volume with the format ``fs``."""
    with suppress(ValueError, AttributeError, RecursionError):
        return bool(json.loads(first_bytes(folder / ".minio.sys/format.json", 65536)).get("format") == "fs")
    return False


def is_object_folder(folder: Path) -> bool:
    """Whether a folder is one object of MinIO."""
    return first_bytes(folder / OBJECT_FILE, 4) == b"XL2 "


def is_volume(folder: Path) -> bool:
    """Whether a folder is a volume, a part of one, or a copy without the system folder."""
    for path, folders, _ in islice(os.walk(folder), MAX_FOLDERS):
        if any(name in folders for name in SYSTEM_FOLDERS):
            if path == str(folder):
                return True
            folders.clear()  # a volume among other folders
        elif is_object_folder(Path(path)):
            return True
    return False


def how_to_import(volume: Path, store: Path | str = "NEW", *, directly: bool = True) -> str:
    """The command that copies the objects of a volume to the data directory ``store``.

    ``directly``: false if it is known that no plugin reads the volume.
    """
    command = f"bleepstore import {shlex.quote(str(store))}"
    from_files = f"run `{command} {shlex.quote(str(volume))}`"
    can_read = not system.not_on_windows("import from a folder")
    if can_read and has_plain_files(volume):
        return from_files
    from_server = f"start MinIO on it, and run `{command} s3:// --endpoint http://MINIO:9000 --settings`"
    if can_read and directly and os.path.isdir(volume / ".minio.sys"):  # noqa: PTH112 - Path.is_dir raises PermissionError
        return f"stop MinIO and {from_files}; or {from_server}"
    return from_server
