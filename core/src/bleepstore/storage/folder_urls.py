"""The folder that a ``file://`` URL names. RFC 8089 allows the host ``localhost`` and percent-encoding."""

from __future__ import annotations

import contextlib
import re
from pathlib import Path
from urllib.parse import unquote


def folder_in(url: str) -> Path:
    """Return the folder that a URL of any scheme names. Raises ValueError."""
    scheme, _, rest = url.partition("://")
    host, slash, path = rest.partition("/")
    if host not in ("", "localhost") or not path.strip("/"):
        raise ValueError(f"expected three slashes and an absolute path, such as {scheme}:///mnt/backups")
    if re.search(r"[?#]|%(?![0-9A-Fa-f]{2})", path):
        raise ValueError("in the path of a URL, write % as %25, ? as %3F and # as %23")
    if not (decoded := unquote(path, errors="surrogateescape")).isprintable():
        raise ValueError("the path of the URL must be printable UTF-8 text")
    if (on_drive := Path(decoded.lstrip("/") + slash)).is_absolute():  # on Windows
        return on_drive
    if not (folder := Path(slash + decoded.lstrip("/"))).is_absolute():
        raise ValueError(f"expected a drive letter, such as {scheme}:///D:/backups")
    return folder


def folder_of(url: str) -> Path | None:
    """Return the folder of a ``file://`` URL, or ``None`` if the text is not a valid one."""
    with contextlib.suppress(ValueError):
        return folder_in(url) if url.startswith("file://") else None
    return None
