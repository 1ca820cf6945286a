"""Checks that the log still contains what the nodes have applied, before this node writes to it.

Raft assumes that a disk keeps what it has synced. If the files of one log server are cut, that server and one
that was down elect a leader without acknowledged entries, and the indexes of these entries are used again.
The databases of the nodes still have them. So:

- A node *passes* if the log of the leader contains the last entry that the node has applied. It checks this
  at its start, after each new connection, and if the log has answered no proposal for :data:`TRUST`. It
  applies entries only while that result is valid.
- The log is *confirmed* if most of the nodes that keep it have passed. They report this in their messages.
  A node proposes nothing before that, not even a heartbeat. After its start it also waits for as long as it
  hears from a node that is ahead of the log, unless other nodes are in service with this log.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from hashlib import sha256
from typing import NamedTuple

from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.log.log_contract import Log, LogStatus, LogUnavailable
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.replication.replica import Replica

TRUST = 3000
"""Milliseconds for which a check, an answered proposal or the message of another node is valid."""
INTERVAL = 0.1
"""Seconds between two checks."""
IDLE_INTERVAL = 1.0
"""Seconds between two checks while no entry waits for the result."""
SHORT_ANSWERS = 50
"""Number of checks after which a short log counts as shortened. A leader that was just replaced also reports
a short log, but only until it misses the heartbeats of the other servers."""
AHEAD = "the Raft log has lost entries: it ends with entry {last}, but this node has applied {index}"
DIFFERS = "the Raft log has lost entries: its entry {index} is not the one that this node has applied"


class _Report(NamedTuple):
    """The last message of another node."""

    applied: int
    has_passed: bool
    serving: bool
    at: int


class LogCheck:
    """The check of one node."""

    def __init__(self, log: Log, replica: Replica, passed: Callable[[], None]) -> None:
        """Check ``log`` against ``replica``.

        ``passed``: called when this node has passed, and had not before.
        """
        self._log = log
        self._replica = replica
        self._report_pass = passed
        self.finding = ""
        """The reason why this node has failed the check. Empty if it has not, or has passed since."""
        self.is_witness = True
        """Whether this node counts for the majority. It does not if it has lost its database."""
        self.has_seen_loss = False
        """Another node is ahead of the log. The leader may then change to a server with another history,
        so this node applies no entry before the log is confirmed."""
        self._passed_connection: int | None = None
        self._passed_until = self._confirmed_until = 0
        self._short_answers = 0
        self._reports: dict[str, _Report] = {}
        self._was_confirmed = False
        self._wanted = asyncio.Event()
        self._checked = asyncio.Event()

    @property
    def has_passed(self) -> bool:
        return self._passed_connection == self._log.connections

    @property
    def is_confirmed(self) -> bool:
        return self.has_passed and clock() < self._confirmed_until

    @property
    def may_apply(self) -> bool:
        """Whether this node may apply entries now.

        A result expires during an election, because the new leader may have another history.
        """
        is_recent = clock() < max(self._passed_until, self._confirmed_until)
        return self.has_passed and is_recent and not self.has_seen_loss

    async def passed(self) -> None:
        """Wait until this node may apply entries."""
        while not self.may_apply:
            await self._next_check()

    async def confirmed(self) -> None:
        """Wait until this node may propose an entry."""
        while not self.is_confirmed:
            await self._next_check()

    async def _next_check(self) -> None:
        self._wanted.set()
        await self._checked.wait()

    def answered(self, proposed_at: int) -> None:
        """Note that the log has accepted an entry that was proposed at that time."""
        self._confirmed_until = max(self._confirmed_until, proposed_at + TRUST)

    def doubt(self) -> None:
        """Require a new check."""
        self._passed_connection = None
        self._confirmed_until = 0

    def reset(self) -> None:
        """Forget all results, because the log or the database was replaced."""
        self.doubt()
        self.finding = ""
        self._short_answers = 0
        self.has_seen_loss = False

    def process_message(self, node: str, applied: int, *, has_passed: bool, serving: bool = False) -> None:
        """Note the result of another node."""
        self._reports[node] = _Report(applied, has_passed, serving, clock())

    async def run(self) -> None:
        """Check whenever the log is not confirmed, until cancelled."""
        task = asyncio.current_task()
        while task is not None and not task.cancelling():  # the client of NATS can lose a cancellation
            if not self.is_confirmed:
                with contextlib.suppress(LogUnavailable):
                    await self._check()
            self._wanted.clear()
            checked, self._checked = self._checked, asyncio.Event()
            checked.set()
            if not self.is_confirmed:
                await asyncio.sleep(INTERVAL)
            await is_set_within(self._wanted, IDLE_INTERVAL)

    async def _check(self) -> None:
        """Compare the leader's log with the last entry that this node has applied. Raises LogUnavailable."""
        # All of this is read before the status, which therefore includes these entries if none are lost.
        now = clock()
        connection = self._log.connections
        last_entry = self._replica.last_entry
        generation = self._replica.generation
        reports = {node: report for node, report in self._reports.items() if now - report.at < TRUST}
        status = await self._log.status()
        if not _is_majority(len(status.keepers), status) or generation != self._replica.generation:
            return
        if not await self._contains(status, *last_entry):
            self.doubt()
            return
        is_news = not self.has_passed
        self._passed_connection = connection
        self.finding = ""
        self._short_answers = 0
        self._passed_until = now + TRUST
        if is_news:
            self._report_pass()
        ahead = {node for node, report in reports.items() if report.applied > status.last}
        is_doubted = any(not reports[node].has_passed for node in ahead)
        self.has_seen_loss |= is_doubted
        passed = {node for node, report in reports.items() if report.has_passed} - ahead
        has_continued = self._was_confirmed or any(reports[node].serving for node in passed)
        if is_doubted and not has_continued:
            return  # a majority whose databases also lack these entries would lose them
        if self.is_witness:
            passed.add(self._replica.name)
        if _is_majority(len(passed.intersection(status.keepers)), status):
            self._confirmed_until = clock() + TRUST
            self._was_confirmed = True
            self.has_seen_loss = False

    async def _contains(self, status: LogStatus, index: int, digest: str) -> bool:
        """Whether the log has this entry. If the entry is deleted, heartbeats compare the hashes later."""
        if status.last < index:
            self._short_answers += 1
            if self._short_answers >= SHORT_ANSWERS:
                self.finding = self.finding or AHEAD.format(last=status.last, index=index)
            return False
        entry = await self._log.entry(index) if digest and index >= status.first else None
        if entry is not None and sha256(entry).hexdigest() != digest:
            self.finding = DIFFERS.format(index=index)
            return False
        return True


def _is_majority(nodes: int, status: LogStatus) -> bool:
    """Whether this is a majority of the nodes that keep the log. True if no node keeps it."""
    return not status.copies or 2 * nodes > status.copies
