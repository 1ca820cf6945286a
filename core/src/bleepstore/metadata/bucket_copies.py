"""Snapshots and forks: their commands, their records, and the names that hide them.

A fork is an ordinary bucket whose rows were copied. A snapshot is a hidden fork that takes no writes. Both
share the blobs of their source. A hidden bucket has an ``@`` in its name, which S3 does not allow::

    photos@monday    a snapshot of photos
    trial@           the fork trial, until its rows are copied
    @1234            a dropped bucket, until its rows are released

``specs/features/snapshots.md`` has the rules.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from bleepstore.metadata.commands import COPY_LEVEL, Command
from bleepstore.metadata.records import BucketRecord, ChangedKey, Listing

HIDDEN = "@"
COPY_OF = "copy-of"
"""The document of a snapshot or a fork: the fields of :class:`CopyOf` as a JSON object."""
SNAPSHOT = "snapshot"
FORK = "fork"
MAX_SNAPSHOTS = 100
"""Maximum number of snapshots of one bucket."""
MAX_RUNNING = 4
"""Running copies of one source. Each makes a write to the source copy one more row."""


class HiddenName(str):
    """The name of a hidden bucket. Reads by name find such a bucket only if the name has this type.

    Only the engine creates these names. So no request can reach a hidden bucket by spelling its name, but
    the server's own work can pass on the name of a record.
    """

    __slots__ = ()


def stored_name(name: str) -> str:
    """A name from the database, with which reads find its bucket. Never call it for a client's text."""
    return HiddenName(name) if HIDDEN in name else name


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class BeginCopy(Command):
    """Begin a snapshot or a fork of the latest versions, as they are now. Result: the id of the new bucket.

    Refused: NO_SUCH_BUCKET, QUOTA_EXCEEDED; BUCKET_EXISTS if the name is taken, with the owner as detail;
    BUCKET_STATE if the source is unfinished, has too many snapshots or running copies, or the name has an @.
    """

    level = COPY_LEVEL

    source: int
    """A bucket, or for a fork also a snapshot."""
    is_fork: bool
    name: str
    """The name of the fork or the snapshot, which the caller has checked. ``""``: the snapshot's version."""
    label: str = ""
    """The name that a client gave to a snapshot, if it is not valid or not unique."""
    documents: Mapping[str, bytes] = field(default_factory=dict)
    """Further documents of a fork. They replace those that it gets from its source."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CopyRows(Command):
    """Copy the next rows. Result: whether the copy is finished. Refused: NO_SUCH_BUCKET if it was dropped."""

    is_short = True
    level = COPY_LEVEL

    target: int
    rows: int
    """It stops after this many rows of objects, segments and annotations."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DropBucket(Command):
    """Hide a snapshot or a fork with all its objects, and free its name. It may be unfinished. Result: None.

    Refused: NO_SUCH_BUCKET; BUCKET_NOT_EMPTY if it has snapshots; BUCKET_STATE if it is not a copy, has
    object lock, or ever had replication.
    """

    level = COPY_LEVEL
    frees = True

    target: int
    only_unfinished: bool = False
    """Do nothing if the copy is finished."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class DropRows(Command):
    """Release rows of a dropped bucket, and after the last one delete it. Result: whether it is deleted.

    Refused: BUCKET_STATE while a running copy reads it, or if it was not dropped.
    """

    level = COPY_LEVEL
    is_short = True
    frees = True

    target: int
    rows: int
    """See :attr:`CopyRows.rows`."""


class CopyOf(NamedTuple):
    """The origin of a snapshot or a fork."""

    kind: str
    source: str
    """The name of the bucket, even if a fork was made from one of its snapshots."""
    name: str
    label: str
    version: str
    """19 digits that identify a snapshot. A fork has those of its snapshot, or ``""``."""


class BucketCopy(NamedTuple):
    """A snapshot or a fork. ``bucket.created`` is its moment, and its usage shows the progress."""

    bucket: BucketRecord
    origin: CopyOf
    state: Literal["copying", "ready", "dropped"]
    remaining: int
    """The maximum number of objects that are left to copy. Older versions of the source may count."""


class Difference(NamedTuple):
    """A change of an undo, and the amounts that it adds to the usage of the bucket. They can be negative."""

    change: ChangedKey
    objects: int
    size: int
    overhead: int
    has_older_null: bool = False
    """Whether the key has an older version ``null``. The change deletes it unless versioning is enabled."""

    @property
    def needs_space(self) -> bool:
        """Whether a quota can refuse the change. It never refuses a deletion."""
        return self.change.seq > 0 and (self.objects > 0 or self.size + self.overhead > 0)


class Differences(NamedTuple):
    """A page of a comparison, with the fields of ``ChangedKeys``. It can be empty although others follow."""

    keys: Sequence[Difference]
    after: str | None
    seq: int


class CopyReads(ABC):
    """The reads of an engine that applies the commands of this module."""

    @abstractmethod
    async def copy(self, bucket: int) -> BucketCopy | None:
        """The snapshot or fork with this id. A point read."""

    @abstractmethod
    async def snapshots(self, bucket: BucketRecord) -> Sequence[BucketCopy]:
        """The snapshots of a bucket, also unfinished ones, the oldest first."""

    @abstractmethod
    async def snapshot(self, bucket: BucketRecord, name: str) -> BucketCopy | None:
        """A snapshot by its name or its version. It may be unfinished. A point read."""

    @abstractmethod
    async def fork(self, name: str) -> BucketCopy | None:
        """The fork that has this name, or will get it when it is finished. A point read."""

    @abstractmethod
    async def unfinished(self) -> Sequence[BucketCopy]:
        """The running copies and the dropped buckets of all accounts, the oldest first."""

    @abstractmethod
    async def hidden_buckets(self, *, after: str, limit: int) -> Listing[BucketRecord]:
        """The buckets that other listings omit, by name."""

    async def check_quota(self, command: BeginCopy) -> None:
        """Check that the quota allows the command now. Raises Refused QUOTA_EXCEEDED.

        An engine whose writes wait while BeginCopy counts the objects should count them here first.
        """
        return

    @abstractmethod
    async def differences(self, bucket: int, snapshot: int, *, prefix: str, after: str) -> Differences | None:
        """The keys after ``after`` whose object is not the same as in a snapshot of the bucket.

        Dates and a rekey are not differences. The engine chooses the page size. ``None``: the snapshot is
        unfinished or was dropped.
        """
