"""Free ports, and a check that a server answers."""

from __future__ import annotations

import http.client
import random
import socket
import ssl
from contextlib import suppress
from urllib.parse import urlsplit

_PORTS = iter(random.Random().sample(range(20_000, 27_800), 7_800))
"""These are below the ports that systems give to clients, and below those that recorded stores name
(``ClusterStores.former_ports``). Each process of a run has its own order."""


def answers(url: str, timeout: float = 5.0) -> bool:
    """Whether something speaks HTTP at this endpoint."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    connection = http.client.HTTPConnection(host, parts.port, timeout=timeout)
    if parts.scheme == "https":
        # Who it is does not matter here, only that it answers.
        context = ssl._create_unverified_context()
        connection = http.client.HTTPSConnection(host, parts.port, timeout=timeout, context=context)
    try:
        connection.request("HEAD", "/")
        connection.getresponse().read()
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()
    return True


def free_port() -> int:
    """A port for a program that cannot choose one itself; never the same twice."""
    for port in _PORTS:
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise RuntimeError("all ports are taken")


def default_console_port(port: int) -> str:
    """A server's prelude that changes this default. Other programs can take or free 9001 at any time."""
    return f"from bleepstore.config import console_address\nconsole_address.DEFAULT_PORT = {port}\n"
