"""Delivers events to sinks. Each sink has its own position, and a crash repeats at most one batch.

If a sink fails for a long time, its oldest events are dropped (``events.keep_days``, ``events.backlog``).
Otherwise a sink that is never repaired would fill the disk. ``event_shares`` decides whose events those are.
"""

from __future__ import annotations

import asyncio
import logging
from abc import abstractmethod
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple, Protocol

from bleepstore._time_units import DAY
from bleepstore.events import Event, EventSink
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataOutage
from bleepstore.metadata.commands import Command, FollowEvents, MoveCursor
from bleepstore.monitoring.failing_work import FailingWork, account_name
from bleepstore.plugin import BackgroundTask
from bleepstore.upkeep.cleanup import BATCH
from bleepstore.upkeep.due_work import is_expiry_paused
from bleepstore.upkeep.event_problems import (
    REMOVED,
    SINK_FAILING,
    SINK_PREFIX,
    WAITED,
    is_awaited,
    record_dropped,
    sink_failing,
)

INTERVAL = 1.0
"""Seconds between two checks for new events, and before a retry."""
SLOW_DELIVERY = 60.0
"""Seconds after which a delivery that has not ended counts as a failure."""
NO_LIMIT = 1 << 62

log = logging.getLogger("bleepstore.upkeep")


class FollowingSink(EventSink):
    """A sink of the core that reads its events itself, and moves its cursor.

    If such a sink is not configured any more, its cursor is kept until an event has waited for
    ``events.keep_days``. So a target that was removed by mistake loses nothing. Its name begins with
    ``SINK_PREFIX``.
    """

    @abstractmethod
    async def follow(self, services: Services) -> None:
        """Deliver events until cancelled."""

    def forget(self, last: int, account: str | None = None) -> None:
        """Forget the dropped events up to the seq ``last``: those of an account, or all."""

    def count_dropped(self, services: Services, events: int) -> None:
        """Count ``events`` that were dropped because they had waited too long."""

    async def deliver(self, events: Sequence[Event]) -> None:
        """Fail, because :meth:`follow` delivers the events instead."""
        raise NotImplementedError


class TargetRule(Protocol):
    """A notification rule of a bucket."""

    @property
    def id(self) -> str: ...

    @property
    def arn(self) -> str: ...

    def selects(self, event: Event) -> bool: ...


class RuleReader(NamedTuple):
    """The feature ``notifications`` puts it in ``Services.shared``, for the server for tests."""

    read: Callable[[bytes], Awaitable[Sequence[TargetRule]]]
    """Returns the rules in a stored configuration."""


class NewSinks:
    """Adds the configured sinks to the store before a request can cause an event for them.

    The background task adds them too, but it may start later, or on a node that does not have them yet.
    """

    def __init__(self, sinks: Sequence[EventSink]) -> None:
        self._sinks = sinks
        self.names = [sink.name for sink in sinks]

    async def add(self, services: Services) -> None:
        """Register the new sinks, and remove none. Raises the errors of the metadata engine."""
        if sinks := self._sinks:
            stored, names = await services.metadata.event_backlogs(), {sink.name for sink in sinks}
            if not names <= (known := {backlog.sink for backlog in stored}):
                await services.metadata.apply(_follow_events(services, sinks, known - names))
            self._sinks = ()


