"""Counts the attempts of all processes in this network namespace to reach another machine."""

from pathlib import Path


def attempts() -> int:
    """Packets without a route, and DNS queries to a resolver on loopback, which does not exist here."""
    lines = [line.split() for line in Path("/proc/net/snmp").read_text().splitlines()]
    counters = {}
    for names, values in zip(lines[::2], lines[1::2], strict=True):
        counters |= {names[0] + name: value for name, value in zip(names[1:], values[1:], strict=True)}
    if (ipv6 := Path("/proc/net/snmp6")).exists():
        counters |= dict(line.split() for line in ipv6.read_text().splitlines())
    return sum(int(counters.get(name, 0)) for name in ("Ip:OutNoRoutes", "Udp:NoPorts", "Ip6OutNoRoutes"))
