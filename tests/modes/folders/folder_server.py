"""A server whose storage backend is a folder, and that folder as another program sees it."""

from __future__ import annotations

import secrets
from pathlib import Path
from typing import Any

from tests.support.server import ServerProcess


def folder_server(directory: Path, *, read_only: bool = False, **options: Any) -> ServerProcess:
    """A server for the folder ``directory/share``, not started yet. ``options``: those of ServerProcess."""
    share = directory / "share"
    share.mkdir(parents=True, exist_ok=True)
    settings = dict(options.pop("settings", {}))
    files = {"backend": "files", "files": {"path": str(share), "read_only": read_only}}
    settings["storage"] = {**files, **settings.get("storage", {})}
    return ServerProcess(directory, settings=settings, **options)


def share_of(server: ServerProcess) -> Path:
    """The served folder."""
    return Path(server.settings["storage"]["files"]["path"])


def new_folder(server: ServerProcess) -> Path:
    """Create a folder at the top, as another program does. Its name is that of a new bucket."""
    folder = share_of(server) / f"bucket-{secrets.token_hex(4)}"
    folder.mkdir()
    return folder


def write(path: Path, content: bytes = b"content") -> Path:
    """Write a file in place, and create its folders."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return path
