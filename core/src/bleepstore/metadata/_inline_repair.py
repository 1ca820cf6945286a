"""The command with which ``bleepstore restore --missing`` repairs the small objects in the database."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from bleepstore.metadata.commands import Command


# The replicated log contains the name of this class, so it cannot change.
@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class MendInline(Command):
    """Store the bytes of inline blobs again. Result: None.

    A blob that is intact, or that no row uses any more, is skipped. The bytes of a name never change, so
    replicas that have different damage get the same state.
    """

    level = 20

    blobs: Mapping[str, bytes]
    """The stored bytes, by name."""
