"""A part of the contract of :class:`~bleepstore.metadata.MetadataEngine`."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence

from bleepstore.events import Event
from bleepstore.metadata.records import (
    BucketRecord,
    EventBacklog,
)


class EventReads(ABC):
    """Reads the events that wait for sinks."""

    @abstractmethod
    async def events(self, sink: str, limit: int) -> Sequence[Event]:
        """Events after the sink's cursor (moved by ``MoveCursor``), oldest first."""

    async def later_events(self, sink: str, after: int, limit: int) -> Sequence[Event]:
        """The result of :meth:`events`, limited to the events after the seq ``after``.

        This default implementation sees only twice ``limit`` events after the cursor. An account with more
        waiting events then delays the notifications of others.
        """
        return [event for event in await self.events(sink, 2 * limit) if event.seq > after][:limit]

    async def event_counts(self) -> Mapping[str, int]:
        """The number of stored events by the name of their bucket. May scan.

        An engine without this method returns none, and never gets ``event_commands.DropEvents``. If too many
        events wait, it loses the oldest of all accounts.
        """
        return {}

    async def last_surplus_event(self, *, before: int, most: int) -> int:
        """The seq of the last event that is older than ``before`` or not among the ``most`` newest, or 0.

        An engine without this method keeps events until every sink has taken them.
        """
        return 0

    async def notified_bucket(self, name: str, seq: int) -> tuple[BucketRecord, bytes] | None:
        """The bucket of the event ``seq`` and its document ``notification`` at that time.

        ``None`` if neither the document was changed nor the bucket deleted since then. An engine without this
        method always returns ``None``. Then waiting events get the rules of today, and those of deleted
        buckets are lost when the server stops.
        """
        return None

    async def event_backlogs(self) -> Sequence[EventBacklog]:
        """How many events wait for each sink. An engine without this method returns none."""
        return ()
