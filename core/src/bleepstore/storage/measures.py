"""Numbers of backends and metadata engines for the metrics page."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from bleepstore._values import HashableValue


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Measure(HashableValue):
    """One number, measured now."""

    name: str
    """A name as in Prometheus: lower-case words with underscores, the unit last (``disk_free_bytes``)."""
    value: float
    help: str
    """One sentence that explains the number."""


def disk_measures(folder: Path) -> Sequence[Measure]:
    """Size and free space of the disk of a folder. Raises OSError."""
    found = shutil.disk_usage(folder)
    return (
        Measure(
            name="disk_free_bytes",
            value=found.free,
            help="Free disk space in bytes.",
        ),
        Measure(name="disk_bytes", value=found.total, help="Size of the disk."),
    )