def delivery(sinks: Sequence[EventSink], *, interval: float = INTERVAL) -> BackgroundTask:
    """The background task that delivers events to ``sinks``. They do not wait for each other."""

    async def follow(services: Services, sink: EventSink) -> None:
        if isinstance(sink, FollowingSink):
            await sink.follow(services)
        while True:
            if not await deliver_events(services, sink):
                await asyncio.sleep(interval)

    async def bound(services: Services, removed: Collection[str]) -> None:
        is_cluster = services.metadata.replicated  # another node may add a sink that this one does not have
        while sinks or removed or is_cluster:
            with suppress(MetadataFull):  # the next round drops them
                await _drop_events(services, sinks, removed)
            await asyncio.sleep(services.settings.upkeep.interval)
            if (removed or is_cluster) and (kept := await _removed_sinks(services, sinks)) != removed:
                await _report_abandoned(services, sinks, kept)
                await _apply_or_wait(services, _follow_events(services, sinks, removed := kept), interval)

    async def run(services: Services) -> None:
        removed: Collection[str] = ()
        if not services.is_trial:  # it has no sinks, and the original delivers the waiting events
            removed = await _removed_sinks(services, sinks)
            await _report_abandoned(services, sinks, removed)
        await FailingWork.of(services).keep_only(SINK_FAILING, [sink.name for sink in sinks])
        command = _follow_events(services, sinks, removed)
        is_stored = await _apply_unless_full(services, command)
        services.report("events", f"delivering to {', '.join(sink.name for sink in sinks) or 'nothing'}")
        try:
            async with asyncio.TaskGroup() as group:
                if not is_stored:  # until then the known sinks get their events
                    group.create_task(_apply_or_wait(services, command, interval), name="list of sinks")
                group.create_task(bound(services, removed), name="bound of events")
                for sink in sinks:
                    group.create_task(follow(services, sink), name=f"events for {sink.name}")
        except BaseExceptionGroup as errors:
            # Usual in a cluster, when nodes lose contact. The caller knows these errors, but no groups.
            outage, others = errors.split((MetadataBusy, MetadataOutage))
            if outage is None or others is not None:
                raise
            first: BaseException = outage
            while isinstance(first, BaseExceptionGroup):
                first = first.exceptions[0]
            raise first from None

    return BackgroundTask(name="events", run=run)


def _follow_events(services: Services, sinks: Sequence[EventSink], removed: Collection[str]) -> FollowEvents:
    """The command that stores events from now on for these sinks, and for no others."""
    names = sorted({*removed, *(sink.name for sink in sinks)})
    followers = {name for name in removed if name.startswith(SINK_PREFIX)}
    followers |= {sink.name for sink in sinks if not sink.all_buckets}
    return FollowEvents(**services.stamp(), sinks=tuple(names), followers=tuple(sorted(followers)))


async def _apply_unless_full(services: Services, command: Command) -> bool:
    """Apply a command. Returns ``False`` if the disk is full."""
    try:
        await services.metadata.apply(replace(command, **services.stamp()))
    except MetadataFull:
        return False
    return True


async def _apply_or_wait(services: Services, command: Command, interval: float = INTERVAL) -> None:
    """Apply a command. If the disk is full, log that once and wait for free space."""
    if await _apply_unless_full(services, command):
        return
    log.warning("the disk is full: event sink positions will be saved once space is available")
    while not await _apply_unless_full(services, command):  # noqa: ASYNC110 - no event signals space
        await asyncio.sleep(interval)


async def _removed_sinks(services: Services, sinks: Sequence[EventSink]) -> Collection[str]:
    """Sinks of targets that are not configured any more, and have no event older than ``keep_days``."""
    configured = {sink.name for sink in sinks}
    return {
        backlog.sink
        for backlog in await services.metadata.event_backlogs()
        if backlog.sink.startswith(SINK_PREFIX)
        and backlog.sink not in configured
        and (backlog.oldest is None or backlog.oldest >= await _expired_before(services))
    }


async def _expired_before(services: Services) -> int:
    """Events before this time have waited for longer than ``events.keep_days``."""
    now = services.clock()
    return 0 if await is_expiry_paused(services, now) else now - services.settings.events.keep_days * DAY


async def _report_abandoned(services: Services, sinks: Sequence[EventSink], removed: Collection[str]) -> None:
    """Report the waiting events of all other sinks, which the next ``FollowEvents`` deletes."""
    kept = {*removed, *(sink.name for sink in sinks)}
    for backlog in await services.metadata.event_backlogs():
        if backlog.sink not in kept and await is_awaited(services, backlog.sink):
            log.error("dropped %d events for sink %s: it is not configured", backlog.events, backlog.sink)
            record_dropped(services, backlog.sink, REMOVED)


async def deliver_events(services: Services, sink: EventSink) -> int:
    """Deliver the next batch of events to a sink. Returns how many it accepted."""
    events = await services.metadata.events(sink.name, BATCH)
    failing = FailingWork.of(services)
    if not events:
        failing.recovered(SINK_FAILING, sink.name)
        return 0

    def report(error: Exception) -> None:
        # A single server stores nothing, because the document could raise its feature level.
        failing.failed(sink_failing(sink.name, error), is_of_store=services.metadata.replicated)

    hanging = asyncio.get_running_loop().call_later(SLOW_DELIVERY, report, TimeoutError())
    try:
        await sink.deliver(events)
    except Exception as error:
        log.exception("event sink %s failed, will deliver the events again", sink.name)
        report(error)
        return 0
    finally:
        hanging.cancel()
    failing.recovered(SINK_FAILING, sink.name)
    command = MoveCursor(**services.stamp(), sink=sink.name, seq=events[-1].seq)
    await _apply_or_wait(services, command)
    return len(events)


