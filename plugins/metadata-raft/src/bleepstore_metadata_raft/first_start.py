"""A node that is not a member yet asks its peers whether to join a store or to found one with them.

An empty disk proves nothing: it may replace a lost one, and the peer that does not answer may have the store.
So the node waits until one of these is true:

- A peer answers as a member. The node joins that store, and uses the kind of log that it has.
- All peers answer as newcomers, and propose the same log as this node. They found a store together.

While it waits for the second case, the node answers ``GET /newcomer`` on ``cluster.bind_addr``. A peer that
has decided, or runs release 0.6, does not. Its NATS server then shows which log it has chosen.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import asdict, dataclass

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.cluster_status import Answer, ask_status, ask_statuses, is_same_store
from bleepstore_metadata_raft.internal_http.client import Client
from bleepstore_metadata_raft.internal_http.server import Incoming, as_json
from bleepstore_metadata_raft.log_kinds import LogServer, find_log_servers
from bleepstore_metadata_raft.log_role import MIN_CLUSTERED, LogPlan, LogRole
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.nats_greeting import TlsWatch
from bleepstore_metadata_raft.nats_tls import nats_tls
from bleepstore_metadata_raft.node_discovery import Discovery, join_address, split_address
from bleepstore_metadata_raft.node_identity import Identity, id_of
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.start_check import StartCheck
from bleepstore_metadata_raft.start_wait import StartWait
from bleepstore_metadata_raft.waiting_server import WaitingServer

SEVERAL_STORES = (
    "the nodes at {addresses} belong to different stores; stop the nodes of the stores that this node should "
    "not join"
)
NO_LOG_SERVER = (
    "the nodes at {addresses} have a store, but none of its log servers responds; start the nodes that are "
    "down. If this node had the only copy of the log on a lost disk, see `bleepstore cluster leave --help`"
)
SILENT = "a new store needs all nodes in cluster.peers, but there is no answer from {peers}"
SAME_NODE = "{peers} in cluster.peers point to the same node; correct or remove one of them"
UNDECIDED = "the nodes at {addresses} have not heard from all of their cluster.peers yet"
OTHER_PROPOSAL = (
    "this node counts {nodes}, but the nodes at {addresses} count a different set; each node must list all "
    "the others in cluster.peers"
)
SAME_ID = "cluster.node_id: the node at {address} also has the id {id}; give each node its own id"
OTHER_DATA = (
    "this node and the node at {address} have different data, but a cluster must start from one store; start "
    "all nodes but one with an empty data directory"
)


class _MustWait(Exception):
    """The node cannot decide yet. The text says what it waits for."""


@dataclass(slots=True, kw_only=True)
class Newcomer:
    """The answer to ``GET /newcomer``."""

    name: str
    """``Identity.full``."""
    address: str
    data: str = ""
    """``StoredNode.data``."""
    proposal: str = ""
    """``clustered``, or the name of the keeper. Empty until all of its peers have answered."""


class FirstStart:
    """The decision of one node."""

    def __init__(
        self,
        cluster: ClusterSettings,
        identity: Identity,
        data: str,
        *,
        client: Client,
        discovery: Discovery,
        start_check: StartCheck,
    ) -> None:
        """Prepare the first start of this node. ``data``: see ``StoredNode.data``."""
        self._cluster = cluster
        self._client = client
        self._discovery = discovery
        self._start_check = start_check
        self._me = Newcomer(name=identity.full, address=client.membership.me.address, data=data)
        self._peer_has_data = False
        self._wait = StartWait()
        self._tls_watch = TlsWatch((), nats_tls(cluster))
        """Logs the cause if the NATS server of a peer is silent only because of ``cluster.tls.log``."""
        self._server = WaitingServer(cluster, self._wait, {("GET", "/newcomer"): self._introduce})

    async def plan(self) -> LogPlan:
        """Wait until the node can decide. Raises ConfigError, MetadataFailed."""
        watching = asyncio.create_task(self._tls_watch.run(), name="log-tls")
        try:
            while True:
                try:
                    return await self._decide()
                except _MustWait as reason:
                    await self._wait.pause(str(reason))
                await self._start_check.check(asks_itself=False)
        finally:
            watching.cancel()
            await self._server.stop()

    async def _decide(self) -> LogPlan:
        unresolved = await self._discovery.check_new_node()
        if self._cluster.bind_addr in unresolved:
            raise _MustWait(f"its own name in {self._cluster.bind_addr} does not resolve")
        others = sorted(await self._discovery.others(self._client.membership))
        self._tls_watch.servers = [join_address(host, port + 1) for host, port in map(split_address, others)]
        if members := await ask_statuses(self._client, others):
            # The members may send requests for a former node to this address.
            await self._server.stop()
            return await self._join(members)
        if self._cluster.discovery != "static":
            # The list of nodes is open. NATS creates the log when three servers have found each other.
            return LogPlan(LogRole.CLUSTERED, may_found=True)
        if not others:
            return LogPlan(LogRole.KEEPER, may_found=True)
        await self._server.start()
        return await self._found(others, unresolved)

    # --- joining a store ------------------------------------------------------------------------------------

    async def _join(self, members: Mapping[str, Answer]) -> LogPlan:
        first, *further = members.values()
        if not all(is_same_store(first, answer) for answer in further):
            raise _MustWait(SEVERAL_STORES.format(addresses=", ".join(members)))
        known = [member for answer in members.values() for member in answer["members"]]
        ids = {member["id"] for member in known}
        addresses = {*members, *(member["address"] for member in known)}
        for server in await find_log_servers(self._cluster, addresses):
            if id_of(server.name) in ids:
                return server.plan_to_join()
        raise _MustWait(NO_LOG_SERVER.format(addresses=", ".join(members)))

    # --- founding a store -----------------------------------------------------------------------------------

    async def _found(self, others: list[str], unresolved: list[str]) -> LogPlan:
        answers = await asyncio.gather(*map(self._ask, others))
        peers = {address: peer for address, peer in zip(others, answers, strict=True) if peer is not None}
        servers = await find_log_servers(self._cluster, set(others) - peers.keys())
        peers |= {server.address: _as_newcomer(server) for server in servers}
        self._check_peers(peers)
        self._peer_has_data |= any(peer.data for peer in peers.values())
        may_found = bool(self._me.data) or not self._peer_has_data

        if silent := [address for address in others if address not in peers]:
            names = [f"{peer} (the name does not resolve)" if peer in unresolved else peer for peer in silent]
            raise _MustWait(SILENT.format(peers=", ".join(names)))

        # Nodes are counted by their names. An entry can lead back to this node, through a forwarded port.
        nodes = {node.name: node for node in (*peers.values(), self._me)}
        if len(nodes) < MIN_CLUSTERED and servers and not servers[0].is_clustered:
            keepers = {servers[0].name: servers[0].address}
            return LogPlan(LogRole.CLIENT, keepers=keepers, may_found=may_found)

        self._me.proposal = _proposal(list(nodes.values()))
        peers = {address: peer for address, peer in peers.items() if peer.name != self._me.name}
        if undecided := [address for address, peer in peers.items() if not peer.proposal]:
            raise _MustWait(UNDECIDED.format(addresses=", ".join(undecided)))
        if differing := [address for address, peer in peers.items() if peer.proposal != self._me.proposal]:
            counted = ", ".join(sorted(map(id_of, nodes)))
            raise _MustWait(OTHER_PROPOSAL.format(nodes=counted, addresses=", ".join(differing)))

        if self._me.proposal == LogRole.CLUSTERED:
            return LogPlan(LogRole.CLUSTERED, may_found=may_found)
        if self._me.proposal == self._me.name:
            return LogPlan(LogRole.KEEPER, may_found=may_found)
        # This node must keep answering until the keeper has read its proposal.
        raise _MustWait(f"the node at {nodes[self._me.proposal].address} has not started the log yet")

    async def _ask(self, address: str) -> Newcomer | None:
        try:
            answer = await ask_status(self._client, Member("", address), "/newcomer")
        except StorageFault:
            return None
        return Newcomer(
            name=answer["name"], address=answer["address"], data=answer["data"], proposal=answer["proposal"]
        )

    def _check_peers(self, peers: Mapping[str, Newcomer]) -> None:
        """Refuse now what the log would refuse later, when it already counts this node for its majority."""
        me = self._me
        for address, peer in peers.items():
            if peer.name != me.name and id_of(peer.name) == id_of(me.name):
                raise MetadataFailed(SAME_ID.format(address=address, id=id_of(me.name)))
            if me.data and peer.data and peer.data != me.data:
                raise MetadataFailed(OTHER_DATA.format(address=address))
            if len(aliases := [alias for alias in peers if peers[alias].name == peer.name]) > 1:
                raise _MustWait(SAME_NODE.format(peers=" and ".join(aliases)))

    async def _introduce(self, _: Incoming) -> bytes:
        return as_json(asdict(self._me))


def _as_newcomer(server: LogServer) -> Newcomer:
    proposal = LogRole.CLUSTERED if server.is_clustered else server.name
    return Newcomer(name=server.name, address=server.address, proposal=proposal)


def _proposal(nodes: list[Newcomer]) -> str:
    if len(nodes) >= MIN_CLUSTERED:
        return LogRole.CLUSTERED
    return min(nodes, key=lambda node: (node.address, node.name)).name
