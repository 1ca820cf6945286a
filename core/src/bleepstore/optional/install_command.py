"""The command that installs a plugin, for error messages.

The plugin must come from the same place as BleepStore itself, which installers record:
https://packaging.python.org/en/latest/specifications/direct-url/
"""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import importlib_metadata

from bleepstore import __version__
from bleepstore.optional.parts import Part

INSTALLERS = {"uv-receipt.toml": "uv tool install", "pipx_metadata.json": "pipx install --force"}
"""Commands by the file that the installer leaves in its environments."""


def install_command(part: Part, quote: str = "") -> str:
    """The command that adds a part to this installation, between two ``quote``.

    BleepStore is not on PyPI. If its origin is unknown or was removed, as in the image, the command is in
    backticks, and is followed by the folder in which it works.
    """
    tool = next((command for file, command in INSTALLERS.items() if Path(sys.prefix, file).exists()), "")
    origin, core = _origin("bleepstore"), _origin("bleepstore-core")
    folder = f"plugins/{part.package.removeprefix('bleepstore-')}"
    pinned = f"{part.package}=={__version__}"  # another version would replace the core
    if ("vcs_info" in origin or "dir_info" in origin) and _exists(origin):
        command = f'{tool or "pip install"} "{part.requirement} @ {_address(origin, "requested_revision")}"'
    elif tool or not _exists(core) or "dir_info" in origin:
        # A tool installs one distribution, with extras.
        command = f'{tool} ".[{part.extra}]"'.replace("[]", "") if tool else f"pip install ./{folder}"
        return f"`{command}` in a clone of BleepStore {__version__}"
    # The distributions were installed one by one, by the Makefile of a checkout, or from wheels.
    elif "vcs_info" in core:
        command = f'pip install "{part.package} @ {_address(core, "commit_id")}#subdirectory={folder}"'
    elif "dir_info" in core:
        command = f'pip install "{part.package} @ {core["url"].removesuffix("/core")}/{folder}"'
    elif core:
        command = f"pip install --find-links {core['url'].rpartition('/')[0]} {pinned}"
    else:
        return f"`pip install --find-links . {pinned}` in the folder with the wheels of BleepStore"
    return f"{quote}{command}{quote}"


def _exists(origin: dict[str, Any]) -> bool:
    """``False`` for a local folder or wheel that was removed."""
    url = urlsplit(origin.get("url", ""))
    return url.scheme != "file" or os.access(unquote(url.path), os.F_OK)


def _address(origin: dict[str, Any], revision: str) -> str:
    """The URL of a folder or a repository. ``revision``: the field that names the commit, if it is set."""
    if vcs := origin.get("vcs_info"):
        return f"{vcs['vcs']}+{origin['url']}" + (f"@{vcs[revision]}" if vcs.get(revision) else "")
    return str(origin["url"])


def _origin(distribution: str) -> dict[str, Any]:
    """The recorded origin; empty for a distribution from a package index."""
    try:
        text = importlib_metadata.distribution(distribution).read_text("direct_url.json")
    except importlib_metadata.PackageNotFoundError:
        return {}
    return dict(json.loads(text)) if text else {}
