"""Messages between nodes outside the log: the last applied entry, and the state of the log on each node.

Any message may be lost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from bleepstore.metadata.codec import decode, encode
from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.clock_check import ClockCheck, clock, wall_clock
from bleepstore_metadata_raft.in_service import Service
from bleepstore_metadata_raft.log import FULL, Log
from bleepstore_metadata_raft.log_check import LogCheck
from bleepstore_metadata_raft.log_holds import Holds, NodeReport

INTERVAL = 0.5
"""Seconds after which a node sends a message even if nothing has changed."""
NO_QUORUM = "no majority of the nodes answers"
CANNOT_WRITE = "the cluster's log cannot be written on {nodes}: {fault}"


class NodeMessages:
    """Sends the messages of this node, and stores the last faults of all nodes."""

    def __init__(
        self, log: Log, service: Service, clocks: ClockCheck, check: LogCheck, received: Callable[[int], None]
    ) -> None:
        """``received`` is called with the time after each message of another node."""
        self._log = log
        self._service = service
        self._clocks = clocks
        self._check = check
        self._received = received
        self.holds = Holds()
        self._faults: dict[str, str] = {}
        """The reasons why nodes cannot write the log, by id."""
        self.news = asyncio.Event()
        """Set if there is news for the others."""
        self.connected = asyncio.Event()
        """Set when the log has delivered a message of this node."""

    @property
    def outage(self) -> str:
        """The reason for an outage of the log, if there is one."""
        if not self._faults:
            return NO_QUORUM
        nodes, faults = ", ".join(sorted(self._faults)), ", ".join(sorted({*self._faults.values()}))
        return CANNOT_WRITE.format(nodes=nodes, fault=faults)

    @property
    def is_full(self) -> bool:
        return any(fault in FULL for fault in self._faults.values())

    async def send_regularly(self) -> None:
        """Send a message when there is news, and at least every INTERVAL."""
        self._log.set_receiver(self._receive)
        service = self._service
        while True:
            self.news.clear()
            serving = service.is_serving(clock())
            message = service.me, service.disk, service.applied, serving, wall_clock(), self._log.fault
            has_passed = self._check.has_passed and self._check.is_witness
            for_holds = self.holds.own_copy.index, self.holds.is_nearly_full
            await self._log.send(encode((*message, has_passed, *for_holds)))
            await is_set_within(self.news, INTERVAL)

    def _receive(self, message: bytes) -> None:
        node, disk, applied, serving, time_there, *more = decode(message)
        fault = more[0] if more else ""  # older releases send no fault, and do not check the log
        has_passed = more[1] if len(more) > 1 else True
        copy_index, is_nearly_full = more[2:4] or (None, None)  # release 0.6 neither sends nor reads them
        report = NodeReport(
            applied=applied,
            serving=serving,
            copy_index=copy_index,
            is_nearly_full=is_nearly_full,
            is_log_full=fault in FULL,
        )
        # A new disk that replaces a member needs its hold before the roster knows this disk.
        self.holds.process_message(node, report)
        service, now = self._service, clock()
        member = service.roster.members.get(node)
        if node == service.me:
            self.connected.set()
        elif member is None or member.disk == disk:
            self._check.process_message(node, applied, has_passed=has_passed, serving=serving)
            applied = applied if has_passed else 0  # the index may be that of an entry that the log has lost
            service.process_message(node, applied, now, serving=serving)
            self._log.expect(applied)
            self._clocks.process_time(node, time_there - wall_clock(), now)
        else:
            return
        self._faults.pop(node, None)
        if fault:
            self._faults[node] = fault
        if node != service.me:
            self._received(now)
