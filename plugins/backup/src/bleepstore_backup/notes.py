"""The file ``notes.json`` of a backup. Backups of release 0.3 and earlier ones lack it."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.storage.disk_files import write_file

NOTES = "notes.json"
MAX_DAMAGED = 100_000
"""Maximum number of names in the file. It must stay below ``backup_files.MAX_SMALL_FILE``."""


class Notes(NamedTuple):
    """Facts about a backup that are not in its database."""

    needed_files: Mapping[str, str]
    """Paths of the files that are not in the backup, by the names of their settings."""
    damaged_blobs: Sequence[str]
    """The next backup checks them again."""
    has_more_damage: bool = False
    """The list is incomplete, so it checks all blobs."""
    checked_at: int | None = None
    """When a run last read the files that were due, in milliseconds since 1970. Release 0.8 omits it."""
    is_of_cluster: bool = False
    """Whether a node of a cluster has made it. Release 0.8 omits it."""


def read_notes(folder: Path) -> Notes:
    """The notes of a backup; empty if they are missing or damaged."""
    with contextlib.suppress(OSError, ValueError, TypeError, KeyError, AttributeError, RecursionError):
        document = json.loads((folder / NOTES).read_bytes())
        files = {name: str(path) for name, path in document["needed_files"].items()}
        damaged_blobs = [*map(str, document["damaged_blobs"])]
        checked_at = document.get("checked_at")
        if not isinstance(checked_at, int):
            checked_at = None
        has_more_damage = bool(document.get("has_more_damage"))
        is_of_cluster = bool(document.get("is_of_cluster"))
        return Notes(files, damaged_blobs, has_more_damage, checked_at, is_of_cluster)
    return Notes({}, ())


def write_notes(folder: Path, notes: Notes) -> None:
    """Replace the notes of a backup. Raises OSError."""
    if len(notes.damaged_blobs) > MAX_DAMAGED:
        notes = notes._replace(damaged_blobs=notes.damaged_blobs[:MAX_DAMAGED], has_more_damage=True)
    write_file(folder / NOTES, json.dumps(notes._asdict(), indent=2).encode())
