import asyncio
import secrets
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.storage import Blob
from bleepstore_backend_local import backend
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.disk_commands import adding
from bleepstore_backend_local.disks.moving import disk_content, drain


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def root(tmp_path: Path) -> Path:
    return tmp_path / "objects"


@pytest.fixture
def few_folders(monkeypatch: pytest.MonkeyPatch) -> None:
    """Blobs can be only in the folders 00 to 03. Creating and listing all 256 is slower than most tests."""
    monkeypatch.setattr(backend, "FOLDERS", 4)
    endings = (0, 1, 2, 3, 0xFF)  # a further disk without the last folder counts as missing
    monkeypatch.setattr(adding, "ENDINGS", endings)
    for module in (disk_content, drain):
        monkeypatch.setattr(module, "FOLDERS", [module.FOLDERS[ending] for ending in endings])


def new_name() -> str:
    """A name for a blob that is valid with ``few_folders``."""
    return secrets.token_hex(15) + "00"


@pytest.fixture
async def storage(root: Path) -> AsyncIterator[LocalBackend]:
    """A started backend."""
    from bleepstore.testing.storage import STORE

    storage = LocalBackend(root)
    await storage.start(STORE, fresh=True)
    yield storage
    await storage.stop()


@pytest.fixture
def put(storage: LocalBackend, request: pytest.FixtureRequest) -> Callable[[bytes], Awaitable[Blob]]:
    async def put(data: bytes) -> Blob:
        name = new_name() if "few_folders" in request.fixturenames else secrets.token_hex(16)
        staged = await storage.stage(name)
        await staged.write(data)
        blob = await staged.publish()
        await staged.settle()
        return blob

    return put


@pytest.fixture
def read(storage: LocalBackend) -> Callable[..., Awaitable[bytes]]:
    async def read(blob: Blob, start: int = 0, length: int | None = None) -> bytes:
        reader = await storage.open(blob, start, length)
        try:
            return b"".join([piece async for piece in reader])
        finally:
            await reader.close()

    return read


@pytest.fixture
def files(root: Path) -> Callable[[], list[str]]:
    """The names of files that are or may become blobs."""

    def files() -> list[str]:
        found = (path for part in ("tmp", "blobs") for path in (root / part).rglob("*"))
        return sorted(path.name for path in found if path.is_file())

    return files


@pytest.fixture
def in_flight(root: Path) -> Callable[[], list[str]]:
    """The names in all journals."""

    def in_flight() -> list[str]:
        return sorted(name for path in (root / "journal").iterdir() for name in path.read_text().split())

    return in_flight


class Gate:
    """Makes an operation wait in its thread."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, owner: Any, name: str) -> None:
        self.reached = threading.Event()
        self.opened = threading.Event()
        work = getattr(owner, name)

        def gated(*args: Any, **kwargs: Any) -> Any:
            self.reached.set()
            assert self.opened.wait(30)
            return work(*args, **kwargs)

        monkeypatch.setattr(owner, name, gated)

    async def wait(self) -> None:
        """Wait until a thread has reached the gate."""
        assert await asyncio.to_thread(self.reached.wait, 30)


@pytest.fixture
def gate(monkeypatch) -> Iterator[Callable[..., Gate]]:
    gates = []

    def make(owner: Any, name: str) -> Gate:
        gates.append(Gate(monkeypatch, owner, name))
        return gates[-1]

    yield make
    for one in gates:
        one.opened.set()
