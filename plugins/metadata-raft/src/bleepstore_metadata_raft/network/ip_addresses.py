"""Questions about IP addresses and the routes of this machine."""

from __future__ import annotations

from ipaddress import ip_address

from bleepstore.interprocess.system import source_ip as source_ip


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


def is_local(ip: str) -> bool:
    """Whether an IP address belongs to this machine.

    A bind would not show this: hosts of load balancers often allow it for any address.
    """
    return is_loopback(ip) or source_ip(ip) == ip
