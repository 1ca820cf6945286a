"""Writes commands through the log: this node proposes them, all nodes apply them, and this node answers.

An *entry* of the log contains several commands, or a *note* about a node, such as a heartbeat. To *propose*
an entry is to send it to the log. A node is *in service* while it keeps up with the log (``in_service``). A
*barrier* is a command that changes nothing: its caller only waits until this node is up to date.

1. ``submit`` queues a command as a *job*.
2. The waiting jobs form an entry. If another entry is under way, they do so only once there are
   NEXT_ENTRY_COMMANDS of them. Up to MAX_ENTRIES entries are proposed at once.
3. The entry is proposed until the log has it, or until its commands are outdated (``proposals``).
4. The ``follower`` reads the entry from the log and applies it. Barriers are answered now.
5. Other commands are answered when all nodes in service have applied the entry, so that each of them returns
   the write from then on.

``submit`` refuses a command if this node has stopped, if its clock is wrong, if it is out of service and
lags, if the log has been silent for too long, if the members do not agree on the command's feature level, or
if the disk is full and the command needs space. ``CommandQueue`` also refuses it if the queue is full, or if
it arrives too late from another process. Once a command is in the log, it must be applied. If that fails, the
node stops and logs the reason.

A command is *outdated* if it has waited here for too long, if its entry was overtaken, or if its entry has
reached the log too late. It is then certainly not applied, and its caller may submit it again (``renewal``).

A command that times out gets an error. If it is already in an entry, it may still be applied.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import secrets
import sqlite3
import time
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import Any

from bleepstore.events import CLIENT_LEVEL
from bleepstore.metadata import MetadataBusy, MetadataFailed, MetadataFull
from bleepstore.metadata.commands import Barrier, Command
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.command_queue import CommandOutdated, CommandQueue, QueuedCommand
from bleepstore.sqlite.disk_reserve import DiskReserve
from bleepstore.sqlite.shrinking import Shrink
from bleepstore.turns import is_set_within

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.log.log_entry import Entry, StoreTaskCommand
from bleepstore_metadata_raft.membership.clock_check import ClockCheck, clock
from bleepstore_metadata_raft.membership.in_service import Service, log_change
from bleepstore_metadata_raft.membership.node_identity import ID_TAKEN, IdTaken
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.membership.roster import BASIS_LEVEL
from bleepstore_metadata_raft.replication.absences import Absences
from bleepstore_metadata_raft.replication.event_clients import EventClients
from bleepstore_metadata_raft.replication.follower import FetchCopy, Follower
from bleepstore_metadata_raft.replication.level_agreement import LevelAgreement
from bleepstore_metadata_raft.replication.log_check import LogCheck
from bleepstore_metadata_raft.replication.node_messages import NO_QUORUM, NodeMessages
from bleepstore_metadata_raft.replication.proposals import Proposal, Proposals
from bleepstore_metadata_raft.replication.replica import LATE, Applied, Replica
from bleepstore_metadata_raft.replication.site_announcement import SiteAnnouncement

MAX_ENTRIES = 4
"""Maximum number of entries that are proposed at the same time."""
NEXT_ENTRY_COMMANDS = 32
"""If an entry is under way, the next one needs this many commands. An entry itself costs as much as ten
commands, for its way through the log and its transaction on each node."""
RETURN_DELAY = 0.006
"""Seconds for which the next entry waits for new commands of the clients that were just answered."""
MAX_ENTRY_COMMANDS = 128
"""Maximum number of commands in an entry."""
MAX_ENTRY_BYTES = 512 * 1024
"""Maximum size of an entry, unless it has only one command."""
MAX_WAIT = 2.0
"""Seconds after which a command that still waits for an entry is outdated."""
EMPTY_DELAY = 2.0
"""Seconds for which empty nodes wait when a cluster starts, so that a node with data defines the store."""
FOUNDING_LEVEL = BASIS_LEVEL
"""The feature level with which a new cluster starts."""
TICK = 0.1
"""Seconds between two checks of the nodes in service."""
START_TIMEOUT = 2.0
"""Seconds in which a starting node normally enters service."""
STOP_TIMEOUT = 5.0
"""Seconds in which a stopping node must finish."""
CONNECT_TIMEOUT = 10.0
"""Seconds in which a starting node must reach the log, whose server may also be starting."""
CATCH_UP_TIMEOUT = 60.0
"""Maximum seconds for which a starting node catches up before it answers clients, if other nodes do so."""
DISK_FULL = "the disk is full"

log = logging.getLogger("bleepstore.cluster")


class LogWriter(CommandQueue):
    """Proposes the commands of this node, and applies the commands of all nodes."""

    standstill = NO_QUORUM
    """The error message of commands that time out."""

    def __init__(
        self,
        connection: sqlite3.Connection,
        reserve: DiskReserve,
        replicated: Log,
        replica: Replica,
        *,
        address: str,
        disk: str,
        site: Site,
        report: Callable[[], Mapping[str, Any]],
        fetch: FetchCopy,
        changed: Callable[[], None],
        empty_log: Callable[[], None],
        failed: Callable[[], None],
        may_found: bool = True,
    ) -> None:
        """Prepare to write through the log ``replicated``.

        - ``address`` and ``disk`` identify this node: see ``node_identity``.
        - ``report`` returns further values for its heartbeats.
        - ``fetch`` copies the database of another node.
        - ``changed`` is called when the members may have changed, or which of them are in service.
        - ``empty_log`` is called on a full disk, to reuse the space of SQLite's write-ahead log.
        - ``failed`` is called when the node stops because of an error.
        - ``may_found`` allows the node to propose its own store to an empty log.
        """
        super().__init__(concurrency=MAX_ENTRIES)
        self.replica = replica
        self._name = secrets.token_hex(8)
        """Identifies this run of the node in its entries."""
        self.service = Service(replica.name, address, replica.roster, clock(), disk=disk, run=self._name)
        self.service.applied = replica.index
        self._reserve = reserve
        self._levels = LevelAgreement(replica)
        self._event_clients = EventClients(self._levels)
        self.announcement = SiteAnnouncement(site, replica, self._levels)
        self._log = replicated
        self._report = report
        self._changed = changed
        self._report_failure = failed
        self._is_new = not replica.joined
        self._may_found = may_found

        self._unanswered: list[tuple[int, frozenset[str], list[QueuedCommand]]] = []
        """Applied entries that wait for other nodes: the index, the nodes in service at it, and the jobs."""
        self._expected_commands = 0
        """Expected number of waiting commands once the clients that were just answered have written again."""

        self.absences = Absences(replica.name, replica.roster)

        self._tasks: list[asyncio.Task[None]] = []
        self.clocks = ClockCheck()
        self.check: LogCheck = LogCheck(replicated, replica, lambda: self._messages.report_to_all())
        self._messages = NodeMessages(replicated, self.service, self.clocks, self.check, self._answer_applied)
        self.holds = self._messages.holds
        self._proposals = Proposals(
            replicated,
            replica,
            run=self._name,
            service=self.service,
            check=self.check,
            absences=self.absences,
        )

        async def free_disk_space() -> None:
            reserve.give()  # deletes the file that reserves disk space
            await asyncio.to_thread(empty_log)

        self.follower = Follower(
            connection, replicated, replica, self.check, self, fetch=fetch, free_disk_space=free_disk_space
        )
        self._entered_service = asyncio.Event()
        """Set when this node enters service for the first time, or can never enter it."""
        self.failure: Exception | None = None
        """The reason why this node cannot follow the log."""
        self.halt = ""
        """The reason why this node has stopped until the log is repaired: see ``log_recovery``."""

    @property
    def seq(self) -> int:
        """The last committed sequence number."""
        return self.replica.seq

    @property
    def log_name(self) -> str:
        """See ``log_name``."""
        return self._log.name

    @property
    def has_failed(self) -> bool:
        """Whether this node has stopped, because it could not apply an entry."""
        return self.failure is not None

    def start(self) -> None:
        """Start to follow the log."""
        super().start()
        self._return_timer = self._loop.call_soon(self._end_return_delay)
        self.follower.start()
        work = self.check.run(), self._tick_regularly(), self._messages.send_regularly()
        self._tasks = [asyncio.create_task(coroutine) for coroutine in work]
        if self._is_new and self._may_found:
            self._tasks.append(asyncio.create_task(self._propose_store()))

    def run_until_stop(self, *work: Coroutine[Any, Any, None]) -> None:
        """Run tasks that use this writer. They are cancelled before it stops following the log."""
        self._tasks += map(asyncio.create_task, work)

    async def _propose_store(self) -> None:
        """Propose the store of this node for the cluster, unless the log already contains one."""
        replica = self.replica
        is_empty = replica.seq == 0
        if is_empty:
            # The first proposal wins. A node with data gets a head start from the moment the log works.
            await self._wait_for_log()
            await asyncio.sleep(EMPTY_DELAY)

        if not replica.joined:
            level = max(replica.level, FOUNDING_LEVEL)
            store = {"store": replica.store_id, "seq": replica.seq, "level": level}
            self._proposals.add([], {"kind": "store", "node": self.service.me, **store})

    async def _wait_for_log(self) -> None:
        while True:
            with contextlib.suppress(LogUnavailable):
                await self._log.status()
                return
            await asyncio.sleep(TICK)

    async def joined(self) -> None:
        """Wait until this node is in service. Raises MetadataFailed if it cannot follow the log.

        A new node waits without a limit. A member has metadata to answer from: it waits for at most
        CATCH_UP_TIMEOUT, and only for a moment if no other node is in service either.
        """
        if self.replica.joined:  # without a connection it cannot know whether others are in service
            await is_set_within(self._messages.connected, CONNECT_TIMEOUT)

        was_member = self.replica.joined
        timeout = CATCH_UP_TIMEOUT if was_member else math.inf
        deadline = time.monotonic() + timeout
        while not self._entered_service.is_set() and time.monotonic() < deadline:
            await is_set_within(self._entered_service, START_TIMEOUT)
            if was_member and (self.halt or not self.service.is_apart(clock())):
                break

        if self.has_failed:
            raise MetadataFailed(self.refusal)

    async def stop(self) -> None:
        """Finish the commands under way if the log answers, leave service, and stop."""
        if self._ended:
            return

        # Leave service while the follower still runs. Otherwise the writes of other nodes would wait for this
        # one until they take it out.
        if self.refusal is None:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(STOP_TIMEOUT):
                    await self.finish()
                    self.service.leave()
                    while not self.service.is_out:  # noqa: ASYNC110
                        await asyncio.sleep(TICK / 5)

        self._ended = True
        await _cancel(self._tasks)
        await self.follower.stop()
        await _cancel([proposal.task for proposal in self._proposals.all()])
        self.give_up(time.monotonic())
        self._reserve.give()

    # --- proposals --------------------------------------------------------------------------------------

    def submit(self, command: Command, submitted: float | None = None) -> asyncio.Future[Any]:
        """Queue a command. Raises MetadataBusy, MetadataFull, MetadataUnavailable."""
        # These commands change only this node's file, so they bypass the log.
        if isinstance(command, FillChecksums) and not self._reserve.keep():
            raise MetadataFull(DISK_FULL)
        if isinstance(command, Shrink | FillChecksums):
            return asyncio.ensure_future(self.follower.execute_here(command))

        if self.halt and not self.has_failed:
            raise MetadataBusy(self.halt)
        # A barrier writes nothing, and a node that lags uses it to catch up.
        if not isinstance(command, Barrier):
            if self.clocks.fault:
                raise MetadataBusy(self.clocks.fault)
            if not self.service.accepts_writes(clock()):
                raise MetadataBusy("this node is out of service, and its metadata may be stale")
            if self.refusal is not None and self._messages.is_full:  # the log reports a full disk
                raise MetadataFull(self.refusal)

        # Nodes of an older release would stop at an entry that they cannot read.
        bare = command.command if isinstance(command, StoreTaskCommand) else command
        if bare.level > self.replica.level:
            return asyncio.ensure_future(self._submit_at_level(command, bare.level, submitted))
        if self.replica.level < CLIENT_LEVEL and self._event_clients.must_wait(bare):
            return asyncio.ensure_future(self._submit_with_client(command, submitted))

        # ``keep`` creates the file that reserves disk space, and returns False if it does not fit.
        is_disk_full = not self._reserve.kept and not self._reserve.keep()
        if is_disk_full:
            return asyncio.ensure_future(self._submit_on_full_disk(command, bare, submitted))
        return super().submit(command, submitted)  # raises MetadataBusy if ``refusal`` is set

    async def _submit_on_full_disk(self, command: Command, bare: Command, submitted: float | None) -> Any:
        """Queue a command only if it needs no space or frees some. ``bare`` is it without its wrapper."""
        if await self.follower.spends(bare):
            raise MetadataFull(DISK_FULL)
        return await super().submit(command, submitted)

    async def _submit_at_level(self, command: Command, level: int, submitted: float | None) -> Any:
        """Submit a command after all members have agreed on its feature level."""
        await self.reach_level(level)
        return await self.submit(command, submitted)

    async def reach_level(self, level: int) -> None:
        """Wait until all members have agreed on a feature level. Raises MetadataBusy."""
        await self._levels.reach(level)

    async def _submit_with_client(self, command: Command, submitted: float | None) -> Any:
        """Submit a command whose event names its client, after asking for the level that allows this."""
        await self._event_clients.wait()
        return await self.submit(command, submitted)

    def is_worth_it(self) -> bool:
        """Whether to propose an entry now.

        That is the case if no entry is under way and the clients that were answered have written again, or if
        NEXT_ENTRY_COMMANDS commands wait, or if the log is so slow that a command would become outdated.
        """
        waiting = len(self._pending)
        if waiting >= NEXT_ENTRY_COMMANDS or time.monotonic() - self._pending[0].submitted > MAX_WAIT / 2:
            return True
        return not self._under_way and waiting >= self._expected_commands

    def take(self) -> list[QueuedCommand]:
        """Remove the commands for one entry from the queue."""
        first = self._pending.popleft()
        jobs = [first]
        size = first.weight
        while self._pending and len(jobs) < MAX_ENTRY_COMMANDS:
            size += self._pending[0].weight
            if size > MAX_ENTRY_BYTES:
                break
            jobs.append(self._pending.popleft())
        return jobs

    def run(self, jobs: list[QueuedCommand]) -> None:
        """Propose the jobs from :meth:`take` as one entry."""
        self._proposals.add(jobs, {})

    def outdated_before(self) -> float:
        """Commands that were submitted before this time are not sent to the log: see ``renewal``."""
        return max(time.monotonic() - MAX_WAIT, self.absences.last_end())

    def remove(self, node: str) -> None:
        """Propose to remove a member. It must be out of service."""
        self._proposals.add([], {"kind": "remove", "node": self.service.me, "of": node})

    def give_up(self, before: float) -> None:
        """Answer commands that were submitted before that time with an error."""
        super().give_up(before)
        for proposal in self._proposals.all():
            if proposal.jobs and proposal.jobs[-1].submitted < before:
                self._proposals.end(proposal.entry.number)
                self.done(proposal.jobs)

    # --- applying entries -------------------------------------------------------------------------------

    def decode(self, data: bytes) -> Entry:
        """Decode an entry of the log. Raises Undecodable."""
        return self._proposals.decode(data)

    def process_applied(self, entries: Sequence[Applied]) -> None:
        """Handle entries that the follower has applied, and send receipts to the nodes that proposed them."""
        if self.absences.check_log():
            self._changed()  # tells the other processes, before their commands are answered
        for applied in entries:
            self._process(applied)
            # Clients of another node wait for this one. An entry with a note has no clients.
            if applied.entry.writer != self._name and not applied.entry.note:
                self._messages.report_to(applied.entry.writer)
        self._tick()

    def database_replaced(self) -> None:
        """Give up all waiting commands, and continue at the index of the new database."""
        # A copy may contain commands of this node, but it does not contain their results.
        self.absences.absent_at = time.monotonic()
        self.give_up(self.absences.absent_at)
        self.service.database_replaced(self.replica.index, clock())

    def copy_ended(self) -> None:
        """Stop asking the other nodes to keep the log for a copy of the database."""
        self.holds.own_copy.end()

    def fail(self, error: Exception) -> None:
        """Stop this node, because it cannot follow the log."""
        log.critical(
            "this node has stopped at entry %d of the log and is not serving requests: %s: %s",
            self.replica.index + 1,
            type(error).__name__,
            error,
        )
        self.failure = error
        self.refusal = f"this node cannot follow the Raft log: {error}"
        self._report_failure()
        self._entered_service.set()

    def set_halt(self, reason: str) -> None:
        """Refuse all commands and leave service for this reason. An empty reason ends the halt."""
        self.halt = reason
        self.refusal = reason or None

    def _process(self, applied: Applied) -> None:
        """Process the note of an entry that was applied. If this node has proposed it, store its results."""
        self.service.applied = applied.index
        if applied.skipped:
            return

        entry = applied.entry
        is_mine = entry.writer == self._name
        if entry.note and entry.note["kind"] != "store":
            self._process_note(applied, is_mine=is_mine)
        if not is_mine:
            return

        for earlier in self._proposals.all():
            if earlier.entry.number < entry.number:
                self._answer_overtaken(earlier)

        proposal = self._proposals.end(entry.number)
        if proposal is None:
            return  # it was given up, or its note was superseded
        self.check.answered(proposal.proposed_at)
        if not proposal.jobs:
            return

        results = iter(applied.results)  # barriers are not in the entry, and have none
        for job in proposal.jobs:
            if not isinstance(job.command, Barrier):
                job.result, job.fault = next(results)
            elif not job.future.done():
                job.future.set_result(None)

        # The clients must wait for the other nodes, but the entry no longer counts for MAX_ENTRIES.
        self._unanswered.append((applied.index, applied.serving, proposal.jobs))
        self.landed()

    def _process_note(self, applied: Applied, *, is_mine: bool) -> None:
        """Pass a note to the parts that track the members. Raises Diverged, IdTaken and Removed."""
        note = applied.entry.note
        self._levels.process_note(note)
        self.service.process_note(
            applied.index, note, clock(), mine=is_mine, valid=applied.valid, serving=applied.serving
        )
        if applied.valid and self._entered_service.is_set():  # other nodes have logged earlier changes
            log_change(note)

        if note["kind"] == "beat" and not is_mine:
            self.replica.compare(note["node"], note["applied"], note["hash"])
        if note["kind"] == "in" and is_mine and not applied.valid:
            namesake = self.replica.roster.members[self.service.me]
            raise IdTaken(ID_TAKEN.format(id=self.service.me, address=namesake.address))

    def _answer_overtaken(self, proposal: Proposal) -> None:
        """Answer the commands of an entry that a later one has overtaken, and that is never applied."""
        self._proposals.end(proposal.entry.number)
        for job in proposal.jobs:
            if not isinstance(job.command, Barrier):  # the later entry is as good a barrier
                job.fault = CommandOutdated(LATE)
        if proposal.jobs:
            self.done(proposal.jobs)
        if self._proposals.is_last_heartbeat(proposal.entry.number):
            self.service.beat_lost()

    # --- service and clocks -------------------------------------------------------------------------------

    def _tick(self) -> None:
        """Answer finished commands, propose a note that is due, and decide whether to refuse writes."""
        now = clock()
        service = self.service
        self.clocks.update(now)
        service.must_stay_out = bool(self.clocks.fault or self.halt)
        self._answer_applied(now)

        if self.replica.joined:
            note = service.next_note(now)
            if note is not None:
                self._add_heartbeat_values(note)
                self._proposals.add([], note)
        if service.is_serving(now):
            self._entered_service.set()

        self.standstill = self._messages.outage
        # A new node has no clients before it enters service, so a slow first election is not an outage.
        has_clients = not self._is_new or self._entered_service.is_set()
        has_outage = has_clients and service.is_cut_off(now)
        refusal = self.standstill if has_outage else None
        if refusal != self.refusal:
            self._change_refusal(refusal)
        self._changed()

    def _add_heartbeat_values(self, note: dict[str, Any]) -> None:
        """Add the state of this node to a note, if it is a heartbeat or puts the node in service."""
        if note["kind"] in ("beat", "in"):
            note.update(self.announcement.heartbeat_values())
            # Without a list, even an empty one, no node would heal: see `older_members`.
            note["healed"] = []
        if note["kind"] == "beat":
            note["hash"] = self.replica.hash(note["applied"])
            note.update(self._levels.heartbeat_values())
            note.update(self._report())

    def _change_refusal(self, refusal: str | None) -> None:
        """Refuse writes because of an outage of the log, or with ``None`` accept them again."""
        if self.has_failed or self.halt:
            return  # these refusals hold even if the log answers
        if refusal is None:
            log.warning("writes are accepted again: the Raft log is responding")
        else:
            log.error("writes are refused: %s", refusal)
        self.refusal = refusal

    def _answer_applied(self, now: int) -> None:
        """Answer the commands that all nodes in service have applied."""
        waiting = self._unanswered
        self._unanswered = []
        answered = 0
        for index, serving, jobs in waiting:
            if self.service.has_all(index, serving, now):
                self.answer(jobs)
                answered += len(jobs)
            else:
                self._unanswered.append((index, serving, jobs))

        if answered:
            # These clients will probably write again. A short wait lets their commands share one entry.
            self._expected_commands = len(self._pending) + answered
            self._return_timer.cancel()
            self._return_timer = self._loop.call_later(RETURN_DELAY, self._end_return_delay)

    def _end_return_delay(self) -> None:
        """Stop waiting for the clients that were answered, and propose the commands that have arrived."""
        self._expected_commands = 0
        if not self._called:  # otherwise ``_next`` is already scheduled
            self._next()

    async def _tick_regularly(self) -> None:
        while True:
            self.absences.last_end()  # otherwise an idle time would count as a pause
            self._tick()
            if self._pending and not self._called:
                self._next()
            await asyncio.sleep(TICK)


async def _cancel(tasks: Sequence[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
        await asyncio.wait((task,))
