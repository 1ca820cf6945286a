"""Three nodes in one process, each with its own disk, and with real HTTP between them."""

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.storage import Blob, StorageBackend
from bleepstore.testing.metadata import Store
from bleepstore.testing.storage import STORE, random_bytes
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_metadata_raft.files.blob_requests import BlobRequests
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import FreeSpace
from bleepstore_metadata_raft.files.member_requests import MemberRequests
from bleepstore_metadata_raft.files.repair import repair_schedule
from bleepstore_metadata_raft.files.repair.repair_schedule import RepairSchedule
from bleepstore_metadata_raft.files.reports import copy_problems as checks
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.membership.node_site import Site
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.server import InternalServer
from bleepstore_metadata_raft.network.internal_http.tls import client_context, server_context
from bleepstore_metadata_raft.settings import TlsSettings

from tests.support.certificates import Authority
from tests.support.waiting import async_wait_for

SECRET = b"the secret of the cluster"


def names_in(root: Path) -> set[str]:
    """The blobs on a disk, finished or not."""
    folders = (root / "blobs", root / "tmp")
    return {path.name for folder in folders for path in folder.rglob("*") if path.is_file()}


class Node:
    """One member."""

    def __init__(
        self, id: str, root: Path, *, replicas: int = 2, sync: int = 2, tls: Authority | None = None
    ) -> None:
        self.id = id
        self.root = root
        self.replicas = replicas
        self.sync = sync
        self.tls = TlsSettings() if tls is None else TlsSettings(certificate=tls.certificate, key=tls.key)
        self.membership = Membership(Member(id, "127.0.0.1:0"))
        self.disk = LocalBackend(root, durable=False, token=id)
        self.files = self.backend()
        self.routes = dict(BlobRequests(self.files).routes)
        self.server = InternalServer(id, SECRET, self.routes, server_context(self.tls))
        self._open = contextlib.AsyncExitStack()

    def backend(self, disk: StorageBackend | None = None, **options: bool) -> SpreadBackend:
        client = Client(self.membership, SECRET, client_context(self.tls))
        notes = CopyNotes(self.root.with_name(f"{self.id}-copies"))
        disk = disk or self.disk
        free_space = FreeSpace(disk, self.root.parent, log_bytes=0)
        return SpreadBackend(
            disk, client, notes, free_space, replicas=self.replicas, sync=self.sync, **options
        )

    async def listen(self) -> None:
        port = await self._open.enter_async_context(self.server.listen(self.membership.me.address))
        self.membership.me = Member(self.id, f"127.0.0.1:{port}")

    async def kill(self) -> None:
        """Close all connections, and accept no others."""
        for connection in list(self.server.connections):
            connection.transport.abort()
        await self._open.aclose()

    def names(self) -> set[str]:
        """The blobs on this disk, finished or not."""
        return names_in(self.root)

    def path(self, blob: Blob) -> Path:
        return self.disk.path(blob.name)


