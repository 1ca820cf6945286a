"""The total size of replies that clients have not read is bounded."""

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
    """A long reply, whose pieces are generated on demand."""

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

        # Wait until each idle client is disconnected, or its socket buffer is full.
        while not all(
            connection is slow or connection.flow.write_paused for connection in wire.state.connections
        ):
            if received < PIECE * (PIECES - 2):
                received += len(await reader.read(PIECE // 64))
            await asyncio.sleep(0.001)

        assert len(wire.state.connections) < 1 + CLIENTS
        assert (
            sum(connection.transport.get_write_buffer_size() for connection in wire.state.connections)
            <= LIMIT + PIECE
        )
        assert slow in wire.state.connections

        # A late ACK looks like a read. If all idle clients seem to read, the newest reply is cut: this one.
        replies.limit = LIMIT + 2 * PIECE * PIECES
        received += len(await reader.read())
        assert received == PIECE * PIECES
        writer.close()


@pytest.mark.parametrize("busy_holder", [("b", ""), ("a", "user")], ids=["account", "user"])
def test_unread_replies_of_one_user_do_not_end_the_download_of_another(busy_holder: tuple[str, str]) -> None:
    """A holder is a pair of account and user."""
    replies = UnreadReplies(LIMIT)
    download, *unread = [
        Mock(get_write_buffer_size=lambda: PIECE, get_extra_info=lambda _: None) for _ in range(6)
    ]

    replies.add(download, ("a", ""))
    for transport in unread:
        replies.add(transport, busy_holder)

    assert not download.abort.called
    assert [transport.abort.called for transport in unread] == [True, True, False, False, False]
    assert replies.held == LIMIT
