"""A private channel for a system without Unix sockets: a port on loopback, and a private file with secrets.

Each local user can connect to the port, and can listen on it after its server has died. So each side proves
that it can read the file before the other parses a byte: the client sends the first half of the secret, and
the server replies with the second. The file has ``PORT SECRET``, and its server holds a lock on it.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
import socket
from collections.abc import Callable
from hmac import compare_digest
from pathlib import Path
from typing import TypeVar

from bleepstore.storage.disk_files import file_calls, is_locked, lock, open_lock, write_file

HALF = 32
"""Bytes that each side sends."""
PROOF_TIMEOUT = 10.0
MAX_UNPROVEN = 64
"""If more connections have not sent their half of the secret, the oldest is closed."""
ACCEPT_PAUSE = 0.002
"""Seconds between two connections. A flood, or an error that stays, must leave time for other work."""
_HOST = "127.0.0.1"
_P = TypeVar("_P", bound=asyncio.Protocol)


class SecretPort:
    """Listens until it is closed, and gives each proven connection a protocol."""

    def __init__(self, path: Path, protocol: Callable[[], asyncio.Protocol]) -> None:
        """Listen, and write the port and the secret to ``path``. Raises OSError.

        The file of a dead server is replaced.
        """
        self._loop = asyncio.get_running_loop()
        self._protocol = protocol
        self._secret = os.urandom(2 * HALF)
        self._unproven: list[asyncio.Task[None]] = []
        with contextlib.ExitStack() as stack:
            self._listening = stack.enter_context(socket.create_server((_HOST, 0)))
            self._listening.setblocking(False)
            write_file(
                path, f"{self._listening.getsockname()[1]} {self._secret.hex()}\n".encode(), durable=False
            )
            self._file = stack.enter_context(open_lock(path))
            lock(self._file, wait=True)
            self._open = stack.pop_all()
        # The loop of a command has no ``add_reader``. The socket stays open while the loop waits for it.
        self._accepting = self._loop.create_task(self._accept(), name="secret-port")
        self._accepting.add_done_callback(lambda _: self._open.close())

    def close(self) -> None:
        """Stop listening. Proven connections stay open."""
        self._file.close()
        for task in (self._accepting, *self._unproven):
            task.cancel()

    async def _accept(self) -> None:
        while True:
            await asyncio.sleep(ACCEPT_PAUSE)
            with contextlib.suppress(OSError):  # the client has disconnected
                self._begin_proof((await self._loop.sock_accept(self._listening))[0])

    def _begin_proof(self, connection: socket.socket) -> None:
        connection.setblocking(False)
        self._unproven.append(task := self._loop.create_task(self._admit(connection)))
        task.add_done_callback(self._unproven.remove)
        task.add_done_callback(lambda _: connection.close())
        if len(self._unproven) > MAX_UNPROVEN:
            self._unproven[-MAX_UNPROVEN - 1].cancel()

    async def _admit(self, connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            await _expect(connection, self._secret[:HALF])
            await self._loop.sock_sendall(connection, self._secret[HALF:])
            await self._loop.connect_accepted_socket(
                self._protocol, socket.socket(fileno=connection.detach())
            )


async def connect(path: Path, protocol: Callable[[], _P]) -> _P:
    """Connect to the server that has written ``path``. Raises OSError."""
    port, secret = _read(path)
    loop = asyncio.get_running_loop()
    with contextlib.ExitStack() as stack:
        connection = stack.enter_context(socket.socket())
        connection.setblocking(False)
        await loop.sock_connect(connection, (_HOST, port))
        await loop.sock_sendall(connection, secret[:HALF])
        await _expect(connection, secret[HALF:])
        stack.pop_all()
    return (await loop.create_connection(protocol, sock=connection))[1]


def _read(path: Path) -> tuple[int, bytes]:
    with open(path, "rb", opener=file_calls.open) as file, contextlib.suppress(ValueError):
        port, secret = file.read(1024).decode().split()
        if is_locked(file) and len(secret) == 4 * HALF and 0 < int(port) < 1 << 16:
            return int(port), bytes.fromhex(secret)
    raise ConnectionRefusedError(errno.ECONNREFUSED, "no server is listening", str(path))


async def _expect(connection: socket.socket, half: bytes) -> None:
    """Read exactly these bytes. Raises OSError if they differ or do not arrive in time."""
    received = b""
    loop = asyncio.get_running_loop()
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    async with asyncio.timeout(PROOF_TIMEOUT):
        while len(received) < HALF and (piece := await loop.sock_recv(connection, HALF - len(received))):
            received += piece
    if not compare_digest(received, half):
        raise ConnectionRefusedError(errno.ECONNREFUSED, "the other side does not know the secret")
