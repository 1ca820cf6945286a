"""Garbage keeps its records while a disk is missing, and is not tried again in each round."""

import pytest
from bleepstore.storage import DiskStatus, DiskUnavailable
from bleepstore.testing.memory import MemoryBackend
from bleepstore.upkeep.cleanup import remove_garbage

pytestmark = pytest.mark.anyio


class TwoDisks(MemoryBackend):
    def __init__(self, second):
        super().__init__()
        self.second = second
        self.deleted = []

    async def disks(self):
        first = DiskStatus(path="/first")
        return [first, self.second] if self.second else [first]

    async def delete(self, name, *, token=None):
        self.deleted.append(name)
        if self.second and (self.second.fault or self.second.write_fault):
            raise DiskUnavailable("the disk /second is not mounted")


@pytest.mark.parametrize("fault", ["fault", "write_fault"])
@pytest.mark.parametrize("later", [DiskStatus(path="/second"), None], ids=["back", "forgotten"])
async def test_garbage_is_tried_once_while_a_disk_is_missing_and_removed_later(
    services_of, store, put_blob, caplog, fault, later
):
    storage = TwoDisks(DiskStatus(path="/second", **{fault: "is not mounted"}))
    services = services_of(storage=storage)
    blobs = [await put_blob("key") for _ in range(3)]

    assert await remove_garbage(services) == 0
    assert await remove_garbage(services) == 0
    await put_blob("key")
    assert await remove_garbage(services) == 0
    assert storage.deleted == blobs
    assert await store.garbage() == sorted(blobs)
    log_lines = [line for line in caplog.messages if "/second is not mounted" in line]
    assert len(log_lines) == 1

    storage.second = later
    assert await remove_garbage(services) == 3
    assert await store.garbage() == []
