"""The connection of a node to NATS servers that hang: they are suspended and do not close connections."""

import asyncio
import gc
import json
import shutil
import signal
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats import nats_server
from bleepstore_metadata_raft.log.nats.nats_connection import (
    NatsConnection,
    close,
    connect,
    in_own_task,
    refuses_password,
)
from bleepstore_metadata_raft.log.nats.nats_server import SYSTEM_USER, USER, NatsCluster, NatsServer

from tests.support.ports import free_port
from tests.support.waiting import PATIENCE, async_wait_for

pytestmark = pytest.mark.anyio
PASSWORD = "secret"


class Server(NatsServer):
    """A NATS server without a cluster."""

    def __init__(self, folder: Path, *, keeps: bool = True) -> None:
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        cluster = (
            None if keeps else NatsCluster(advertise="127.0.0.1:1", routes=no_routes, keeps=lambda: False)
        )
        name = folder.name
        super().__init__(
            folder, name=name, host="127.0.0.1", port=self.port, password=PASSWORD, cluster=cluster
        )

    def signal(self, number: signal.Signals) -> None:
        assert self._process is not None
        self._process.send_signal(number)


async def no_routes() -> list[str]:
    return []


@pytest.fixture
async def servers(tmp_path: Path) -> AsyncIterator[list[Server]]:
    two = [Server(tmp_path / "own"), Server(tmp_path / "other")]
    for server in two:
        await server.start()
    yield two
    for server in two:
        server.signal(signal.SIGCONT)
        await server.stop()


def connection(*servers: Server, heard: list[bytes]) -> NatsConnection:
    return NatsConnection(
        [server.address for server in servers],
        user=USER,
        password=PASSWORD,
        stream="log",
        subjects=["news"],
        receive=lambda message: heard.append(message.data),
    )


def is_connected(connection: NatsConnection) -> bool:
    try:
        return connection.client.is_connected
    except LogUnavailable:
        return False


async def test_silent_server_is_replaced_and_used_again_when_it_is_back(servers: list[Server]) -> None:
    own, other = servers
    heard: list[bytes] = []
    node = connection(own, other, heard=heard)
    node.start()
    await async_wait_for(lambda: is_connected(node) and node.server == own.address)
    own.signal(signal.SIGSTOP)
    await async_wait_for(lambda: node.server == other.address)
    assert is_connected(node)
    own.signal(signal.SIGCONT)
    await async_wait_for(lambda: node.server == own.address)
    friend = await connect([own.address], user=USER, password=PASSWORD)
    await friend.publish("news", b"is subscribed")
    await async_wait_for(lambda: heard == [b"is subscribed"])
    await close(friend)
    await node.stop()


async def test_connection_to_the_only_server_is_closed_while_it_is_silent(servers: list[Server]) -> None:
    only = servers[0]
    node = connection(only, heard=[])
    node.start()
    await async_wait_for(lambda: is_connected(node))
    client = node.client

    only.signal(signal.SIGSTOP)
    await async_wait_for(lambda: client.is_closed)

    only.signal(signal.SIGCONT)
    await async_wait_for(lambda: is_connected(node))
    await node.stop()


async def test_server_that_does_not_lead_to_the_log_is_replaced_after_unanswered_proposals(
    tmp_path: Path, servers: list[Server]
) -> None:
    other = servers[1]
    lonely = Server(tmp_path / "lonely", keeps=False)
    await lonely.start()
    waiting = connection(lonely, heard=[])  # the node would choose the other server until this one answers
    waiting.start()
    await async_wait_for(lambda: is_connected(waiting))
    await waiting.stop()
    node = connection(lonely, other, heard=[])
    node.start()
    await async_wait_for(lambda: is_connected(node) and node.server == lonely.address)
    # Each unanswered proposal calls ``missed``.
    await async_wait_for(lambda: node.missed() or node.server == other.address)
    await node.stop()
    await lonely.stop()


async def test_only_a_server_with_another_password_refuses_it(servers: list[Server]) -> None:
    address = servers[0].address
    node = connection(servers[0], heard=[])
    node.start()
    await async_wait_for(lambda: is_connected(node))
    await node.stop()
    assert await refuses_password(address, user=USER, password="wrong")
    assert not await refuses_password(address, user=USER, password=PASSWORD)
    assert not await refuses_password(f"127.0.0.1:{free_port()}", user=USER, password=PASSWORD)


async def test_output_of_the_server_is_moved_to_a_second_file_when_it_is_long(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(nats_server, "OUTPUT_BYTES", 100)
    server = Server(tmp_path / "server")
    await server.start()
    output = tmp_path / "server" / "server.log"
    older = tmp_path / "server" / "server.log.1"
    await async_wait_for(lambda: older.exists() and b"Server is ready" in older.read_bytes())
    await async_wait_for(lambda: output.stat().st_size == 0)
    await server.stop()
    assert output.read_bytes().startswith(b"[")  # it has the last lines, and no gap at its start


async def test_log_may_take_the_whole_disk(tmp_path: Path, servers: list[Server]) -> None:
    node = connection(servers[0], heard=[])
    node.start()
    await async_wait_for(lambda: is_connected(node))
    await node.stop()
    client = await connect([servers[0].address], user=SYSTEM_USER, password=PASSWORD)
    answer = await client.request("$SYS.REQ.SERVER.PING.JSZ", b"", timeout=PATIENCE)
    await close(client)
    assert json.loads(answer.data)["data"]["config"]["max_storage"] > shutil.disk_usage(tmp_path).total


async def test_error_of_abandoned_call_is_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    async def fail_when_cancelled() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            raise ConnectionResetError

    async def abandon() -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(in_own_task(fail_when_cancelled()), 0.01)

    await abandon()
    await asyncio.sleep(0)
    gc.collect()
    assert not caplog.records


async def test_single_refusal_does_not_prove_another_password() -> None:
    """A server that reloads its routes refuses the clients that are just signing in."""
    answers = [b"-ERR 'Authorization Violation'\r\n", b"PONG\r\n"]

    async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b'INFO {"max_payload": 1024, "auth_required": true}\r\n')
        await reader.readuntil(b"PING\r\n")
        writer.write(answers.pop(0))
        writer.close()

    async with await asyncio.start_server(greet, "127.0.0.1", 0) as server:
        _, port = server.sockets[0].getsockname()
        assert not await refuses_password(f"127.0.0.1:{port}", user=USER, password=PASSWORD)
    assert answers == []
