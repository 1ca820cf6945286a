"""The commands for the objects of a watched backend, whose blobs have the names of their keys."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import AdoptObject, Command, Content
from bleepstore.metadata.rename_commands import RenameObject

FILE_LEVEL = 22
"""Feature level of the intents that a crash during a rename leaves."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AdoptFile(AdoptObject):
    """An AdoptObject that keeps the row's seq and parts, and causes no event, if only the token is new."""

    level = FILE_LEVEL
    raises_level = False  # the result is valid at any level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ReserveRename(Command):
    """Decide a rename, and record an intent with ``command`` for each of its two keys.

    Result: Reserved for the destination, or ``None`` if the token shows that the rename is done.
    Refused: for the reasons of ``command``; HELD.
    """

    level = FILE_LEVEL

    reservation: str
    holder: str
    fingerprint: str
    """The fingerprint that the destination will have."""
    command: RenameObject


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CommitRename(Command):
    """Move the row, which keeps its date, and end both intents. Result: None. Refused: RESERVATION_LOST."""

    level = FILE_LEVEL

    reservation: str
    command: RenameObject
    content: Content
    keeps_source: bool = False
    """The rename was interrupted, and both names exist. Then both keys have the row."""
