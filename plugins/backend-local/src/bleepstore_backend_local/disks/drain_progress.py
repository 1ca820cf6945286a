"""The file ``drain-ID.json`` in ``root_dir``, from which all processes learn the progress of a drain.

It is only a report: it is not synced, and a drain continues if it is lost or cannot be written.
"""

from __future__ import annotations

import contextlib
import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

from bleepstore.storage.disk_files import write_file

MAX_PATHS = 10
"""Maximum number of files that a report names."""


@dataclass(slots=True, kw_only=True)
class DrainProgress:
    moved_files: int = 0
    moved_bytes: int = 0
    left_bytes: int | None = None
    """``None`` until the files are counted."""
    steps: int = 0
    """Increases with each piece of work."""
    waiting: str = ""
    """Why the drain cannot continue now."""
    remedy: str = ""
    """What the operator must do about it. Empty if the wait ends automatically."""
    is_stuck: bool = False
    """Whether all remaining files have failed."""
    failed_files: int = 0
    failures: list[str] = field(default_factory=list)
    """Path and error of the first of them."""
    other_files: int = 0
    """Number of files that stay on the drained disk because no object uses them."""
    other_paths: list[str] = field(default_factory=list)

    @property
    def share(self) -> float | None:
        """The completed part, from 0 to 1."""
        if self.left_bytes is None:
            return None
        return self.moved_bytes / max(self.moved_bytes + self.left_bytes, 1)


def _path(root: Path | str, disk_id: str) -> Path:
    return Path(root, f"drain-{disk_id}.json")


def read_progress(root: Path | str, disk_id: str) -> DrainProgress:
    try:
        return DrainProgress(**json.loads(_path(root, disk_id).read_bytes()))
    except (OSError, ValueError, TypeError):
        return DrainProgress()


def write_progress(root: Path | str, disk_id: str, progress: DrainProgress) -> None:
    """Save the progress of a drain. Only the process with the lock of the mover calls it."""
    with contextlib.suppress(OSError):
        write_file(_path(root, disk_id), f"{json.dumps(asdict(progress))}\n".encode(), durable=False)


def clear_progress(root: Path | str, disk_id: str) -> None:
    with contextlib.suppress(OSError):
        _path(root, disk_id).unlink()
