"""Blobs of ended processes are removed if they belong to no object, one round after they were found."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest
from bleepstore.storage import BackendFailed, DiskUnavailable, StorageBackend
from bleepstore.testing.memory import MemoryBackend
from bleepstore.upkeep.cleanup import AbandonedWrites

pytestmark = pytest.mark.anyio


class JournalBackend(MemoryBackend):
    """A backend with the unfinished blobs of ended processes."""

    def __init__(self) -> None:
        super().__init__()
        self.journal: list[str] = []
        self.stuck = ""

    def leave(self, *names: str) -> None:
        for name in names:
            self.memory.blobs[name] = b"x"
            self.journal.append(name)

    async def abandoned(self):
        return list(self.journal)

    async def resolve(self, names):
        self.journal = [name for name in self.journal if name not in names]

    async def delete(self, name, *, token=None):
        if name == self.stuck:
            raise BackendFailed("a bad sector")
        await super().delete(name, token=token)


@pytest.fixture
def backend() -> JournalBackend:
    return JournalBackend()


@pytest.fixture
def services(services_of, backend: StorageBackend):
    return services_of(storage=backend)


async def test_abandoned_blobs_are_removed_one_round_after_they_were_found(services, backend):
    """A command that the process sent before it ended may still arrive."""
    writes = AbandonedWrites()
    backend.leave("unknown")
    assert await writes.round(services) == 0
    assert set(backend.memory.blobs) == {"unknown"}
    assert backend.journal == ["unknown"]

    backend.leave("later")
    assert await writes.round(services) == 1
    assert set(backend.memory.blobs) == {"later"}
    assert backend.journal == ["later"]

    assert await writes.round(services) == 1
    assert set(backend.memory.blobs) == set()
    assert backend.journal == []
    assert await writes.round(services) == 0


async def test_abandoned_blobs_with_a_row_are_kept(services, backend, store, bucket):
    writes = AbandonedWrites()
    backend.leave("object", "part", "garbage", "unknown")
    await store.put(bucket, "key", blob="object")
    await store.part(await store.begin(bucket, "key"), 1, blob="part")
    await store.put(bucket, "gone", blob="garbage")
    await store.delete(bucket, "gone")

    await writes.round(services)
    assert await writes.round(services) == 1

    assert set(backend.memory.blobs) == {"object", "part", "garbage"}
    assert backend.journal == []


async def test_blob_whose_row_arrives_after_the_first_round_is_kept(services, backend, store, bucket):
    writes = AbandonedWrites()
    backend.leave("late")
    await writes.round(services)
    await store.put(bucket, "key", blob="late")
    assert await writes.round(services) == 0
    assert set(backend.memory.blobs) == {"late"}
    assert backend.journal == []


async def test_abandoned_blob_on_a_missing_disk_stays_in_the_journal(services, backend, monkeypatch):
    monkeypatch.setattr(backend, "delete", AsyncMock(side_effect=DiskUnavailable("not mounted")))
    writes = AbandonedWrites()
    backend.leave("blob")
    assert await writes.round(services) == 0
    assert await writes.round(services) == 0
    assert backend.journal == ["blob"]


async def test_abandoned_blob_that_cannot_be_removed_is_retried_and_blocks_no_other(
    services, backend, caplog
):
    writes = AbandonedWrites()
    backend.leave("a", "b", "c")
    backend.stuck = "b"

    await writes.round(services)
    assert await writes.round(services) == 2
    assert set(backend.memory.blobs) == {"b"}
    assert backend.journal == ["b"]
    assert "a bad sector" in caplog.text

    backend.stuck = ""
    assert await writes.round(services) == 1
    assert set(backend.memory.blobs) == set()
    assert backend.journal == []


async def test_node_gets_latest_metadata_before_it_checks_abandoned_blobs(
    services, backend, node, store, bucket
):
    """Outdated metadata would make the task delete the only copy of an acknowledged object."""
    services = replace(services, metadata=node)
    writes = AbandonedWrites()
    backend.leave("committed")
    await writes.round(services)
    node.missing.append(lambda: store.put(bucket, "key", blob="committed"))

    assert await writes.round(services) == 0
    assert set(backend.memory.blobs) == {"committed"}
    assert backend.journal == []
