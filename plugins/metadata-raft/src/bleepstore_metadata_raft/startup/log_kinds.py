"""Creates the log that the setting ``cluster.log`` selects."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from bleepstore.metadata import MetadataFailed

from bleepstore_metadata_raft.log.log_contract import Log, LogUnavailable
from bleepstore_metadata_raft.log.nats.nats_connection import (
    FAULTS,
    close,
    connect,
    refuses_password,
    server_info,
)
from bleepstore_metadata_raft.log.nats.nats_greeting import server_mismatch
from bleepstore_metadata_raft.log.nats.nats_log import NatsLog
from bleepstore_metadata_raft.log.nats.nats_quorum import MetaGroup
from bleepstore_metadata_raft.log.nats.nats_server import (
    MEMBER_TAG,
    NAME_TAG,
    SYSTEM_USER,
    USER,
    NatsCluster,
    NatsServer,
)
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.node_identity import Identity
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import Mismatch, OtherSecret
from bleepstore_metadata_raft.network.node_discovery import ANY, Discovery, join_address, split_address
from bleepstore_metadata_raft.replication.log_role import LogPlan, LogRole, log_folder
from bleepstore_metadata_raft.replication.replica import stored_generation
from bleepstore_metadata_raft.replication.stored_node import stored_node
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.status.cluster_status import ask_statuses

ABOUT_SERVER = "$SYS.REQ.SERVER.{}.VARZ"
"""See https://docs.nats.io/running-a-nats-service/configuration/sys_accounts."""
TIMEOUT = 2.0
"""Seconds in which a server must answer that request."""


def missing_driver_message() -> str:
    from bleepstore.optional.install_command import library_command

    return f"cluster.log: postgres needs a driver; run {library_command('asyncpg')}"


def postgres_log(cluster: ClusterSettings, database: Path) -> Log:
    """The log in PostgreSQL, not yet started. Raises MetadataFailed."""
    try:
        from bleepstore_metadata_raft.log.postgres.postgres_log import PostgresLog
    except ModuleNotFoundError:
        raise MetadataFailed(missing_driver_message()) from None
    log = PostgresLog(cluster.dsn.reveal())
    log.generation = stored_generation(database)
    return log


async def nats_log(
    cluster: ClusterSettings,
    identity: Identity,
    database: Path,
    plan: LogPlan,
    discovery: Discovery,
    client: Client,
    tls: NatsTls | None,
) -> Log:
    """The log in NATS, not yet started. Raises MetadataFailed."""
    membership = client.membership
    me = Member(identity.id, client.membership.me.address)
    generation = stored_generation(database)
    node = stored_node(database)
    password = _password(cluster)
    host, port = split_address(cluster.bind_addr)
    make_server = partial(
        NatsServer,
        log_folder(database),
        name=identity.full,
        host="0.0.0.0" if host in ANY else host,
        port=port + 1,
        password=password,
        tls=tls,
        generation=generation.number,
        log_name=plan.name,
        is_of_member=node.is_member or node.is_damaged,
    )
    make = partial(NatsLog, password=password, tls=tls, generation=generation, name=plan.name)
    mine = _own_server(cluster)
    if plan.role is LogRole.KEEPER:
        return make([mine], copies=1, server=make_server())

    others = sorted(await discovery.others(membership))
    if plan.role is LogRole.CLIENT:
        # The keeper may get another address, and a peer may keep the log of another store.
        addresses = dict.fromkeys((*plan.keepers.values(), *others))
        return make([_beside(address, 1) for address in addresses], copies=1, server_names=plan.keepers)

    async def routes() -> set[str]:
        if plan.founders and not membership.number:
            # A new server waits for all of its first routes, but the other nodes wait for the store.
            return {_beside(address, 2) for address in plan.founders}
        # Without routes a server would start a log of its own. With a route to itself it waits for others.
        others = await discovery.others(membership) or {membership.me.address}
        return {_beside(address, 2) for address in others}

    def member_routes() -> set[str]:
        # With more routes, the dead members would be needed. With fewer, two minorities could each elect a
        # leader. The servers get the other routes once they run.
        majority = len(membership.members) // 2 + 1
        return {_beside(member.address, 2) for member in membership.others[:majority]}

    joins = bool(await ask_statuses(client, others))

    def keeps() -> bool:
        return not joins or (membership.number > 0 and me in membership.members)

    advertise = _beside(me.address, 2)
    server = make_server(
        cluster=NatsCluster(advertise=advertise, routes=routes, member_routes=member_routes, keeps=keeps)
    )
    return make([mine, *(_beside(address, 1) for address in others)], copies=3, server=server)


