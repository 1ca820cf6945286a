"""The ports of the cluster on this machine, which the S3 API and the console must leave free.

A node listens on the port of ``cluster.bind_addr``, and its NATS server on the next two.
"""

from __future__ import annotations

import ipaddress
import socket

from bleepstore.settings import Settings

from bleepstore_metadata_raft.network.ip_addresses import is_address, is_local
from bleepstore_metadata_raft.network.node_discovery import ANY, split_address
from bleepstore_metadata_raft.settings import ClusterSettings

ALL_ADDRESSES = ""
"""The host of a socket that listens on all addresses of both families."""


def port_count(cluster: ClusterSettings) -> int:
    return 3 if cluster.log == "nats" else 1


def port_conflict(settings: Settings, host: str, port: int, *, is_default: bool) -> str:
    """Why the server must not listen at ``host:port``. Empty if it may.

    ``is_default``: the operator did not choose this port. It then also gives way to other nodes on this
    machine, which may start later, and if a host name makes the conflict uncertain.
    """
    cluster: ClusterSettings = settings.sections["cluster"]
    own_host, first_port = split_address(cluster.bind_addr)
    is_wildcard = own_host in ANY
    if port in _ports(cluster, first_port):
        listens_everywhere = is_wildcard or (is_default and not is_address(own_host))
        if _overlap(host, ALL_ADDRESSES if listens_everywhere else own_host):
            return _reason(port, "cluster.bind_addr", cluster.bind_addr)
    if not is_default:
        return ""
    for peer in cluster.peers:
        peer_host, first_port = split_address(peer)
        if port not in _ports(cluster, first_port) or not _is_local(peer_host):
            continue
        # The nodes of a cluster are configured alike: if this one listens on all addresses, so does the peer.
        if _overlap(host, ALL_ADDRESSES if is_wildcard else peer_host):
            return _reason(port, "cluster.peers", peer)
    return ""


def _ports(cluster: ClusterSettings, first: int) -> range:
    return range(first, first + port_count(cluster))


def _reason(port: int, setting: str, address: str) -> str:
    is_of_log = port != split_address(address)[1]
    detail = ", and the log uses the next two ports" if is_of_log else ""
    return f"the cluster needs port {port} ({setting} has {address}{detail})"


def _resolve(host: str) -> set[tuple[socket.AddressFamily, str]]:
    """The addresses on which a socket for this host would listen. Empty if the name is unknown."""
    try:
        entries = socket.getaddrinfo(
            host.strip("[]") or None, 0, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE
        )
    except (OSError, UnicodeError):
        return set()
    return {(family, str(address[0])) for family, *_, address in entries}


def _overlap(host: str, other_host: str) -> bool:
    """Whether two sockets with these hosts cannot have the same port."""
    others = _resolve(other_host)
    for family, address in _resolve(host):
        for other_family, other in others:
            has_wildcard = any(ipaddress.ip_address(text).is_unspecified for text in (address, other))
            if family == other_family and (address == other or has_wildcard):
                return True
    return False


def _is_local(host: str) -> bool:
    """Whether this machine has an address of the host."""
    return any(is_local(address) for _, address in _resolve(host))
