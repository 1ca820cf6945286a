"""The command that deletes single events. ``MoveCursor`` can only delete the oldest of all buckets."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import Command

DROP_LEVEL = 11
"""Feature level of :class:`DropEvents`."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DropEvents(Command):
    """Delete these events for all sinks. Missing ones are skipped. Result: None."""

    frees = True
    level = DROP_LEVEL
    raises_level = False  # the result is valid at any level

    seqs: tuple[int, ...]
