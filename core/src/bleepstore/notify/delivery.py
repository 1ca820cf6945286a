"""Delivers the events of buckets to one target.

The cursor of a target is in the database: it has accepted all events up to there. From the cursor on, up to
:data:`WINDOW` events are read ahead. Messages about different keys are delivered at the same time, messages
about one key one after another. The cursor moves to the last event before the first unfinished one. So a
crash repeats some messages and loses none.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import count
from typing import TypeAlias

from bleepstore.auth.regions import location_of
from bleepstore.events import Event
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.commands import MoveCursor
from bleepstore.monitoring.target_counts import SINK_PREFIX, TargetCounts, TargetState
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget
from bleepstore.notify.messages import body
from bleepstore.notify.notification_rules import NOTIFICATION, Rule, is_notified, read_rules
from bleepstore.notify.targets import Targets, build_target, is_source, reason
from bleepstore.settings import TargetSettings
from bleepstore.upkeep.event_delivery import FollowingSink
from bleepstore.values import dataclass

WINDOW = 1000
"""Events that are read ahead of the cursor."""
MESSAGES = 16
"""Maximum number of messages that are delivered at the same time."""
POLL_INTERVAL = 0.2
"""Seconds between two checks for new events."""
SHORTEST_ROUND = 0.02
"""Seconds between two reads of the window while messages are delivered."""
PAUSES = 1.0, 300.0
"""Seconds before the next attempt while a target does not work: the first pause and the longest one. Each is
twice as long as the one before."""
REFUSED_PAUSES = 0.1, 5.0
"""The same for a message that the target refuses."""
REFUSALS = 10
"""Attempts after which a refused message is skipped."""
SUSPECT_PAUSES = 10.0, 60.0
"""The same pauses for a message that fails while the target accepts others."""
SUSPECT_FAILURES = 30
"""How often such a message fails before it is skipped. This takes half an hour."""
PROBED_FAILURES = 5
"""Failures of a message after which the server finds out whether the target accepts others."""
WAKE_INTERVAL = 5.0
"""After a success, waiting messages are tried at once, but at most once in this time, in seconds."""
MOST_BUCKETS = 1000
"""Maximum number of buckets whose rules are cached."""
ACCEPTED = "accepted"

Key: TypeAlias = tuple[str, str]
"""Bucket and key."""

log = logging.getLogger("bleepstore.notify")


class _FailsAlone(Exception):
    """A message failed, although the target had accepted another one since its previous failure."""


@dataclass(frozen=True, slots=True)
class BucketRules:
    """A bucket and its notification rules, as they were read last."""

    bucket: BucketRecord
    document: bytes
    rules: Sequence[Rule]


class TargetSink(FollowingSink):
    """The sink of one configured target."""

    all_buckets = False

    def __init__(self, target: TargetSettings) -> None:
        self.name = f"{SINK_PREFIX}{target.name}"
        self._target = target

    async def follow(self, services: Services) -> None:
        """Deliver events until cancelled."""
        await Delivery(services, self.name, self._target).run()

    def count_dropped(self, services: Services, events: int) -> None:
        """Add to the dropped events in the state of the target."""
        counts = TargetCounts.of(services)
        state = counts.states().get(self._target.name) or TargetState()
        state.dropped += events
        counts.write(self._target.name, state)


class Delivery:
    """The delivery to one target, in the process that runs the tasks of the store."""

    def __init__(self, services: Services, sink: str, settings: TargetSettings) -> None:
        self._services = services
        self._sink = sink
        self._settings = settings
        self._target: NotificationTarget
        self._targets = Targets.of(services)
        self._counts = TargetCounts.of(services)
        self._state = self._counts.states().get(settings.name) or TargetState()
        self._shown = ""
        """The state that other processes can read."""
        self._last = 0
        """The last event that was read."""
        self._running: dict[int, asyncio.Task[None]] = {}
        """Unfinished messages by the ``seq`` of their event, in this order."""
        self._latest: dict[Key, asyncio.Task[None]] = {}
        """The last unfinished message about each key."""
        self._slots = asyncio.Semaphore(MESSAGES)
        self._changed = asyncio.Event()
        """Set when a message is finished."""
        self._retry = asyncio.Event()
        """Set when the target works again. Messages that wait for it are then tried at once."""
        self._woken = 0.0
        self._accepted: Notification | None = None
        """The last accepted message."""
        self._successes = 0
        self._probing = False
        self._rules: dict[str, BucketRules] = {}
        """By name of the bucket. Also used for the last events of a deleted bucket."""

    async def run(self) -> None:
        """Deliver events until cancelled. Raises the errors of the metadata engine."""
        self._target = await self._build()
        try:
            async with asyncio.TaskGroup() as group:
                while True:
                    await self._round(group)
        finally:
            self._show()
            await self._target.close()

    async def _build(self) -> NotificationTarget:
        """Create the target. It fails if a package is missing or a certificate is invalid."""
        for pause in _pauses(PAUSES):
            try:
                return build_target(self._settings)
            except Exception as error:
                self._note_failure(error)
                self._show()
            await asyncio.sleep(pause)
        raise AssertionError("there is always another pause")

    async def _round(self, group: asyncio.TaskGroup) -> None:
        """Start the delivery of new events, and move the cursor over the finished ones."""
        self._changed.clear()
        events = await self._services.metadata.events(self._sink, WINDOW)
        self._cancel_before(events[0].seq if events else self._last + 1)
        fresh = [event for event in events if event.seq > self._last]
        for event in fresh:
            await self._start(group, event)
            self._last = event.seq
        finished = 0
        for event in events:
            if event.seq in self._running:
                break
            finished = event.seq
        if finished:
            services = self._services
            command = MoveCursor(id=services.new_id(), at=services.clock(), sink=self._sink, seq=finished)
            await services.metadata.apply(command)
        self._show()
        if not finished or len(events) < WINDOW:
            with suppress(TimeoutError):
                # A full window only changes when a message is finished, or when old events are dropped.
                async with asyncio.timeout(POLL_INTERVAL if len(events) < WINDOW else WAKE_INTERVAL):
                    await self._changed.wait()
        await asyncio.sleep(SHORTEST_ROUND)

    def _cancel_before(self, seq: int) -> None:
        """Forget messages whose events were dropped, because they had waited too long."""
        for dropped in [one for one in self._running if one < seq]:
            self._running[dropped].cancel()

    async def _start(self, group: asyncio.TaskGroup, event: Event) -> None:
        """Begin to deliver an event, if a rule of its bucket names this target."""
        if not is_notified(event):
            return
        found = await self._rules_of(event)
        rule = (
            next((rule for rule in found.rules if rule.matches(event.name, event.key)), None)
            if found
            else None
        )
        if found is None or rule is None:
            return
        region = location_of(self._services.settings, found.bucket)
        message = Notification(
            id=f"{event.seq:016X}-{event.at:X}",  # queues drop repeated ids, and other stores also have seq 1
            event=event.name,
            bucket=event.bucket,
            key=event.key,
            body=body(event, rule.id, found.bucket, region, self._settings.format),
        )
        key = event.bucket, event.key
        task = group.create_task(self._deliver(message, self._latest.get(key)), name=f"event {event.seq}")
        self._running[event.seq] = self._latest[key] = task

        def finish(task: asyncio.Task[None]) -> None:
            del self._running[event.seq]
            if self._latest[key] is task:
                del self._latest[key]
            self._changed.set()

        task.add_done_callback(finish)

    async def _rules_of(self, event: Event) -> BucketRules | None:
        """The rules of its bucket that name this target, as they were at the time of the event."""
        metadata, name = self._services.metadata, event.bucket
        bucket = await metadata.bucket(name)
        document: bytes | None = b""
        if bucket is not None and NOTIFICATION in bucket.documents:
            document = await metadata.bucket_document(bucket.id, NOTIFICATION)
        # Read last, so that it includes a change during the reads above.
        former = await metadata.notified_bucket(name, event.seq)
        if former is not None:
            return self._read_rules(*former)
        if bucket is None or document is None:
            return self._rules.get(name)
        return self._read_rules(bucket, document)

    def _read_rules(self, bucket: BucketRecord, document: bytes) -> BucketRules:
        known = self._rules.get(bucket.name)
        if known is not None and known.bucket == bucket and known.document == document:
            return known
        rules = [
            rule
            for rule in (read_rules(document) if document else ())
            if self._targets.find(rule.arn) == self._settings.name
        ]
        if rules and not is_source(self._services, self._settings.name, bucket):
            text = "notification target %s gets no events of bucket %s: it is not one of its sources"
            log.warning(text, self._settings.name, bucket.name)
            rules = []
        if len(self._rules) >= MOST_BUCKETS:
            self._rules.clear()
        found = self._rules[bucket.name] = BucketRules(bucket, document, rules)
        return found

    async def _deliver(self, message: Notification, previous: asyncio.Task[None] | None) -> None:
        """Deliver a message, or skip it if the message is the cause of its failures.

        ``previous``: the last message about its key.
        """
        if previous is not None:
            await asyncio.wait((previous,))
        refusals = failures = 0
        pauses = _pauses(PAUSES)
        refused_pauses, suspect_pauses = _pauses(REFUSED_PAUSES), _pauses(SUSPECT_PAUSES)
        while refusals < REFUSALS and failures < SUSPECT_FAILURES:
            try:
                async with self._slots:
                    accepted = await self._until_accepted(message, pauses, suspect=failures > 0)
                if accepted:
                    return
                continue
            except MessageRefused as error:
                refusals, pause, answer = refusals + 1, next(refused_pauses), reason(error, self._settings)
            except _FailsAlone as error:
                failures, pause, answer = failures + 1, next(suspect_pauses), str(error)
            pauses = _pauses(PAUSES)
            await asyncio.sleep(pause)  # other messages are delivered in the meantime
        self._state.refused += 1
        log.error(
            "notification target %s refused a message %d times, and it was skipped: %s of %s/%s: %s",
            self._settings.name,
            refusals + failures,
            message.event,
            message.bucket,
            message.key,
            answer,
        )

    async def _until_accepted(self, message: Notification, pauses: Iterator[float], *, suspect: bool) -> bool:
        """Deliver a message. While the target does not work, wait and try again.

        Returns ``False`` if others should be tried first, because the target has not accepted any yet. Raises
        MessageRefused, or _FailsAlone if only this message fails. ``suspect``: it did so before.
        """
        fails_alone = False
        for failures in count(1):
            try:
                await self._target.deliver(message)
            except MessageRefused as error:
                self._note_answer(reason(error, self._settings))
                raise
            except Exception as error:
                if fails_alone:
                    raise _FailsAlone(reason(error, self._settings)) from None
                if suspect:  # the target works
                    self._state.answer = reason(error, self._settings)
                    self._state.answered = self._services.clock()
                else:
                    self._note_failure(error)
            else:
                self._state.delivered += 1
                self._successes += 1
                self._accepted = message
                self._note_answer(ACCEPTED)
                return True
            successes = self._successes
            with suppress(TimeoutError):
                async with asyncio.timeout(next(pauses)):
                    await self._retry.wait()
            if self._successes == successes and (suspect or failures >= PROBED_FAILURES):
                if self._accepted is None:
                    return False
                await self._probe()
            fails_alone = self._successes > successes
        raise AssertionError("there is always another attempt")

    async def _probe(self) -> None:
        """Deliver the last accepted message again, to find out whether the target works.

        Otherwise a message that always fails would look like a target that does not work, once all others
        are delivered.
        """
        if self._probing:
            return
        assert self._accepted is not None
        self._probing = True
        try:
            await self._target.deliver(self._accepted)
            self._successes += 1
        except Exception:
            log.debug("notification target %s does not accept other messages either", self._settings.name)
        finally:
            self._probing = False

    def _note_answer(self, answer: str) -> None:
        """The target works."""
        state, now = self._state, self._services.clock()
        state.answer, state.answered = answer, now
        if state.failing_since is not None:
            seconds = (now - state.failing_since) // 1000
            log.warning("notification target %s works again after %d s", self._settings.name, seconds)
            state.failing_since = None
        time = asyncio.get_running_loop().time()
        if time - self._woken >= WAKE_INTERVAL:
            self._woken = time
            self._retry.set()
            self._retry = asyncio.Event()

    def _note_failure(self, error: Exception) -> None:
        state, now = self._state, self._services.clock()
        state.answer, state.answered = reason(error, self._settings), now
        if state.failing_since is None:
            state.failing_since = now
            log.warning(
                "notification target %s does not work, will try again: %s", self._settings.name, state.answer
            )

    def _show(self) -> None:
        """Write the state for other processes, if it has changed."""
        if self._shown == (shown := repr(self._state)):
            return
        # Only count_dropped changes this number, in the same process.
        stored = self._counts.states().get(self._settings.name)
        self._state.dropped = stored.dropped if stored is not None else 0
        self._counts.write(self._settings.name, self._state)
        self._shown = shown


def _pauses(bounds: tuple[float, float]) -> Iterator[float]:
    """Seconds: from the first bound on, each twice as long as the one before, up to the second."""
    pause, longest = bounds
    while True:
        yield pause
        pause = min(2 * pause, longest)
