"""Finds the accounts of events, and decides whose events are dropped if more than ``events.backlog`` wait.

The newest ``most`` events always stay. Of the older ones, an account loses only as many as it has more than
its share, which is ``most`` divided by the number of accounts with events. So a flood does not push out the
events of others, and at most twice ``most`` events stay.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Mapping, Sequence

from bleepstore.events import Event
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, MetadataEngine
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.turns import in_turns
from bleepstore.upkeep.cleanup import BATCH

MAX_NAMES = 10_000
"""Maximum number of buckets that are remembered."""


class EventOwners:
    """Finds the account to which an event belongs: the owner of its bucket at the time of the event."""

    def __init__(self, metadata: MetadataEngine) -> None:
        self._metadata = metadata
        self._known: dict[str, BucketRecord] = {}
        """Buckets by name, for the last events of a deleted one if the engine keeps no former buckets."""

    async def only_owner(self, name: str) -> str | None:
        """The canonical id for all stored events with this bucket name. ``None``: they may have several."""
        first, latest = await self._bucket(name, 0), await self._present(name)
        return first.owner if first is not None and latest is not None and first.id == latest.id else None

    async def group(self, events: Sequence[Event]) -> Mapping[str, Sequence[Event]]:
        """The events by canonical id, in their order."""
        last = {event.bucket: event.seq for event in events}
        owners: dict[str, str] = {}
        """The owners of the bucket names that meant the same bucket for all remaining events."""
        grouped: dict[str, list[Event]] = {}
        async for event in in_turns(events):
            owner = owners.get(event.bucket)
            if owner is None:
                bucket = await self._bucket(event.bucket, event.seq)
                latest = await self._bucket(event.bucket, last[event.bucket])
                owner = "" if bucket is None else bucket.owner
                if latest is None or (bucket is not None and bucket.id == latest.id):
                    owners[event.bucket] = owner
            grouped.setdefault(owner, []).append(event)
        return grouped

    async def _present(self, name: str) -> BucketRecord | None:
        try:
            return await self._metadata.bucket(name)
        except MetadataDamaged:  # the events of other buckets must not wait
            return None

    async def _bucket(self, name: str, seq: int) -> BucketRecord | None:
        bucket = await self._present(name)
        # Read last, so that it includes a change during the read above.
        if (former := await self._metadata.notified_bucket(name, seq)) is not None:
            return former[0]
        if bucket is None:
            return self._known.get(name)
        if len(self._known) >= MAX_NAMES:
            self._known.clear()
        self._known[name] = bucket
        return bucket


async def excess_of_accounts(services: Services, sink: str) -> Counter[str] | None:
    """How many events each account has more than its share. ``None`` unless several accounts have events.

    ``sink``: the one that is furthest behind.
    """
    counts = await _counts(services.metadata, sink)
    if len(counts) < 2:
        return None
    share = services.settings.events.backlog // len(counts)
    return Counter({owner: events - share for owner, events in counts.items() if events > share})


async def _counts(metadata: MetadataEngine, sink: str) -> Counter[str]:
    owners = EventOwners(metadata)
    counts = Counter[str]()
    async for name, events in in_turns((await metadata.event_counts()).items()):
        owner = await owners.only_owner(name)
        if owner is None:
            return await _counts_by_reading(metadata, sink)
        counts[owner] += events
    return counts


async def _counts_by_reading(metadata: MetadataEngine, sink: str) -> Counter[str]:
    """Count the events of each account by reading them."""
    # This is slower, but stays right if buckets were deleted and other accounts have taken their names.
    owners = EventOwners(metadata)
    counts = Counter[str]()
    after = 0
    while True:
        page = await metadata.later_events(sink, after, BATCH)
        counts.update({owner: len(events) for owner, events in (await owners.group(page)).items()})
        if len(page) < BATCH:
            return counts
        after = page[-1].seq


async def drop_excess(
    services: Services, sink: str, last: int, excess: Counter[str]
) -> AsyncIterator[tuple[str, Sequence[int]]]:
    """Drop the oldest ``excess`` events of accounts, up to the seq ``last``. Yields accounts and their seqs.

    ``sink``: the one that is furthest behind. Raises MetadataBusy if the level cannot be raised.
    """
    metadata = services.metadata
    owners = EventOwners(services.metadata)
    after = 0
    while excess.total():
        page = [event for event in await metadata.later_events(sink, after, BATCH) if event.seq <= last]
        if not page:
            return
        after = page[-1].seq
        for owner, events in (await owners.group(page)).items():
            if seqs := tuple(event.seq for event in events[: excess[owner]]):
                await metadata.apply(DropEvents(**services.stamp(), seqs=seqs))
                excess[owner] -= len(seqs)
                yield owner, seqs
