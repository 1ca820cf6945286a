import contextlib
import os
from pathlib import Path

import pytest
from bleepstore.storage import Blob, Target
from bleepstore.storage.watched import Seen
from bleepstore_backend_files.backend import FilesBackend
from bleepstore_backend_files.settings import FilesSettings


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


class Share:
    """A served folder that has or is the bucket ``b``, its backend, and a folder outside of it."""

    def __init__(self, directory: Path, as_bucket: str | None = None) -> None:
        self.as_bucket = as_bucket
        self.root, self.state, self.outside = (directory / name for name in ("share", "state", "outside"))
        self.bucket = self.root if as_bucket else self.root / "b"
        for folder in (self.bucket, self.state, self.outside):
            folder.mkdir(parents=True)
        self.backends: list[FilesBackend] = []

    async def start(self, store: str = "store", *, read_only: bool = False, fresh: bool = False, exclude=()):
        """Start another backend, as a worker or a restart does."""
        settings = FilesSettings(
            path=self.root, read_only=read_only, as_bucket=self.as_bucket, exclude=exclude
        )
        self.backend = FilesBackend(settings, self.state)
        self.backends.append(self.backend)
        await self.backend.start(store, fresh=fresh)
        return self.backend

    def write(self, key: str, content: bytes = b"theirs") -> Path:
        """Write a file as another program does."""
        path = self.bucket / key
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return path

    @contextlib.asynccontextmanager
    async def sealed(self, key: str, content: bytes = b"ours", bucket: str = "b", size=None, **fields):
        """A write before its ``publish``. It is discarded after an error, and otherwise settled."""
        staged = await self.backend.stage(
            "0" * 32, size=size, target=Target(bucket=bucket, key=key, **fields)
        )
        try:
            await staged.write(content)
            await staged.seal()
            yield staged
        except BaseException:
            await staged.discard()
            raise
        await staged.settle()

    async def put(self, key: str, content: bytes = b"ours", **fields) -> Blob:
        async with self.sealed(key, content, **fields) as staged:
            return await staged.publish()

    async def blob(self, key: str) -> Blob:
        found = await self.backend.stat(f"b/{key}")
        return Blob(name=found.name, size=found.size, token=found.token)

    async def read(self, blob: Blob) -> bytes:
        reader = await self.backend.open(blob)
        try:
            return b"".join([piece async for piece in reader])
        finally:
            await reader.close()

    async def delete(self, key: str) -> None:
        await self.backend.delete(f"b/{key}", token=(await self.blob(key)).token)

    async def scan(self, bucket: str = "b") -> list:
        """The keys of objects, and what was skipped."""
        found = [entry async for page in self.backend.scan(bucket) for entry in page]
        return [entry.key if isinstance(entry, Seen) else entry for entry in found]

    def names(self) -> list[str]:
        """All paths in the bucket, except the folder of drafts itself and the mark."""
        paths = (Path(top, name) for top, folders, files in os.walk(self.bucket) for name in folders + files)
        names = (str(path.relative_to(self.bucket)) for path in paths if path.name != ".bleepstore-tmp")
        return sorted(name for name in names if name.partition("/")[0] != ".bleepstore")


def _descriptors(directory: Path) -> list[str]:
    """The open files below a folder. Only Linux lists them."""
    links = []
    for entry in Path("/proc/self/fd").glob("*"):
        with contextlib.suppress(OSError):
            links.append(str(entry.readlink()))
    return [link for link in links if link.startswith(str(directory))]


@pytest.fixture
def as_bucket():
    """The layout of ``share``. A test gets both with ``parametrize("as_bucket", [None, "b"])``."""
    return


@pytest.fixture
async def share(tmp_path, as_bucket):
    """After each test, no descriptor is open and nothing was written outside of the folder."""
    created = Share(tmp_path, as_bucket)
    await created.start(fresh=True)
    yield created
    for backend in created.backends:
        await backend.stop()
    assert not _descriptors(tmp_path)
    assert {path.read_bytes() for path in created.outside.rglob("*")} <= {b"secret"}
