"""Delivers the events of buckets to one target.

The cursor of a target is in the database: it has accepted all events up to there. New events are read ahead
of the cursor, and go to the queue of their account (``account_queue``). The queues share only the connections
to the target, and take turns at them. The cursor moves to the last event before the first unfinished one. So
a crash repeats some messages and loses none.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from itertools import count

from bleepstore.backoff import Backoff
from bleepstore.events import Event
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.commands import MoveCursor
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget
from bleepstore.settings import TargetSettings
from bleepstore.shares import ACCOUNT, Slots
from bleepstore.turns import is_set_within
from bleepstore.upkeep.event_delivery import FollowingSink
from bleepstore.upkeep.event_problems import SINK_PREFIX
from bleepstore.upkeep.event_shares import EventOwners

from bleepstore_features.notifications import TARGET_FAILING
from bleepstore_features.notifications.account_progress import Progress, StoredProgress
from bleepstore_features.notifications.account_queue import AccountQueue
from bleepstore_features.notifications.problems import messages_skipped, target_failing
from bleepstore_features.notifications.rules import TargetRules
from bleepstore_features.notifications.target_states import TargetState, read_states, write_state
from bleepstore_features.notifications.targets import Targets, reason

WINDOW = 1000
"""Events that are read at once, and maximum number of unfinished messages of an account."""
MESSAGES = 16
"""Maximum number of messages that are delivered at the same time."""
SPARE_MESSAGES = 8
"""Further messages, of accounts that have none on its way. So messages that hang block no other account."""
POLL_INTERVAL = 0.2
"""Seconds between two checks for new events."""
SHORTEST_ROUND = 0.02
"""Seconds between two checks for new events while messages are delivered."""
DELAYS = 1.0, 30.0
"""Seconds before the next attempt while a target does not work: the minimum and maximum of a backoff."""
REFUSED_DELAYS = 0.1, 5.0
"""Minimum and maximum seconds before the next attempt with a message that the target refuses."""
REFUSALS = 10
"""Attempts after which a refused message is skipped."""
SUSPECT_DELAYS = 10.0, 60.0
"""Minimum and maximum seconds before the next attempt with a message that fails while others succeed."""
SUSPECT_FAILURES = 30
"""How often such a message fails before it is skipped. This takes half an hour."""
PROBED_FAILURES = 5
"""Failures of a message after which the server finds out whether the target accepts others."""
WAKE_INTERVAL = 5.0
"""Waiting messages are tried at once after a success, but at most once in this many seconds."""
ACCEPTED = "accepted"

log = logging.getLogger("bleepstore.notify")


class _FailsAlone(Exception):
    """A message failed, although the target had accepted another one since its previous failure."""


class TargetSink(FollowingSink):
    """The sink of one configured target."""

    all_buckets = False

    def __init__(self, target: TargetSettings) -> None:
        self.name = f"{SINK_PREFIX}{target.name}"
        self._target = target
        self._delivery: Delivery | None = None

    async def follow(self, services: Services) -> None:
        """Deliver events until cancelled."""
        self._delivery = Delivery(services, self.name, self._target)
        try:
            await self._delivery.run()
        finally:
            self._delivery = None

    def forget(self, last: int, account: str | None = None) -> None:
        """Cancel the messages of dropped events."""
        if self._delivery is not None:
            self._delivery.forget(last, account)

    def count_dropped(self, services: Services, events: int) -> None:
        """Add to the dropped events in the state of the target."""
        state = read_states(services).get(self._target.name) or TargetState()
        state.dropped += events
        write_state(services, self._target.name, state)


class Delivery:
    """The delivery to one target, in the process that runs the tasks of the store."""

    def __init__(self, services: Services, sink: str, settings: TargetSettings) -> None:
        self._services = services
        self._sink = sink
        self._settings = settings
        self._target: NotificationTarget
        self._state = read_states(services).get(settings.name) or TargetState()
        self._shown = ""
        """The state that other processes can read."""
        self._failing = FailingWork.of(services)
        self._owners = EventOwners(services.metadata)
        self._queues: dict[str, AccountQueue] = {}
        """The queues by canonical id of the account."""
        self._progress = StoredProgress(services, settings.name)
        self._read = 0
        """The last event that was read."""
        self._cursor = 0
        self._dropped: dict[str | None, int] = {}
        """The last dropped event of each account, and with ``None`` of all accounts."""
        self._connections = Slots(MESSAGES, spare=SPARE_MESSAGES)
        self._attempts: defaultdict[str, asyncio.Semaphore] = defaultdict(lambda: asyncio.Semaphore(MESSAGES))
        """The slots of each account. A message keeps its slot while it waits for the target to recover."""
        self._changed = asyncio.Event()
        """Set when the position of a queue has changed."""
        self._retry = asyncio.Event()
        """Set when the target works again. Messages that wait for it are then tried at once."""
        self._woken = 0.0
        self._accepted: Notification | None = None
        """The last accepted message."""
        self._successes = 0
        self._probing = False

    async def run(self) -> None:
        """Deliver events until cancelled. Raises the errors of the metadata engine."""
        running = Targets.of(self._services).running
        self._target = running[self._settings.name] = await self._build()
        try:
            self._read, behind = await self._progress.load()
            async with asyncio.TaskGroup() as group:
                for account, position in behind.items():
                    self._queue(group, account).resume(position, self._read)
                while True:
                    await self._round(group)
        finally:
            running.pop(self._settings.name, None)
            self._show()
            await self._target.close()

    async def _build(self) -> NotificationTarget:
        """Create the target. It fails if a package is missing or a certificate is invalid."""
        backoff = Backoff(*DELAYS)
        while True:
            try:
                return self._settings.spec.build(self._settings.options)
            except Exception as error:
                self._note_failure(error)
                self._show()
            await asyncio.sleep(backoff.next_delay())

    def forget(self, last: int, account: str | None) -> None:
        """Cancel the messages of dropped events. See :meth:`FollowingSink.forget`."""
        self._dropped[account] = max(last, self._dropped.get(account, 0))
        for owner, queue in self._queues.items():
            if account in (None, owner):
                queue.forget(last)

    async def _round(self, group: asyncio.TaskGroup) -> None:
        """Hand new events to the queues, and move the cursor over the finished ones."""
        self._changed.clear()
        events = await self._services.metadata.later_events(self._sink, self._read, WINDOW)
        for account, own in (await self._owners.group(events)).items():
            self._queue(group, account).add(own)
        if events:
            self._read = events[-1].seq
        elif all(queue.position is None for queue in self._queues.values()):
            self._failing.recovered(
                TARGET_FAILING, self._settings.name
            )  # no message would show that it works
        with suppress(MetadataFull):  # the delivery continues, and a later round stores the progress
            await self._store_progress()
        self._show()
        if len(events) < WINDOW:
            await is_set_within(self._changed, POLL_INTERVAL)
            await asyncio.sleep(SHORTEST_ROUND)

    def _queue(self, group: asyncio.TaskGroup, account: str) -> AccountQueue:
        async def read(after: int) -> tuple[Sequence[Event], int | None]:
            events = await self._services.metadata.later_events(self._sink, after, WINDOW)
            return (await self._owners.group(events)).get(account, ()), events[-1].seq if events else None

        if account not in self._queues:
            rules = TargetRules(self._services, self._settings)
            queue = self._queues[account] = AccountQueue(
                account, rules, window=WINDOW, read=read, deliver=self._deliver, moved=self._changed
            )
            queue.forget(max(self._dropped.get(None, 0), self._dropped.get(account, 0)))
            group.create_task(queue.run(), name=f"events of {account}")
        return self._queues[account]

    async def _store_progress(self) -> None:
        positions = ((account, queue.position) for account, queue in self._queues.items())
        progress = Progress(self._read, {account: seq for account, seq in positions if seq is not None})
        services = self._services
        finished = progress.finished
        if finished > self._cursor:
            command = MoveCursor(**services.stamp(), sink=self._sink, seq=finished)
            await services.metadata.apply(command)
            self._cursor = finished
        # Otherwise the cursor suffices: a restart repeats at most a window of messages.
        if len(self._queues) > 1 and progress.read - finished > WINDOW:
            await self._progress.save(progress)

    async def _deliver(self, message: Notification) -> None:
        """Deliver a message, or skip it if the message is the cause of its failures."""
        refusals = failures = 0
        backoff = Backoff(*DELAYS)
        refused = Backoff(*REFUSED_DELAYS)
        suspect = Backoff(*SUSPECT_DELAYS)
        while refusals < REFUSALS and failures < SUSPECT_FAILURES:
            try:
                async with self._attempts[ACCOUNT.get()]:
                    accepted = await self._until_accepted(message, backoff, suspect=failures > 0)
                if accepted:
                    return
                continue
            except MessageRefused as error:
                refusals, delay, answer = refusals + 1, refused.next_delay(), reason(error, self._settings)
            except _FailsAlone as error:
                failures, delay, answer = failures + 1, suspect.next_delay(), str(error)
            backoff.reset()
            await asyncio.sleep(delay)  # other messages are delivered in the meantime
        self._state.refused += 1
        self._services.problems.record(messages_skipped(self._settings.name))
        log.error(
            "notification target %s refused a message %d times, and it was skipped: %s of %s/%s: %s",
            self._settings.name,
            refusals + failures,
            message.event,
            message.bucket,
            message.key,
            answer,
        )

    async def _until_accepted(self, message: Notification, backoff: Backoff, *, suspect: bool) -> bool:
        """Deliver a message. While the target does not work, wait and try again.

        Returns ``False`` if others should be tried first, because the target has not accepted any yet. Raises
        MessageRefused, or _FailsAlone if only this message fails. ``suspect``: it did so before.
        """
        fails_alone = False
        for failures in count(1):
            try:
                await self._send(message)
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
            await is_set_within(self._retry, backoff.next_delay())
            if self._successes == successes and (suspect or failures >= PROBED_FAILURES):
                if self._accepted is None:
                    return False
                await self._probe()
            fails_alone = self._successes > successes
        raise AssertionError("there is always another attempt")

    async def _send(self, message: Notification) -> None:
        """One attempt, when it is the account's turn. Raises the errors of the target."""
        try:
            async with self._connections:
                await self._target.deliver(message)
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if task is None or task.cancelling():
                raise
            raise ConnectionError("the target's client cancelled the message") from None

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
            await self._send(self._accepted)
            self._successes += 1
            self._failing.recovered(TARGET_FAILING, self._settings.name)
        except Exception as error:
            self._failing.failed(target_failing(self._settings.name, reason(error, self._settings)))
            log.debug("notification target %s does not accept other messages either", self._settings.name)
        finally:
            self._probing = False

    def _note_answer(self, answer: str) -> None:
        """Record that the target works."""
        state = self._state
        now = self._services.clock()
        state.answer = answer
        state.answered = now
        self._failing.recovered(TARGET_FAILING, self._settings.name)
        if state.failing_since is not None:
            seconds = (now - state.failing_since) // 1000
            log.warning("notification target %s recovered after %d s", self._settings.name, seconds)
            state.failing_since = None
        time = asyncio.get_running_loop().time()
        if time - self._woken >= WAKE_INTERVAL:
            self._woken = time
            self._retry.set()
            self._retry = asyncio.Event()

    def _note_failure(self, error: Exception) -> None:
        state = self._state
        now = self._services.clock()
        state.answer = reason(error, self._settings)
        state.answered = now
        self._failing.failed(target_failing(self._settings.name, state.answer))
        if state.failing_since is None:
            state.failing_since = now
            log.warning(
                "notification target %s is failing, will retry: %s", self._settings.name, state.answer
            )

    def _show(self) -> None:
        """Write the state for other processes, if it has changed."""
        if self._shown == (shown := repr(self._state)):
            return
        # Only count_dropped changes this number, in the same process.
        stored = read_states(self._services).get(self._settings.name)
        self._state.dropped = stored.dropped if stored is not None else 0
        write_state(self._services, self._settings.name, self._state)
        self._shown = shown