class Cluster:
    """The nodes by id."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.nodes: dict[str, Node] = {}
        self._number = 0
        self.sites: dict[str, Site] = {}

    def __getitem__(self, id: str) -> Node:
        return self.nodes[id]

    async def add(self, *ids: str, **options: Any) -> None:
        """Add members on all nodes."""
        for id in ids:
            node = self.nodes[id] = Node(id, self._folder / id, **options)
            await node.disk.start(STORE, fresh=not node.root.exists())
            await node.listen()
        self.tell()

    def tell(self, *, out: tuple[str, ...] = (), draining: tuple[str, ...] = ()) -> None:
        """Set the members and the nodes out of service on all nodes, as an entry of the log does."""
        self._number += 1
        members = [node.membership.me for node in self.nodes.values()]
        for node in self.nodes.values():
            node.membership.update(members, self._number, out, draining, dict(self.sites))

    def remove(self, id: str) -> Node:
        """Remove a member. Its disk is unchanged."""
        node = self.nodes.pop(id)
        self.tell()
        return node

    def having(self, blob: Blob) -> set[str]:
        """The nodes that have a copy."""
        return {id for id, node in self.nodes.items() if node.path(blob).exists()}

    async def stop(self) -> None:
        for node in self.nodes.values():
            await node.kill()
            await node.files.stop()


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
async def cluster(tmp_path: Path) -> AsyncIterator[Cluster]:
    """Nodes ``a``, ``b`` and ``c``."""
    cluster = Cluster(tmp_path)
    await cluster.add("a", "b", "c")
    yield cluster
    await cluster.stop()


@pytest.fixture
def put() -> Callable[..., Awaitable[Blob]]:
    async def put(node: Node, data: bytes, *, name: str = "", pieces: int = 1) -> Blob:
        staged = await node.files.stage(name or node.files.new_name(secrets.token_hex(16)))
        try:
            step = -(-len(data) // pieces)
            for at in range(0, len(data), step):
                await staged.write(data[at : at + step])
            blob = await staged.publish()
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()
        return blob

    return put


@pytest.fixture
def read() -> Callable[..., Awaitable[bytes]]:
    async def read(node: Node, blob: Blob, start: int = 0, length: int | None = None) -> bytes:
        reader = await node.files.open(blob, start, length)
        try:
            return b"".join([piece async for piece in reader])
        finally:
            await reader.close()

    return read


@pytest.fixture
async def store(tmp_path) -> AsyncIterator[Store]:
    """Metadata that all nodes share."""
    store = Store(lambda: SqliteEngine(tmp_path / "metadata.db", durable=False, token="one"))
    await store.open()
    yield store
    await store.close()


@pytest.fixture
async def fill(store, cluster, put):
    """Write objects through all nodes in turn, and return their blobs."""
    bucket = await store.make_bucket()

    async def fill(count: int = 12) -> list[Blob]:
        blobs = []
        for number in range(count):
            blob = await put(cluster["abc"[number % 3]], random_bytes(1000 + number))
            await store.put(bucket, f"key-{number}", blob=blob.name, size=blob.size)
            blobs.append(blob)
        return blobs

    return fill


def at_home(cluster: Cluster, blobs: list[Blob]) -> bool:
    placement = next(iter(cluster.nodes.values())).files.copies.placement
    return all(cluster.having(blob) == set(placement.holders(blob.name)) for blob in blobs)


class Rounds:
    """The repair of the nodes of a cluster."""

    def __init__(self, cluster: Cluster, store) -> None:
        self._cluster = cluster
        self._store = store
        self.schedules: dict[str, RepairSchedule] = {}
        self.tasks: dict[str, asyncio.Task[None]] = {}

    def start(self, ids: str, **options: Any) -> None:
        for id in ids:
            node = self._cluster[id]
            schedule = self.schedules[id] = RepairSchedule(node.files, self._store.engine, **options)
            node.routes |= MemberRequests(schedule, self._store.engine, node.root / "draining").routes
            self.tasks[id] = asyncio.create_task(schedule.run())

    async def stop(self, ids: str) -> None:
        for id in ids:
            del self.schedules[id]
            (task := self.tasks.pop(id)).cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    async def problems(self) -> dict[str, str]:
        """The texts by id."""
        lists = await asyncio.gather(*map(checks.copy_problems, self.schedules.values()))
        return {problem.id: problem.text for problems in lists for problem in problems}

    async def wait_for_problems(self, *ids: str) -> dict[str, str]:
        """Wait until exactly these problems exist."""
        problems: dict[str, str] = {}

        async def are_expected() -> bool:
            nonlocal problems
            problems = await self.problems()
            return problems.keys() == set(ids)

        await async_wait_for(are_expected, lambda: f"the problems {ids}, not {problems}")
        return problems

    async def gauge(self, name: str) -> float:
        lists = [await schedule.backend.measures() for schedule in self.schedules.values()]
        return sum(measure.value for measures in lists for measure in measures if measure.name == name)


@pytest.fixture
async def rounds(cluster, store, monkeypatch) -> AsyncIterator[Rounds]:
    monkeypatch.setattr(repair_schedule, "DELAYS", (0.05, 0.05))
    monkeypatch.setattr(repair_schedule, "POLL_INTERVAL", 0.05)
    monkeypatch.setattr(repair_schedule, "REST", 0)
    monkeypatch.setattr(checks, "ROUND_WAIT", 0)
    rounds = Rounds(cluster, store)
    yield rounds
    await rounds.stop("".join(rounds.tasks))
