"""The problems of a node for ``bleepstore status``: its service, its contact with the others, and the log."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Iterable, Iterator
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.problems import Problem
from bleepstore.sqlite.integrity import is_damage

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.membership.members import Membership
from bleepstore_metadata_raft.membership.node_identity import IdTaken, Removed
from bleepstore_metadata_raft.problems.log_rescue import LogRescue
from bleepstore_metadata_raft.replication.log_role import MIN_CLUSTERED, LogRole
from bleepstore_metadata_raft.replication.node_messages import NO_QUORUM
from bleepstore_metadata_raft.replication.replica import SET_ASIDE, Diverged, OtherStore
from bleepstore_metadata_raft.replication.writer import LogWriter
from bleepstore_metadata_raft.startup.log_recovery import CONTESTED, LogRecovery

KEEPER_SILENCE = 30.0
"""Seconds for which a node in service may be behind the leader of the log. Under load it often is."""
SAMPLES = 8
"""How often the leader is asked before a copy of the log counts as missing."""
SAMPLE_INTERVAL = 0.25
"""Seconds between two of these questions."""
STOPPED = "The node is not serving requests"
NEW_LOG_FOLDER = (
    "If another program is using its ports, stop that program. Otherwise stop this node, move the "
    "directory metadata.db-log out of its data directory, and start it. Keep that directory until the node "
    "is in service."
)
ONLY_LOG_COPY = "It is the only copy of the log, so then run `bleepstore cluster restart-log`."
CHECK_POSTGRES = (
    "Check that the PostgreSQL primary at `cluster.dsn` and its synchronous standby are running, have free "
    "space, and can be reached from this node. The node logs the error, and continues automatically."
)
OTHER_FAILURE = (
    "If other nodes run a newer release, upgrade this node. Otherwise check its disk, and restart it. If "
    f"that does not help and other nodes are in service, {SET_ASIDE}. If none is in service, leave the "
    "files in place: they may be the only copy of the store."
)


async def service_problems(services: Services) -> Iterable[Problem]:
    """The reasons why this node is out of service or refuses writes."""
    engine = services.metadata
    if not isinstance(engine, RaftEngine) or (writer := engine.log_writer) is None:
        return ()
    # If the node has stopped, the remedies for a node without service would mislead.
    problems = [*stop_problems(writer, engine.recovery)] or [
        *_refusals(engine, writer),
        *_outage(engine, writer),
    ]
    problems += _log_server_problems(engine.log, engine.log_role)
    if not problems and writer.service.is_out:
        text = "The node is out of service, and its metadata may be stale. It refuses writes while it lags."
        remedy = (
            "It returns to service after keeping up with the Raft log for up to 30 seconds. If it does not, "
            "check its load, disk and network."
        )
        if engine.log is not None and engine.log.outage:
            remedy += " Also check PostgreSQL at `cluster.dsn`."
        problems.append(Problem(kind="node-out-of-service", severity="warning", text=text, remedy=remedy))
    return [*problems, *_single_copy(engine), *engine.hold_limit.problems()]


def _refusals(engine: RaftEngine, writer: LogWriter) -> Iterator[Problem]:
    if writer.clocks.fault:
        yield Problem(
            kind="node-refuses-writes",
            subject="clock",
            severity="critical",
            text=f"The node is out of service and refuses writes: {writer.clocks.fault}.",
            remedy="Synchronize its clock with NTP. It then returns to service automatically.",
        )
    if fault := engine.disk_fault:
        yield Problem(
            kind="node-refuses-writes",
            subject="disk",
            severity="critical",
            text=f"The node cannot write to its disk: {fault}.",
            remedy="Free up space on the disk, or enlarge it. The node then continues automatically.",
        )


def _outage(engine: RaftEngine, writer: LogWriter) -> Iterator[Problem]:
    log = engine.log
    if log is not None and (log.unresolved_names or log.servers_with_other_tls):
        return  # ``tls_problems`` reports the cause, and the advice to start nodes would mislead
    # The nodes have contact through PostgreSQL, so starting other nodes would not help.
    uses_postgres = log is not None and bool(log.outage)
    if not uses_postgres and not engine.has_contact and writer.service.is_cut_off(clock()):
        yield Problem(
            kind="node-cut-off",
            severity="critical",
            text="The node has no contact with most other nodes. It refuses writes, and may be missing "
            "theirs.",
            remedy="Start the nodes that are down, and check the network between the nodes.",
        )
    if writer.service.is_cut_off(clock()):
        if uses_postgres:
            remedy = CHECK_POSTGRES
        elif writer.standstill == NO_QUORUM:
            remedy = (
                "Start the nodes that are down, and check the network. If most nodes are lost permanently, "
                "see `bleepstore cluster leave --help`. If most nodes are running and can reach each other, "
                "see `bleepstore cluster restart-log --help`."
            )
        else:
            remedy = "Free up space on these nodes, or repair their disks."
        yield Problem(
            kind="log-unavailable",
            severity="critical",
            text=f"The Raft log is not responding, so the node refuses writes: {writer.standstill}.",
            remedy=remedy,
        )


def _single_copy(engine: RaftEngine) -> Iterator[Problem]:
    """A problem if one node keeps the log, although there are enough nodes to replicate it.

    The keeper reports this, because the command in the remedy gets the paths of the reporting node.
    """
    members = engine.membership.members
    me = engine.membership.me.id
    if engine.log_role is LogRole.KEEPER and len(members) >= MIN_CLUSTERED:
        yield Problem(
            kind="log-single-copy",
            severity="warning",
            text=f"The cluster has {len(members)} nodes, but only {me} stores the Raft log. If this node "
            "fails, all writes stop.",
            remedy=f"Stop the other nodes, and then {me}. On {me}, run `bleepstore cluster leave DIR`. On "
            "the other nodes, move metadata.db and all files and folders named metadata.db-* elsewhere. Then "
            "start all nodes, each with all others in cluster.peers.",
        )


class LogCopies:
    """Checks that enough nodes keep the log. Only the node that runs the tasks of the store reports it."""

    def __init__(self) -> None:
        self._number = 0
        self._seen: dict[str, float] = {}
        """The last time at which each node had the whole log, since the members have changed."""

    async def problems(self, services: Services) -> Iterable[Problem]:
        """A problem if the log has fewer current copies than it should, or cannot get new ones."""
        engine = services.metadata
        if not isinstance(engine, RaftEngine) or not engine.runs_store_tasks or engine.log is None:
            return ()
        # An election is not a problem, and ``service_problems`` reports a longer outage.
        with contextlib.suppress(LogUnavailable):
            if lost := await LogRescue(services).problem():  # the remedy for missing copies would not work
                return (lost,)
        with contextlib.suppress(LogUnavailable):
            return await self.check(engine.log, engine.membership)
        return ()

    async def check(self, log: Log, membership: Membership) -> Iterable[Problem]:
        """A problem if too few nodes have a current copy of the log. Raises LogUnavailable."""
        if self._number != membership.number:
            self._number = membership.number
            self._seen = {}
        for sample in range(SAMPLES):
            await asyncio.sleep(SAMPLE_INTERVAL if sample else 0)
            status = await log.status()
            self._seen |= dict.fromkeys(status.members, monotonic())
            keepers = [
                member.id
                for member in membership.members
                if membership.in_service(member.id)
                and monotonic() - self._seen.get(member.id, -math.inf) < KEEPER_SILENCE
            ]
            wanted = min(status.copies, len(membership.members))
            if wanted <= 1 or len(keepers) >= wanted:
                return ()
        problem = Problem(
            kind="log-copies",
            severity="warning",
            text=f"Only {len(keepers)} of {wanted} nodes have a current copy of the Raft log: "
            f"{', '.join(keepers) or 'none'}. Writes stop if most copies fail.",
            remedy="If nodes are down, start or remove them. After a membership change, wait until this "
            "problem clears before you stop another node.",
        )
        return (problem,)


def stop_problems(writer: LogWriter, recovery: LogRecovery) -> Iterator[Problem]:
    """The reason why the node does not follow the log, if there is one."""
    if writer.failure is not None:
        yield _failure(writer.failure)
    elif recovery.reason:
        kind = "metadata-diverged" if recovery.reason == CONTESTED else "log-shortened"
        yield _stop(kind, f"{STOPPED}: {recovery.reason}.", _sentence(recovery.remedy))
    elif recovery.lacks_source and (need := writer.follower.need) and not is_damage(need):
        text = f"The node needs to copy the metadata from another node, but none is in service: {need}."
        remedy = "Start all nodes. If none enters service, run `bleepstore cluster restart-log`."
        yield Problem(kind="log-unreadable", severity="critical", text=text, remedy=remedy)


def _log_server_problems(log: Log | None, role: LogRole | None) -> Iterator[Problem]:
    """A problem if the log server of the node ends after each start."""
    if log is not None and log.crash:
        text = (
            f"This node's log server exits every time it starts, so it holds no copy of the log: {log.crash}."
        )
        remedy = f"{NEW_LOG_FOLDER} {ONLY_LOG_COPY}" if role is LogRole.KEEPER else NEW_LOG_FOLDER
        yield Problem(kind="log-server-failing", severity="critical", text=text, remedy=remedy)


def _failure(error: Exception) -> Problem:
    if isinstance(error, Diverged):
        text = f"{STOPPED}: its metadata differs from that of most other nodes."
        return _stop("metadata-diverged", text, _sentence(f"if other nodes are in service, {SET_ASIDE}"))
    if isinstance(error, OtherStore):
        return _stop("node-stopped", f"{STOPPED}: {error}.", "Do not delete its data directory.")
    if isinstance(error, Removed | IdTaken):
        reason, _, remedy = str(error).partition("; ")
        return _stop("node-stopped", f"{STOPPED}: {reason}.", _sentence(remedy))
    return _stop("node-stopped", f"{STOPPED} because it cannot apply the Raft log: {error}.", OTHER_FAILURE)


def _stop(kind: str, text: str, remedy: str) -> Problem:
    return Problem(kind=kind, severity="critical", text=text, remedy=remedy, fails_requests=True)


def _sentence(clause: str) -> str:
    return f"{clause[:1].upper()}{clause[1:]}."
