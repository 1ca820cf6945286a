"""Questions about IP addresses and the routes of this machine."""

from __future__ import annotations

import socket
from ipaddress import ip_address


def is_address(host: str) -> bool:
    """Whether a host is an IP address and not a name. IPv6 addresses may have brackets."""
    try:
        ip_address(host.strip("[]"))
    except ValueError:
        return False
    return True


def is_ipv6(ip: str) -> bool:
    return ":" in ip


def is_loopback(ip: str) -> bool:
    return ip_address(ip).is_loopback


def source_ip(destination: str) -> str:
    """The IP address from which this machine reaches another one. Empty if it has no route."""
    family = socket.AF_INET6 if is_ipv6(destination) else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((destination, 9))  # sends nothing, so any port will do
            return str(probe.getsockname()[0])
    except OSError:
        return ""


def is_local(ip: str) -> bool:
    """Whether an IP address belongs to this machine.

    A bind would not show this: hosts of load balancers often allow it for any address.
    """
    return is_loopback(ip) or source_ip(ip) == ip
