"""Bucket replication in the metadata: its records, and the reads that an engine provides for it.

A write in a bucket with rules adds its version to a *queue*, once for each target. When the target has the
version, the entry moves to a *ledger*, with the version id that the target gave to the copy. Both entries are
deleted with the version. A version that was copied from another bucket is a *replica*, and is not queued.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from bleepstore._time_units import DAY
from bleepstore._values import HashableValue
from bleepstore.metadata.records import BucketRecord, ObjectProperties, ObjectRecord

REPLICATION = "replication"
"""Name of the bucket document with the replication configuration."""
TRACKED = "replication-tracked"
"""Name of an empty document. The engine adds it to a bucket with its first configuration or replica. Other
buckets have no replication status, and their reads and writes never look for one."""
IMPORTED = "replica-import"
"""Name of a document with the time of the last ``import --replica``, in milliseconds since 1970. For
:data:`IMPORT_PERIOD` after it, the engine records the ids of the versions that are deleted permanently, and
those of their copies, so that no later import restores them. The records are deleted with the bucket."""
IMPORT_PERIOD = 30 * DAY

PENDING = "PENDING"
"""The ``x-amz-replication-status`` of a version that waits for a target."""
COMPLETED = "COMPLETED"
"""The ``x-amz-replication-status`` of a version that was replicated."""
FAILED = "FAILED"
"""The ``x-amz-replication-status`` of a version whose replication has failed."""
REPLICA = "REPLICA"
"""The ``x-amz-replication-status`` of a version that was copied from another bucket."""
UNSUPPORTED = "UNSUPPORTED"
"""State of a queued version that no target can get. Its status is FAILED, and it is not sent again."""

DATA = 1
"""The bit of :attr:`QueuedVersion.work` for the version itself, with its present tags and lock."""
TAGS = 2
"""The bit of :attr:`QueuedVersion.work` for changed tags."""
ACL = 4
"""The bit of :attr:`QueuedVersion.work` for a changed ACL."""
RETENTION = 8
"""The bit of :attr:`QueuedVersion.work` for a changed retention."""
LEGAL_HOLD = 16
"""The bit of :attr:`QueuedVersion.work` for a changed legal hold."""
ANNOTATIONS = 32
"""Another bit of :attr:`QueuedVersion.work`: the present annotations of a version that is not a replica."""

WORKING = "working"
"""The :attr:`TargetState.state` of a target that accepts versions."""
DOWN = "down"
"""The :attr:`TargetState.state` of a target that is unavailable."""
REFUSING = "refusing"
"""The :attr:`TargetState.state` of a target that refuses all versions. Those that wait for it are FAILED."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Replica(HashableValue):
    """Makes a write the copy of a version in another bucket, or with ``imported`` in another store.

    Versions of a key are ordered by these two values. So a replica that arrives after a newer version becomes
    an older version, and two buckets that replicate to each other agree on the latest one.
    """

    version: str
    """The version id: 32 hex digits, or the id that an import keeps (:mod:`bleepstore.imports`)."""
    modified: int
    """Last-Modified, in milliseconds since 1970."""
    imported: bool = False
    """The version keeps its id and date, but is not a replica: it has no status REPLICA, and is queued."""
    follows: int | None = None
    """The date of the version that this one replaced at its source. If the version below has that date, it
    counts as noncurrent since ``modified``, and not since the write."""


class QueuedVersion(NamedTuple):
    """A version or delete marker that a target lacks, or whose changes it lacks."""

    key: str
    seq: int
    version: str | None
    """``None`` is the version ``null``."""
    marker: bool
    state: str
    """PENDING, FAILED or UNSUPPORTED."""
    work: int
    """The bits DATA, TAGS, ACL, RETENTION, LEGAL_HOLD and ANNOTATIONS."""
    modified: int
    """Last-Modified for the replica. It is never earlier than that of an older version of the key."""
    changed: int
    """The seq of the last command that added work."""
    tried: bool
    """Whether a request with DATA may have reached the target already."""


class Copy(NamedTuple):
    """An entry of the ledger: the copy that a target has of a version."""

    seq: int
    """The seq of the version."""
    version: str | None
    """The version id at the target. ``""``: it made no version. ``None``: the version is a delete marker of a
    lifecycle rule, which is never copied."""
    etag: str
    """The ETag at the target."""


class LedgerEntry(NamedTuple):
    """A version, and the id of its copy at a target."""

    key: str
    seq: int
    version: str


class TargetState(NamedTuple):
    """A target that an enabled rule of a bucket names."""

    bucket: int
    bucket_name: str
    target: str
    walked: str | None
    """The last key of the walk that queues existing versions; ``None``: the walk is complete."""
    identity: str
    """Identifies the bucket of a target that is a BleepStore; otherwise ``""``."""
    state: str
    """WORKING, DOWN or REFUSING."""
    error: str
    """The last error that concerned all versions. It is kept when the target works again."""
    error_at: int | None
    has_work: bool
    """Whether versions are queued with the state PENDING or FAILED."""


