"""Accepts connections faster than libuv does when many clients connect at once.

libuv accepts one connection per listening socket and iteration of the event loop. With 500 clients an
iteration takes 50 ms: of 1000 clients that connected at once, half were still waiting after two seconds. So
the acceptor accepts more connections per iteration, in proportion to the open ones. It never empties the
backlog, because other workers accept connections from the same socket.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable, Sequence

Adopt = Callable[[socket.socket], Awaitable[object]]
"""Hands an accepted connection to the server. May raise OSError."""
CONNECTIONS_PER_ACCEPT = 4
"""Open connections for each additional connection that is accepted per iteration."""
MIN_CONNECTIONS = 8
"""With fewer open connections, iterations are short, and one accepted connection in each is enough."""


class Acceptor:
    """Accepts connections on the same sockets and event loop as the server."""

    def __init__(
        self, sockets: Sequence[socket.socket], adopt: Adopt, connections: Callable[[], int]
    ) -> None:
        """Watch the sockets. ``connections`` returns the number of open connections."""
        self._adopt = adopt
        self._connections = connections
        self._loop = asyncio.get_running_loop()
        self._adopting: set[asyncio.Task[None]] = set()
        # The event loop already watches the original descriptors for the server, so these are duplicates.
        self._sockets = [listening.dup() for listening in sockets]
        for listening in self._sockets:
            self._loop.add_reader(listening, self._on_readable, listening)

    def close(self) -> None:
        for listening in self._sockets:
            self._loop.remove_reader(listening)
            listening.close()

    def _on_readable(self, listening: socket.socket) -> None:
        if self._connections() >= MIN_CONNECTIONS:
            self._loop.call_soon(self._accept, listening)  # the server accepts one connection first

    def _accept(self, listening: socket.socket) -> None:
        with contextlib.suppress(OSError):  # the server gets the same error and reports it
            for _ in range(1 + self._connections() // CONNECTIONS_PER_ACCEPT):
                connection, _ = listening.accept()
                connection.setblocking(False)
                task = self._loop.create_task(self._serve(connection))
                self._adopting.add(task)
                task.add_done_callback(self._adopting.discard)

    async def _serve(self, connection: socket.socket) -> None:
        with contextlib.suppress(OSError):  # the client has disconnected or does not use TLS
            await self._adopt(connection)
