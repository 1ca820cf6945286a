"""A TCP proxy that adds a delay in both directions, without limiting the bandwidth."""

from __future__ import annotations

import asyncio
import multiprocessing
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

PIECE = 256 * 1024
MAX_PIECES = 256
"""The maximum number of pieces in transit, for one direction of a connection."""


@contextmanager
def delayed_link(port: int, round_trip: float) -> Iterator[str]:
    """Yield a URL that leads to a port of this machine, with ``round_trip`` more seconds for an answer.

    Opening a connection is not delayed.
    """
    with socket.create_server(("127.0.0.1", 0)) as listener:
        context = multiprocessing.get_context("fork")
        process = context.Process(target=lambda: asyncio.run(_serve(listener, port, round_trip / 2)))
        process.start()
        try:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            process.kill()
            process.join()


async def _serve(listener: socket.socket, port: int, delay: float) -> None:
    async def connect(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        # Otherwise each small reply would also wait for a delayed ACK.
        to_client.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        from_server, to_server = await asyncio.open_connection("127.0.0.1", port, limit=PIECE)
        await asyncio.gather(_forward(from_client, to_server, delay), _forward(from_server, to_client, delay))

    server = await asyncio.start_server(connect, sock=listener, limit=PIECE)
    await server.serve_forever()


async def _forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay: float) -> None:
    in_transit: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(MAX_PIECES)

    async def receive() -> None:
        with suppress(OSError):
            while data := await reader.read(PIECE):
                await in_transit.put((time.monotonic() + delay, data))
        await in_transit.put((0.0, b""))

    receiving = asyncio.create_task(receive())
    with suppress(OSError):
        while True:
            due, data = await in_transit.get()
            if not data:
                break
            await asyncio.sleep(due - time.monotonic())
            writer.write(data)
            await writer.drain()
    receiving.cancel()
    writer.close()
