"""Commands that create, change and delete versions of objects."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from bleepstore.metadata.commands.command_base import (
    ADDED_TAGS_LEVEL,
    COPY_LEVEL,
    RESTORE_LEVEL,
    Command,
    Condition,
    Content,
    Source,
    _level_of_origin,
    _level_of_write,
)
from bleepstore.metadata.records import ObjectProperties, WithProperties
from bleepstore.metadata.replication import Replica


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CommitObject(Command, WithProperties):
    """Make an object version. Result: Committed. Refused: NO_SUCH_BUCKET, QUOTA_EXCEEDED, Condition's.

    It replaces the existing version, or with versioning becomes the latest (``sqlite.apply.key_versions``).

    With a ``reservation``, :class:`Reserve` has already decided the condition: it is not decided again, and
    the intent ends. Refused then: RESERVATION_LOST.
    """

    is_short = True

    bucket: int
    key: str
    content: Content
    etag: str
    properties: ObjectProperties
    condition: Condition = Condition()
    event: str = "s3:ObjectCreated:Put"
    reservation: str | None = None
    modified: int | None = None
    """Last-Modified, if it differs from ``at``. Retentions and ages of older versions count from ``at``."""
    origin: str | None = None
    """The request, for the event (:meth:`bleepstore.events.Origin.dump`). Set it only if the bucket has a
    document ``notification``."""
    replica: Replica | None = None
    """Makes the version a replica. Refused then: BUCKET_STATE (versioning is not enabled), REPLICA_EXISTS."""
    annotations_of: Source | None = None
    """The version whose annotations the new one gets. Refused then: SOURCE_CHANGED if it was deleted."""

    level = property(_level_of_write)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CopyObject(Command, WithProperties):
    """Make an object version that shares the source's bytes. Result: Committed.

    Refused: NO_SUCH_BUCKET, QUOTA_EXCEEDED, Condition's; SOURCE_CHANGED, which includes a source that is
    encrypted with another key than ``properties`` names.
    """

    is_short = True

    bucket: int
    key: str
    source: Source
    etag: str
    properties: ObjectProperties
    condition: Condition = Condition()
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    annotations_of: Source | None = None
    """See :attr:`CommitObject.annotations_of`."""

    level = property(_level_of_write)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RestoreVersion(Command):
    """Make an older version the latest one again, by a copy that shares its bytes. Result: Committed.

    The copy has the present properties of the version, its ETag and its parts. Its lock is the default of the
    bucket. Refused: NO_SUCH_BUCKET, BUCKET_STATE (versioning is not enabled), OBJECT_CHANGED (``latest`` is
    not the latest version any more), SOURCE_CHANGED (the older version was deleted), QUOTA_EXCEEDED.
    """

    is_short = True
    raises_level = False  # the result is valid at any level

    bucket: int
    key: str
    seq: int
    """The seq of the older version."""
    latest: int
    """The seq of the latest version or delete marker, as the caller read it."""
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    snapshot: int | None = None
    """The id of the bucket's snapshot that has the version. The bucket then needs no versioning."""
    kept_in: int | None = None
    """The id of the bucket that must keep the replaced object: this bucket, with versioning enabled, or a
    finished snapshot of it. Otherwise BUCKET_STATE; OBJECT_CHANGED if the key differs from that snapshot."""

    level = property(lambda command: COPY_LEVEL if command.snapshot or command.kept_in else RESTORE_LEVEL)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DeleteObject(Command):
    """Delete a version permanently, or without ``version`` the object. Result: Deleted.

    In a bucket with versioning, deleting the object adds a delete marker, and the object stays as an older
    version. Conditions are decided against the latest version, whichever version is deleted.

    ``match`` adds conditions: values that must equal those of the deleted version, by name ``size`` (int),
    ``seq``, ``modified`` (seconds since 1970) and ``latest`` (whether it is the latest version, 0 or 1). A
    mismatch is refused as IF_MATCH. Refused: NO_SUCH_BUCKET, Condition's.
    ``reservation``: as with :class:`CommitObject`.
    """

    is_short = True
    frees = True

    bucket: int
    key: str
    version: str | None = None
    condition: Condition = Condition()
    match: Mapping[str, int] = field(default_factory=dict)
    reservation: str | None = None
    bypass: bool = False
    """See :attr:`LockVersion.bypass`."""
    event: str = "s3:ObjectRemoved"
    """The beginning of its event's name; ``:Delete`` or ``:DeleteMarkerCreated`` is appended."""
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    replica: Replica | None = None
    """Adds the replica of a delete marker, without conditions. Refusals: as in :class:`CommitObject`."""
    kept_in: int | None = None
    """See :attr:`RestoreVersion.kept_in`."""

    level = property(lambda command: COPY_LEVEL if command.kept_in else _level_of_origin(command))


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class PutObjectDocument(Command):
    """Set (or with ``None`` remove) ``acl`` or ``tags`` of a version, or its storage ``class``. Result: None.

    Refused: NO_SUCH_BUCKET, NO_SUCH_KEY, NO_SUCH_VERSION, OBJECT_CHANGED, QUOTA_EXCEEDED.
    """

    is_short = True

    bucket: int
    key: str
    version: str | None
    name: str
    body: bytes | None
    seq: int | None = None
    """The seq of the object that the caller is authorized to change; ``None``: any object."""
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    replica: bool = False
    """The change was copied from another bucket, and is not replicated further."""
    expected: bytes | None = None
    """The ACL or the tags that the version must have, or ``b""`` for none; otherwise OBJECT_CHANGED.
    ``None``: any."""

    def _level(self) -> int:
        return _level_of_origin(self) if self.expected is None else ADDED_TAGS_LEVEL

    level = property(_level)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class LockVersion(Command):
    """Set the retention of a version, or its legal hold, in a bucket with object lock. Result: None.

    A retention that has not ended can be extended. Any other change of it needs ``bypass``, and in mode
    COMPLIANCE is refused as LOCKED. Other refusals: NO_SUCH_BUCKET, BUCKET_STATE (the bucket has no object
    lock), OBJECT_CHANGED (the version was deleted).
    """

    is_short = True

    bucket: int
    key: str
    version: str | None
    """The version id. ``None``: the version ``null``."""
    seq: int
    """The seq of the version."""
    mode: str | None = None
    """The mode of the new retention, which ends at ``until``; ``None`` removes the retention."""
    until: int | None = None
    hold: bool | None = None
    """The new legal hold. The retention then stays as it is."""
    bypass: bool = False
    """The client asked to bypass locks in mode GOVERNANCE, and is allowed to."""
    origin: str | None = None
    """See :attr:`CommitObject.origin`."""
    replica: bool = False
    """See :attr:`PutObjectDocument.replica`."""

    level = property(lambda command: max(3, _level_of_origin(command)))  # see Command.level