def meta_group(cluster: ClusterSettings, tls: NatsTls | None) -> MetaGroup:
    """The NATS servers of all nodes, for a node with the role ``CLUSTERED``."""
    return MetaGroup(_own_server(cluster), _password(cluster), tls)


@dataclass(frozen=True, slots=True, kw_only=True)
class LogServer:
    """The NATS server of another node."""

    name: str
    """``Identity.full`` of the node."""
    address: str
    """``host:port`` of the node's internal HTTP."""
    is_clustered: bool
    log_name: str
    is_of_member: bool
    """Whether the node was a member at its start."""
    is_too_old: bool
    """It has no tags, so a release before 0.8 has started it."""

    def plan_to_join(self) -> LogPlan:
        if self.is_clustered:
            return LogPlan(LogRole.CLUSTERED, name=self.log_name)
        return LogPlan(LogRole.CLIENT, keepers={self.name: self.address})


async def find_log_servers(
    cluster: ClusterSettings, tls: NatsTls | None, addresses: Iterable[str]
) -> list[LogServer]:
    """The NATS servers that answer on the nodes at these addresses."""

    async def find(address: str) -> LogServer | None:
        try:
            greeting, tags = await _describe(cluster, tls, _beside(address, 1))
        except (*FAULTS, LogUnavailable):
            return None
        names = [tag.removeprefix(NAME_TAG) for tag in tags if tag.startswith(NAME_TAG)]
        return LogServer(
            name=greeting["server_name"],
            address=address,
            is_clustered="cluster" in greeting,
            log_name=names[0] if names else "",
            is_of_member=MEMBER_TAG in tags,
            is_too_old=not tags,
        )

    servers = await asyncio.gather(*map(find, sorted(addresses)))
    return [server for server in servers if server is not None]


async def has_old_log_server(cluster: ClusterSettings, tls: NatsTls | None, address: str) -> bool:
    """Whether a release before 0.8 runs a NATS server on the node at ``address``."""
    if cluster.log != "nats":
        return False
    return any(server.is_too_old for server in await find_log_servers(cluster, tls, [address]))


async def _describe(
    cluster: ClusterSettings, tls: NatsTls | None, server: str
) -> tuple[Mapping[str, Any], Sequence[str]]:
    """The greeting and the tags of a NATS server. Raises LogUnavailable, and the faults of NATS."""
    client = await connect((server,), user=SYSTEM_USER, password=_password(cluster), tls=tls)
    try:
        greeting = server_info(client)
        answer = await client.request(ABOUT_SERVER.format(greeting["server_id"]), timeout=TIMEOUT)
        return greeting, json.loads(answer.data)["server"].get("tags", ())
    finally:
        await close(client)


def _own_server(cluster: ClusterSettings) -> str:
    host, port = split_address(cluster.bind_addr)
    return f"{'127.0.0.1' if host in ANY else host}:{port + 1}"


def _beside(address: str, by: int) -> str:
    host, port = split_address(address)
    return join_address(host, port + by)


def _password(cluster: ClusterSettings) -> str:
    return hmac.new(cluster.secret.reveal().encode(), b"log", hashlib.sha256).hexdigest()


async def log_mismatch(cluster: ClusterSettings, tls: NatsTls | None, address: str) -> Mismatch | None:
    """How the NATS server of the node at ``address`` differs in encryption or secret, if it answers."""
    if cluster.log != "nats":
        return None
    server = _beside(address, 1)
    mismatch, is_refused = await asyncio.gather(
        server_mismatch(server, tls),
        refuses_password(server, user=USER, password=_password(cluster), tls=tls),
    )
    if is_refused:
        return OtherSecret(f"{address}: has a different cluster.secret")
    return mismatch
