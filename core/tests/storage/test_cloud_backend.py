"""The base of backends over a blocking SDK: the store marker, and the list of buckets."""

from collections.abc import AsyncIterator, Iterable, Iterator

import pytest
from bleepstore.storage import BlobMissing, StoreMismatch, TokenMismatch
from bleepstore.storage.cloud_backend import CloudBackend
from bleepstore.storage.threads import Calls
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend

from core.tests.storage.blocking_service import faults

pytestmark = pytest.mark.anyio

OWNER = "a" * 32
OTHER = "b" * 32


class Backend(CloudBackend, NativeMemoryBackend):
    """The marker and the pages of the listing are attributes."""

    content: bytes | None = None
    pages: Iterable[Iterable[str]] = ()

    def __init__(self) -> None:
        super().__init__("bucket photos", "/some/where/", Calls("test", 1, faults))

    def read_marker(self) -> bytes:
        if self.content is None:
            raise BlobMissing("no marker")
        return self.content

    def write_marker(self, content: bytes, *, expect: str | None) -> None:
        if expect == "" and self.content is not None:
            raise TokenMismatch("there is a marker")
        self.content = content

    def first_level(self) -> Iterator[Iterable[str]]:
        return iter(self.pages)


@pytest.fixture
async def backend() -> AsyncIterator[Backend]:
    backend = Backend()
    yield backend
    await backend.calls.stop()


async def test_first_start_writes_the_marker_and_later_starts_compare_it(backend):
    for fresh in (True, False, True):
        await backend.start(OWNER, fresh=fresh)
        assert backend.content == f"{OWNER} 1\n".encode()
        await backend.check()

    with pytest.raises(StoreMismatch, match=f"^bucket photos: .*{OWNER}.*{OTHER}"):
        await backend.start(OTHER, fresh=True)


@pytest.mark.parametrize(("first", "refused"), [(OWNER, False), (OTHER, True)])
async def test_marker_that_another_process_writes_first_decides(backend, monkeypatch, first, refused):
    def written_first(store_id: str) -> dict[str, object]:
        backend.content = f"{first} 1\n".encode()
        return {"store": store_id, "version": 1}

    monkeypatch.setattr(backend, "new_marker", written_first)
    if refused:
        with pytest.raises(StoreMismatch):
            await backend.start(OWNER, fresh=True)
    else:
        await backend.start(OWNER, fresh=True)
    assert backend.content == f"{first} 1\n".encode()


async def test_missing_marker_is_written_for_new_metadata_only(backend):
    with pytest.raises(StoreMismatch):
        await backend.start(OWNER, fresh=False)
    with pytest.raises(StoreMismatch):
        await backend.check()
    await backend.claim(OWNER)
    assert backend.content is None


async def test_claim_changes_the_store_and_keeps_the_version(backend):
    backend.content = f"{OWNER} 2\n".encode()
    await backend.claim(OTHER)
    assert backend.content == f"{OTHER} 2\n".encode()
    with pytest.raises(StoreMismatch, match="format 2"):
        await backend.start(OTHER, fresh=True)


@pytest.mark.parametrize(
    ("pages", "buckets"),
    [
        pytest.param([], [], id="empty"),
        pytest.param(
            [["some/where/", "some/where/.bleepstore/", "some/where/b/"], [], ["some/where/a/"]],
            ["b", "a"],
            id="several pages",
        ),
        pytest.param([["some/where/loose", "some/where/b/"]], ["b", ""], id="object outside a folder"),
        pytest.param([["some/where//", "some/where/b/"]], ["b", ""], id="folder without a name"),
    ],
)
async def test_buckets_are_the_folders_below_the_prefix(backend, pages, buckets):
    backend.pages = pages
    assert [name async for name in backend.buckets()] == buckets
