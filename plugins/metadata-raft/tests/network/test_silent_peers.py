"""The HTTP between nodes gives up connections whose other end is silent, but has not closed them."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator

import pytest
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http import client as client_module
from bleepstore_metadata_raft.network.internal_http import connection as connection_module
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import Incoming, InternalServer

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
SECRET = b"secret"


@pytest.fixture(params=[False, True], ids=["asyncio", "uvloop"])
def anyio_backend(request):
    return "asyncio", {"use_uvloop": request.param}


class Peers:
    """A server, and the client of another node."""

    def __init__(self) -> None:
        routes = {("PUT", "/upload"): self._upload, ("GET", "/endless"): self._endless}
        self.server = InternalServer("b", SECRET, routes, is_in_service=self._is_in_service)
        self.client = Client(Membership(Member("a", "127.0.0.1:0")), SECRET)
        self.member = Member("b", "")
        self.in_service = {"a"}
        self.checks = 0
        """How often the server has found the client silent."""

    def _is_in_service(self, node: str) -> bool:
        self.checks += 1
        return node in self.in_service

    async def _upload(self, incoming: Incoming) -> bytes:
        return b"".join([piece async for piece in incoming.body])

    async def _endless(self, _: Incoming) -> AsyncIterator[bytes]:
        async def pieces() -> AsyncIterator[bytes]:
            while True:
                yield bytes(1 << 20)

        return pieces()


@pytest.fixture
async def peers(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Peers]:
    monkeypatch.setattr(connection_module, "SILENCE", 0.02)
    peers = Peers()
    async with peers.server.listen("127.0.0.1:0") as port:
        peers.member = Member("b", f"127.0.0.1:{port}")
        yield peers
        peers.client.close()


@pytest.mark.parametrize(("method", "path"), [("PUT", "/upload"), ("GET", "/endless")])
async def test_stalled_transfer_ends_when_its_node_leaves_service(
    peers: Peers, method: str, path: str
) -> None:
    with contextlib.closing(await peers.client.call(peers.member, method, path, body=method == "PUT")):
        await async_wait_for(lambda: peers.checks > 2)
        (connection,) = peers.server.connections  # its S3 client may be slow
        server_socket = connection.transport.get_extra_info("socket")
        assert server_socket.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)

        peers.in_service.clear()

        await async_wait_for(lambda: not peers.server.connections)


async def test_closed_connection_does_not_wait_for_ever_to_send_its_data(peers: Peers) -> None:
    with contextlib.closing(await peers.client.call(peers.member, "GET", "/endless")):
        await async_wait_for(lambda: peers.checks > 2)
        (connection,) = peers.server.connections

        connection.close()

        await async_wait_for(lambda: not connection.transport.get_write_buffer_size())


async def test_idle_connection_is_closed_after_a_while(peers: Peers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "IDLE_TIMEOUT", 0.02)

    assert await peers.client.ask(peers.member, "PUT", "/upload", "text") == "text"

    await async_wait_for(lambda: not peers.server.connections)


async def test_request_without_answer_closes_the_idle_connections_to_that_node(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Otherwise each of them would fail another request after the node is back."""
    client = Client(Membership(Member("a", "127.0.0.1:0")), SECRET)
    with socket.create_server(("127.0.0.1", 0)) as silent, contextlib.closing(client):
        member = Member("b", f"127.0.0.1:{silent.getsockname()[1]}")
        connections = await asyncio.gather(*(client.connect(member.address) for _ in range(3)))
        for connection in connections:
            client.keep(member.address, connection)
        monkeypatch.setattr(client_module, "LOOK_INTERVAL", 0.01)
        monkeypatch.setattr(client_module, "CONNECT_TIMEOUT", 0.01)
        monkeypatch.setattr(client_module, "PROGRESS_TIMEOUT", 0.05)

        with pytest.raises(Unavailable):
            await client.ask(member, "GET", "/status")

        assert not any(connection.is_open for connection in connections)
