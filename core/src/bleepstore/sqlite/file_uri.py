"""The URI of a database file, for ``sqlite3.connect`` (https://sqlite.org/uri.html)."""

from __future__ import annotations

import os
from pathlib import Path
from urllib.parse import quote


def file_uri(path: Path) -> str:
    """Like ``Path.as_uri``, which since Python 3.14 imports an HTTP client of several MB."""
    absolute = path.absolute()
    return f"file://{quote(os.fsencode(absolute))}" if os.name == "posix" else absolute.as_uri()
