"""The state of the disks of a backend that has several."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, TypeAlias

from bleepstore._values import HashableValue

DiskState: TypeAlias = Literal["active", "draining", "drained"]
"""Only an ``active`` disk gets new files. The files of a ``draining`` disk move to the others."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DiskStatus(HashableValue):
    """One disk of a server or node, as it is now. Sizes are bytes."""

    path: str
    state: DiskState = "active"
    fault: str = ""
    """Why the disk is missing, such as "is not mounted". Then its sizes are 0. Empty if it is present."""
    write_fault: str = ""
    """Why a present disk can only be read, such as "is read-only". Empty if it can be written."""
    size: int = 0
    free: int = 0
    file_system: int = 0
    """Disks with the same number share their space, so sums count only one of them."""
    progress: float | None = None
    """The completed part of a drain, from 0 to 1, if it is known."""
