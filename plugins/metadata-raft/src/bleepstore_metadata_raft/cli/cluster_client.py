"""Connects the actions to the cluster in the configuration. They authenticate with its secret."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import time
from collections.abc import Iterator, Sequence

from bleepstore.settings import Settings
from bleepstore.storage import StorageFault
from bleepstore.terminal import CommandFailed, format_duration

from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.membership.old_nodes import old_nodes_message
from bleepstore_metadata_raft.network.internal_http.client import Client, cluster_client
from bleepstore_metadata_raft.network.internal_http.faults import NOT_TLS, OtherRelease
from bleepstore_metadata_raft.network.ip_addresses import is_local
from bleepstore_metadata_raft.network.node_discovery import ANY, join_address, split_address
from bleepstore_metadata_raft.replication.log_zones import large_zone_warnings
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.encryption_mode import encrypts, has_joined
from bleepstore_metadata_raft.status.cluster_status import (
    ANSWER_TIMEOUT,
    ClusterStatus,
    NodeStatus,
    ask_statuses,
    cluster_status,
)

SERVICE_TIMEOUT = 15.0
"""Seconds to wait for a node in service. During the election of a leader there is none."""
POLL_INTERVAL = 0.2
NO_SPARE = "if another node fails, writes will stop until it returns"


def check_engine(settings: Settings) -> None:
    """Check that the configuration is for a cluster and not a single server. Raises CommandFailed."""
    if settings.metadata.engine != "raft":
        raise CommandFailed(
            f"metadata.engine: is {settings.metadata.engine}; this command needs raft: pass a node's "
            "configuration file with --config"
        )


@contextlib.contextmanager
def client_of(settings: Settings) -> Iterator[tuple[Client, Sequence[Member]]]:
    """A client, and the nodes in the configuration. Raises CommandFailed for the errors of nodes."""
    check_engine(settings)
    cluster: ClusterSettings = settings.sections["cluster"]
    known = _known_nodes(cluster)
    database = settings.sections["metadata.raft"].path
    is_encrypted = encrypts(cluster, database)
    # The configuration of a node need not name its data directory, where its mode is recorded.
    if is_encrypted and cluster.bind_addr and not (cluster.demands_encryption or has_joined(database)):
        is_encrypted = not _is_plain_and_local(_reachable(cluster.bind_addr))
    client = cluster_client(Membership(Member("operator", "")), cluster, is_encrypted=is_encrypted)
    try:
        yield client, known
    except StorageFault as fault:
        raise CommandFailed(str(fault)) from fault
    finally:
        client.close()


def _is_plain_and_local(address: str) -> bool:
    """Whether the node at an address is on this machine, and answers a handshake in plain text.

    The answer of another machine does not count, because anyone on the network could forge it.
    """
    host, port = split_address(address)
    with (
        contextlib.suppress(OSError),
        socket.create_connection((host.strip("[]"), port), ANSWER_TIMEOUT) as connection,
    ):
        if is_local(connection.getpeername()[0]):
            # The context trusts no certificate, so the handshake always fails. Only the reason matters.
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            try:
                context.wrap_socket(connection, server_hostname="node").close()
            except ssl.SSLError as error:
                return error.reason in NOT_TLS
    return False


def _known_nodes(cluster: ClusterSettings) -> list[Member]:
    """The nodes in the configuration.

    A file that all nodes share may lack ``bind_addr``. Raises CommandFailed.
    """
    addresses = dict.fromkeys(filter(None, (cluster.bind_addr, *cluster.peers)))
    for address in addresses:
        if not address.rpartition(":")[2].isdecimal():
            setting = "bind_addr" if address == cluster.bind_addr else "peers"
            raise CommandFailed(f"cluster.{setting}: {address} must be host:port")
    return [Member("", _reachable(address)) for address in addresses]


def _reachable(address: str) -> str:
    """The address to connect to. An address without a host means this machine."""
    host, port = split_address(address)
    if host not in ANY:
        return address
    return join_address("::1" if host == "[::]" else "127.0.0.1", port)


async def nodes_keep_files(client: Client, status: ClusterStatus, settings: Settings) -> bool:
    """Whether each node has its own files. Otherwise all use the same storage service."""
    if settings.storage.backend == "local":
        return True

    # The backend is not built here, so only a node knows its layout.
    member = next(node.member for node in status.nodes if node.version)
    try:
        async with asyncio.timeout(ANSWER_TIMEOUT):
            await client.ask(member, "GET", "/in-flight")
    except OtherRelease:
        return False  # only a node with files of its own knows this request
    except (StorageFault, TimeoutError):
        pass  # its storage may be down; in doubt, give the warnings about files
    return True


def warnings(status: ClusterStatus, settings: Settings, *, keeps_files: bool) -> list[str]:
    """Warnings about failures that the cluster would not survive unattended."""
    if not status.serving:
        return []  # writes have already stopped, and the problems name the cause
    sync = settings.storage.sync if keeps_files else 1
    sites = {node.id: Site(node.weight, node.zone) for node in status.nodes}
    zones = large_zone_warnings(sites, sites) if (status.log or {}).get("copies", 0) > 1 else []
    return zones if status.spare(sync) else [NO_SPARE, *zones]


def find_node(status: ClusterStatus, name: str) -> NodeStatus:
    """The member with this id or address. Raises CommandFailed."""
    for node in status.nodes:
        if name in (node.id, node.address):
            return node
    raise CommandFailed(f"{name}: is not a member; members are {', '.join(node.id for node in status.nodes)}")


async def status_of(client: Client, known: Sequence[Member]) -> ClusterStatus:
    """The status of the cluster. Only ``cluster status`` runs next to a node that is too old.

    Raises CommandFailed if no node answers, a node is too old, or the store is ambiguous.
    """
    status = await status_of_first_store(client, known)
    if status.too_old:
        raise CommandFailed(old_nodes_message(status.too_old))
    if status.other_stores and not await ask_statuses(client, [known[0].address]):
        raise CommandFailed(
            f"{known[0]} is not responding, and its peers belong to different stores; run this command on a "
            "running node of the store you want"
        )
    return status


async def status_of_first_store(client: Client, known: Sequence[Member]) -> ClusterStatus:
    """The status of the store of the first node that answers. Raises CommandFailed if none does."""
    try:
        return await cluster_status(client, known)
    except StorageFault as fault:
        raise CommandFailed(f"no cluster node responds; {fault}") from fault


async def status_in_service(client: Client, known: Sequence[Member]) -> ClusterStatus:
    """Wait for a node in service, and return the status of the cluster.

    Raises CommandFailed if no node answers, or if none enters service in time.
    """
    end = time.monotonic() + SERVICE_TIMEOUT
    while not (status := await status_of(client, known)).serving:
        if time.monotonic() > end:
            # An outage of PostgreSQL is not a matter of nodes, and they name the setting in their refusal.
            for node in status.nodes:
                if "cluster.dsn" in node.refusal:
                    raise CommandFailed(f"no node is in service: {node.refusal}")
            silent = [node.address for node in status.nodes if not node.version]
            raise CommandFailed(
                f"no node is in service after {format_duration(SERVICE_TIMEOUT)}: a majority of the nodes "
                "that store the Raft log must be running, and these are not responding: "
                f"{', '.join(silent) or 'none'}"
            )
        await asyncio.sleep(POLL_INTERVAL)
    return status
