"""Keeps the events of buckets in the memory of the test server, for the plugin ``event_recording``.

The engine stores events for one sink. The recorder moves them to the recordings of their buckets, each with
the notification rules that the bucket had at that time. Reading a recording removes nothing from it.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Collection, Sequence
from itertools import takewhile
from typing import Any, NamedTuple

from bleepstore.auth.regions import location_of
from bleepstore.event_messages import Format, record
from bleepstore.events import NOTIFICATION, Event
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import FollowEvents, MoveCursor, PutBucketDocument
from bleepstore.settings import Settings
from bleepstore.upkeep.event_delivery import RuleReader, TargetRule
from bleepstore.upkeep.event_problems import SINK_PREFIX

SINK = f"{SINK_PREFIX}*recorded"
"""No target can have this name. The server keeps its cursor, as that of a target which is not configured."""
MAX_EVENTS = 100_000
"""A recording keeps this many of the newest events."""
PAGE = 1000
POLL_INTERVAL = 0.01
EMPTY_CONFIGURATION = b'<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"/>'
"""Buckets with a notification configuration, even an empty one, have events."""


class RecordedEvent(NamedTuple):
    event: Event
    bucket: BucketRecord
    rules: Sequence[TargetRule]

    def rule_id(self, arns: Collection[str]) -> str | None:
        """The id of the rule that sends the event to this target, if there is one."""
        return next((rule.id for rule in self.rules if rule.arn in arns and rule.selects(self.event)), None)


class Selection(NamedTuple):
    """The events for one target."""

    arns: Collection[str]
    """The ARNs by which the rules of the bucket have named it."""
    format: Format


class Recording:
    """The events of one bucket. A new bucket with the same name gets a new recording."""

    def __init__(self, bucket_id: int) -> None:
        self.bucket_id = bucket_id
        self.events = deque[RecordedEvent](maxlen=MAX_EVENTS)
        self.arns: set[str] = set()
        """The ARNs that its rules name or have named."""
        self.is_used = False
        """Whether it was read or had a configuration. It then continues if the configuration is removed."""

    def selection(self, name: str, settings: Settings) -> Selection:
        """Select a target by its name, or by any of its ARNs."""
        for target in settings.notifications.targets.values():
            if name == target.name or name in target.arns:
                return Selection(self.arns.intersection(target.arns), target.format)
        return Selection(self.arns & {name}, "aws")

    def after(self, seq: int, target: Selection | None, settings: Settings) -> list[dict[str, Any]]:
        """The later events, each with ``seq`` and ``record``. With a target, only those for it."""
        events = []
        format = "aws" if target is None else target.format
        for recorded in takewhile(lambda recorded: recorded.event.seq > seq, reversed(self.events)):
            if (rule_id := "s3_events" if target is None else recorded.rule_id(target.arns)) is not None:
                event, bucket, _ = recorded
                fields = record(event, rule_id, bucket, location_of(settings, bucket), format)
                events.append({"seq": event.seq, "record": fields})
        return events[::-1]


class EventRecorder:
    """The recordings of a server."""

    def __init__(self, services: Services) -> None:
        self.position = 0
        """The seq of the last collected event."""
        self._services = services
        self._metadata = services.metadata
        self._recordings: dict[str, Recording] = {}
        self._has_sink = False
        self._lock = asyncio.Lock()
        self._last_rules: tuple[bytes, Sequence[TargetRule]] = EMPTY_CONFIGURATION, ()

    async def reset_for_tests(self) -> None:
        """Called by ``reset(initial=True)``, which has removed the sink."""
        self._recordings = {}
        self._has_sink = False

    async def prepare(self, bucket: BucketRecord) -> Recording:
        """Record the events of a bucket as soon as it has a notification configuration."""
        if not self._has_sink:
            await self._add_sink()
        recording = self._recordings.get(bucket.name)
        if recording is None or recording.bucket_id < bucket.id:
            recording = self._recordings[bucket.name] = Recording(bucket.id)
        return recording

    async def watch(self, bucket: BucketRecord) -> Recording:
        """Record the events of a bucket from now on."""
        recording = await self.prepare(bucket)
        recording.is_used = True
        await self.note_rules(bucket.name)
        return recording

    async def note_rules(self, name: str) -> None:
        """Update the recording of a prepared bucket after its notification configuration has changed."""
        bucket, recording = await self._metadata.bucket(name), self._recordings.get(name)
        if bucket is None or recording is None:
            return
        if (document := await self._metadata.bucket_document(bucket.id, NOTIFICATION)) is not None:
            recording.is_used = True
            recording.arns.update(rule.arn for rule in await self._rules(document))
        elif recording.is_used:
            stamp = self._services.stamp()
            command = PutBucketDocument(
                **stamp, bucket=bucket.id, name=NOTIFICATION, body=EMPTY_CONFIGURATION
            )
            await self._metadata.apply(command)

    async def collect(self) -> None:
        """Move the stored events to their recordings, and drop the recordings of deleted buckets."""
        async with self._lock:
            while self._has_sink and (events := await self._metadata.events(SINK, PAGE)):
                for event in events:
                    if event.seq > self.position:  # a cancelled call has not moved the cursor
                        await self._add(event)
                        self.position = event.seq
                await self._metadata.apply(MoveCursor(**self._services.stamp(), sink=SINK, seq=self.position))
                if len(events) < PAGE:
                    break
            for name, recording in tuple(self._recordings.items()):
                if await self._metadata.bucket(name) is None and self._recordings.get(name) is recording:
                    del self._recordings[name]

    async def _add(self, event: Event) -> None:
        recording, bucket = self._recordings.get(event.bucket), await self._metadata.bucket(event.bucket)
        if recording is None or bucket is None or event.seq < recording.bucket_id:
            return
        document = await self._metadata.bucket_document(bucket.id, NOTIFICATION)
        # Read last, so that it includes a change during the reads above.
        bucket, document = await self._metadata.notified_bucket(event.bucket, event.seq) or (bucket, document)
        recording.events.append(RecordedEvent(event, bucket, await self._rules(document)))

    async def _rules(self, document: bytes | None) -> Sequence[TargetRule]:
        reader = self._services.shared.get(RuleReader)
        if reader is None or document in (None, EMPTY_CONFIGURATION):
            return ()
        if self._last_rules[0] != document:
            self._last_rules = document, await reader.read(document)
        return self._last_rules[1]

    async def _add_sink(self) -> None:
        """Add the recorder to the stored sinks.

        The task ``events`` reads the list of sinks at its start, and then stores it again.
        """
        services = self._services
        while True:
            report = services.reports.get("events")
            has_started = not self._metadata.runs_store_tasks or (
                report is not None and report.text != "runs"
            )
            sinks = {backlog.sink for backlog in await self._metadata.event_backlogs()}
            if SINK not in sinks:
                followers = tuple(sorted(sink for sink in {*sinks, SINK} if sink.startswith(SINK_PREFIX)))
                names = tuple(sorted({*sinks, SINK}))
                await self._metadata.apply(FollowEvents(**services.stamp(), sinks=names, followers=followers))
            if has_started or "events" not in services.reports:
                self._has_sink = True
                return
            await asyncio.sleep(POLL_INTERVAL)
