"""Gateways with a cloud in memory. Tests use them over HTTP, kill them at any point, and restart them."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from bleepstore.access import Account, Authentication, Decision, Identity
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.exchange import Access, Authenticator, Authorizer, Exchange, Services
from bleepstore.http.address import Addressing
from bleepstore.http.connections.protocol import HttpProtocol
from bleepstore.http.connections.server_state import ServerState
from bleepstore.http.identifiers import random_digits
from bleepstore.metadata import BucketRecord, Intent, ObjectRecord
from bleepstore.metadata.commands import CreateBucket
from bleepstore.objects.gateway.engines import Engines
from bleepstore.objects.gateway.gateway import GatewayObjects
from bleepstore.objects.gateway.writes import Gateway
from bleepstore.s3.entry import S3Entry
from bleepstore.s3.pipeline import Pipeline
from bleepstore.s3.router import OperationTable
from bleepstore.settings import ServerSettings, Settings, StorageSettings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_testing.memory_backends.memory_upstream import Upstream
from built_in_operations import ROWS


class Anybody(Authenticator, Authorizer):
    """Treats every client as the root account, and allows everything."""

    def __init__(self, account: Account) -> None:
        self.account = account

    async def authenticate(self, x: Exchange) -> Authentication:
        return Authentication(identity=Identity(account=self.account, access_key="key"))

    async def authorize(self, access: Access) -> Decision:
        return Decision.ALLOW


@dataclass
class Answer:
    """A received reply. ``whole``: no byte is missing."""

    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def whole(self) -> bool:
        return len(self.body) == int(self.headers.get("content-length", 0))

    @property
    def code(self) -> str:
        return self.body.decode().partition("<Code>")[2].partition("</Code>")[0]

    def text(self, element: str) -> str:
        return self.body.decode().partition(f"<{element}>")[2].partition(f"</{element}>")[0]


@dataclass
class Server:
    """A server in this process, with its engine and its cloud."""

    services: Services
    engine: SqliteEngine
    upstream: Upstream
    gateway: Gateway
    port: int
    state: ServerState
    closing: AsyncExitStack
    opened: list[asyncio.StreamWriter] = field(default_factory=list)

    async def connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        self.opened.append(writer)
        return reader, writer

    async def send(self, method: str, path: str, body: bytes = b"", **headers: Any) -> Answer:
        """Send a request over a new connection. Names of headers have ``_`` instead of ``-``."""
        reader, writer = await self.connect()
        writer.write(head(method, path, {"content_length": len(body), "connection": "close", **headers}))
        writer.write(body)
        async with asyncio.timeout(60):
            answer = parse(await reader.read())
        writer.close()
        return answer

    async def put(self, path: str, body: bytes, **headers: Any) -> Answer:
        answer = await self.send("PUT", path, body, **headers)
        assert answer.status == 200, answer.body
        return answer

    async def get(self, path: str, **headers: Any) -> bytes:
        answer = await self.send("GET", path, **headers)
        assert answer.status in (200, 206), answer.body
        assert answer.whole
        return answer.body

    async def bucket(self) -> BucketRecord:
        record = await self.engine.bucket("bucket")
        assert record is not None
        return record

    async def row(self, key: str) -> ObjectRecord | None:
        return (await self.engine.object("bucket", key))[1]

    def engine_seq(self) -> int:
        """The number of commands that changed something."""
        return self.engine._horizon.seq

    async def intents(self) -> list[Intent]:
        return list(await self.engine.intents(1000))

    async def stop(self) -> None:
        """Stop the server normally."""
        await self.closing.aclose()

    async def die(self) -> None:
        """Kill the server: from now on it changes neither the cloud nor the database."""
        self.upstream.kill()

        async def dead(command: Any) -> Any:
            await asyncio.Event().wait()

        self.engine.apply = dead  # type: ignore[method-assign]
        for task in [*self.gateway._tasks, *self.state.tasks]:
            task.cancel()
        await self.closing.aclose()


def head(method: str, path: str, headers: dict[str, Any]) -> bytes:
    lines = [f"{method} {path} HTTP/1.1", "host: localhost"]
    lines += [f"{name.replace('_', '-')}: {value}" for name, value in headers.items()]
    return "\r\n".join((*lines, "\r\n")).encode()


def parse(raw: bytes) -> Answer:
    start, _, body = raw.partition(b"\r\n\r\n")
    status, *lines = start.decode().split("\r\n")
    pairs = (line.split(": ", 1) for line in lines)
    return Answer(int(status.split()[1]), {name.lower(): value for name, value in pairs}, body)


@pytest.fixture
def upstream() -> Upstream:
    """Override this fixture for clouds that behave differently."""
    return Upstream()


@pytest.fixture
async def launch(tmp_path: Path, upstream: Upstream) -> AsyncIterator[Callable[..., Any]]:
    """Starts servers with the same database and cloud: one after another, or two workers of one server."""
    servers: list[Server] = []

    async def start(*, encrypted_at_rest: bool = False) -> Server:
        settings = Settings(
            server=ServerSettings(trusted_proxies=("127.0.0.1",)),
            storage=StorageSettings(encrypted_at_rest=encrypted_at_rest),
        )
        servers.append(await _start(tmp_path, upstream, settings))
        return servers[-1]

    yield start
    upstream.heal()
    for server in reversed(servers):
        for task in [*server.gateway._tasks, *server.state.tasks]:
            task.cancel()  # a failed test may have left it running
        await server.stop()


@pytest.fixture
async def server(launch: Callable[..., Any]) -> Server:
    """A running server with the bucket ``bucket``."""
    started: Server = await launch()
    return started


async def _start(folder: Path, upstream: Upstream, settings: Settings) -> Server:
    async with AsyncExitStack() as stack:
        engine = SqliteEngine(folder / "metadata.db", durable=False, token="one")
        await engine.start()
        stack.push_async_callback(engine.stop)
        storage = NativeMemoryBackend(upstream)
        await storage.start(engine.store_id, fresh=engine.fresh)
        stack.push_async_callback(storage.stop)
        accounts = ConfiguredAccounts(settings.auth)
        anybody = Anybody(accounts.first)

        def clock() -> int:
            return time.time_ns() // 1_000_000

        def new_id() -> str:
            return f"{clock():012x}{random_digits()}"

        engines = Engines(engine, storage, clock, new_id)
        objects = GatewayObjects(engines, encrypted_at_rest=settings.storage.encrypted_at_rest)
        stack.push_async_callback(objects.stop)
        services = Services(
            settings=settings,
            accounts=accounts,
            metadata=engine,
            storage=storage,
            objects=objects,
            authenticators=(anybody,),
            authorizers=(anybody,),
            clock=clock,
            new_id=new_id,
        )
        if await engine.bucket("bucket") is None:
            owner = accounts.first.id
            await engine.apply(CreateBucket(id="b", at=1, name="bucket", owner=owner, region="us-east-1"))
        addressing = Addressing(settings.server.domains)
        pipeline = Pipeline(services, OperationTable(ROWS), addressing)
        nothing: Any = None
        entry = S3Entry(pipeline.answer, services, nothing)
        state = ServerState(settings)
        state.app = state.entry = entry
        listening = await asyncio.get_running_loop().create_server(
            lambda: HttpProtocol(state), "127.0.0.1", 0
        )
        port = listening.sockets[0].getsockname()[1]
        server = Server(services, engine, upstream, objects.gateway, port, state, stack.pop_all())

        async def close() -> None:
            listening.close()
            for writer in server.opened:
                writer.close()
            for connection in list(state.connections):
                connection.transport.abort()
            async with asyncio.timeout(60):
                while state.connections or state.tasks:
                    await asyncio.sleep(0)

        server.closing.push_async_callback(close)
        return server
