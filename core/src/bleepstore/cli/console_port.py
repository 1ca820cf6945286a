"""Binds the port of the console for ``bleepstore serve``, before the workers start."""

from __future__ import annotations

import logging
import socket
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from bleepstore.app.discovery import Plugins
from bleepstore.app.plugin_manager import implementations
from bleepstore.cli.options import local_endpoint
from bleepstore.config.console_address import console_address
from bleepstore.plugin import PROJECT
from bleepstore.server.sockets import BindFailed, bind, bind_with_retries
from bleepstore.settings import Settings

OPTION = "--console-address"

log = logging.getLogger("bleepstore")


class ConsolePort(NamedTuple):
    sockets: Sequence[socket.socket] = ()
    url: str = ""
    """The URL for browsers on this machine."""
    problem: str = ""
    """Why there is no console."""


def bind_console(settings: Settings, plugins: Plugins) -> ConsolePort:
    """Bind the port, unless the console is off or not installed. If that fails, the server runs without it.

    Several servers on one machine have the same default port. So the log has a warning only if the address
    was configured, and otherwise the banner has the reason.
    """
    if not settings.console.enabled:
        return ConsolePort()
    source = settings.sources.get("console.address")
    if not implementations(plugins.manager, f"{PROJECT}_consoles"):
        return ConsolePort(problem="is not installed" if source else "")
    host, port = console_address(settings)
    try:
        sockets = (bind_with_retries if source else bind)(host, port, OPTION)
    except BindFailed as error:
        if source:
            log.warning("the server runs without the console: %s (console.address: %s)", error, source)
        return ConsolePort(problem=str(error))
    port = sockets[0].getsockname()[1]
    return ConsolePort(sockets, local_endpoint(replace(settings.server, host=host), port))
