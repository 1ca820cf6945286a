"""The commands and reads for watched buckets, whose events clients receive while they are connected.

A *watch* is the lease of one server process on the events of one bucket. While a bucket has a watch, it has
the document :data:`WATCHED`, and ``apply`` stores its events with consecutive numbers. They are separate from
the events of sinks. An event is deleted when the cursors of all watches have passed it.

Only :class:`ExpireWatches` ends a watch because of its time. The time of a write is not compared, so a node
with a wrong clock cannot cause a gap that the reader does not notice.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from bleepstore.events import Event
from bleepstore.metadata.commands import Command
from bleepstore.metadata.commands.store_commands import WATCH_LEVEL

WATCHED = "watched"
"""Name of an empty bucket document that exists while the bucket has a watch."""
ALL_BUCKETS = 0
"""The bucket id for the events of all buckets, which have their own numbers. It has no document."""
BUCKET_CREATED = "s3:BucketCreated:*"
"""The event of a new bucket. It has no key, and is stored only for :data:`ALL_BUCKETS`."""
BUCKET_REMOVED = "s3:BucketRemoved:*"
"""The event of a deleted bucket. It has no key, and is stored only for :data:`ALL_BUCKETS`."""
MAX_WATCHED_EVENTS = 50_000
"""Maximum number of stored events of a bucket. ``apply`` deletes older ones, even if they are unread."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class WatchBucket(Command):
    """Begin, renew or end a watch. Result: int, the number of the bucket's last event.

    The result is ``None``, and nothing changes, if the watch to renew or end does not exist. A store below
    ``EVENT_LEVEL`` gets that level. Refused: NO_SUCH_BUCKET.
    """

    frees = True  # a renewal deletes events
    level = WATCH_LEVEL
    raises_level = False  # the document and the tables are valid at any level

    bucket: int
    watcher: str
    """A name that no other watch ever has."""
    until: int | None
    """When the watch expires, in milliseconds since 1970. ``None`` ends it."""
    cursor: int | None = None
    """The number of the last event that the watcher has read. ``None`` begins the watch."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ExpireWatches(Command):
    """End the watches that have expired at the time ``at``. Result: None."""

    frees = True
    level = WATCH_LEVEL
    raises_level = False


class WatchReads(ABC):
    """The reads of an engine that applies the commands of this module."""

    @property
    def state(self) -> int | None:
        """A number that changes after each commit, on any node. ``None``: the engine does not know it."""
        return None

    @abstractmethod
    async def is_agreed(self) -> bool:
        """Whether the store has ``WATCH_LEVEL``. A cluster has it only after all nodes have agreed."""

    @abstractmethod
    async def last_number(self, bucket: int, watcher: str) -> int | None:
        """The number of the bucket's last event. ``None`` if the watch does not exist. A point read."""

    @abstractmethod
    async def events(self, bucket: int, after: int, limit: int) -> Sequence[tuple[int, Event]]:
        """The events after the number ``after``, with their numbers. They have no ``headers``."""

    @abstractmethod
    async def has_expired(self, now: int) -> bool:
        """Whether :class:`ExpireWatches` would end a watch."""
