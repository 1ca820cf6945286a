"""The file ``notes.json`` of a backup. Backups of earlier releases lack it."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore_backend_local.staging import sync_file

NOTES = "notes.json"


class Notes(NamedTuple):
    """Facts about a backup that are not in its database."""

    needed_files: Mapping[str, str]
    """Paths of the files that are not in the backup, by the names of their settings."""
    damaged_blobs: Sequence[str]
    """The next backup and a restore check them again."""


def read_notes(folder: Path) -> Notes:
    """The notes of a backup; empty if they are missing or damaged."""
    with contextlib.suppress(OSError, ValueError, TypeError, KeyError, AttributeError):
        document = json.loads((folder / NOTES).read_bytes())
        files = {name: str(path) for name, path in document["needed_files"].items()}
        return Notes(files, [*map(str, document["damaged_blobs"])])
    return Notes({}, ())


def write_notes(folder: Path, notes: Notes) -> None:
    """Replace the notes of a backup. The caller syncs the folder. Raises OSError."""
    new = folder / f"{NOTES}.new"
    new.touch(mode=0o600)
    with new.open("w") as file:
        json.dump(notes._asdict(), file, indent=2)
        file.flush()
        sync_file(file.fileno())
    new.replace(folder / NOTES)