class Backlog(NamedTuple):
    """The queued versions of one rule."""

    target: str
    rule: str
    pending: int
    failed: int
    """Versions with the state FAILED or UNSUPPORTED."""
    oldest: int
    """When the oldest one was queued, in milliseconds since 1970."""
    error: str
    """The error of the version that failed last, or ``""``."""
    error_at: int | None
    error_key: str


class KnownVersion(NamedTuple):
    """A version or delete marker in :class:`KeyHistory`."""

    version: str | None
    modified: int
    etag: str
    is_replica: bool


class KeyHistory(NamedTuple):
    """All that a bucket knows about the versions of a key, at one moment."""

    versions: Mapping[int, KnownVersion]
    """The versions by seq."""
    copies: Mapping[str, int]
    """The version ids of the copies at all targets, each with the seq of its original. An object that got
    no id at its target is the version ``null`` there."""
    deleted: frozenset[str]
    """The ids of deleted versions and of their copies. See :data:`IMPORTED`."""
    unsent: frozenset[int]
    """The seqs of the versions that may arrive at a target without being in ``copies``."""


class Standing(NamedTuple):
    """The entries of the queue and the ledger for one version and one target, from one read."""

    properties: ObjectProperties | None
    """``None`` for a delete marker."""
    is_replica: bool
    copy: Copy | None
    state: str | None
    """PENDING, FAILED or UNSUPPORTED; ``None``: the version is not queued."""
    work: int
    queued: int
    """When it was queued, in milliseconds since 1970; 0 if it is not queued."""
    error: str


class ReplicationReads(ABC):
    """Reads of the queue and the ledger: :attr:`bleepstore.metadata.MetadataEngine.replication`."""

    @abstractmethod
    async def status(self, bucket: BucketRecord, version: ObjectRecord) -> str | None:
        """The replication status of a version, if it has one. A point read."""

    @abstractmethod
    async def is_queued(self, bucket: int, key: str, seq: int) -> bool:
        """Whether a target of an enabled rule may still need a version or delete marker. A point read."""

    @abstractmethod
    async def is_replica(self, bucket: int, key: str, version: str | None) -> bool:
        """Whether the version or delete marker with this id is a replica. A point read."""

    @abstractmethod
    async def targets(self, bucket: int | None = None) -> Sequence[TargetState]:
        """The targets of one bucket, or of all buckets."""

    async def active_targets(self) -> tuple[int, Sequence[TargetState]]:
        """The number of all targets, and those that have work, have a walk, or do not work.

        It is called several times a second. The default reads all :meth:`targets`.
        """
        targets = await self.targets()
        active = [t for t in targets if t.has_work or t.walked is not None or t.state != WORKING]
        return len(targets), active

    @abstractmethod
    async def queued_keys(self, bucket: int, target: str, state: str, *, after: str, limit: int) -> list[str]:
        """The keys that have queued versions with this state, in their order."""

    @abstractmethod
    async def queued_versions(
        self, bucket: int, target: str, key: str, *, state: str | None = None, limit: int = 100
    ) -> Sequence[QueuedVersion]:
        """The queued versions of a key, the oldest first. ``state``: by default all. A point read."""

    @abstractmethod
    async def copy(self, bucket: int, target: str, key: str, seq: int) -> Copy | None:
        """The entry of the ledger for a version. A point read."""

    @abstractmethod
    async def is_copy(self, bucket: int, target: str, key: str, version: str) -> bool:
        """Whether the ledger has this version id of the target. It reads all entries of the key."""

    async def last_copies(self, bucket: int, target: str, *, before: int) -> Sequence[LedgerEntry]:
        """The copies that were probably sent last, of the versions with a seq below ``before``.

        These are the copy with the last key, at which a walk ends, and that of the newest version. It reads
        the whole ledger of the bucket. The default returns none.
        """
        return ()

    @abstractmethod
    async def key_history(self, bucket: int, key: str) -> KeyHistory:
        """The versions of a key and their copies. It reads all entries of the key."""

    @abstractmethod
    async def standings(
        self, bucket: int, target: str, versions: Sequence[tuple[str, int]]
    ) -> Mapping[tuple[str, int], Standing]:
        """The standings of at most 1,000 versions, by key and seq. Deleted versions are left out."""

    @abstractmethod
    async def originals(
        self, bucket: int, target: str, copies: Sequence[tuple[str, str]]
    ) -> Mapping[tuple[str, str], int]:
        """Map at most 1,000 keys and version ids of a target to the seq of the same version in the bucket.

        That is the version whose entry in the ledger has this id, or else the version that has the id itself.
        """

    @abstractmethod
    async def backlogs(self, bucket: int) -> Sequence[Backlog]:
        """The rules of a bucket that have queued versions. It reads the whole queue of the bucket."""
