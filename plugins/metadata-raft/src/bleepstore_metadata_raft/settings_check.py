"""The mistakes in the settings of a node. ``bleepstore serve`` and ``config check`` both look for them."""

from __future__ import annotations

import re
from dataclasses import replace
from importlib.util import find_spec

from bleepstore.settings import ConfigError, Settings

from bleepstore_metadata_raft.network.node_discovery import ANY, WILDCARD_PEER, split_address
from bleepstore_metadata_raft.network.node_ports import port_count
from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings

LOOPBACK = ("127.0.0.1", "localhost", "[::1]")
MAX_PORT = 65535
STAND_IN = "127.0.0.1:1"
"""An address that passes all checks: it needs no secret and no peers, and no server uses its ports."""
UNUSED_DSN = "cluster.dsn: is ignored, because cluster.log is nats; for a new cluster, set it to postgres"
_ADDRESS = re.compile(r"(?:\[[^\s\[\]/@]+\]|[^\s\[\]/@,]*):[0-9]{1,9}")


def check_cluster(settings: Settings) -> None:
    """Check the settings of a node. Raises ConfigError for the first mistake."""
    cluster: ClusterSettings = settings.sections["cluster"]
    _check_bind_addr(cluster)
    for number, peer in enumerate(cluster.peers):
        _check_peer(cluster, f"cluster.peers[{number}]", peer)
    host, _ = split_address(cluster.bind_addr)
    if host in ANY and not cluster.peers:
        raise ConfigError(
            "cluster.bind_addr: has no host, and without cluster.peers this node cannot determine its own "
            "address; set one of them"
        )
    if host not in LOOPBACK and not cluster.secret:
        raise ConfigError("cluster.secret: must be set, or any machine on the network could join the cluster")
    # The file with the identity of the node separates its fields by white space.
    if len(cluster.node_id.split()) > 1 or cluster.node_id.isspace():
        raise ConfigError(f"cluster.node_id: must be one word, such as node-1, found {cluster.node_id!r}")
    if cluster.log == "postgres":
        _check_postgres(cluster)


def complete_shared_file(settings: Settings) -> tuple[Settings, list[str]]:
    """Settings that ``config check`` can check, and a note if this leaves something unchecked.

    A file that several nodes share may lack ``bind_addr``, because each node has it in its own variables.
    """
    cluster: ClusterSettings = settings.sections["cluster"]
    if cluster.bind_addr or "cluster.bind_addr" in settings.sources:
        return settings, []
    cluster = replace(cluster, bind_addr=STAND_IN)
    unchecked = ["the node's address and ports"]
    if not cluster.secret:
        unchecked.append("whether it needs cluster.secret")
    if cluster.demands_encryption:
        # The certificate must name the node, and its path may be in the same variables.
        cluster = replace(cluster, tls=TlsSettings())
        unchecked.append("cluster.tls")
    note = (
        f"cluster.bind_addr: is not set, so these were not checked: {', '.join(unchecked)}; a node does not "
        "start without it, so repeat the check with each node's BLEEPSTORE_CLUSTER_BIND_ADDR"
    )
    return replace(settings, sections={**settings.sections, "cluster": cluster}), [note]


def cluster_warnings(cluster: ClusterSettings) -> list[str]:
    """The mistakes that are not errors, because a member must start with the configuration that it has."""
    warnings = [WILDCARD_PEER.format(peer=peer) for peer in cluster.peers if split_address(peer)[0] in ANY]
    if cluster.dsn and cluster.log != "postgres":
        warnings.append(UNUSED_DSN)
    return warnings


def _check_bind_addr(cluster: ClusterSettings) -> None:
    if not _ADDRESS.fullmatch(cluster.bind_addr):
        raise ConfigError(
            "cluster.bind_addr: must be host:port, where other nodes can reach this node"
            + (_hint(cluster.bind_addr) if cluster.bind_addr else ", because metadata.engine is raft")
        )
    _check_port(cluster, "cluster.bind_addr", cluster.bind_addr)


def _check_peer(cluster: ClusterSettings, setting: str, peer: str) -> None:
    if not _ADDRESS.fullmatch(peer):
        raise ConfigError(f"{setting}: must be host:port, such as node-2:9001{_hint(peer)}")
    _check_port(cluster, setting, peer)


def _hint(address: str) -> str:
    """The end of the message about a malformed address. A URL is not quoted, as it can have a password."""
    if "://" in address or "@" in address:
        return ", not a URL"
    return f", found {address!r}"


def _check_port(cluster: ClusterSettings, setting: str, address: str) -> None:
    _, port = split_address(address)
    highest = MAX_PORT - port_count(cluster) + 1
    if not 1 <= port <= highest:
        reason = ", because the log uses the next two" if port > highest < MAX_PORT else ""
        raise ConfigError(f"{setting}: expected a port from 1 to {highest}{reason}, found {port}")


def _check_postgres(cluster: ClusterSettings) -> None:
    if not cluster.dsn.reveal().lower().startswith(("postgresql://", "postgres://")):
        raise ConfigError(
            "cluster.dsn: must be set to a URI of the form postgresql://user:password@host/database"
        )
    if find_spec("asyncpg") is None:
        from bleepstore_metadata_raft.startup.log_kinds import missing_driver_message

        raise ConfigError(missing_driver_message())
    from bleepstore_metadata_raft.log.postgres.postgres_dsn import Dsn

    Dsn(cluster.dsn.reveal())  # raises ConfigError
