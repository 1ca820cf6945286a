"""Clients that ask for much and read nothing: the sum of what waits for them is bounded."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from typing import Any
from unittest.mock import Mock

import pytest
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.connections.unread_replies import UnreadReplies

pytestmark = pytest.mark.anyio

PIECE = 1024 * 1024
PIECES = 16
"""More than the kernel takes for a client that does not read."""
LIMIT = 4 * PIECE
CLIENTS = 24
GET = b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"


class Pieces:
    """A long reply, whose pieces are made when they are asked for."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        for _ in range(PIECES):
            yield bytes(PIECE)

    async def aclose(self) -> None:
        pass


async def long_reply(x: Exchange) -> Reply:
    return Reply(body=Pieces(), length=PIECE * PIECES)


@pytest.mark.ci
async def test_clients_that_read_nothing_are_cut_and_one_that_reads_slowly_is_not(serve: Any) -> None:
    async with serve(long_reply) as wire, asyncio.timeout(100), AsyncExitStack() as stack:
        reader, writer = await wire.connect()
        writer.write(GET)
        await reader.readuntil(b"\r\n\r\n")
        (slow,) = wire.state.connections
        replies = wire.state.unread_replies
        replies.limit = LIMIT
        received = 0
        for _ in range(CLIENTS):
            idle = stack.enter_context(socket.create_connection(("127.0.0.1", wire.port)))
            idle.sendall(GET)
            received += len(await reader.readexactly(PIECE // 4))
        # Until each client has asked, and was cut or has all that the kernel takes for it.
        while not all(
            connection is slow or connection.flow.write_paused for connection in wire.state.connections
        ):
            if received < PIECE * (PIECES - 2):
                received += len(await reader.read(PIECE // 64))
            await asyncio.sleep(0.001)
        assert len(wire.state.connections) < 1 + CLIENTS
        assert sum(c.transport.get_write_buffer_size() for c in wire.state.connections) <= LIMIT + PIECE
        assert slow in wire.state.connections
        # A late ACK looks like a read. If all idle clients seem to read, the newest reply is cut: this one.
        replies.limit = LIMIT + 2 * PIECE * PIECES
        assert received + len(await reader.read()) == PIECE * PIECES
        writer.close()


@pytest.mark.parametrize("busy", [("b", ""), ("a", "user")], ids=["account", "user"])
def test_unread_replies_of_one_user_do_not_end_the_download_of_another(busy: tuple[str, str]) -> None:
    replies = UnreadReplies(LIMIT)
    transports = [Mock(get_write_buffer_size=lambda: PIECE, get_extra_info=lambda _: None) for _ in range(6)]
    for transport, holder in zip(transports, [("a", ""), *[busy] * 5], strict=True):
        replies.add(transport, holder)
    assert [transport.abort.called for transport in transports] == [False, True, True, False, False, False]
    assert replies.held == LIMIT
