"""Finds out which host names and addresses lead to this node, to compare them with a certificate.

It needs only the settings, and asks the resolver, which may block.
"""

from __future__ import annotations

import ipaddress
import re
import socket
from functools import cached_property

from bleepstore_metadata_raft.network.ip_addresses import is_address, is_local, is_loopback, source_ip
from bleepstore_metadata_raft.settings import ClusterSettings

ALL_ADDRESSES = ("", "0.0.0.0", "::")
HOST_NAME = re.compile(r"[a-z0-9_-]+(\.[a-z0-9_-]+)*")
LOCALHOST = re.compile(r"(.*\.|ip6-)?(localhost\d?|loopback)(\.localdomain\d?)?")
"""Names that each machine has for itself."""


class NodeHosts:
    """The hosts of one node. All are in the form of :func:`normal_host`."""

    def __init__(self, cluster: ClusterSettings) -> None:
        self.bind_host = normal_host(cluster.bind_addr.rpartition(":")[0])
        self._binds_all = self.bind_host in ALL_ADDRESSES
        self.peers = [normal_host(peer.rpartition(":")[0]) for peer in cluster.peers]
        self.peers_are_groups = cluster.discovery == "dns"
        """Whether a name in :attr:`peers` stands for several nodes."""
        self._uses_names = not all(map(is_address, self.peers))
        """Whether the nodes dial each other by name. If not, nothing says that they can resolve names."""
        names = (cluster.node_id.lower(), socket.gethostname().lower())
        self._names = [name for name in names if HOST_NAME.fullmatch(name) and not is_address(name)]
        self.labels = [name.partition(".")[0] for name in self._names]
        """The likely first labels of this node's name."""

    @cached_property
    def addresses(self) -> set[str]:
        """The addresses that the node binds. If it binds all: those from which it reaches its peers."""
        if not self._binds_all:
            return resolve(self.bind_host)
        sources = {source_ip(address) for peer in self.peers for address in resolve(peer)} - {""}
        # The node may be one of its own peers, under a name that leads to loopback only on this machine.
        return {source for source in sources if not is_loopback(source)} or sources

    def preference(self, host: str) -> tuple[bool, bool, bool]:
        """A key that sorts the hosts first which are the most likely to lead other machines to this node."""
        is_known = host == self.bind_host or host in self.addresses
        return _is_localhost(host), not is_known, not self._has_own_label(host)

    def is_at(self, host: str) -> bool:
        """Whether another node that dials ``host`` reaches this one."""
        if host == self.bind_host:
            return not self._binds_all
        if self.peers_are_groups and host in self.peers and not is_address(host):
            return False  # even if this node is the only one that runs now
        addresses = resolve(host)
        if not addresses:
            # The name of a new pod resolves only after some seconds, and a machine need not know its own.
            return self._uses_names and self._has_own_label(host)
        if not all(map(is_local, addresses)):
            return False
        if addresses & self.addresses:
            return True
        if not all(map(is_loopback, addresses)):
            return self._binds_all  # another interface of this machine
        # Debian's hosts file maps the name of the machine to 127.0.1.1, and others resolve it correctly.
        # But if nodes share a machine, another loopback address belongs to another node.
        binds_loopback = not self._binds_all and all(map(is_loopback, self.addresses))
        return self._uses_names and not binds_loopback and not _is_localhost(host)

    def hosts(self) -> list[str]:
        """The hosts of this node that a new certificate should have."""
        if not self._binds_all:
            return [self.bind_host]
        names = [name for name in self._names if self._uses_names and self.is_at(name)]
        return [*names[:1], *sorted(self.addresses)] or self._names[:1]

    def hosts_of_peers(self) -> list[str]:
        """The hosts of the other nodes that a new certificate should have."""
        if not self.peers_are_groups:
            return self.peers
        # A pod of Kubernetes has the name POD.SERVICE. Elsewhere only the present addresses are known.
        wildcards = [f"*.{peer}" for peer in self.peers if not is_address(peer)]
        return [*wildcards, *sorted(address for peer in self.peers for address in resolve(peer))]

    def _has_own_label(self, host: str) -> bool:
        return not is_address(host) and host.partition(".")[0] in self.labels


def normal_host(host: str) -> str:
    """A name in lower case and without a final dot, or an address in its shortest form without brackets."""
    host = host.strip("[]").lower().removesuffix(".")
    return str(ipaddress.ip_address(host)) if is_address(host) else host


def resolve(host: str) -> set[str]:
    """The addresses of a host. Empty if it has none now."""
    if not (is_address(host) or HOST_NAME.fullmatch(host)):
        return set()
    try:
        results = socket.getaddrinfo(host, None, type=socket.SOCK_DGRAM)
    except (OSError, UnicodeError):
        return set()
    return {str(address[0]) for *_, address in results}


def _is_localhost(host: str) -> bool:
    return is_loopback(host) if is_address(host) else LOCALHOST.fullmatch(host) is not None
