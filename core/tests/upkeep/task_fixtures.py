"""A store with blobs in memory, the services for background tasks, and a clock that the tests control."""

import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.exchange import Services
from bleepstore.objects.local import LocalObjects
from bleepstore.settings import Settings
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.testing.memory import MemoryBackend


@pytest.fixture
def make_engine(tmp_path: Path) -> Callable[[], SqliteEngine]:
    return lambda: SqliteEngine(tmp_path / "metadata.db", durable=False, token="one")


@pytest.fixture
async def store(make_engine) -> AsyncIterator[Any]:
    from bleepstore.testing.metadata import Store

    store = Store(make_engine)
    await store.open()
    yield store
    await store.close()


@pytest.fixture
async def bucket(store) -> Any:
    return await store.make_bucket()


@pytest.fixture
async def storage(store) -> MemoryBackend:
    storage = MemoryBackend()
    await storage.start(store.engine.store_id, fresh=True)
    return storage


class Node:
    """The engine of one of two nodes. The other node still has its garbage, and may have newer metadata."""

    runs_store_tasks = False

    def __init__(self, engine: Any) -> None:
        self._engine = engine
        self.forgotten: list[Any] = []
        self.missing: list[Callable[[], Any]] = []
        """Commands that the other node committed, and this node has not applied yet."""

    def __getattr__(self, name: str) -> Any:
        return getattr(self._engine, name)

    async def forget_garbage(self, command: Any, *, everywhere: bool) -> None:
        self.forgotten.append((command.blobs, everywhere))

    async def current(self) -> None:
        while self.missing:
            await self.missing.pop(0)()


@pytest.fixture
def node(store) -> Node:
    return Node(store.engine)


@pytest.fixture
def services(store, storage) -> Services:
    accounts: Any = SimpleNamespace(by_id=lambda id: None)

    def new_id() -> str:
        return store.stamp()["id"]

    return Services(
        settings=Settings(),
        accounts=accounts,
        metadata=store.engine,
        storage=storage,
        objects=LocalObjects(store.engine, storage, new_id, inline_limit=0),
        authenticators=(),
        authorizers=(),
        clock=lambda: store.now,
        new_id=new_id,
    )


@pytest.fixture
def services_of(services) -> Callable[..., Services]:
    """The services with other values for some fields."""

    def services_of(**other: Any) -> Services:
        changed = replace(services, **other)
        objects = LocalObjects(changed.metadata, changed.storage, changed.new_id, inline_limit=0)
        return replace(changed, objects=objects)

    return services_of


@pytest.fixture
def put_blob(store, storage, bucket) -> Callable[..., Any]:
    """Creates an object with a stored blob."""

    async def put(key: str, **values: Any) -> str:
        blob = store.new_blob()
        staged = await storage.stage(blob)
        await staged.write(b"0123456789")
        await staged.publish()
        await store.put(bucket, key, blob=blob, **values)
        return blob

    return put


@pytest.fixture
def change(tmp_path):
    """Changes rows. With ``is_old``, they get checksums, as damage from before an upgrade does."""

    def change(statement, *, is_old=False):
        with closing(sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)) as database:
            if is_old:
                is_maintained = maintain_checksums(database)
                assert is_maintained
            changed_rows = database.execute(statement).rowcount
            assert changed_rows

    return change
