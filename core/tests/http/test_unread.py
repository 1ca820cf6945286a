"""The total size of replies that clients have not read is bounded."""

import asyncio
import socket
import sys
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, ExitStack, suppress
from typing import Any
from unittest.mock import Mock

import pytest
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.connections.unread_replies import UnreadReplies
from bleepstore.storage._stalls import unacknowledged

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


def waiting_reply(connection: socket.socket | None = None) -> Mock:
    """The transport of a reply with one unread piece in the process."""
    return Mock(get_write_buffer_size=lambda: PIECE, get_extra_info=lambda _: connection)


@pytest.mark.ci
async def test_clients_that_read_nothing_are_cut(serve: Any) -> None:
    async with serve(long_reply) as wire, asyncio.timeout(100), AsyncExitStack() as stack:
        wire.state.unread_replies.limit = LIMIT
        for _ in range(CLIENTS):
            idle = stack.enter_context(socket.create_connection(("127.0.0.1", wire.port)))
            idle.sendall(GET)
            idle.setblocking(False)
            with suppress(ConnectionResetError):
                await asyncio.get_running_loop().sock_recv(idle, 1)  # the reply has started

        # Wait until each client is disconnected, or its socket buffer is full.
        connections = wire.state.connections
        while not all(connection.flow.write_paused for connection in connections):
            await asyncio.sleep(0.001)

        assert 0 < len(connections) < CLIENTS
        unread = sum(connection.transport.get_write_buffer_size() for connection in connections)
        assert unread <= LIMIT + PIECE


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has a count of unacknowledged bytes")
def test_client_that_reads_slowly_is_not_cut() -> None:
    """Its reply has waited longest, and only the kernel has noticed the reads."""
    with ExitStack() as stack:
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        client = stack.enter_context(socket.create_connection(listener.getsockname(), timeout=60))
        connection = stack.enter_context(listener.accept()[0])
        connection.setblocking(False)
        with suppress(BlockingIOError):
            while True:
                connection.send(bytes(PIECE))
        replies = UnreadReplies(LIMIT)
        slow = waiting_reply(connection)
        replies.add(slow, ("a", ""))

        before = unacknowledged(connection)
        while unacknowledged(connection) >= before:
            client.recv(4096)
        idle = [waiting_reply() for _ in range(4)]
        for transport in idle:
            replies.add(transport, ("a", ""))

        assert not slow.abort.called
        assert [transport.abort.called for transport in idle] == [True, False, False, False]


@pytest.mark.parametrize("busy_holder", [("b", ""), ("a", "user")], ids=["account", "user"])
def test_unread_replies_of_one_user_do_not_end_the_download_of_another(busy_holder: tuple[str, str]) -> None:
    """A holder is a pair of account and user."""
    replies = UnreadReplies(LIMIT)
    download, *unread = [waiting_reply() for _ in range(6)]

    replies.add(download, ("a", ""))
    for transport in unread:
        replies.add(transport, busy_holder)

    assert not download.abort.called
    assert [transport.abort.called for transport in unread] == [True, True, False, False, False]
    assert replies.held == LIMIT