async def _drop_events(services: Services, sinks: Sequence[EventSink], removed: Collection[str]) -> None:
    """Apply ``events.backlog`` and ``events.keep_days``."""
    following = {sink.name: sink for sink in sinks if isinstance(sink, FollowingSink)}
    names = [*(sink.name for sink in sinks), *removed]
    unused = {name for name in removed if not await is_awaited(services, name)}
    backlog = not await _drop_by_shares(services, names, following, unused)
    for name in names:
        days = name not in removed
        is_loss = name not in unused
        await drop_surplus_events(
            services, name, days=days, backlog=backlog, following=following.get(name), is_loss=is_loss
        )


async def _drop_by_shares(
    services: Services, sinks: Sequence[str], following: Mapping[str, FollowingSink], unused: Collection[str]
) -> bool:
    """Apply ``events.backlog`` to each account. ``False``: the oldest events must be dropped instead.

    ``unused``: removed sinks that lose nothing.
    """
    metadata = services.metadata
    last = await metadata.last_surplus_event(before=0, most=services.settings.events.backlog)
    firsts = {
        sink: event.seq for sink in sinks for event in await metadata.events(sink, 1) if event.seq <= last
    }
    if not firsts:
        return True
    from bleepstore.upkeep.event_shares import drop_excess, excess_of_accounts

    slowest = min(firsts, key=firsts.__getitem__)
    excess, dropped = await excess_of_accounts(services, slowest), Counter[tuple[str, str]]()
    if excess is None:
        return False
    try:
        async for account, seqs in drop_excess(services, slowest, last, excess):
            for sink, first in firsts.items():
                dropped[sink, account] += sum(seq >= first for seq in seqs)
                if sink in following:
                    following[sink].forget(seqs[-1], account)
    except MetadataBusy:  # the cluster cannot raise its level now, and the disk must not fill up
        return False
    finally:
        for (sink, account), events in (+dropped).items():
            _report_excess(services, sink, account, events)
            if sink not in unused:
                record_dropped(services, sink, WAITED)
            if sink in following:
                following[sink].count_dropped(services, events)
    return True


def _report_excess(services: Services, sink: str, owner: str, events: int) -> None:
    log.error(
        "dropped the %d oldest events of account %s for sink %s: more than %d were waiting (events.backlog), "
        "and the account had more than its share",
        events,
        account_name(services, owner),
        sink,
        services.settings.events.backlog,
    )


async def drop_surplus_events(
    services: Services,
    sink: str,
    *,
    days: bool = True,
    backlog: bool = True,
    following: FollowingSink | None = None,
    is_loss: bool = True,
) -> int:
    """Drop events that have waited too long for a sink, and log their number. Returns it.

    ``days``, ``backlog``: whether these two limits apply. ``following``: the sink, if it
    reads its events itself. ``is_loss``: whether the sink wanted the events.
    """
    settings = services.settings.events
    dropped = 0
    before = await _expired_before(services) if days else 0
    last = await services.metadata.last_surplus_event(
        before=before, most=settings.backlog if backlog else NO_LIMIT
    )
    while True:
        page = await services.metadata.events(sink, BATCH)
        surplus = [event.seq for event in page if event.seq <= last]
        if not surplus:
            break
        command = MoveCursor(**services.stamp(), sink=sink, seq=surplus[-1])
        await services.metadata.apply(command)
        dropped += len(surplus)
        if is_loss:
            record_dropped(services, sink, WAITED)
        if following is not None:
            following.forget(surplus[-1])
            following.count_dropped(services, len(surplus))
    if dropped:
        log.error(
            "dropped the %d oldest events for sink %s: it did not accept them for %d days, or more than %d "
            "were waiting (events.keep_days, events.backlog)",
            dropped,
            sink,
            settings.keep_days,
            settings.backlog,
        )
    return dropped
