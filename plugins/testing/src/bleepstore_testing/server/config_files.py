"""Prepares the request with which a test server applies the configuration file of an application."""

from __future__ import annotations

import json
import os
import re
from contextlib import suppress
from pathlib import Path

from bleepstore_testing.server._real_files import real_files


def write_arguments(path: str | None, destination: str) -> None:
    """Write the path, and the present values of the variables that the file names."""
    with real_files():
        variables = {} if path is None else _named_variables(path)
        text = json.dumps({"path": path, "variables": variables})
        Path(destination).write_text(text, encoding="utf-8")


def _named_variables(path: str) -> dict[str, str]:
    content = b""
    with suppress(OSError):  # the server reports it
        content = Path(path).read_bytes().replace(b"\0", b"")  # the file may be in UTF-16
    names = {name.decode() for name in re.findall(rb"\$\{(\w+)", content)}
    # These variables would override the file, and belong to other servers.
    others = ("BLEEPSTORE_", "MINIO_")
    return {name: os.environ[name] for name in names if name in os.environ and not name.startswith(others)}
