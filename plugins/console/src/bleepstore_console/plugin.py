"""The plugin that answers on the console's port."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from socket import socket

from bleepstore.exchange import Services
from bleepstore.plugin import CommandSpec, ConsoleSpec, hookimpl


async def serve(services: Services, sockets: Sequence[socket]) -> None:
    """Answer on these sockets until cancelled. The pages are imported for the first visitor."""
    from bleepstore_console.embedded_uvicorn import first_visitor

    await first_visitor(sockets)

    from bleepstore_console.embedded_uvicorn import answer
    from bleepstore_console.own_server import own_server

    await answer(own_server(services), sockets, services.settings)


class ConsolePlugin:
    """A file manager in the browser."""

    name = "console"
    requires_api = (2, 2)

    @hookimpl
    def bleepstore_consoles(self) -> Iterable[ConsoleSpec]:
        """The console."""
        return (ConsoleSpec(serve=serve),)

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The console of another server."""
        help_ = "open the console of any S3 server on this machine"
        return (CommandSpec(name="console", help=help_, module="bleepstore_console.other_server"),)


plugin = ConsolePlugin()
