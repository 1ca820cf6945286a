"""Messages between nodes outside the log: the last applied entry, and the state of the log on each node.

- A *report* goes to all nodes, at least every :data:`INTERVAL`. It reveals lag, lost entries, wrong clocks
  and faults of disks. It also names the node's inbox.
- A *receipt* goes to the inbox of a node whose entry was just applied, because only its clients wait for
  that. If this node has named no inbox, as with PostgreSQL, a report is sent instead.

Any message may be lost. The next report then replaces it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from bleepstore.metadata.codec import decode, encode

from bleepstore_metadata_raft.log.log_contract import FULL, Log
from bleepstore_metadata_raft.membership.clock_check import ClockCheck, clock, wall_clock
from bleepstore_metadata_raft.membership.in_service import Service
from bleepstore_metadata_raft.replication.log_check import LogCheck
from bleepstore_metadata_raft.replication.log_holds import Holds, NodeReport

INTERVAL = 0.5
"""Seconds after which a node sends a report even if nothing has changed."""
RECEIPT_FIELDS = 3
"""A receipt has only the first fields of a report: node, disk and last applied entry."""
REPORT_FIELDS = 11
"""A later release may append fields. A shorter report is from a node that is too old, and is ignored."""
NO_QUORUM = "no majority of the nodes is reachable"
CANNOT_WRITE = "the Raft log cannot be written on {nodes}: {fault}"


class NodeMessages:
    """Sends the messages of this node, and stores the last faults of all nodes."""

    def __init__(
        self, log: Log, service: Service, clocks: ClockCheck, check: LogCheck, received: Callable[[int], None]
    ) -> None:
        """Exchange messages through ``log``.

        ``received`` is called with the time after each message of another node.
        """
        self._log = log
        self._service = service
        self._clocks = clocks
        self._check = check
        self._received = received
        self.holds = Holds()
        self._faults: dict[str, str] = {}
        """The reasons why nodes cannot write the log, by id."""
        self._inboxes: dict[str, tuple[str, str]] = {}
        """The run and the inbox of other nodes, by id."""
        self._due_receipts: set[str] = set()
        """The inboxes of the nodes that wait for a receipt."""
        self._is_report_due = False
        self._news = asyncio.Event()
        """Set if a report or a receipt is due."""
        self.connected = asyncio.Event()
        """Set when the log has delivered a message of this node."""

    @property
    def outage(self) -> str:
        """The reason for an outage of the log, if there is one."""
        if not self._faults:
            return self._log.outage or NO_QUORUM
        nodes = ", ".join(sorted(self._faults))
        faults = ", ".join(sorted({*self._faults.values()}))
        return CANNOT_WRITE.format(nodes=nodes, fault=faults)

    @property
    def is_full(self) -> bool:
        return any(fault in FULL for fault in self._faults.values())

    def report_to_all(self) -> None:
        """Send the next report now."""
        self._is_report_due = True
        self._news.set()

    def report_to(self, run: str) -> None:
        """Tell a run of another node how far this node has applied the log."""
        inbox = dict(self._inboxes.values()).get(run)
        if inbox:
            self._due_receipts.add(inbox)
            self._news.set()
        else:
            self.report_to_all()

    async def send_regularly(self) -> None:
        """Send the reports, and the receipts that become due between them."""
        self._log.set_receiver(self._receive)
        while True:
            await self._send_report()
            timer = asyncio.get_running_loop().call_later(INTERVAL, self.report_to_all)
            try:
                while not self._is_report_due:
                    await self._news.wait()
                    self._news.clear()
                    await self._send_receipts()
            finally:
                timer.cancel()

    @property
    def _has_passed(self) -> bool:
        """Whether other nodes may rely on the index that this node has applied."""
        return self._check.has_passed and self._check.is_witness

    async def _send_report(self) -> None:
        self._is_report_due = False
        self._due_receipts.clear()
        service = self._service
        serving = service.is_serving(clock())
        report = service.me, service.disk, service.applied, serving, wall_clock(), self._log.fault
        for_holds = self.holds.own_copy.index, self.holds.is_nearly_full
        for_receipts = service.run, self._log.inbox
        await self._log.send(encode((*report, self._has_passed, *for_holds, *for_receipts)))

    async def _send_receipts(self) -> None:
        service = self._service
        while self._due_receipts and self._has_passed and not self._is_report_due:
            receipt = service.me, service.disk, service.applied
            await self._log.send_to(self._due_receipts.pop(), encode(receipt))

    def _receive(self, message: bytes) -> None:
        fields = decode(message)
        if len(fields) == RECEIPT_FIELDS:
            self._receive_receipt(*fields)
        elif len(fields) >= REPORT_FIELDS:
            self._receive_report(fields)

    def _receive_receipt(self, node: str, disk: str, applied: int) -> None:
        member = self._service.roster.members.get(node)
        if member is None or member.disk == disk:
            now = clock()
            # Only reports tell whether a node is in service.
            self._service.process_message(node, applied, now, serving=False)
            self._received(now)

    def _receive_report(self, fields: tuple[Any, ...]) -> None:
        node, disk, applied, serving, time_there, fault, has_passed = fields[:7]
        copy_index, is_nearly_full, run, inbox = fields[7:REPORT_FIELDS]
        report = NodeReport(
            applied=applied,
            serving=serving,
            copy_index=copy_index,
            is_nearly_full=is_nearly_full,
            is_log_full=fault in FULL,
        )
        # A new disk that replaces a member needs its hold before the roster knows this disk.
        self.holds.process_message(node, report)
        service = self._service
        now = clock()
        member = service.roster.members.get(node)
        if node == service.me:
            self.connected.set()
        elif member is None or member.disk == disk:
            self._check.process_message(node, applied, has_passed=has_passed, serving=serving)
            applied = applied if has_passed else 0  # the index may be that of an entry that the log has lost
            service.process_message(node, applied, now, serving=serving)
            self._log.expect(applied)
            self._inboxes[node] = run, inbox
            self._clocks.process_time(node, time_there - wall_clock(), now)
        else:
            return
        self._faults.pop(node, None)
        if fault:
            self._faults[node] = fault
        if node != service.me:
            self._received(now)
