"""The part of a node in ``bleepstore cluster rescue-log``, and the problem that names this command."""

from __future__ import annotations

import logging
from dataclasses import asdict

from bleepstore.exchange import Services
from bleepstore.problems import Problem
from bleepstore.storage import Unavailable

from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats.nats_quorum import Quorum
from bleepstore_metadata_raft.membership.node_identity import id_of
from bleepstore_metadata_raft.network.internal_http.server import Answer, Incoming, Routes, as_json
from bleepstore_metadata_raft.replication.log_role import LogRole
from bleepstore_metadata_raft.startup.log_kinds import meta_group

MIN_MEMBERS = 3
"""With fewer members, the servers of former ones are not removed: see ``NatsLog.adapt_copies``."""
COMMAND = "`bleepstore cluster rescue-log`"

log = logging.getLogger("bleepstore.cluster")


def first_step(quorum: Quorum, members: int) -> str:
    """What the operator must do before a rescue. Empty if nothing is missing."""
    if quorum.silent:
        return f"start or remove these nodes: {', '.join(map(id_of, quorum.silent))}"
    return "add nodes until the cluster has three" if members < MIN_MEMBERS else ""


def quorum_problem(quorum: Quorum, members: int) -> Problem:
    """The problem of a quorum that is lost."""
    step = first_step(quorum, members)
    return Problem(
        kind="log-quorum-lost",
        severity="critical",
        text=f"{quorum.former} of the {quorum.size} Raft log servers belonged to nodes that were replaced or "
        "removed. The rest are not a majority, so they cannot admit new servers or replace a copy of the "
        "log. One more failure can stop all writes.",
        remedy=f"First {step}. Then run {COMMAND}." if step else f"Run {COMMAND}. Writes continue.",
    )


class LogRescue:
    """Reports and rescues a lost quorum of the NATS servers.

    Only the process with the writer role may use this class.
    """

    def __init__(self, services: Services) -> None:
        assert isinstance(services.metadata, RaftEngine)
        self._engine = services.metadata
        is_clustered = self._engine.log_role is LogRole.CLUSTERED
        cluster = services.settings.sections["cluster"]
        self._group = meta_group(cluster, self._engine.tls.nats) if is_clustered else None
        self.routes: Routes = {("GET", "/quorum"): self._state, ("POST", "/quorum"): self._rescue}

    @property
    def _members(self) -> list[str]:
        writer = self._engine.log_writer
        members = writer.replica.roster.members if writer is not None else {}
        return [f"{id}-{member.disk}" for id, member in members.items()]

    async def _quorum(self) -> Quorum:
        """The state of the quorum. Raises LogUnavailable."""
        return Quorum(has_leader=True) if self._group is None else await self._group.quorum(self._members)

    async def problem(self) -> Problem | None:
        """A problem if the quorum is lost. Raises LogUnavailable."""
        quorum = await self._quorum()
        return quorum_problem(quorum, len(self._members)) if quorum.is_lost else None

    async def _state(self, _: Incoming) -> Answer:
        try:
            return as_json(asdict(await self._quorum()))
        except LogUnavailable as error:
            raise Unavailable(f"its log server is not responding: {error}") from error

    async def _rescue(self, _: Incoming) -> Answer:
        try:
            quorum = await self._quorum()
            if self._group is None or not quorum.is_lost or first_step(quorum, len(self._members)):
                raise Unavailable("the state of the log has changed; run the command again")
            log.warning("lowering the log server quorum to %s", ", ".join(quorum.voters))
            await self._group.rescue(quorum.voters)
        except LogUnavailable as error:
            raise Unavailable(f"the quorum cannot be lowered: {error}; run the command again") from error
        return b""
