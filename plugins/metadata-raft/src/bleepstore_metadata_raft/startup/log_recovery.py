"""Stops a node whose log has lost entries, and continues with a new log.

``bleepstore cluster restart-log`` asks the node with the most advanced database to begin a new *generation*
of the log, which it records in its database. A node that cannot use its log asks the other nodes regularly.
If one has a later generation, the node copies that database and discards its own log. So the command changes
only one node, and a node that was down follows when it returns.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, fields
from pathlib import Path
from time import monotonic
from typing import Any

from bleepstore.problems import Problems
from bleepstore.sqlite.integrity import DAMAGED_METADATA
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.log.log_contract import Generation, Log, LogUnavailable
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import OtherRelease
from bleepstore_metadata_raft.replication.replica import SET_ASIDE, OtherStore
from bleepstore_metadata_raft.replication.writer import LogWriter
from bleepstore_metadata_raft.startup.metadata_copy import fetch_copy, keep_replaced
from bleepstore_metadata_raft.status.cluster_status import ask_status

INTERVAL = 0.5
"""Seconds between two checks of this node."""
ASK_INTERVAL = 1.0
"""Seconds between two questions to the other nodes, while this node is not in service."""
SOURCE_TIMEOUT = 20.0
"""Seconds after which a node reports that it needs a copy and that no node is in service."""
OTHER_AHEAD = "the Raft log has lost entries that node {node} has applied"
CONTESTED = "the nodes' metadata differs, and no majority agrees"
RESTART_LOG = "start all nodes, and run `bleepstore cluster restart-log` with a node's configuration"
UNUSED_LOG = (
    "the nodes at {addresses} have a store with another log than the one that this new node has waited for; "
    "start this node again to join them"
)

log = logging.getLogger("bleepstore.cluster")


@dataclass(frozen=True, slots=True, kw_only=True)
class LogPosition:
    """The answer of a node to ``GET /log``."""

    id: str
    generation: int
    seq: int
    """Number of changes in its database."""
    applied: int
    in_service: bool
    has_failed: bool
    """It cannot begin a new log, because its database is damaged or it cannot apply entries."""
    is_ahead: bool
    """It has applied entries that the log lacks."""
    needs_new_log: bool
    """It has stopped because of the log, or needs entries that neither the log nor a node provides."""
    store: str
    """The id of its store."""
    log_name: str
    offers_server: bool
    """It would run a server of a new log."""
    servers_needed: int
    """The number of such nodes without which a new log elects no leader."""


async def ask_position(client: Client, member: Member) -> LogPosition:
    """Ask a member for its position in the log. Raises StorageFault."""
    answer = await ask_status(client, member, "/log")
    names = [field.name for field in fields(LogPosition)]
    if not answer.keys() >= set(names):
        raise OtherRelease(f"{member} runs a release older than 0.8")
    return LogPosition(**{name: answer[name] for name in names})


class LogRecovery:
    """The part of one node."""

    def __init__(
        self,
        writer: LogWriter,
        replicated: Log,
        client: Client,
        database: Path,
        others: Callable[[], Awaitable[Iterable[str]]],
        halted: Callable[[bool], None],
    ) -> None:
        """Prepare the recovery of this node.

        ``others``: addresses of the other nodes. ``halted``: called when the node stops or continues.
        """
        self._writer = writer
        self._log = replicated
        self._client = client
        self._database = database
        self._others = others
        self._report_halt = halted
        self._positions: Mapping[str, LogPosition] = {}
        """The last answers of the other nodes, by address."""
        self._ahead = ""
        """Another node that was ahead of the log, until the log is confirmed."""
        self._ask_at = 0.0
        self.reason = ""
        """The reason why this node has stopped. Empty if it has not."""

    @property
    def others_serve(self) -> bool:
        return any(position.in_service for position in self._positions.values())

    @property
    def remedy(self) -> str:
        """The remedy for :attr:`reason`."""
        return SET_ASIDE if self.others_serve else RESTART_LOG

    @property
    def lacks_source(self) -> bool:
        """Whether this node has long waited for a copy, and no node can provide one."""
        return (
            monotonic() - self._writer.follower.lacks_source_since > SOURCE_TIMEOUT and not self.others_serve
        )

    def position(self) -> Mapping[str, Any]:
        """The :class:`LogPosition` of this node as a JSON object."""
        writer = self._writer
        position = LogPosition(
            id=writer.service.me,
            generation=writer.replica.generation.number,
            seq=writer.replica.seq,
            applied=writer.service.applied,
            in_service=writer.service.is_serving(clock()),
            has_failed=writer.has_failed or bool(Problems(self._database.parent).recorded(DAMAGED_METADATA)),
            is_ahead=bool(writer.check.finding),
            needs_new_log=bool(self.reason) or self.lacks_source,
            store=writer.replica.store_id,
            log_name=self._log.name,
            offers_server=self._log.has_server and not writer.has_failed,
            servers_needed=self._log.servers_to_renew(len(self._client.membership.members)),
        )
        return asdict(position)

    async def begin(self, generation: Generation) -> None:
        """Begin a new log with the database of this node. Raises Unavailable."""
        writer = self._writer
        if writer.service.is_serving(clock()) or generation.number <= writer.replica.generation.number:
            raise Unavailable("the node's state has changed; run the command again")
        async with writer.follower.paused():
            await writer.follower.change(writer.replica.begin_generation, generation)
            await self._renew_log()
        if writer.has_failed:
            raise Unavailable(writer.refusal or "")

    async def run(self) -> None:
        """Watch the node until it fails or the task is cancelled."""
        while not self._writer.has_failed:
            try:
                await self._watch()
            except (StorageFault, LogUnavailable) as error:
                log.warning("this node cannot switch to the new Raft log yet, retrying: %s", error)
            except Exception:
                log.exception("cannot check the state of the Raft log; retrying")
            await asyncio.sleep(INTERVAL)

    async def _watch(self) -> None:
        writer = self._writer
        await self._halt_if_necessary()
        if writer.service.is_serving(clock()):
            self._positions = {}
        elif monotonic() >= self._ask_at:
            await self._ask_others()
            self._ask_at = monotonic() + ASK_INTERVAL
        later = [
            address
            for address, position in self._positions.items()
            if position.generation > writer.replica.generation.number
        ]
        if later or self._log.generation != writer.replica.generation:
            await self._change_log(later)

    async def _ask_others(self) -> None:
        async def ask(address: str) -> LogPosition | None:
            try:
                return await ask_position(self._client, Member("", address))
            except StorageFault:
                return None

        addresses = sorted(await self._others())
        answers = zip(addresses, await asyncio.gather(*map(ask, addresses)), strict=True)
        positions = {address: position for address, position in answers if position is not None}
        self._positions = {address: one for address, one in positions.items() if self._is_of_this_log(one)}

        # Nodes that did not all see each other at their first start can choose different logs.
        check = self._writer.check
        has_no_log = not self._writer.replica.joined and check.is_witness and not check.has_passed
        if has_no_log and positions and not self._positions:
            self._writer.fail(OtherStore(UNUSED_LOG.format(addresses=", ".join(positions))))

    def _is_of_this_log(self, position: LogPosition) -> bool:
        """The nodes of another store say nothing about this log, and their metadata is no substitute."""
        replica = self._writer.replica
        is_other_store = replica.joined and position.store != replica.store_id
        return position.log_name == self._log.name and not is_other_store

    async def _halt_if_necessary(self) -> None:
        writer = self._writer
        generation = writer.replica.generation.number
        if writer.check.is_confirmed:
            self._ahead = ""
        elif not self.others_serve:
            ahead = (p.id for p in self._positions.values() if p.is_ahead and p.generation == generation)
            self._ahead = self._ahead or next(ahead, "")
            writer.check.has_seen_loss |= bool(self._ahead)
        self.reason = (
            writer.check.finding
            or (self._ahead and OTHER_AHEAD.format(node=self._ahead))
            or (CONTESTED if writer.replica.is_contested else "")
        )
        halt = self.reason and f"this node has stopped: {self.reason}; {self.remedy}"
        if halt != writer.halt and not writer.has_failed:
            if halt:
                log.critical("%s", halt)
            else:
                log.warning("this node has resumed: it is consistent with the Raft log again")
            writer.set_halt(halt)
            self._report_halt(bool(halt))
        # The server of a node that is ahead would help to elect a leader with the short log.
        await self._log.set_keeping(keeps=not writer.check.finding)

    async def _change_log(self, sources: Sequence[str]) -> None:
        """Continue with the generation of these nodes, or without any, with that of the own database."""
        follower = self._writer.follower
        copy = None
        if sources:
            copy = await fetch_copy(self._client, sources, self._database, wait=False, of_new_log=True)
        async with follower.paused():
            if copy is not None:
                await asyncio.to_thread(keep_replaced, self._database)
                await follower.replace_database(copy)
            await self._renew_log()

    async def _renew_log(self) -> None:
        """Discard this node's log if the database belongs to another generation. Raises Unavailable."""
        generation = self._writer.replica.generation
        if generation == self._log.generation:
            return
        log.warning(
            "this node is discarding its log and continuing with a new one from entry %d", generation.first
        )
        try:
            await self._log.renew(generation)
        except LogUnavailable as error:
            raise Unavailable(f"the log does not answer: {error}") from error
        self._writer.check.reset()
        self._ahead = ""
        self._positions = {}
