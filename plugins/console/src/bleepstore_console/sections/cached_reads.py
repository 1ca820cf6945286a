"""Lets the parts of one page read the same document without asking the server again."""

from __future__ import annotations

import asyncio
import copy
from collections import defaultdict
from collections.abc import AsyncIterator

from bleepstore.client import Client, Reply, Request, Transport


def with_cached_reads(client: Client) -> Client:
    """A client that sends each GET once. It does not notice changes, so use it only to build one page."""
    cached = copy.copy(client)
    cached.transport = _CachedReads(client.transport)
    return cached


class _CachedReads(Transport):
    def __init__(self, transport: Transport) -> None:
        self.host = transport.host
        self.root = transport.root
        self._transport = transport
        self._locks = defaultdict[str, asyncio.Lock](asyncio.Lock)
        self._replies: dict[str, tuple[Reply, bytes]] = {}

    async def send(self, request: Request) -> Reply:
        if request.method != "GET":
            return await self._transport.send(request)
        async with self._locks[request.target]:
            if request.target not in self._replies:
                reply = await self._transport.send(request)
                self._replies[request.target] = reply, await reply.read()
        reply, body = self._replies[request.target]
        return Reply(reply.status, reply.headers, _as_stream(body), _close_nothing, reply.reason)


async def _as_stream(body: bytes) -> AsyncIterator[bytes]:
    yield body


async def _close_nothing() -> None:
    """The original reply was closed when its body was read."""
