"""The acceptor accepts several connections per iteration of the event loop."""

import asyncio
import contextlib
import socket
from collections.abc import Iterator
from typing import Any

import pytest
from bleepstore.server.acceptor import Acceptor
from bleepstore.server.sockets import bind

pytestmark = pytest.mark.anyio
CROWD = 200
TURNS = 80


@pytest.fixture(params=["asyncio", "uvloop"])
def anyio_backend(request: pytest.FixtureRequest) -> Any:
    return ("asyncio", {"use_uvloop": request.param == "uvloop"})


@pytest.fixture
def listening() -> Iterator[socket.socket]:
    (found,) = bind("127.0.0.1", 0)
    yield found
    found.close()


class Client(asyncio.Protocol):
    """The server side of a connection."""

    there: set["Client"]

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport
        self.there.add(self)

    def connection_lost(self, exc: Exception | None) -> None:
        self.there.discard(self)


async def test_many_waiting_connections_are_accepted_in_a_few_loop_iterations(
    listening: socket.socket,
) -> None:
    Client.there = set()
    loop = asyncio.get_running_loop()

    async def take(connection: socket.socket) -> None:
        await loop.connect_accepted_socket(Client, connection)

    with contextlib.ExitStack() as ends:
        for _ in range(CROWD):
            ends.enter_context(socket.create_connection(listening.getsockname()))
        server = await loop.create_server(Client, sock=listening.dup())
        ends.callback(server.close)
        ends.callback(Acceptor([listening], take, lambda: len(Client.there)).close)
        for _ in range(TURNS):
            await asyncio.sleep(0)
        taken = len(Client.there)
    async with asyncio.timeout(60):
        while Client.there:
            await asyncio.sleep(0)
    assert taken == CROWD


async def test_connection_that_fails_on_accept_does_not_stop_the_acceptor(listening: socket.socket) -> None:
    asked = asyncio.Event()

    async def take(connection: socket.socket) -> None:
        connection.close()
        asked.set()
        raise ConnectionResetError

    with (
        contextlib.closing(Acceptor([listening], take, lambda: CROWD)),
        socket.create_connection(listening.getsockname()) as client,
    ):
        await asyncio.wait_for(asked.wait(), 60)
        assert client.recv(1) == b""
