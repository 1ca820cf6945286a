"""Blobs of ended processes are removed if they belong to no object, one round after they were found."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest
from bleepstore.storage import BackendFailed, DiskUnavailable, StorageBackend
from bleepstore.testing.memory import MemoryBackend
from bleepstore.upkeep.cleanup import AbandonedWrites

pytestmark = pytest.mark.anyio


class Left(MemoryBackend):
    """A backend with the unfinished blobs of ended processes."""

    def __init__(self) -> None:
        super().__init__()
        self.names: list[str] = []
        self.stuck = ""

    def leave(self, *names: str) -> None:
        for name in names:
            self.memory.blobs[name] = b"x"
            self.names.append(name)

    async def abandoned(self):
        return list(self.names)

    async def resolve(self, names):
        self.names = [name for name in self.names if name not in names]

    async def delete(self, name, *, token=None):
        if name == self.stuck:
            raise BackendFailed("a bad sector")
        await super().delete(name, token=token)


@pytest.fixture
def left() -> Left:
    return Left()


@pytest.fixture
def services(services_of, left: StorageBackend):
    return services_of(storage=left)


async def test_abandoned_blobs_are_removed_one_round_after_they_were_found(services, left):
    """A command that the process sent before it ended may still arrive."""
    writes = AbandonedWrites()
    left.leave("unknown")
    assert await writes.round(services) == 0
    assert set(left.memory.blobs) == {"unknown"}
    assert left.names == ["unknown"]
    left.leave("later")
    assert await writes.round(services) == 1
    assert set(left.memory.blobs) == {"later"}
    assert left.names == ["later"]
    assert await writes.round(services) == 1
    assert set(left.memory.blobs) == set()
    assert left.names == []
    assert await writes.round(services) == 0


async def test_abandoned_blobs_with_a_row_are_kept(services, left, store, bucket):
    writes = AbandonedWrites()
    left.leave("object", "part", "garbage", "nobody's")
    await store.put(bucket, "key", blob="object")
    await store.part(await store.begin(bucket, "key"), 1, blob="part")
    await store.put(bucket, "gone", blob="garbage")
    await store.delete(bucket, "gone")
    await writes.round(services)
    assert await writes.round(services) == 1
    assert set(left.memory.blobs) == {"object", "part", "garbage"}
    assert left.names == []


async def test_blob_whose_row_arrives_after_the_first_round_is_kept(services, left, store, bucket):
    writes = AbandonedWrites()
    left.leave("late")
    await writes.round(services)
    await store.put(bucket, "key", blob="late")
    assert await writes.round(services) == 0
    assert set(left.memory.blobs) == {"late"}
    assert left.names == []


async def test_abandoned_blob_on_a_missing_disk_stays_in_the_journal(services, left, monkeypatch):
    monkeypatch.setattr(left, "delete", AsyncMock(side_effect=DiskUnavailable("not mounted")))
    writes = AbandonedWrites()
    left.leave("blob")
    assert await writes.round(services) == 0
    assert await writes.round(services) == 0
    assert left.names == ["blob"]


async def test_abandoned_blob_that_cannot_be_removed_is_retried_and_blocks_no_other(services, left, caplog):
    writes = AbandonedWrites()
    left.leave("a", "b", "c")
    left.stuck = "b"
    await writes.round(services)
    assert await writes.round(services) == 2
    assert set(left.memory.blobs) == {"b"}
    assert left.names == ["b"]
    assert "a bad sector" in caplog.text
    left.stuck = ""
    assert await writes.round(services) == 1
    assert set(left.memory.blobs) == set()
    assert left.names == []


async def test_node_gets_latest_metadata_before_it_checks_abandoned_blobs(
    services, left, node, store, bucket
):
    """Outdated metadata would make the task delete the only copy of an acknowledged object."""
    services = replace(services, metadata=node)
    writes = AbandonedWrites()
    left.leave("committed")
    await writes.round(services)
    node.missing.append(lambda: store.put(bucket, "key", blob="committed"))
    assert await writes.round(services) == 0
    assert set(left.memory.blobs) == {"committed"}
    assert left.names == []
