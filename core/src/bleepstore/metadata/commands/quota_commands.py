"""Commands that set quotas and correct the counts of usage."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands.command_base import (
    QUOTA_LEVEL,
    Command,
)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class SetQuota(Command):
    """Set the quota of a bucket, or of all buckets of an account together; ``None``: no limit. Result: None.

    From then on writes that would exceed it are refused as QUOTA_EXCEEDED. Existing objects stay.
    Refused: NO_SUCH_BUCKET.
    """

    is_short = True

    bucket: int = 0
    """Id of the bucket; 0 for the account ``owner``."""
    owner: str = ""
    """Canonical id of an account."""
    max_objects: int | None = None
    max_bytes: int | None = None
    """The limit counts objects, parts of unfinished uploads, and their metadata (:attr:`Usage.overhead`)."""

    def _level(self) -> int:
        """The feature level. The first quota in bytes makes all of them count metadata."""
        return 2 if self.max_bytes is None else QUOTA_LEVEL

    level = property(_level)  # see Command.level; published without a type


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CountUsage(Command):
    """Recount the usage of a bucket whose counts were found to be wrong. Result: None.

    It reads every object of the bucket. Refused: NO_SUCH_BUCKET.
    """

    level = 2
    raises_level = False

    bucket: int


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AddOverhead(Command):
    """Record the :attr:`Usage.overhead` that a bucket had when a quota began to limit it. Result: None.

    For a large bucket, the engine computes it in the background. The command changes nothing if the overhead
    has been counted by another command, or the quota was removed, since then.
    """

    is_short = True
    level = QUOTA_LEVEL

    bucket: int
    since: int
    """The seq of the :class:`SetQuota` command."""
    bytes: int
