"""The entries that this node has proposed, and has not read back from the log yet.

An entry is proposed repeatedly until the log has it, or until its commands are outdated. In that case an
empty entry follows. All nodes skip an entry that comes after a later one of the same node, so the outcome is
known as soon as either of them is in the log, and no command is applied twice.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from bleepstore.metadata.commands import Barrier
from bleepstore.sqlite.command_queue import OVERTAKEN, QueuedCommand

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.log.log_entry import Basis, Entry
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.in_service import Service
from bleepstore_metadata_raft.membership.roster import BASIS_LEVEL
from bleepstore_metadata_raft.replication.absences import Absences
from bleepstore_metadata_raft.replication.log_check import LogCheck
from bleepstore_metadata_raft.replication.replica import Replica

RETRY_DELAY = 0.1
"""Seconds between two proposals of the same entry."""

log = logging.getLogger("bleepstore.cluster")


@dataclass(slots=True, eq=False)
class Proposal:
    entry: Entry
    jobs: list[QueuedCommand]
    data: bytes = b""
    """The encoded entry."""
    proposed_at: int = 0
    """Time of the last attempt."""
    task: asyncio.Task[None] = field(init=False)


class Proposals:
    """The open proposals of one run of a node, which has the name ``run`` in its entries."""

    def __init__(
        self,
        replicated: Log,
        replica: Replica,
        *,
        run: str,
        service: Service,
        check: LogCheck,
        absences: Absences,
    ) -> None:
        self._log = replicated
        self._replica = replica
        self._run = run
        self._service = service
        self._check = check
        self._absences = absences
        self._number = 0
        """Number of the last entry."""
        self._open: dict[int, Proposal] = {}
        self._last_notes: dict[str, int] = {}
        """Number of the last entry with a note of each kind."""

    def add(self, jobs: list[QueuedCommand], note: Mapping[str, Any], *, supersedes: str = "") -> None:
        """Create the next entry, and propose it in the background.

        ``supersedes``: the kind of an entry without a note, of which only the newest is needed.
        """
        self._number += 1
        if kind := note.get("kind", supersedes):
            self._supersede_note(kind)

        commands = tuple(job.command for job in jobs if not isinstance(job.command, Barrier))
        has_basis = commands and self._replica.level >= BASIS_LEVEL
        basis = Basis(self._service.me, self._service.applied) if has_basis else None
        entry = Entry(self._run, self._number, commands, note, basis)
        proposal = Proposal(entry, jobs)
        self._open[self._number] = proposal
        proposal.task = asyncio.create_task(self._send(proposal), name=f"entry {self._number}")

    def _supersede_note(self, kind: str) -> None:
        """Record that the newest entry has a note of this kind. The previous one counts as lost."""
        if kind == "in":  # the note that puts a node in service is also a heartbeat
            kind = "beat"
        if kind in self._last_notes:
            self.end(self._last_notes[kind])
        self._last_notes[kind] = self._number

    async def _send(self, proposal: Proposal) -> None:
        """Propose an entry until the log contains it. The task is cancelled if that is no longer useful."""
        entry = proposal.entry
        proposal.data = entry.encode(self._replica.level)
        created = time.monotonic()
        while True:
            # A log that has lost entries must not get new ones in their place: see ``log_check``.
            await self._check.confirmed()
            if entry.commands and created < max(time.monotonic() - OVERTAKEN, self._absences.absent_at):
                break
            proposal.proposed_at = clock()
            try:
                await self._log.propose(f"{entry.writer}-{entry.number}", proposal.data)
            except LogUnavailable as error:
                log.debug("entry %d may not have reached the log: %s", entry.number, error)
                await asyncio.sleep(RETRY_DELAY)
            else:
                return

        # The clients may have given up. The log decides whether it has their entry, or this one overtakes it.
        self.add([], {}, supersedes="overtaking")

    def all(self) -> list[Proposal]:
        """The open proposals, oldest first."""
        return list(self._open.values())

    def end(self, number: int) -> Proposal | None:
        """Stop proposing an entry. Returns its proposal, unless that has ended before."""
        proposal = self._open.pop(number, None)
        if proposal is not None:
            proposal.task.cancel()
        return proposal

    def is_last_heartbeat(self, number: int) -> bool:
        return number == self._last_notes.get("beat")

    def decode(self, data: bytes) -> Entry:
        """Decode an entry, unless the log returns the very object that this node has proposed."""
        for proposal in self._open.values():
            if proposal.data is data:
                return proposal.entry.logged(data)
        return Entry.decode(data)
