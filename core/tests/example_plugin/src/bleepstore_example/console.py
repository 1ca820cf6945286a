"""A console with one page."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Sequence
from socket import socket

from bleepstore.client import AsgiTransport, Client
from bleepstore.exchange import Services


async def serve_bucket_names(services: Services, sockets: Sequence[socket]) -> None:
    """Answer every request with the names of the root account's buckets."""
    assert services.application is not None
    transport = AsgiTransport(services.application)  # or HttpTransport("https://s3.example.com")
    client = Client(transport, services.settings.auth.access_key, services.settings.auth.secret_key)

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        names = [bucket.name for bucket in await client.list_buckets()]
        writer.write("\r\n".join(("HTTP/1.1 200 OK", "Connection: close", "", *names)).encode())
        await writer.drain()
        writer.close()

    async with contextlib.AsyncExitStack() as stack:
        for listening in sockets:
            server = await asyncio.start_server(answer, sock=listening.dup())
            await stack.enter_async_context(server)
        await asyncio.Event().wait()
