"""The server's side of one converter process. :mod:`bleepstore_console.converters.child` has the protocol."""

from __future__ import annotations

import asyncio
import signal
import socket
import subprocess
from collections.abc import AsyncIterable

from bleepstore.interprocess.system import start_module
from bleepstore.turns import shielded

from bleepstore_console.converters.child import REPLY, REQUEST

MAX_RESULT = 4 * 1024 * 1024
"""Bytes."""


class ConverterProcess:
    """Runs a module that calls ``serve``. Its methods raise OSError if the process has ended."""

    def __init__(self, module: str) -> None:
        self._socket, childs_end = socket.socketpair()
        self._socket.setblocking(False)
        try:
            self._process = start_module(
                module, stdin=childs_end.fileno(), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
            )
        except OSError:
            self._socket.close()
            raise
        finally:
            childs_end.close()

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    async def ready(self) -> None:
        """Wait until the module is imported. The OSError has the child's last message."""
        try:
            await self._reply()
        except OSError:
            _, errors = await asyncio.to_thread(self._process.communicate)
            message = errors.decode(errors="replace").strip().rpartition("\n")[2]
            raise OSError(message or f"the process ended with status {self._process.returncode}") from None

    async def convert(self, pieces: AsyncIterable[bytes], size: int) -> bytes | None:
        """The result for content of ``size`` bytes; ``None`` if the child refuses it."""
        loop = asyncio.get_running_loop()
        sent = 0
        await loop.sock_sendall(self._socket, REQUEST.pack(size))
        async for piece in pieces:
            sent += len(piece)
            if sent > size:
                break
            await loop.sock_sendall(self._socket, piece)
        if sent != size:  # the child would mix this content with that of the next request
            raise OSError("the content does not have the announced size")
        return await self._reply()

    async def stop(self) -> None:
        self._process.send_signal(signal.SIGKILL)
        self._socket.close()
        if self._process.stderr:
            self._process.stderr.close()
        await shielded(asyncio.get_running_loop().run_in_executor(None, self._process.wait))

    async def _reply(self) -> bytes | None:
        is_converted, size = REPLY.unpack(await self._receive(REPLY.size))
        if size > MAX_RESULT:
            raise OSError("the result is too large")
        result = await self._receive(size)
        return result if is_converted else None

    async def _receive(self, size: int) -> bytes:
        received = bytearray()
        while len(received) < size:
            piece = await asyncio.get_running_loop().sock_recv(self._socket, size - len(received))
            if not piece:
                raise ConnectionResetError("the process has ended")
            received += piece
        return bytes(received)
