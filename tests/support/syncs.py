"""Lets a test observe the syncs of its own process, or make them fail, on Linux and on macOS.

Linux syncs with ``fdatasync`` and ``fsync``. macOS has no ``fdatasync``, syncs with ``fcntl(F_FULLFSYNC)``,
and has no ``/proc`` that names an open file. So a test must not replace one of these calls itself::

    synced = []
    watch_syncs(monkeypatch, tmp_path, synced.append)

    fail_syncs(monkeypatch, tmp_path, only=Path.is_dir)

SQLite syncs in C, so its syncs are not visible here.
"""

from __future__ import annotations

import errno
import fcntl
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest


def replace_syncs(monkeypatch: pytest.MonkeyPatch, replacement: Callable[[int], object]) -> None:
    """Call ``replacement`` with the descriptor instead of each sync."""
    control = fcntl.fcntl

    def control_or_sync(descriptor: int, command: int, *arguments: Any) -> Any:
        if command == getattr(fcntl, "F_FULLFSYNC", None):
            return replacement(descriptor)
        return control(descriptor, command, *arguments)

    monkeypatch.setattr(fcntl, "fcntl", control_or_sync)
    monkeypatch.setattr(os, "fsync", replacement)
    if hasattr(os, "fdatasync"):
        monkeypatch.setattr(os, "fdatasync", replacement)


def watch_syncs(monkeypatch: pytest.MonkeyPatch, folder: Path, observer: Callable[[Path], object]) -> None:
    """Call ``observer`` instead of each sync of ``folder`` or its contents, with the path at that moment.

    Other syncs do nothing. A later call replaces the observer.
    """

    def report(descriptor: int) -> None:
        path = path_of(descriptor, folder)
        if path is not None:
            observer(path)

    replace_syncs(monkeypatch, report)


def fail_syncs(
    monkeypatch: pytest.MonkeyPatch, folder: Path, only: Callable[[Path], bool] = Path.exists
) -> list[Path]:
    """Make the syncs in ``folder`` that ``only`` selects fail with EIO. The result collects their paths."""
    failed = []

    def fail(path: Path) -> None:
        if only(path):
            failed.append(path)
            raise OSError(errno.EIO, os.strerror(errno.EIO))

    watch_syncs(monkeypatch, folder, fail)
    return failed


def path_of(descriptor: int, folder: Path) -> Path | None:
    """A name of an open file or folder, or ``None`` if it is neither ``folder`` nor in it."""
    opened = os.fstat(descriptor)
    for parent, _, files in os.walk(folder):
        for name in (".", *files):
            with suppress(FileNotFoundError):  # another thread has deleted it
                if os.path.samestat(opened, os.lstat(f"{parent}/{name}")):
                    return Path(parent, name)
    return None
