"""Finds the address of this node and those of the others, before the log has them and after they changed.

========== =========================================================================================
``static`` ``cluster.peers`` contains all nodes with which the cluster starts
``dns``    each name in ``cluster.peers`` has several addresses, and is resolved repeatedly
``gossip`` ``cluster.peers`` contains some nodes; one that answers is enough, as members know all others
========== =========================================================================================

``cluster.peers`` may name this node too. That name need not resolve to the address that others use: Debian
maps the machine's own name to 127.0.1.1 (https://www.debian.org/doc/manuals/debian-reference/ch05.en.html).
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable, Iterable, Mapping
from ipaddress import ip_address

from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.membership.members import Membership
from bleepstore_metadata_raft.network.ip_addresses import is_ipv6, is_local, is_loopback, source_ip
from bleepstore_metadata_raft.network.start_wait import StartWait
from bleepstore_metadata_raft.settings import ClusterSettings

ANY = ("", "0.0.0.0", "[::]")
"""Hosts in ``cluster.bind_addr`` at which other nodes cannot connect."""
RESOLVE_TIMEOUT = 2.0
"""Seconds in which a name must resolve. A connection to a node does not wait longer either."""

NO_PEERS = "cluster.bind_addr: must include a host if cluster.peers is empty; set one of them"
WILDCARD_PEER = "cluster.peers: {peer} does not name a machine; use the node's host name or address"
LOOPBACK_BIND = (
    "cluster.bind_addr: {host} is {ip} on this machine, where the node at {peer} cannot reach it; use "
    "0.0.0.0:{port} or a network address"
)
LOOPBACK_PEER = (
    "cluster.peers: {host} is {ip} on this machine, but is neither its host name nor its cluster.node_id; "
    "correct the name in /etc/hosts, or remove it from cluster.peers if it refers to this node"
)
SEVERAL_MACHINES = (
    "cluster.peers: {host} resolves to both this machine and others; list each node, or set "
    "cluster.discovery: dns"
)
SAME_PORT = (
    "cluster.peers: {peers} all point to this node, which listens on {bind_addr}; give each node on this "
    "machine its own address or port in cluster.bind_addr"
)


def split_address(address: str) -> tuple[str, int]:
    """Host and port of ``host:port``. Raises ConfigError."""
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal():
        raise ConfigError(f"cluster: the address {address!r} must be host:port")
    return host, int(port)


def join_address(host: str, port: int) -> str:
    """The reverse of :func:`split_address`. Adds the brackets to IPv6 addresses without them."""
    return f"[{host}]:{port}" if ":" in host and not host.startswith("[") else f"{host}:{port}"


async def resolve(address: str) -> list[str]:
    """The IP addresses of the host in ``host:port``, IPv4 first. Empty if the name does not resolve."""
    host, port = split_address(address)
    if host in ANY:  # a connection to it reaches this machine
        return ["127.0.0.1"]
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(RESOLVE_TIMEOUT):
            records = await loop.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_DGRAM)
    except (socket.gaierror, UnicodeError, TimeoutError):
        return []
    ips = {str(sockaddr[0]) for *_, sockaddr in records}
    # A link-local IPv6 address is useless without its interface.
    usable = [ip for ip in ips if not (is_ipv6(ip) and ip_address(ip).is_link_local)]
    return sorted(usable, key=lambda ip: (is_ipv6(ip), ip))


async def _resolve_all(addresses: Iterable[str]) -> dict[str, list[str]]:
    unique = list(dict.fromkeys(addresses))
    return dict(zip(unique, await asyncio.gather(*map(resolve, unique)), strict=True))


class Discovery:
    """Finds nodes with the settings of one node."""

    def __init__(self, cluster: ClusterSettings) -> None:
        self._cluster = cluster
        self._host, self._port = split_address(cluster.bind_addr)
        self._bound_ips: list[str] = []
        """The IP addresses of the host in ``cluster.bind_addr``, if it has one."""
        self._own_entries: set[str] = set()
        """The entries of ``cluster.peers`` that lead to this node."""

    async def own_address(self, former_members: Callable[[], Iterable[str]] = tuple) -> str:
        """The address of this node for the others. Raises ConfigError.

        It is ``bind_addr``. If that has no host, it is the local address of a connection to a peer, and the
        call waits until it finds one. ``former_members``: the addresses in the node's database.
        """
        if self._host not in ANY:
            return self._cluster.bind_addr
        wait = StartWait()
        while True:
            peers = await _resolve_all(self._cluster.peers)
            if ip := self._network_ip(peers):
                return join_address(ip, self._port)
            # Docker does not resolve the names of stopped containers, and a member starts without them.
            members = await _resolve_all(former_members())
            if not peers and not members:
                raise ConfigError(NO_PEERS)
            missing = [peer for peer, ips in peers.items() if not ips or not all(map(is_loopback, ips))]
            ip = self._network_ip(members)
            if ip is None and (members or not missing):  # all nodes are on this machine
                ip = next(iter(self._source_ips(peers | members)), None)
            if ip is not None:
                return join_address(ip, self._port)
            await wait.pause(f"no address or route is known for {', '.join(missing or members)}")

    def _network_ip(self, nodes: Mapping[str, list[str]]) -> str | None:
        return next((ip for ip in self._source_ips(nodes) if not is_loopback(ip)), None)

    def _source_ips(self, nodes: Mapping[str, list[str]]) -> list[str]:
        """The IP addresses from which this machine reaches these nodes, the best first."""
        sources = [source for ips in nodes.values() for ip in ips if (source := source_ip(ip))]
        if self._host:  # 0.0.0.0 and [::] each listen on one family
            sources.sort(key=lambda ip: is_ipv6(ip) != is_ipv6(self._host))
        return sources

    async def find_own_entries(self) -> dict[str, list[str]]:
        """Find the entries of ``cluster.peers`` that lead to this node. Returns the IP addresses of all."""
        peers = await _resolve_all(self._cluster.peers)
        if peers and self._host not in ANY:
            self._bound_ips = await resolve(self._cluster.bind_addr)
        self._own_entries = {peer for peer, ips in peers.items() if self._leads_here(peer, ips)}
        return peers

    def _leads_here(self, peer: str, ips: list[str]) -> bool:
        if not ips or split_address(peer)[1] != self._port:
            return False
        if self._host in ANY:
            return all(map(is_local, ips))
        if set(ips) & set(self._bound_ips):
            return True
        # A node on a network address has no peers on loopback addresses, so this is its own name.
        return all(map(is_loopback, ips)) and not all(map(is_loopback, self._bound_ips))

    async def check_new_node(self) -> list[str]:
        """Return the names that do not resolve yet. Raises ConfigError for addresses that cannot work.

        Members are not checked, because they must start as they did before.
        """
        peers = await self.find_own_entries()
        unresolved = [peer for peer, ips in peers.items() if not ips]
        if peers and self._host not in ANY and not self._bound_ips:
            unresolved.append(self._cluster.bind_addr)
        for peer, ips in peers.items():
            if ips:
                self._check_peer(peer, ips)
        if len(peers) > 1 and self._own_entries == peers.keys():
            raise ConfigError(SAME_PORT.format(peers=", ".join(peers), bind_addr=self._cluster.bind_addr))
        return unresolved

    def _check_peer(self, peer: str, ips: list[str]) -> None:
        host = split_address(peer)[0]
        if host in ANY:
            raise ConfigError(WILDCARD_PEER.format(peer=peer))
        local = [ip for ip in ips if is_local(ip)]
        listens_on_loopback = bool(self._bound_ips) and all(map(is_loopback, self._bound_ips))
        if listens_on_loopback and not local:
            own = {"host": self._host, "ip": self._bound_ips[0], "port": self._port}
            raise ConfigError(LOOPBACK_BIND.format(**own, peer=peer))
        if self._cluster.discovery == "static" and local and local != ips:
            raise ConfigError(SEVERAL_MACHINES.format(host=host))
        # A cloned machine often keeps the line of the original in /etc/hosts, and would not count that node.
        is_own_by_loopback = peer in self._own_entries and is_loopback(ips[0]) and not listens_on_loopback
        if is_own_by_loopback and host.strip("[]") not in ips and not self._is_own_name(host):
            raise ConfigError(LOOPBACK_PEER.format(host=host, ip=ips[0]))

    def _is_own_name(self, host: str) -> bool:
        def first_label(name: str) -> str:
            return name.partition(".")[0].lower()

        own_names = ("localhost", socket.gethostname(), self._cluster.node_id)
        return first_label(host) in map(first_label, own_names)

    async def others(self, membership: Membership) -> set[str]:
        """Addresses of the other nodes: the configured ones, and those of all members.

        The configured ones may be outdated, for example if a node was down while others were replaced.
        """
        # Until the log has named the members, these are the entries of ``cluster.peers``.
        members = {member.address for member in membership.members}
        known = {*await self._configured(), *members}
        return known - self._own_entries - {membership.me.address}

    async def _configured(self) -> Iterable[str]:
        if self._cluster.discovery != "dns":
            return self._cluster.peers
        return [
            join_address(ip, split_address(peer)[1])
            for peer, ips in (await _resolve_all(self._cluster.peers)).items()
            for ip in ips
            if not self._leads_here(peer, [ip])
        ]
