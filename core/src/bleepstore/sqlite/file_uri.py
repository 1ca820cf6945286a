"""The URI of a database file, for ``sqlite3.connect`` (https://sqlite.org/uri.html)."""

from __future__ import annotations

import os
from pathlib import Path
from urllib.parse import quote


def file_uri(path: Path) -> str:
    """The ``file:`` URI of a path."""
    # `Path.as_uri` imports an HTTP client of several MB since Python 3.14.
    absolute = path.absolute()
    name = quote(os.fsencode(absolute.as_posix()), safe="/:" if absolute.drive else "/")
    # The server of a UNC path stays in the path, because SQLite refuses a host.
    return f"file://{name}" if name.startswith("/") else f"file:///{name}"
