"""Chooses the address on which the test server listens: 127.0.0.1, and the port that its settings name."""

from __future__ import annotations

import logging
import socket
import time
from contextlib import ExitStack, suppress

from bleepstore.server.sockets import BindFailed, PortInUse, bind
from bleepstore.settings import Settings

HOST = "127.0.0.1"
REMEDY = "remove server.port from the settings to get a free port"
EXIT_TIME = 0.1
"""Seconds in which a killed test server closes its second socket."""

log = logging.getLogger("bleepstore.rehearsal")


def listen(settings: Settings, running: ExitStack) -> list[socket.socket]:
    """The listening sockets. ``running`` must stay open while the server runs. Raises BindFailed.

    With pytest-xdist, several test servers have the same settings. The first gets the port, and the others
    get free ones. If another program has the port, the start fails: the tests might write to that program.
    """
    host = settings.server.host
    if "server.host" in settings.sources and host not in (HOST, "localhost"):
        log.warning("server.host: %s has no effect, because the test server listens only on %s", host, HOST)
    port = settings.server.port if "server.port" in settings.sources else 0
    if port and not _claim(port, running):
        sockets = bind(HOST, 0)
        other = sockets[0].getsockname()[1]
        log.warning("server.port: another test server has the port %d, so this one uses %d", port, other)
        return sockets
    try:
        with suppress(PortInUse):
            return bind(HOST, port)
        time.sleep(EXIT_TIME)
        return bind(HOST, port)
    except PortInUse:
        text = f"{HOST}:{port} is already in use by another program: stop it, or {REMEDY}"
        raise BindFailed(f"server.port: {text}") from None
    except BindFailed as error:
        raise BindFailed(f"server.port: {error}: {REMEDY}") from None


def _claim(port: int, running: ExitStack) -> bool:
    """Whether no other test server has the port.

    The UDP port with the same number is the lock. It needs no file, and the system frees it with the process.
    """
    try:
        running.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM)).bind((HOST, port))
    except PermissionError:
        return True  # binding the TCP port reports it
    except OSError:
        return False
    return True
