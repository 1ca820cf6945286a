"""Finds out whether the storage service that holds backups runs on this machine."""

from __future__ import annotations

import ipaddress
import socket
from urllib.parse import urlsplit

from bleepstore.interprocess import system
from bleepstore.storage import StorageBackend
from bleepstore.storage._cloud_bucket import CloudBucket

CONTAINER_HOSTS = ("host.docker.internal", "gateway.docker.internal", "host.containers.internal")
"""The names by which a container of Docker or Podman reaches its own machine."""


def is_on_this_machine(backend: StorageBackend) -> bool:
    """Whether a connected backend talks to this machine. It asks the resolver, which may block."""
    # Only the backend knows its address, because a variable, a profile or a connection string can set it.
    return isinstance(backend, CloudBucket) and is_this_machine(urlsplit(backend.endpoint()).hostname or "")


def is_this_machine(host: str) -> bool:
    """Whether a host name or an IP address leads to this machine."""
    name = host.lower().removesuffix(".")
    if name in ("localhost", *CONTAINER_HOSTS) or name.endswith(".localhost"):
        return True
    try:
        results = socket.getaddrinfo(name, None, type=socket.SOCK_DGRAM)
    except (OSError, UnicodeError):  # only a proxy knows the name
        return False
    return any(_is_own(str(address[0])) for *_, address in results)


def _is_own(ip: str) -> bool:
    address = ipaddress.ip_address(ip)
    address = getattr(address, "ipv4_mapped", None) or address
    return address.is_loopback or address.is_unspecified or system.source_ip(ip) == ip
