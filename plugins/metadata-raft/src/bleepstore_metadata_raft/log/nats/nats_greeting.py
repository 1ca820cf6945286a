"""Reads the greeting of other NATS servers, to learn how they use TLS. It never sends a password.

A server greets each client with a line ``INFO {...}``:
https://docs.nats.io/reference/reference-protocols/nats-protocol#info
"""

from __future__ import annotations

import asyncio
import json
import logging
import ssl
from collections.abc import Iterable, Sequence
from time import monotonic
from typing import Any

from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.network.internal_http.faults import (
    Mismatch,
    OtherMode,
    encrypted,
    handshake_mismatch,
)
from bleepstore_metadata_raft.network.internal_http.tls import uses_tls
from bleepstore_metadata_raft.network.nats_certificate import covers, hosts_in_der
from bleepstore_metadata_raft.network.node_hosts import resolve

TIMEOUT = 1.0
"""Seconds in which a server must greet."""
NAME_LIFETIME = 30.0
"""Seconds after which a server is asked again for its name. Another node may have its address by then."""
WATCH_INTERVAL = 5.0
"""Seconds between two checks whether the other servers use TLS."""
DIFFERS = (
    "cluster.encrypt: this node {own} the Raft log and the log server %s {other}, so they cannot share it; "
    "stop all nodes, and start them with cluster.encrypt: true and a new cluster.secret"
)
UNRESOLVED = (
    "cluster.tls: the certificate of log server %s contains the name %s, which this node cannot resolve; "
    "add the name to DNS or to the hosts file, or %s to that certificate"
)

log = logging.getLogger("bleepstore.cluster")


class VerifiableRoutes:
    """Gives each route a host for which the certificate of its server is valid.

    NATS verifies the host that it dials. But the members are known by their addresses, which a certificate
    rarely has. So each server announces a host from its certificate, which replaces an unfit one.
    """

    def __init__(self, tls: NatsTls) -> None:
        self._tls = tls
        self._known: dict[str, tuple[str, float]] = {}
        """The replacement of each route whose server has answered, and the time of that answer."""
        self._unresolved: dict[str, str] = {}
        """The announced names that this node cannot resolve, by route."""

    @property
    def unresolved_names(self) -> Sequence[str]:
        return sorted({name for route, name in self._unresolved.items() if route in self._known})

    async def translate(self, routes: Iterable[str]) -> frozenset[str]:
        """Give each route a host that the certificate of its server covers.

        Routes are ``host:port``. One whose server has never answered stays as it is.
        """
        routes = set(routes)
        self._known = {route: known for route, known in self._known.items() if route in routes}
        return frozenset(await asyncio.gather(*map(self._translate, routes)))

    async def _translate(self, route: str) -> str:
        replacement, asked = self._known.get(route, (route, None))
        if asked is not None and monotonic() < asked + NAME_LIFETIME:
            return replacement
        host, _, port = route.rpartition(":")
        greeting = await _greeting(f"{host}:{int(port) - 1}", self._tls.context, TIMEOUT)
        if greeting is None:
            return replacement
        info, certificate = greeting
        is_fit = covers(hosts_in_der(certificate), host)
        replacement = route if is_fit else with_host(route, info["host"])
        self._known[route] = replacement, monotonic()
        # The name of a new pod resolves only after some seconds, so the first answer is not checked.
        if not is_fit and asked is not None and not await asyncio.to_thread(resolve, info["host"]):
            log.error(UNRESOLVED, route, info["host"], host)
            self._unresolved[route] = info["host"]
        else:
            self._unresolved.pop(route, None)
        return replacement


class TlsWatch:
    """Finds the servers that encrypt while this node does not, or the reverse. They seem to be down."""

    def __init__(self, servers: Sequence[str], tls: NatsTls | None) -> None:
        """Watch ``servers``, each given as the ``host:port`` for its clients."""
        self.servers = servers
        self._tls = tls
        self.differing: Sequence[str] = ()

    async def run(self) -> None:
        """Check until cancelled, and log each new difference."""
        own, other = ("does not encrypt", "does") if self._tls is None else ("encrypts", "does not")
        while True:
            await asyncio.sleep(WATCH_INTERVAL)
            servers = self.servers  # its owner may replace it during the check
            results = await asyncio.gather(*map(self._differs, servers))
            differing = [server for server, differs in zip(servers, results, strict=True) if differs]
            for server in differing:
                if server not in self.differing:
                    log.error(DIFFERS.format(own=own, other=other), server)
            self.differing = differing

    async def _differs(self, server: str) -> bool:
        return isinstance(await server_mismatch(server, self._tls), OtherMode)


async def server_mismatch(server: str, tls: NatsTls | None) -> Mismatch | None:
    """Why this node cannot use TLS, or plain text, with a server. ``None`` if it can, or gets no answer."""
    name = f"the log server {server}"
    if tls is None:
        # A server without TLS would log an error for each handshake.
        is_plain = await _greeting(server, None, TIMEOUT) is not None
        return encrypted(name) if not is_plain and await uses_tls(server) else None
    try:
        await _read_greeting(server, tls.context, TIMEOUT)
    except (OSError, ValueError) as error:
        return handshake_mismatch(name, error, is_derived=tls.is_derived)
    return None


def with_host(address: str, host: str) -> str:
    """Replace the host in ``host:port``."""
    port = address.rpartition(":")[2]
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


async def _greeting(
    server: str, context: ssl.SSLContext | None, seconds: float
) -> tuple[dict[str, Any], bytes] | None:
    """The greeting of a server, and with TLS its certificate in DER. ``None`` if there is none."""
    try:
        info, certificate = await _read_greeting(server, context, seconds)
    except (OSError, ValueError):
        return None
    return (info, certificate) if isinstance(info, dict) and "host" in info else None


async def _read_greeting(server: str, context: ssl.SSLContext | None, seconds: float) -> tuple[Any, bytes]:
    """Raises OSError, ValueError."""
    host, _, port = server.rpartition(":")
    async with asyncio.timeout(seconds):
        reader, writer = await asyncio.open_connection(host.strip("[]"), int(port), ssl=context)
        try:
            session = writer.get_extra_info("ssl_object")
            certificate = b"" if session is None else session.getpeercert(binary_form=True)
            return json.loads((await reader.readline()).removeprefix(b"INFO ")), certificate
        finally:
            writer.transport.abort()  # ``close`` alone would wait for a server that hangs
            writer.close()
