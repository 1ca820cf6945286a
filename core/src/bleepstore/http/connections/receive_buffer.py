"""Provides the memory into which the bytes of a connection are read.

The event loop asks for memory before each read. Heads and small bodies are read into a buffer that all
connections of a server share, and the parser reads it there. If the application wants a large piece of a body
of known length, it is read directly into the ``bytes`` that the application gets, without a copy. From then
on, the body bypasses the parser. Such a read never extends beyond the end of the body, so the parser gets the
next request from its first byte.
"""

from __future__ import annotations

import asyncio
from typing import Any

from bleepstore.storage.piece_memory import PieceMemory

MIN_IN_PLACE = 64 * 1024
"""Minimum size of a piece that is read directly into its own memory."""
SHARED_BYTES = 128 * 1024
"""The size of the shared buffer."""


class Receiver(asyncio.BufferedProtocol):
    """The asyncio protocol of a connection. It passes events and bytes to ``http``, its HttpProtocol."""

    __slots__ = ("_http", "_in_place", "_memory", "_shared")

    def __init__(self, http: Any, shared: memoryview) -> None:
        # All connections use the buffer ``shared``. It is free after each read, before other code runs.
        self._http = http
        self._shared = shared
        self._in_place = False
        """Whether the body bypasses the parser."""
        self._memory: PieceMemory | None = None

    def read_in_place(self, memory: PieceMemory) -> None:
        """Read the next bytes into ``memory``. They belong to the body of the last request."""
        self._in_place = True
        self._memory = memory

    def get_buffer(self, sizehint: int) -> memoryview:
        """Return the memory for the next read."""
        if self._memory is not None:
            return self._memory.free()
        if self._in_place:
            return self._shared[: self._http.cycle.body_left]
        return self._shared

    def buffer_updated(self, nbytes: int) -> None:
        """Process ``nbytes`` bytes that were read into the buffer."""
        http = self._http
        memory = self._memory
        if not self._in_place:
            http.data_received(self._shared[:nbytes])  # the parser copies what it passes on
            return
        http.last_received = http.loop.time()
        if http.ignores_input:
            self._in_place = False
            self._memory = None
            return
        cycle = http.cycle
        cycle.body_left -= nbytes
        if memory is None:
            http.add_piece(bytes(self._shared[:nbytes]))
        else:
            memory.filled += nbytes
            if memory.filled == memory.size:
                self._memory = None
                http.add_piece(memory)
        if cycle.body_left == 0:
            self._in_place = False
            http.end_body()

    # Events that are only passed on:

    def connection_lost(self, exc: Exception | None) -> None:
        """Report that the connection is closed."""
        http = self._http
        self._http = None  # avoids a reference cycle
        self._memory = None
        http.connection_lost(exc)

    def eof_received(self) -> bool | None:
        """Report that the client has closed its sending side."""
        return self._http.eof_received()  # type: ignore[no-any-return]

    def pause_writing(self) -> None:
        """Report that too many bytes of replies wait for the client."""
        self._http.pause_writing()

    def resume_writing(self) -> None:
        """Report that the client has read most of the waiting bytes."""
        self._http.resume_writing()
