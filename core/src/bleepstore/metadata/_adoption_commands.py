"""The commands that update a row whose object another program has written. They say if the bytes are new."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata._file_commands import AdoptFile
from bleepstore.metadata.commands import AdoptObject

ADOPTION_LEVEL = 24


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AdoptNewBytes(AdoptObject):
    """An AdoptObject after which the row has ``owner``, ``tags``, no ACL, and the given storage class."""

    level = ADOPTION_LEVEL
    raises_level = False  # the result is valid at any level

    tags: bytes | None = None
    old_tags: bytes | None = None
    """``tags`` were chosen from these. If the row has others by now, nothing is adopted."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AdoptSameBytes(AdoptFile):
    """An AdoptFile that keeps the annotations even if the row gets a new seq."""

    level = ADOPTION_LEVEL
