"""Creates the log that the setting ``cluster.log`` selects."""

from __future__ import annotations

import hashlib
import hmac
from collections.abc import Iterable
from functools import partial
from pathlib import Path

from bleepstore.metadata import MetadataFailed
from bleepstore.storage import StorageFault

from bleepstore_metadata_raft.cluster_status import cluster_status
from bleepstore_metadata_raft.internal_http.client import Client
from bleepstore_metadata_raft.log import Generation, Log
from bleepstore_metadata_raft.membership import Member
from bleepstore_metadata_raft.nats_connection import refuses_password
from bleepstore_metadata_raft.nats_log import NatsLog
from bleepstore_metadata_raft.nats_quorum import MetaGroup
from bleepstore_metadata_raft.nats_server import USER, NatsCluster, NatsServer
from bleepstore_metadata_raft.nats_tls import nats_tls
from bleepstore_metadata_raft.node_discovery import ANY, Discovery, join_address, split_address
from bleepstore_metadata_raft.node_identity import Identity
from bleepstore_metadata_raft.replica import stored_generation
from bleepstore_metadata_raft.settings import ClusterSettings

NO_DRIVER = "cluster.log: postgres needs a driver; run pip install asyncpg"


async def make_log(
    cluster: ClusterSettings, identity: Identity, database: Path, discovery: Discovery, client: Client
) -> Log:
    """The log of a configuration, not yet started. Raises MetadataFailed."""
    generation = stored_generation(database)
    if cluster.log == "postgres":
        try:
            from bleepstore_metadata_raft.postgres_log import PostgresLog
        except ModuleNotFoundError:
            raise MetadataFailed(NO_DRIVER) from None
        log = PostgresLog(cluster.dsn.reveal())
        log.generation = generation
        return log
    return await _nats_log(cluster, identity, log_folder(database), discovery, client, generation)


def log_folder(database: Path) -> Path:
    """The directory for the files of the log on the node with this database."""
    return database.with_name(f"{database.name}-log")


async def _nats_log(
    cluster: ClusterSettings,
    identity: Identity,
    folder: Path,
    discovery: Discovery,
    client: Client,
    generation: Generation,
) -> NatsLog:
    """Every node runs a NATS server. Three or five of them keep the log, and of one or two only the first."""
    membership, me = client.membership, Member(identity.id, client.membership.me.address)
    password = _password(cluster)
    tls = nats_tls(cluster)
    host, port = split_address(cluster.bind_addr)
    make_server = partial(
        NatsServer,
        folder,
        name=identity.full,
        host="0.0.0.0" if host in ANY else host,
        port=port + 1,
        password=password,
        tls=tls,
        generation=generation.number,
    )
    make = partial(NatsLog, password=password, tls=tls, generation=generation)

    async def routes() -> set[str]:
        # Without routes a server would start a log of its own. With a route to itself it waits for others.
        others = await discovery.others(membership) or {membership.me.address}
        return {_beside(address, 2) for address in others}

    others = await discovery.others(membership)
    servers = sorted(_beside(address, 1) for address in others)
    mine = _own_server(cluster)
    if discovery.is_small:
        if servers and servers[0] < _beside(membership.me.address, 1):
            return make(servers, copies=1)
        return make([mine], copies=1, server=make_server())
    joins = await _exists(client, others)

    def keeps() -> bool:
        return not joins or (membership.number > 0 and me in membership.members)

    server = make_server(cluster=NatsCluster(advertise=_beside(me.address, 2), routes=routes, keeps=keeps))
    return make([mine, *servers], copies=3, server=server)


def meta_group(cluster: ClusterSettings) -> MetaGroup | None:
    """The NATS servers of all nodes. ``None`` if PostgreSQL or a single server keeps the log."""
    if cluster.log != "nats" or Discovery(cluster).is_small:
        return None
    return MetaGroup(_own_server(cluster), _password(cluster), nats_tls(cluster))


def _own_server(cluster: ClusterSettings) -> str:
    host, port = split_address(cluster.bind_addr)
    return f"{'127.0.0.1' if host in ANY else host}:{port + 1}"


async def _exists(client: Client, addresses: Iterable[str]) -> bool:
    """Whether the cluster already exists. Nodes that have not joined a cluster do not answer."""
    try:
        await cluster_status(client, [Member("", address) for address in addresses])
    except StorageFault:
        return False
    return True


def _beside(address: str, by: int) -> str:
    host, port = split_address(address)
    return join_address(host, port + by)


def _password(cluster: ClusterSettings) -> str:
    return hmac.new(cluster.secret.reveal().encode(), b"log", hashlib.sha256).hexdigest()


async def refuses(cluster: ClusterSettings, address: str) -> bool:
    """Whether the NATS server of the node at ``address`` uses another ``cluster.secret``."""
    if cluster.log != "nats":
        return False
    return await refuses_password(
        _beside(address, 1), user=USER, password=_password(cluster), tls=nats_tls(cluster)
    )
