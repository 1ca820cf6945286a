"""Chooses the role of a starting node in the log, and creates that log."""

from __future__ import annotations

import logging
from dataclasses import dataclass
from pathlib import Path

from bleepstore_metadata_raft.log.log_contract import Log
from bleepstore_metadata_raft.log.log_name import new_log_name, record_log_name, recorded_log_name
from bleepstore_metadata_raft.membership.node_identity import Identity, identity, identity_path
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.node_discovery import Discovery
from bleepstore_metadata_raft.replication.log_role import (
    LogPlan,
    LogRole,
    known_role,
    log_folder,
    record_role,
)
from bleepstore_metadata_raft.replication.stored_node import StoredNode, stored_node
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.first_start import FirstStart
from bleepstore_metadata_raft.startup.log_kinds import find_log_servers, nats_log, postgres_log
from bleepstore_metadata_raft.startup.node_tls import NodeTls
from bleepstore_metadata_raft.startup.start_check import StartCheck

logger = logging.getLogger("bleepstore.cluster")


def starting_identity(database: Path, node_id: str) -> Identity:
    """The identity of a starting node. ``cluster.node_id`` can change it until any log knows the node."""
    path = identity_path(database)
    kept = identity(path, node_id)
    if not node_id or kept.id == node_id or log_folder(database).exists():
        return kept
    node = stored_node(database)
    if node.is_member or node.is_damaged:
        return kept
    path.unlink()
    return identity(path, node_id)


@dataclass(frozen=True, slots=True, kw_only=True)
class LogStart:
    """The start of one node."""

    cluster: ClusterSettings
    identity: Identity
    database: Path
    client: Client
    tls: NodeTls
    discovery: Discovery
    start_check: StartCheck
    founding_refusal: str = ""

    async def make_log(self) -> tuple[Log, LogPlan]:
        """The log, not yet started, and how this node uses it. Raises ConfigError, MetadataFailed.

        A node that is not a member yet may wait for its peers.
        """
        node = stored_node(self.database)
        if self.cluster.log == "postgres":
            return postgres_log(self.cluster, self.database), await self._plan_for_postgres(node)
        plan = await self._plan(node)
        log = await nats_log(
            self.cluster, self.identity, self.database, plan, self.discovery, self.client, self.tls.nats
        )
        return log, plan

    async def _plan_for_postgres(self, node: StoredNode) -> LogPlan:
        if node.is_member or node.is_damaged:
            return LogPlan(LogRole.CLIENT)
        log = postgres_log(self.cluster, self.database)
        await log.start()
        try:
            return await self._first_start(node, database_log=log).plan()
        finally:
            await log.stop()

    async def _plan(self, node: StoredNode) -> LogPlan:
        role = known_role(self.database, node, self.cluster)
        others = {name: address for name, address in node.members.items() if name != self.identity.full}
        if role in (LogRole.CLUSTERED, LogRole.KEEPER):
            plan = LogPlan(role, name=recorded_log_name(self.database), may_found=True)
        elif not node.is_member:
            plan = await self._first_start(node, log_name=self._proposed_name()).plan()
        elif found := await self._plan_from_members(others):
            plan = found
        elif role is None and node.members.keys() == {self.identity.full}:  # the only member has lost its log
            plan = LogPlan(LogRole.KEEPER)
        else:
            # A member must start even if the others are down. A client starts no log, so the guess does no
            # harm. It is not recorded, and the next start asks again.
            return LogPlan(LogRole.CLIENT, keepers=others)
        self._record_name(plan.name)
        record_role(self.database, plan.role)
        return plan

    @property
    def _has_log_files(self) -> bool:
        return any(log_folder(self.database).glob("together*"))

    def _proposed_name(self) -> str:
        """A power cut can undo the joining in the database, although the log has acknowledged writes."""
        if self._has_log_files:
            return recorded_log_name(self.database)
        return new_log_name()

    def _record_name(self, name: str) -> None:
        """Store the name of the log. The files of another log must not become a part of this one."""
        former = recorded_log_name(self.database)
        if name == former:
            return
        if self._has_log_files:
            folder = log_folder(self.database)
            aside = folder.with_name(f"{folder.name}-{new_log_name()}")
            folder.rename(aside)
            logger.warning("this node had files of another Raft log, and has moved them to %s", aside)
        record_log_name(self.database, name)

    def _first_start(
        self, node: StoredNode, *, log_name: str = "", database_log: Log | None = None
    ) -> FirstStart:
        return FirstStart(
            self.cluster,
            self.identity,
            node,
            client=self.client,
            tls=self.tls,
            discovery=self.discovery,
            start_check=self.start_check,
            log_name=log_name,
            database_log=database_log,
            founding_refusal=self.founding_refusal,
        )

    async def _plan_from_members(self, members: dict[str, str]) -> LogPlan | None:
        """The plan that fits the NATS server of one of these members, if any answers."""
        addresses = {*members.values(), *await self.discovery.others(self.client.membership)}
        for server in await find_log_servers(self.cluster, self.tls.nats, addresses):
            if server.name in members:
                return server.plan_to_join()
        return None
