"""Keeps headers and user metadata in an extended attribute of the file, so that they follow a ``mv``.

Many file systems have no such attributes. Then the metadata of the store alone has the headers.

The attribute stays if another program edits the file, so it records the size and the mtime that it describes.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import sys
from collections.abc import Collection, Mapping
from operator import index
from types import ModuleType
from typing import Any, NamedTuple, TypeAlias

from bleepstore.storage import Target

from bleepstore_backend_files.single_files.states import is_copy_of

OBJECT = "user.bleepstore.object"
"""This attribute of a file is JSON with ``headers``, ``metadata``, ``size`` and ``mtime`` (nanoseconds)."""
HEADERS = re.compile(
    r"content-(type|disposition|encoding|language)|cache-control|expires|x-amz-website-redirect-location"
)
_NAME = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_HEADER_VALUE = re.compile(r"[\t\x20-\x7e\x80-\xff]*")
_METADATA_VALUE = re.compile(r"[^\0\r\n\ud800-\udfff]*")
MAX_SIZE = 16 * 1024
"""Bytes. Requests cannot have that much, so another program wrote a larger attribute."""

Texts: TypeAlias = Mapping[str, str]

_calls: ModuleType = os
"""The module with ``getxattr`` and its relatives. On a system without them, they raise AttributeError."""
if not hasattr(os, "setxattr") and sys.platform in ("darwin", "linux"):
    from bleepstore_backend_files.single_files import macos_attributes

    _calls = macos_attributes


class Description(NamedTuple):
    """The content of a valid attribute."""

    headers: Texts
    metadata: Texts
    written: tuple[int, int] | None
    """Size and mtime of the upload. An attribute of 0.5 has none."""

    def fits(self, size_and_date: tuple[int, int]) -> bool:
        """Whether a file with this size and mtime can have the bytes of the upload."""
        return self.written is None or is_copy_of(self.written, size_and_date)


def read(descriptor: int, name: str) -> bytes | None:
    """The value of an attribute, if there is one."""
    with contextlib.suppress(OSError, AttributeError):
        value: bytes = _calls.getxattr(descriptor, name)
        return value
    return None


def read_at(folder: int, file: str, name: str) -> bytes | None:
    """Read an attribute of a file in an open folder. Another program's lease on it causes no delay."""
    try:
        descriptor = os.open(file, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY, dir_fd=folder)
    except (BlockingIOError, PermissionError):
        with contextlib.suppress(OSError, AttributeError):
            return os.getxattr(f"/proc/self/fd/{folder}/{file}", name, follow_symlinks=False)
        return None
    try:
        return read(descriptor, name)
    finally:
        os.close(descriptor)


def write(descriptor: int, name: str, value: bytes | None) -> bool:
    """Set an attribute, or remove it. Returns whether the file system has done so."""
    with contextlib.suppress(OSError, AttributeError):
        if value is None:
            _calls.removexattr(descriptor, name)
        else:
            _calls.setxattr(descriptor, name, value)
        return True
    return False


def copy(source: int, target: int, *, without: Collection[str]) -> None:
    """Copy the attributes that the server can read and set."""
    with contextlib.suppress(OSError, AttributeError):
        for name in _calls.listxattr(source):
            if name not in without:
                write(target, name, read(source, name))


def describe(file: int, target: Target) -> None:
    """Store the headers and the metadata of an object with its file, which has its final size and date."""
    status = os.fstat(file)
    fields = {
        "headers": dict(target.headers),
        "metadata": dict(target.metadata),
        "size": status.st_size,
        "mtime": status.st_mtime_ns,
    }
    write(file, OBJECT, json.dumps(fields, ensure_ascii=False, separators=(",", ":")).encode())


def parse(value: bytes | None) -> Description | None:
    """Decode an attribute. Returns ``None`` if it is missing or invalid: any program can write one."""
    if value is None or len(value) > MAX_SIZE:
        return None
    with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError, RecursionError):
        fields = json.loads(value)
        headers = fields["headers"]
        metadata = fields["metadata"]
        written = (index(fields["size"]), index(fields["mtime"])) if "mtime" in fields else None
        if _fits(headers, HEADERS, _HEADER_VALUE) and _fits(metadata, _NAME, _METADATA_VALUE):
            return Description(headers, metadata, written)
    return None


def _fits(texts: Any, names: re.Pattern[str], values: re.Pattern[str]) -> bool:
    return all(names.fullmatch(name) and values.fullmatch(value) for name, value in texts.items())
