"""Finds the plugin that reads a directory."""

from __future__ import annotations

import os
from argparse import Namespace
from pathlib import Path

from bleepstore.config.data_directory import store_paths
from bleepstore.config.minio_volumes import has_plain_files
from bleepstore.imports import ImportSource, Unreadable
from bleepstore.terminal import CommandFailed


def open_source(options: Namespace) -> ImportSource | None:
    """The source for the directory SOURCE, if a plugin knows its format. Raises Unreadable, CommandFailed."""
    root = Path(options.source)
    source = _open(options, root)
    if source is None:
        return None
    is_ambiguous = options.into is not None and len(set(options.bucket)) != 1
    if is_ambiguous and has_plain_files(root):
        return None  # like any directory, it can become one bucket
    for path in store_paths(options.settings):
        if _is_inside(path, root):
            text = "an import never writes to its source: choose a data directory outside it"
            raise CommandFailed(f"{path} would be inside {root}, and {text}")
    if is_ambiguous:
        raise CommandFailed(f"--into needs a single bucket of {root}: select it with --bucket")
    return source


def is_plugin_source(options: Namespace, root: Path) -> bool:
    try:
        return _open(options, root) is not None
    except Unreadable:
        return True


def _open(options: Namespace, root: Path) -> ImportSource | None:
    for specs in options.plugins.manager.hook.bleepstore_import_sources():
        for spec in specs:
            try:
                source: ImportSource | None = spec.open(root)
            except OSError as error:
                raise Unreadable(str(error)) from error
            if source is not None:
                return source
    return None


def _is_inside(path: Path, folder: Path) -> bool:
    """Whether a path is in a folder.

    Symbolic links are followed, and a folder that is mounted twice is recognized.
    """
    real = Path(os.path.realpath(path))
    for candidate in (real, *real.parents):
        exists = os.path.exists(candidate)  # noqa: PTH110 - Path.exists raises PermissionError
        if exists and candidate.samefile(folder):
            return True
    return False
