"""The plugin that answers on the console's port."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from socket import socket

from bleepstore.exchange import Services
from bleepstore.plugin import CommandSpec, ConsoleSpec, hookimpl


async def serve(services: Services, sockets: Sequence[socket]) -> None:
    """Answer on these sockets until cancelled. The pages are imported for the first visitor."""
    await _first_visitor(sockets)

    from bleepstore.client.pages import serve_pages

    from bleepstore_console.own_server import own_server

    await serve_pages(own_server(services), sockets, services.settings)


async def _first_visitor(sockets: Sequence[socket]) -> None:
    """Wait until a connection can be accepted. It stays in the backlog."""
    loop = asyncio.get_running_loop()
    arrived = asyncio.Event()
    watched = [listening.dup() for listening in sockets]
    for listening in watched:
        loop.add_reader(listening, arrived.set)
    try:
        await arrived.wait()
    finally:
        for listening in watched:
            loop.remove_reader(listening)
            listening.close()


class ConsolePlugin:
    """A file manager in the browser."""

    name = "console"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_consoles(self) -> Iterable[ConsoleSpec]:
        return (ConsoleSpec(serve=serve),)

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        """The console of another server."""
        help_ = "run the web console locally for any S3 server"
        return (
            CommandSpec(
                name="console",
                help=help_,
                module="bleepstore_console.other_server",
                group="Tools",
                examples=("bleepstore console --endpoint http://127.0.0.1:9000 --port 9001",),
            ),
        )


plugin = ConsolePlugin()
