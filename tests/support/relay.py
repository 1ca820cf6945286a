"""A connection to a server that a test can cut."""

from __future__ import annotations

import socket
import threading
from contextlib import suppress

PIECE = 256 * 1024


class Relay:
    """Listens on a port of its own, and passes on what it gets to a port of this machine and back."""

    def __init__(self, port: int, listening: socket.socket | None = None) -> None:
        """``listening``: a socket to use instead, such as one in another network namespace."""
        self._target = port
        self._listening = listening or socket.create_server(("127.0.0.1", 0))
        self._lock = threading.Lock()
        self._open: set[socket.socket] = set()
        self._is_cut = False
        self.sent = 0
        """Bytes that were passed on to the server."""
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self._listening.getsockname()[1]}"

    def cut(self) -> None:
        """Close all connections, and new ones at once."""
        with self._lock:
            self._is_cut = True
            for connection in self._open:
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)

    def mend(self) -> None:
        """Accept connections again."""
        self._is_cut = False

    def close(self) -> None:
        self.cut()
        self._listening.close()

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listening.accept()
                if self._is_cut:
                    client.close()
                    continue
                server = socket.create_connection(("127.0.0.1", self._target))
                for connection in client, server:  # otherwise each small request waits for a delayed ACK
                    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with self._lock:
                    self._open |= {client, server}
                for pair in ((client, server), (server, client)):
                    threading.Thread(target=self._copy, args=(*pair, pair[1] is server), daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, is_request: bool) -> None:
        with suppress(OSError):
            while data := source.recv(PIECE):
                target.sendall(data)
                if is_request:
                    self.sent += len(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)
        if not is_request:  # the reply ends last
            with self._lock:
                self._open -= {source, target}
            source.close()
            target.close()
