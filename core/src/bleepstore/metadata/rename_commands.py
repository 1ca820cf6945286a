"""The command of RenameObject, for engines with :attr:`~bleepstore.metadata.MetadataEngine.renames`."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore._time_units import DAY
from bleepstore._values import HashableValue
from bleepstore.metadata.commands import RENAME_LEVEL, Command

SOURCE_HEADER = "x-amz-rename-source"
TOKEN_LIFETIME = DAY
"""Milliseconds for which the token of a rename is valid."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RenameCondition(HashableValue):
    """Preconditions for the source or the destination. As in RFC 9110, an ETag overrides the related date."""

    if_match: tuple[str, ...] | None = None
    """ETags without quotes, or ``("*",)``."""
    if_none_match: tuple[str, ...] | None = None
    if_modified_since: int | None = None
    """Seconds since 1970. A missing object does not meet it."""
    if_unmodified_since: int | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RenameObject(Command):
    """Copy the object ``source`` to ``key`` and delete it. Result: the new version id, or ``None``.

    The new version shares the bytes of the source, and has its ETag, parts and properties. Its date is ``at``
    and its lock is the default of the bucket.

    Refused: NO_SUCH_BUCKET, QUOTA_EXCEEDED, TOKEN_REUSED; SOURCE_CHANGED if the source does not have ``seq``,
    ``acl`` and ``tags``, or is the destination; IF_MATCH with the header of any failed condition as detail.
    """

    level = RENAME_LEVEL
    raises_level = False  # the result is valid at any level

    bucket: int
    key: str
    source: str
    seq: int
    """The seq of the source that was authorized. With 0, the command can only repeat an earlier result."""
    acl: bytes | None = None
    tags: bytes | None = None
    """ACL and tags of the source that was authorized. They can change while its seq stays the same."""
    annotations: bool = True
    """``False``: the source was authorized without annotations. It has changed if it has one now."""
    condition: RenameCondition = RenameCondition()
    source_condition: RenameCondition = RenameCondition()
    token: bytes | None = None
    """If a recent rename had the same token and ``request``, its result is returned and nothing changes."""
    request: bytes = b""
    """A digest of the parameters of the request."""
    origin: str | None = None
    """See :attr:`bleepstore.metadata.commands.CommitObject.origin`."""
