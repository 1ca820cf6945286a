"""Commands for the store as a whole: accounts and users, garbage, and the sinks of events."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from bleepstore.metadata._annotation_actions import (
    ANNOTATION_ACTIONS_LEVEL,
    ANNOTATION_ACTIONS_LEVEL_DOCUMENT,
)
from bleepstore.metadata._default_class import DEFAULT_CLASS_LEVEL, DEFAULT_CLASS_LEVEL_DOCUMENT
from bleepstore.metadata.commands.command_base import Command

_RENUMBERED = "renumbered/"
"""Prefix of the documents of ``metadata._renumbered_uploads``."""
KEY_LEVEL = 12
"""Feature level of access keys with a chosen secret, an expiry or a policy, and of the stored policies
with ``Policy.needs_key_level``."""
KEY_LEVEL_DOCUMENT = f"level/{KEY_LEVEL}"
"""A :class:`PutIamDocuments` that has this empty document needs :data:`KEY_LEVEL`."""
WATCH_LEVEL = 13
"""Feature level of watched buckets, of bucket policies that name their action, of disabled users and groups,
and of access keys with a name or a description."""
WATCH_LEVEL_DOCUMENT = f"level/{WATCH_LEVEL}"
"""A :class:`PutIamDocuments` that has this empty document needs :data:`WATCH_LEVEL`."""
DIALECT_LEVEL = 17
"""Feature level of a store with a dialect."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class KeepAccount(Command):
    """Record the canonical id of the first account, unless one is recorded. Result: str, the recorded id.

    It does not count as a change: a store that had no other command is still ``fresh``.
    """

    frees = True  # every start may need it

    account: str


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class SetDialect(Command):
    """Record the dialect of the store, unless one is recorded. Result: str, the recorded name.

    ``iam_seq`` changes with it. Refused: BUCKET_STATE if an object, a version, an upload or an intent has a
    key that begins with ``refused_key_prefix``. So are later changes of such a key.
    """

    level = DIALECT_LEVEL

    name: str
    refused_key_prefix: str = ""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class PutIamDocuments(Command):
    """Set (or with ``None`` remove) documents of users, groups and policies: all or none. Result: None.

    Refused: IAM_CHANGED if the seq of a document is not the one in ``unchanged``, which the caller read.
    """

    is_short = True
    frees = True  # so that a stolen key can be disabled even if the disk is full

    documents: Mapping[str, bytes | None]
    unchanged: Mapping[str, int]
    """The expected seq of documents by name; 0: there is no such document."""

    def _level(self) -> int:
        if ANNOTATION_ACTIONS_LEVEL_DOCUMENT in self.documents:
            return ANNOTATION_ACTIONS_LEVEL
        if DEFAULT_CLASS_LEVEL_DOCUMENT in self.documents:
            return DEFAULT_CLASS_LEVEL
        if WATCH_LEVEL_DOCUMENT in self.documents:
            return WATCH_LEVEL
        return KEY_LEVEL if KEY_LEVEL_DOCUMENT in self.documents else 2

    level = property(_level)  # see Command.level; published without a type

    @property
    def raises_level(self) -> bool:  # type: ignore[override]  # see Command.raises_level
        """Whether it has other documents than the clock and the notes of renumbered uploads.

        Each server records these two, and they are valid at any level.
        """
        return any(name != "clock" and not name.startswith(_RENUMBERED) for name in self.documents)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ForgetGarbage(Command):
    """Delete the garbage records of blobs and uploads that the backend has removed. Result: None.

    The bytes of inline blobs are deleted from the database.
    """

    is_short = True
    frees = True

    blobs: tuple[str, ...]


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class FollowEvents(Command):
    """Keep events from now on for these sinks, and for no others. Result: None."""

    raises_level = False  # every start applies one

    sinks: tuple[str, ...]
    followers: tuple[str, ...] = ()
    """The sinks that want only the events of buckets with a document ``notification``."""

    @property
    def level(self) -> int:  # type: ignore[override]  # see Command.level
        """The feature level, which depends on ``followers``."""
        return 3 if self.followers else 1


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class MoveCursor(Command):
    """A sink has taken all events up to ``seq``. Those taken by every sink are deleted. Result: None."""

    frees = True

    sink: str
    seq: int


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Barrier(Command):
    """Changes nothing. Result: None.

    A node that has applied it has also applied every command that any node acknowledged before it.
    """

    is_short = True
    frees = True
