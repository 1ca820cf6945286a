"""A server with SQLite and a storage backend in memory, which can simulate failures."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from bleepstore.access import Account, Authentication, Decision, Identity
from bleepstore.app.routing import Routing
from bleepstore.auth.policies.acl_authorizer import AclAuthorizer
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.auth.users.accounts import ConfiguredAccounts
from bleepstore.exchange import Access, Authenticator, Authorizer, Exchange, Services
from bleepstore.http.connections.protocol import HttpProtocol
from bleepstore.http.connections.server_state import ServerState
from bleepstore.metadata.commands import CreateBucket
from bleepstore.objects.encryption.keyring import Keyring
from bleepstore.objects.encryption.object_keys import ObjectKeys
from bleepstore.objects.local import LocalObjects
from bleepstore.s3.entry import S3Entry
from bleepstore.s3.registry import Registry
from bleepstore.s3.router import OperationTable
from bleepstore.settings import EncryptionSettings, Settings, StorageSettings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Blob, BlobReader, Buffer, Damaged, StagedBlob, StorageFault
from bleepstore.testing.memory import MemoryBackend, MemoryReader, MemoryStaged
from built_in_operations import ROWS


class Fragile(MemoryBackend):
    """Counts open readers and writers, and simulates failures."""

    def __init__(self) -> None:
        super().__init__()
        self.write_fault: StorageFault | None = None
        self.publish_fault: StorageFault | None = None
        self.damage: int | None = None
        """Offset of the first damaged byte in each blob."""
        self.reading = 0
        self.writing = 0

    async def stage(self, name: str, **_: Any) -> StagedBlob:
        return FragileStaged(self, name)

    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        await super().open(blob, start, length)
        if self.damage is not None and start <= self.damage < start + 1024 * 1024:
            raise Damaged(blob.name)
        data = self.memory.blobs[blob.name][start:][:length]
        return FragileReader(self, data, start)


class FragileStaged(MemoryStaged):
    def __init__(self, backend: Fragile, name: str) -> None:
        super().__init__(backend.memory, name)
        self.backend = backend
        self.settled = False
        self.open = True
        backend.writing += 1

    async def write(self, data: Buffer) -> None:
        if self.backend.write_fault:
            raise self.backend.write_fault
        await super().write(data)

    async def publish(self, *, expect: str | None = None) -> Blob:
        if self.backend.publish_fault:
            raise self.backend.publish_fault
        return await super().publish(expect=expect)

    async def settle(self) -> None:
        self._end()

    async def discard(self) -> None:
        self._end()
        await super().discard()

    def _end(self) -> None:
        self.backend.writing -= self.open
        self.open = False


class FragileReader(MemoryReader):
    def __init__(self, backend: Fragile, data: bytes, start: int) -> None:
        super().__init__(data)
        self.backend = backend
        self.start = start
        self.open = True
        backend.reading += 1

    async def __aiter__(self) -> AsyncIterator[bytes]:
        at = self.start
        async for piece in super().__aiter__():
            if self.backend.damage is not None and at <= self.backend.damage < at + len(piece):
                raise Damaged("a blob")
            yield piece
            at += len(piece)

    async def close(self) -> None:
        self.backend.reading -= self.open
        self.open = False
        await super().close()


class Anybody(Authenticator, Authorizer):
    """Authenticates all requests as one account, and allows everything."""

    def __init__(self, account: Account) -> None:
        self.account = account

    async def authenticate(self, x: Exchange) -> Authentication:
        return Authentication(identity=Identity(account=self.account, access_key="key"))

    async def authorize(self, access: Access) -> Decision:
        return Decision.ALLOW


@dataclass
class Answer:
    """A received reply. ``whole``: the body is as long as its Content-Length."""

    status: int
    headers: dict[str, str]
    body: bytes

    @property
    def whole(self) -> bool:
        return len(self.body) == int(self.headers["content-length"])


@dataclass
class House:
    """A server in this process with its engine and storage."""

    services: Services
    engine: SqliteEngine
    storage: Fragile
    entry: S3Entry
    port: int
    opened: list[asyncio.StreamWriter] = field(default_factory=list)

    async def connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        self.opened.append(writer)
        return reader, writer

    async def send(self, method: str, path: str, body: bytes = b"", **headers: Any) -> Answer:
        """Send a request on a new connection. Header names have ``_`` instead of ``-``."""
        reader, writer = await self.connect()
        writer.write(head(method, path, {"content_length": len(body), "connection": "close", **headers}))
        writer.write(body)
        async with asyncio.timeout(60):
            answer = parse(await reader.read())
        writer.close()
        return answer

    async def put(self, path: str, body: bytes) -> None:
        assert (await self.send("PUT", path, body)).status == 200

    async def garbage(self) -> list[str]:
        return [found.blob for found in await self.engine.garbage(1000)]

    def exchange(self) -> Exchange:
        x = Exchange()
        x.services = self.services
        return x


def head(method: str, path: str, headers: dict[str, Any]) -> bytes:
    lines = [f"{method} {path} HTTP/1.1", "host: localhost"]
    lines += [f"{name.replace('_', '-')}: {value}" for name, value in headers.items()]
    return "\r\n".join((*lines, "\r\n")).encode()


def parse(raw: bytes) -> Answer:
    start, _, body = raw.partition(b"\r\n\r\n")
    status, *lines = start.decode().split("\r\n")
    headers = dict(line.lower().split(": ", 1) for line in lines)
    return Answer(int(status.split()[1]), headers, body)


@pytest.fixture
def inline_limit() -> int:
    """Override it for tests of small objects. With 0 all data are written to the storage."""
    return 0


@pytest.fixture
def authorizers() -> tuple[Authorizer, ...]:
    """Override it for tests of rights. Without authorizers everything is allowed."""
    return ()


@pytest.fixture
async def house(
    tmp_path: Path, inline_limit: int, authorizers: tuple[Authorizer, ...]
) -> AsyncIterator[House]:
    """A running server with the bucket ``bucket``."""
    async with AsyncExitStack() as stack:
        engine = SqliteEngine(tmp_path / "metadata.db", durable=False, token="one")
        await engine.start()
        stack.push_async_callback(engine.stop)
        settings = Settings(storage=StorageSettings(inline_limit=inline_limit))
        accounts = ConfiguredAccounts(settings.auth)
        storage = Fragile()
        ids = iter(range(10**6))
        anybody = Anybody(replace(accounts.first, is_administrator=False))  # no rights to other accounts

        def new_id() -> str:
            return f"{next(ids):032x}"

        keys = ObjectKeys(Keyring(engine, EncryptionSettings(), {}, lambda: 0, new_id), disk_encrypts=False)
        services = Services(
            settings=settings,
            accounts=accounts,
            metadata=engine,
            storage=storage,
            objects=LocalObjects(engine, storage, new_id, inline_limit=inline_limit, keys=keys),
            authenticators=(anybody,),
            authorizers=authorizers or (anybody,),
            clock=lambda: time.time_ns() // 1_000_000,
            new_id=new_id,
        )
        command = CreateBucket(
            id=services.new_id(), at=1, name="bucket", owner=accounts.first.id, region="us-east-1"
        )
        await engine.apply(command)
        services.shared[Registry] = Registry(lambda: ROWS)
        services.shared[OperationTable] = OperationTable(ROWS)
        nothing: Any = None
        entry = S3Entry(Routing(services, (), (), {}).answer, services, nothing)
        state = ServerState(settings)
        state.app = state.entry = entry
        server = await asyncio.get_running_loop().create_server(lambda: HttpProtocol(state), "127.0.0.1", 0)
        house = House(services, engine, storage, entry, server.sockets[0].getsockname()[1])
        try:
            yield house
        finally:
            server.close()
            for writer in house.opened:
                writer.close()
            for connection in list(state.connections):
                connection.transport.abort()
            async with asyncio.timeout(60):
                while state.connections or state.tasks:
                    await asyncio.sleep(0)


@pytest.fixture
def strangers(house: House) -> House:
    """The server without authenticators, and with the built-in authorizers."""
    accounts = house.services.accounts
    authorizers = (AclAuthorizer(acls=True), PolicyAuthorizer(accounts, acls=True))
    object.__setattr__(house.services, "authenticators", ())
    object.__setattr__(house.services, "authorizers", authorizers)
    return house
