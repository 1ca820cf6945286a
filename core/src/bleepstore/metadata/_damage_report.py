"""How the engine and the kernel report a damaged database."""

from __future__ import annotations

from bleepstore.problems import Problem
from bleepstore.storage import Damaged

DAMAGED_METADATA = "damaged-metadata"
"""The kind of the problem."""


class DamagedInline(Damaged):
    """The checksum of an object that is stored in the database differs."""


def damaged_metadata(finding: str) -> Problem:
    """The problem to record. A complete scrub that finds no damage resolves it."""
    return Problem(
        kind=DAMAGED_METADATA,
        severity="critical",
        text=f"The metadata database is damaged, so objects may be hidden or unreadable: {finding[:300]}",
        remedy=(
            "Stop the server, run `bleepstore salvage DIR NEW --backup BACKUP`, and serve NEW. A cluster "
            "node copies the database from the other nodes automatically. For a gateway or a served folder, "
            "restore a backup of the metadata instead."
        ),
        fails_requests=True,
    )
