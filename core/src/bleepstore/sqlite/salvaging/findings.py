"""The lines of the report of a salvage."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, TypeAlias

DAMAGE = "damage"
"""A fault of the old files. If it has cost anything, that has its own finding."""
LOST = "lost"
"""Something is not in the new store, or may not be."""
OLDER = "older"
"""Something in the new store may be outdated, because it is from the backup or from a doubtful page."""
FOUND = "found"
"""Data without a row is an object of the bucket ``lost-and-found`` now."""
CHANGED = "changed"
"""Something was changed, so that the new store is consistent and gives no new permissions."""


class Finding(NamedTuple):
    kind: str
    text: str
    bucket: str | None = None
    key: str | None = None
    version: str | None = None
    document: str | None = None
    """A setting that was not applied, for the operator to check."""


Report: TypeAlias = Callable[[Finding], None]
