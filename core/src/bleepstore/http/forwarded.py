"""Headers in which a trusted reverse proxy describes the original request.

``X-Forwarded-Proto`` and ``X-Forwarded-For`` are used only if the sender is in ``server.trusted_proxies``.
Otherwise a client could forge the address that policies and logs use. ``X-Forwarded-Host`` also needs
``server.trust_forwarded_host``, because most proxies pass on this header from the client unchanged.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Sequence

PROXY_HEADERS = frozenset(
    {"x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "forwarded", "via"}
)
"""Headers that proxies add."""


def read_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Parse an IP address. ``::ffff:...`` becomes an IPv4 address. ``None`` if the text is not an address."""
    try:
        ip = ipaddress.ip_address(text)
    except ValueError:
        return None
    if isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped:
        return ip.ipv4_mapped
    return ip


class TrustedProxies:
    """The configured proxies, as addresses or networks."""

    def __init__(self, proxies: Sequence[str], *, trust_host: bool = False) -> None:
        """Trust these proxies, and with ``trust_host`` also their ``X-Forwarded-Host``."""
        self._trust_host = trust_host
        self.networks = tuple(ipaddress.ip_network(p, strict=False) for p in proxies)

    def __bool__(self) -> bool:
        return bool(self.networks)

    def trusts(self, address: str) -> bool:
        """Whether an address belongs to a configured proxy."""
        ip = read_address(address)
        return ip is not None and any(ip in network for network in self.networks)

    def origin(self, client: str, scheme: str, headers: dict[str, str]) -> tuple[str, str]:
        """The address and scheme of the client that sent the request to the first trusted proxy.

        With ``trust_host``, ``headers["host"]`` is set to the host of the original request, because the
        client signed that.
        """
        if not self.trusts(client):
            return client, scheme
        proto = headers.get("x-forwarded-proto", "").rpartition(",")[2].strip().lower()
        if self._trust_host:
            host = headers.get("x-forwarded-host", "").rpartition(",")[2].strip()
            if host:
                headers["host"] = host
        # Each proxy appends the address that it received the request from. So read from the right, and stop
        # at the first address that is not a trusted proxy: everything before it may be forged.
        for hop in reversed(headers.get("x-forwarded-for", "").split(",")):
            address = hop.strip()
            if not address:
                break
            client = address
            if not self.trusts(address):
                break
        return client, proto if proto in ("http", "https") else scheme
