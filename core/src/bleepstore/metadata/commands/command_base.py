"""The base class of commands, their feature levels, and the values that several commands contain."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from bleepstore._values import HashableValue, Value
from bleepstore.metadata._default_class import DEFAULT_CLASS_LEVEL, TIERING_BY_DEFAULT
from bleepstore.metadata.encryption import ENCRYPTION
from bleepstore.metadata.replication import REPLICATION, Replica
from bleepstore.metadata.version_ids import version_seq

EVENT_LEVEL = 6
"""Feature level from which events have an origin, and changes of tags, ACL, retention and storage class are
events."""
ENCRYPTION_LEVEL = 8
"""Feature level of encrypted objects and data keys."""
REPLICATION_LEVEL = 9
"""Feature level of replication configurations and replicas."""
IMPORT_LEVEL = 13
"""Feature level of imported versions that keep their ids, and of replicas with such ids."""
ADDED_TAGS_LEVEL = 14
"""Feature level of jobs that add tags, and of ``PutObjectDocument.expected``."""
JOB_LEVEL = RENAME_LEVEL = ANNOTATION_LEVEL = 10
"""Feature level of batch jobs, renames and annotations."""
LEVELS = {
    "versioning": 3,
    "object-lock": 3,
    "notification": EVENT_LEVEL,
    "lifecycle": 3,
    ENCRYPTION: ENCRYPTION_LEVEL,
    REPLICATION: REPLICATION_LEVEL,
    TIERING_BY_DEFAULT: DEFAULT_CLASS_LEVEL,
}
"""Feature levels of the bucket documents that must not be ignored, by name."""
QUOTA_LEVEL = 5
"""Feature level from which quotas in bytes also count metadata (``sqlite.apply.overhead``)."""
COPY_LEVEL = 18
"""Feature level of snapshots and forks."""
RESTORE_LEVEL = 7
"""Feature level of :class:`RestoreVersion`."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Command(Value):
    """Base class of all commands."""

    is_short: ClassVar[bool] = False
    """Whether it touches a limited number of rows, however large the store is. The writer then applies it on
    the event loop: in a thread, the checksum of each row would wait for the interpreter lock."""
    frees: ClassVar[bool] = False
    """Whether it frees disk space: it is then applied even if the disk is full."""
    level: ClassVar[int] = 1
    """Feature level that it needs. An engine with several nodes refuses it until all nodes have that level.

    It is a property if it depends on the fields of the command (:data:`LEVELS`)."""

    raises_level: ClassVar[bool] = True
    """Whether it raises the store to this level, so that releases with a lower level refuse to open it.

    False if the command leaves nothing in the store that such releases would handle wrongly."""

    id: str
    """The id is unique. An engine that retries gives the recorded result for a repeated id."""
    at: int
    """The time of the command, in milliseconds since 1970."""


def _level_of_replica(replica: Replica | bool) -> int:
    # REPLICATION_LEVEL has only the first two fields, and only ids of 32 hex digits.
    if not isinstance(replica, Replica):  # a change of a replica
        return REPLICATION_LEVEL
    is_known = not replica.imported and replica.follows is None and version_seq(replica.version) >= 0
    return REPLICATION_LEVEL if is_known else IMPORT_LEVEL


def _level_of_origin(command: Any) -> int:
    """The feature level that ``origin`` and ``replica`` need."""
    if command.replica:
        return _level_of_replica(command.replica)
    return 1 if command.origin is None else EVENT_LEVEL


def _level_of_write(command: Any) -> int:
    """The feature level of a write. Code with a lower level would send encrypted bytes to clients."""
    if getattr(command, "annotations_of", None) is not None:
        return ANNOTATION_LEVEL
    if getattr(command, "replica", None) is not None:
        return _level_of_replica(command.replica)
    if command.properties.attributes.encryption is not None:
        return ENCRYPTION_LEVEL
    return 1 if getattr(command, "origin", None) is None else EVENT_LEVEL


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Condition(HashableValue):
    """A write precondition, decided in ``apply`` against the current version of the key."""

    if_match: tuple[str, ...] | None = None
    """ETags without quotes, or ``("*",)``. Refusals: IF_MATCH, or NO_SUCH_KEY for an absent key."""
    if_none_match: bool = False
    """``If-None-Match: *``. Refusal: IF_NONE_MATCH."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Content(Value):
    """The bytes: in the blob ``blob``, or inline in ``data`` under that name, or none (an empty object)."""

    size: int
    blob: str | None = None
    data: bytes | None = None
    """The stored bytes. ``size`` counts plain bytes, which are fewer if the object is encrypted."""
    token: str | None = None
    """Native layout: the state of the blob upstream. Such a blob is never shared and never garbage."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Source(Value):
    """A copy source as the request read it. ``apply`` reads the version again and compares."""

    bucket: int
    key: str
    version: str | None
    seq: int
    etag: str
