"""A node that is not a member yet asks its peers whether to join a store or to found one with them.

An empty disk proves nothing: it may replace a lost one, and the peer that does not answer may have the store.
So the node waits until one of these is true:

- A peer answers as a member. The node joins that store, and uses the kind of log that it has.
- All peers answer as newcomers, and propose the same log as this node. They found a store together. If
  ``cluster.discovery`` is not ``static``, nobody knows all peers, and three newcomers are enough.

While it waits for the second case, the node answers ``GET /newcomer`` on ``cluster.bind_addr``. A peer that
has decided does not. Its NATS server then shows which log it has chosen.

A peer that differs in encryption or secret may have a store too, and cannot say so. Nothing is founded next
to it. With PostgreSQL, the members may not be among the peers, so their heartbeats also tell their mode.

A node with data never joins a log that began without this data, because the log would replace it.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Mapping, Sequence

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.log.log_entry import Entry
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_identity import Identity, id_of
from bleepstore_metadata_raft.membership.old_nodes import is_too_old, old_nodes_message
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import Mismatch, encrypted, not_encrypted
from bleepstore_metadata_raft.network.node_discovery import Discovery
from bleepstore_metadata_raft.network.start_wait import MAX_DELAY, StartWait
from bleepstore_metadata_raft.replication.log_role import MIN_CLUSTERED, LogPlan, LogRole
from bleepstore_metadata_raft.replication.replica import OTHER_LOG
from bleepstore_metadata_raft.replication.stored_node import StoredNode
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.log_kinds import LogServer, find_log_servers, log_mismatch
from bleepstore_metadata_raft.startup.log_recovery import ask_position
from bleepstore_metadata_raft.startup.newcomers import Newcomer, Newcomers
from bleepstore_metadata_raft.startup.node_tls import NodeTls
from bleepstore_metadata_raft.startup.start_check import StartCheck
from bleepstore_metadata_raft.startup.waiting_server import WaitingServer
from bleepstore_metadata_raft.status.cluster_status import Answer, ask_status, is_same_store

SEVERAL_STORES = (
    "the nodes at {addresses} belong to different stores; stop the nodes of the stores that this node should "
    "not join"
)
NO_LOG_SERVER = (
    "the nodes at {addresses} have a store, but none of its log servers responds; start the nodes that are "
    "down. If this node had the only copy of the log on a lost disk, see `bleepstore cluster leave --help`"
)
NO_DATABASE = "it has not read the log in PostgreSQL yet: {outage}"
SILENT = "a new store needs all nodes in cluster.peers, but there is no answer from {peers}"
TOO_FEW = "it has found no member of a store, and a new store needs three nodes; its peers are {peers}"
NO_FOUNDER = (
    "it has found no member of a store, and only the pods 0, 1 and 2 create a new one (cluster.pod_name); "
    "start the pods that are down"
)
STARTING = "the nodes at {addresses} may have a store, and are still starting"
WITH_DATA = "the node at {address} has data, and has not started the log yet"
SAME_NODE = "{peers} in cluster.peers point to the same node; correct or remove one of them"
UNDECIDED = "the nodes at {addresses} have not heard from all of their cluster.peers yet"
OTHER_PROPOSAL = (
    "this node counts {nodes}, but the nodes at {addresses} count a different set; each node must list all "
    "the others in cluster.peers"
)
OTHER_NAME = "the nodes at {addresses} have not agreed on the name of the log yet"


class _MustWait(Exception):
    """The node cannot decide yet. The text says what it waits for."""


class FirstStart:
    """The decision of one node."""

    def __init__(
        self,
        cluster: ClusterSettings,
        identity: Identity,
        node: StoredNode,
        *,
        client: Client,
        tls: NodeTls,
        discovery: Discovery,
        start_check: StartCheck,
        log_name: str = "",
        database_log: Log | None = None,
        founding_refusal: str = "",
    ) -> None:
        """Prepare the first start of this node.

        ``log_name``: the name that it proposes. ``database_log``: the started log, if PostgreSQL keeps it.
        """
        self._cluster = cluster
        self._node = node
        self._client = client
        self._tls = tls
        self._discovery = discovery
        self._start_check = start_check
        self._database_log = database_log
        self._founding_refusal = founding_refusal
        self._last_index = math.inf
        """The end of the log in PostgreSQL at the previous attempt."""
        self._is_open = cluster.discovery != "static"
        address = client.membership.me.address
        self._me = Newcomer(name=identity.full, address=address, data=node.data, log_name=log_name)
        self._newcomers = Newcomers(client, self._me, is_open=self._is_open)
        self._peer_has_data = False
        self._wait = StartWait()
        routes = {("GET", "/newcomer"): self._newcomers.introduce}
        self._server = WaitingServer(cluster, tls.http, self._wait, routes)

    async def plan(self) -> LogPlan:
        """Wait until the node can decide. Raises ConfigError, MetadataFailed."""
        try:
            while True:
                try:
                    return await self._decide()
                except _MustWait as reason:
                    await self._wait.pause(str(reason))
                await self._start_check.check(asks_itself=False)
        finally:
            await self._server.stop()

    async def _decide(self) -> LogPlan:
        unresolved = await self._discovery.check_new_node()
        if self._cluster.bind_addr in unresolved:
            raise _MustWait(f"its own name in {self._cluster.bind_addr} does not resolve")
        others = sorted(await self._discovery.others(self._client.membership) | self._newcomers.learned)
        members, mismatches = await self._ask_peers(others)
        if members:
            # The members may send requests for a former node to this address.
            await self._server.stop()
            return await self._join(members, mismatches)
        if self._database_log is None and not others and not self._is_open:
            await self._check_may_found()
            return LogPlan(LogRole.KEEPER, may_found=True)

        await self._server.start()
        if mismatches:
            # Newcomers that do not know that peer must not count this node.
            self._newcomers.is_answering = False
            raise _MustWait(mismatches[0])
        if self._database_log is not None and await self._is_written(self._database_log):
            return LogPlan(LogRole.CLIENT)
        if self._is_open and not self._is_founder:
            raise _MustWait(NO_FOUNDER)
        self._newcomers.is_answering = True
        plan = await self._found(others, unresolved)
        await self._check_may_found()
        return plan

    async def _check_may_found(self) -> None:
        has_log = self._database_log is not None and self._last_index > 0  # its members may be down
        if has_log or not self._founding_refusal:
            return
        if self._newcomers.is_answering:  # the peers must hear this node, or they would wait and not refuse
            await asyncio.sleep(3 * MAX_DELAY)
        raise MetadataFailed(self._founding_refusal)

    async def _ask_peers(self, addresses: Sequence[str]) -> tuple[dict[str, Answer], list[Mismatch]]:
        """The statuses of the members that answer, and how other nodes or their NATS servers differ."""
        statuses = asyncio.gather(*map(self._ask_status, addresses))
        servers = asyncio.gather(*(log_mismatch(self._cluster, self._tls.nats, one) for one in addresses))
        answers, of_servers = await asyncio.gather(statuses, servers)
        by_address = zip(addresses, answers, strict=True)
        members = {address: answer for address, answer in by_address if isinstance(answer, Mapping)}
        return members, [answer for answer in (*answers, *of_servers) if isinstance(answer, Mismatch)]

    async def _ask_status(self, address: str) -> Answer | StorageFault:
        try:
            return await ask_status(self._client, Member("", address))
        except StorageFault as fault:
            return fault

    @property
    def _has_store(self) -> bool:
        """Whether this node has data that no cluster has."""
        return bool(self._node.seq)

    @property
    def _is_founder(self) -> bool:
        """Pods that were added to a StatefulSet must not found a store while the first ones are down."""
        pod = self._cluster.pod_name
        return not pod or pod.endswith(("-0", "-1", "-2")) or self._has_store

    @property
    def _may_found(self) -> bool:
        return bool(self._me.data) or not self._peer_has_data

    # --- joining a store ------------------------------------------------------------------------------------

    async def _join(self, members: Mapping[str, Answer], mismatches: Sequence[Mismatch]) -> LogPlan:
        # A node may have started since the last ``StartCheck``.
        if too_old := [address for address, answer in members.items() if is_too_old(answer)]:
            raise MetadataFailed(old_nodes_message(too_old))
        first, *further = members.values()
        if not all(is_same_store(first, answer) for answer in further):
            raise _MustWait(SEVERAL_STORES.format(addresses=", ".join(members)))
        if self._has_store:
            await self._check_members(members)
        if self._database_log is not None:
            return LogPlan(LogRole.CLIENT)

        known = [member for answer in members.values() for member in answer["members"]]
        ids = {member["id"] for member in known}
        addresses = {*members, *(member["address"] for member in known)}
        for server in await find_log_servers(self._cluster, self._tls.nats, addresses):
            if id_of(server.name) in ids and server.log_name == first["log_name"]:
                return server.plan_to_join()
        if mismatches:  # the members may use TLS only for internal HTTP
            raise _MustWait(mismatches[0])
        raise _MustWait(NO_LOG_SERVER.format(addresses=", ".join(members)))

    async def _check_members(self, members: Mapping[str, Answer]) -> None:
        """Refuse members that lack this node's data. The replica would too, but their log may be down."""
        for address, answer in members.items():
            if answer["store"] != self._node.store:
                raise MetadataFailed(OTHER_LOG)
            with contextlib.suppress(StorageFault):
                position = await ask_position(self._client, Member("", address))
                if position.seq < self._node.seq:
                    raise MetadataFailed(OTHER_LOG)

    async def _is_written(self, log: Log) -> bool:
        """Whether members write to the log in PostgreSQL, although ``cluster.peers`` may name none of them.

        Raises MetadataFailed if this node has data, and the log began without it. The empty nodes then keep
        waiting for this node, and do not replay that log.
        """
        try:
            last = (await log.status()).last
            if last and self._has_store and not self._is_own_store(await log.entry(1)):
                raise MetadataFailed(OTHER_LOG)
            await self._check_mode_of_writers(log, last)
        except LogUnavailable:
            raise _MustWait(NO_DATABASE.format(outage=log.outage)) from None
        has_grown = last > self._last_index
        self._last_index = last
        return has_grown

    async def _check_mode_of_writers(self, log: Log, last: int) -> None:
        """Wait if the last heartbeat is of a node that this one could not talk to. Raises LogUnavailable."""
        for index in range(last, 0, -1):
            entry = await log.entry(index)
            if entry is None:
                return
            note = Entry.decode(entry).note
            if note.get("kind") != "beat":
                continue
            uses_tls = "tls" in note
            if uses_tls == (self._client.tls is not None):
                return
            name = "the cluster in cluster.dsn"
            raise _MustWait(encrypted(name) if uses_tls else not_encrypted(name))

    def _is_own_store(self, first_entry: bytes | None) -> bool:
        if first_entry is None:
            return False
        note = Entry.decode(first_entry).note
        return (note.get("store"), note.get("seq")) == (self._node.store, self._node.seq)

    # --- founding a store -----------------------------------------------------------------------------------

    async def _found(self, others: list[str], unresolved: list[str]) -> LogPlan:
        peers = await self._newcomers.ask(others)
        servers = await self._founding_servers(set(others) - peers.keys())
        peers |= {server.address: _as_newcomer(server) for server in servers}
        self._newcomers.check(peers)
        self._peer_has_data |= any(peer.data for peer in peers.values())
        if not self._is_open:
            _check_all_answer(others, peers, unresolved)

        # Nodes are counted by their names. An entry can lead back to this node, through a forwarded port.
        peers = {address: peer for address, peer in peers.items() if peer.name != self._me.name}
        if self._database_log is not None:
            return self._plan_for_database(peers)
        self._propose_name(peers, servers)
        if self._is_open:
            return self._plan_for_found_peers(peers, servers)
        return self._plan_for_listed_peers(peers, servers)

    async def _founding_servers(self, addresses: set[str]) -> list[LogServer]:
        """The NATS servers of peers that have decided. New servers could outvote the server of a member."""
        if self._database_log is not None:
            return []
        servers = await find_log_servers(self._cluster, self._tls.nats, addresses)
        if too_old := [server.address for server in servers if server.is_too_old]:
            raise MetadataFailed(old_nodes_message(too_old))
        if starting := [server.address for server in servers if server.is_of_member]:
            raise _MustWait(STARTING.format(addresses=", ".join(starting)))
        return servers

    def _propose_name(self, peers: Mapping[str, Newcomer], servers: Sequence[LogServer]) -> None:
        """Adopt the name of a running server, or else the oldest name, which a late node cannot change."""
        if servers:
            self._me.log_name = min(server.log_name for server in servers)
        else:
            self._me.log_name = min(node.log_name for node in (*peers.values(), self._me))

    def _plan_for_database(self, peers: Mapping[str, Newcomer]) -> LogPlan:
        """The first entry in the table decides, so only a node with data needs precedence."""
        if self._may_found:
            return LogPlan(LogRole.CLIENT, may_found=True)
        # This node must keep answering until the node with the data has heard from all of its peers.
        address = next((address for address, peer in peers.items() if peer.data), "another address")
        raise _MustWait(WITH_DATA.format(address=address))

    def _plan_for_found_peers(self, peers: Mapping[str, Newcomer], servers: Sequence[LogServer]) -> LogPlan:
        founders = {peer.name: peer.address for peer in peers.values()}
        if 1 + len(founders) < MIN_CLUSTERED and not any(server.is_clustered for server in servers):
            raise _MustWait(TOO_FEW.format(peers=", ".join(peers or self._cluster.peers) or "none"))
        self._me.proposal = LogRole.CLUSTERED
        return self._clustered_plan(peers, founders=tuple(founders.values()))

    def _plan_for_listed_peers(self, peers: Mapping[str, Newcomer], servers: Sequence[LogServer]) -> LogPlan:
        nodes = {node.name: node for node in (*peers.values(), self._me)}
        if len(nodes) < MIN_CLUSTERED and servers and not servers[0].is_clustered:
            keepers = {servers[0].name: servers[0].address}
            return LogPlan(LogRole.CLIENT, keepers=keepers, may_found=self._may_found)

        self._me.proposal = _proposal(list(nodes.values()))
        if undecided := [address for address, peer in peers.items() if not peer.proposal]:
            raise _MustWait(UNDECIDED.format(addresses=", ".join(undecided)))
        if differing := [address for address, peer in peers.items() if peer.proposal != self._me.proposal]:
            counted = ", ".join(sorted(map(id_of, nodes)))
            raise _MustWait(OTHER_PROPOSAL.format(nodes=counted, addresses=", ".join(differing)))

        if self._me.proposal == LogRole.CLUSTERED:
            return self._clustered_plan(peers)
        if self._me.proposal == self._me.name:
            return LogPlan(LogRole.KEEPER, may_found=self._may_found)
        # This node must keep answering until the keeper has read its proposal.
        raise _MustWait(f"the node at {nodes[self._me.proposal].address} has not started the log yet")

    def _clustered_plan(self, peers: Mapping[str, Newcomer], founders: Sequence[str] = ()) -> LogPlan:
        name = self._me.log_name
        # A peer without a proposal may not have seen yet that this node has data.
        unagreed = [address for address, peer in peers.items() if peer.log_name != name or not peer.proposal]
        if unagreed:
            raise _MustWait(OTHER_NAME.format(addresses=", ".join(unagreed)))
        return LogPlan(LogRole.CLUSTERED, name=name, founders=founders, may_found=self._may_found)


def _check_all_answer(others: list[str], peers: Mapping[str, Newcomer], unresolved: list[str]) -> None:
    for peer in peers.values():
        if len(aliases := [alias for alias in peers if peers[alias].name == peer.name]) > 1:
            raise _MustWait(SAME_NODE.format(peers=" and ".join(aliases)))
    if silent := [address for address in others if address not in peers]:
        names = [f"{peer} (the name does not resolve)" if peer in unresolved else peer for peer in silent]
        raise _MustWait(SILENT.format(peers=", ".join(names)))


def _as_newcomer(server: LogServer) -> Newcomer:
    proposal = LogRole.CLUSTERED if server.is_clustered else server.name
    return Newcomer(name=server.name, address=server.address, proposal=proposal, log_name=server.log_name)


def _proposal(nodes: list[Newcomer]) -> str:
    if len(nodes) >= MIN_CLUSTERED:
        return LogRole.CLUSTERED
    return min(nodes, key=lambda node: (node.address, node.name)).name
