"""Where the key of the backups at a URL may lie."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from bleepstore.storage.folder_urls import folder_of


def why_misplaced(key: Path, store_folders: Iterable[Path], url: str) -> str:
    """The cause and the remedy, if the key is in a folder of the store or in the target. Otherwise empty."""
    for folder in store_folders:
        if _is_inside(key, folder):
            return f"{key} is in the data directory {folder}, and would be lost with it: move it elsewhere"
    if (target := folder_of(url)) is not None and _is_inside(key, target):
        return f"{key} is in the target {url}, whose readers could then decrypt it: move it elsewhere"
    return ""


def _is_inside(file: Path, folder: Path) -> bool:
    return Path(os.path.realpath(file)).is_relative_to(os.path.realpath(folder))
