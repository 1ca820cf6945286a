"""The tasks that send alerts and heartbeats. Each node runs them, and only one node sends.

The sender is the first node by name that answers and has the setting. This needs no majority, so the last
node of a cluster still reports that the others are down.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections.abc import Sequence
from math import inf
from time import monotonic

from bleepstore.backoff import Backoff
from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore.monitoring.failing_work import FailingWork, one_line
from bleepstore.monitoring.problem_monitor import LAST_ALERT, AlertUrls, ProblemMonitor
from bleepstore.plugin import BackgroundTask
from bleepstore.problems import NodeStatus, Problem

from bleepstore_admin.alerts.alert_settings import AlertSettings
from bleepstore_admin.alerts.changes import Change, ChangeFinder
from bleepstore_admin.alerts.messages import FULL_SIZE, Message, first_message, test_message
from bleepstore_admin.alerts.open_alerts import Announced
from bleepstore_admin.alerts.receiver import Fault, Receiver
from bleepstore_admin.calls.alert_calls import AlertTest

POLL_INTERVAL = 1.0
"""Seconds between two looks at the last round. It is also the least time between two messages."""
RETRY_DELAYS = (2.0, 120.0)
TAKEOVER = 30.0
"""Seconds for which a node must be the sender before it sends. By then the previous sender has had a round,
and has stored what it has sent."""
MAX_WAITING = 500
"""Changes that wait for the receiver. Further ones are sent later, if they still apply."""
ALERTS_FAILING = "alerts-failing"
HEARTBEAT_FAILING = "heartbeat-failing"
FAILURES = {
    ALERTS_FAILING: ("url", "Alerts are not being sent"),
    HEARTBEAT_FAILING: ("heartbeat_url", "The heartbeat is not arriving"),
}
"""The setting and the consequence, by kind."""

log = logging.getLogger("bleepstore.problems")


def start_alerts(services: Services, settings: AlertSettings) -> Sequence[BackgroundTask]:
    """Enable the admin call in this process, and return the tasks."""
    sender = Sender(services, settings)
    services.shared[AlertTest] = AlertTest(sender.run_test)
    services.shared[AlertUrls] = AlertUrls(sender.url_names)
    return sender.tasks()


class Sender:
    """Each process has one, for TestAlerts. Its tasks run in the process with the writer role."""

    def __init__(self, services: Services, settings: AlertSettings) -> None:
        self._services = services
        self._settings = settings
        self._store = settings.name or socket.gethostname()
        urls = {"url": settings.url, "heartbeat_url": settings.heartbeat_url}
        self._receivers = {name: Receiver(url, settings) for name, url in urls.items() if url}
        self.url_names = tuple(self._receivers)
        self._failing: set[str] = set()

    def tasks(self) -> Sequence[BackgroundTask]:
        tasks = {
            "url": BackgroundTask(name="alerts", run=self._send_changes, per="node"),
            "heartbeat_url": BackgroundTask(name="heartbeat", run=self._send_heartbeats, per="node"),
        }
        return [tasks[name] for name in self._receivers]

    async def run_test(self) -> dict[str, str | None]:
        calls = (
            self._send(test_message(self._store)) if name == "url" else receiver.call(None)
            for name, receiver in self._receivers.items()
        )
        reasons = (fault.reason if fault else None for fault in await asyncio.gather(*calls))
        return dict(zip(self._receivers, reasons, strict=True))

    async def _send(self, message: Message) -> Fault | None:
        """Send an alert, and note its result for GetStatus."""
        fault = await self._receivers["url"].call(message)
        area = SharedMemory.of(self._services).area(LAST_ALERT)
        with area.locked():
            area.write([self._services.clock(), one_line(fault.reason) if fault else ""])
        return fault

    async def _send_changes(self, services: Services) -> None:
        announced = Announced(services)
        finder = ChangeFinder(self._settings.delay / 1000)
        waiting: dict[str, Change] = {}  # a problem stays here if it ends while the receiver is down
        backoff = Backoff(*RETRY_DELAYS)
        next_attempt = 0.0
        sends_from = inf
        limits = FULL_SIZE
        while True:
            await announced.sync()
            nodes = services.shared[ProblemMonitor].last()
            now = monotonic()
            due = finder.due(nodes, announced.entries, now) if nodes[0].alerts else []
            takeover = TAKEOVER if services.metadata.replicated else 0
            sends_from = min(sends_from, now + takeover) if _is_sender(nodes, "url") else inf
            if now >= sends_from:
                announced.note(one for one in due if one.event == "adjusted" and one.id not in waiting)
                _update(waiting, due)
            else:
                waiting.clear()
            if not waiting:
                self._note_result(ALERTS_FAILING, None)
                limits = FULL_SIZE
            elif now >= next_attempt:
                message = first_message(self._store, list(waiting.values()), limits)
                fault = await self._send(message)
                self._note_result(ALERTS_FAILING, fault)
                if fault is None:
                    announced.note(waiting.pop(change.id) for change in message.changes)
                    await announced.sync()
                    backoff.reset()
                elif fault.may_be_too_long and (smaller := limits.below(message)):
                    limits = smaller
                else:
                    if fault.may_be_too_long:  # its length is not the cause, and it must not block the others
                        refused = message.changes[0].id
                        waiting[refused] = waiting.pop(refused)
                        limits = FULL_SIZE
                    next_attempt = monotonic() + backoff.next_delay()
            await asyncio.sleep(POLL_INTERVAL)

    async def _send_heartbeats(self, services: Services) -> None:
        interval = self._settings.heartbeat_interval / 1000
        backoff = Backoff(RETRY_DELAYS[0], min(interval, RETRY_DELAYS[1]))
        next_call = 0.0
        while True:
            nodes = services.shared[ProblemMonitor].last()
            now = monotonic()
            is_well = all(one.kind == HEARTBEAT_FAILING for node in nodes for one in node.problems)
            if not _is_sender(nodes, "heartbeat_url"):
                self._note_result(HEARTBEAT_FAILING, None)
            elif is_well and now >= next_call:
                fault = await self._receivers["heartbeat_url"].call()
                self._note_result(HEARTBEAT_FAILING, fault)
                if fault is None:
                    backoff.reset()
                next_call = now + (interval if fault is None else backoff.next_delay())
            await asyncio.sleep(POLL_INTERVAL)

    def _note_result(self, kind: str, fault: Fault | None) -> None:
        work = FailingWork.of(self._services)
        (name, consequence) = FAILURES[kind]
        if fault is None:
            self._failing.discard(kind)
            work.recovered(kind, "")
            return
        if kind not in self._failing:
            log.warning("alerts.%s failed, will retry: %s", name, one_line(fault.reason))
        self._failing.add(kind)
        text = f"{consequence}, because `alerts.{name}` is failing: {one_line(fault.reason)}."
        remedy = "Fix the receiver or the setting, then confirm with `bleepstore alerts test`."
        work.failed(Problem(kind=kind, severity="warning", text=text, remedy=remedy), is_of_store=False)


def _update(waiting: dict[str, Change], due: Sequence[Change]) -> None:
    """Add the due changes. An end that is no longer due is removed, because its problem has returned."""
    due_ids = {change.id for change in due}
    for id in [id for id, change in waiting.items() if change.event == "ended" and id not in due_ids]:
        del waiting[id]
    for change in due:
        has_capacity = change.id in waiting or len(waiting) < MAX_WAITING
        if has_capacity and change.event != "adjusted" and change.id != ALERTS_FAILING:
            waiting[change.id] = change


def _is_sender(nodes: Sequence[NodeStatus], setting: str) -> bool:
    """Whether this node, the first of ``nodes``, has the lowest name of those with the setting.

    Before its first round it has no settings in the list.
    """
    return min((node.node for node in nodes if setting in node.alerts), default=None) == nodes[0].node
