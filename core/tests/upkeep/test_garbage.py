"""Blobs are removed if they belong to no object and are not being read."""

from unittest.mock import AsyncMock

import pytest
from bleepstore.metadata import MetadataDamaged
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore.storage import Capabilities, Layout, ReadOnly, TokenMismatch, Unavailable
from bleepstore.testing.memory import MemoryBackend
from bleepstore.upkeep import cleanup
from bleepstore.upkeep.cleanup import remove_garbage

pytestmark = pytest.mark.anyio


async def test_overwritten_and_deleted_blobs_are_removed_and_others_kept(
    services, store, storage, bucket, put_blob
):
    await put_blob("overwritten")
    current = await put_blob("overwritten")
    await put_blob("deleted")
    await store.delete(bucket, "deleted")

    assert await remove_garbage(services) == 2
    assert set(storage.memory.blobs) == {current}
    assert await store.garbage() == []
    assert await remove_garbage(services) == 0


async def test_blob_is_kept_until_its_read_ends(services, store, storage, put_blob):
    blob = await put_blob("key")
    with store.engine.reading():
        await put_blob("key")
        assert await remove_garbage(services) == 0
        assert blob in storage.memory.blobs
    assert await remove_garbage(services) == 1
    assert blob not in storage.memory.blobs


async def test_blob_that_another_process_reads_is_kept(services, store, storage, make_engine, put_blob):
    blob = await put_blob("key")
    worker = make_engine()
    await worker.start()
    assert not worker.is_writer

    with worker.reading():
        await put_blob("key")
        assert await remove_garbage(services) == 0
        assert blob in storage.memory.blobs

    await worker.stop()
    assert await remove_garbage(services) == 1


async def test_read_that_began_after_the_overwrite_keeps_no_garbage(services, put_blob, store):
    await put_blob("key")
    await put_blob("key")
    with store.engine.reading():
        assert await remove_garbage(services) == 1


async def test_shared_blob_is_removed_with_its_last_object(services, store, storage, bucket, put_blob):
    blob = await put_blob("original")
    await store.copy(bucket, "copy", await store.object(bucket, "original"))

    await store.delete(bucket, "original")
    await remove_garbage(services)
    assert blob in storage.memory.blobs

    await store.delete(bucket, "copy")
    await remove_garbage(services)
    assert blob not in storage.memory.blobs


async def test_blob_that_cannot_be_removed_is_retried_and_blocks_no_other(
    services_of, store, bucket, put_blob, caplog
):
    class Refusing(MemoryBackend):
        stuck = ""

        async def delete(self, name, *, token=None):
            if name == self.stuck:
                raise Unavailable("not now")
            await super().delete(name, token=token)

    storage = Refusing()
    services = services_of(storage=storage)
    storage.stuck = await put_blob("one")
    other = await put_blob("two")
    storage.memory.blobs = {storage.stuck: b"", other: b""}
    await store.delete(bucket, "one")
    await store.delete(bucket, "two")

    assert await remove_garbage(services) == 1
    assert set(storage.memory.blobs) == {storage.stuck}
    assert await store.garbage() == [storage.stuck]
    assert "not now" in caplog.text

    storage.stuck = ""
    assert await remove_garbage(services) == 1
    assert await store.garbage() == []


async def test_garbage_of_read_only_storage_keeps_its_record(services, store, storage, put_blob, monkeypatch):
    blob = await put_blob("key")
    await put_blob("key")
    monkeypatch.setattr(storage, "delete", AsyncMock(side_effect=ReadOnly("read-only")))
    assert await remove_garbage(services) == 0
    assert await store.garbage() == [blob]


async def test_record_that_cannot_be_deleted_blocks_no_other(services, store, put_blob, monkeypatch):
    blobs = [await put_blob("key") for _ in range(6)]
    damaged = blobs[2]
    forget = store.engine.forget_garbage

    async def forget_if_intact(command, **options):
        if damaged in command.blobs:
            raise MetadataDamaged("garbage")
        await forget(command, **options)

    monkeypatch.setattr(store.engine, "forget_garbage", forget_if_intact)
    assert await remove_garbage(services) == 4
    assert await store.garbage() == [damaged]


async def test_large_annotation_of_a_deleted_object_is_purged_by_one_node(services_of, node, store, bucket):
    for key in ("deleted", "kept"):
        committed = await store.put(bucket, key)
        note = Annotation(name="note", size=5000, etag="e", modified=1, blob=key)
        await store.apply(
            PutAnnotation, bucket=bucket.id, key=key, seq=committed.seq, annotation=note, data=bytes(5000)
        )
    await store.delete(bucket, "deleted")

    await remove_garbage(services_of(metadata=node))  # this node does not run the tasks of the store
    assert await store.engine.inline_data("deleted")

    await remove_garbage(services_of())
    assert await store.engine.inline_data("deleted") is None
    assert await store.engine.inline_data("kept")


async def test_garbage_replaced_upstream_is_kept(services_of, store, bucket, put_blob):
    class Replaced(MemoryBackend):
        async def delete(self, name, *, token=None):
            raise TokenMismatch(name)

    await put_blob("key")
    await store.delete(bucket, "key")
    assert await remove_garbage(services_of(storage=Replaced())) == 1
    assert await store.garbage() == []


async def test_interrupted_round_is_repeated(services, store, storage, bucket, put_blob):
    """The blob was removed but its record was not, as after a crash between the two steps."""
    blob = await put_blob("key")
    await store.delete(bucket, "key")
    await storage.delete(blob)
    assert await remove_garbage(services) == 1
    assert await store.garbage() == []


async def test_garbage_is_removed_in_batches_oldest_first(services_of, store, bucket, put_blob, monkeypatch):
    """Blobs that cannot be removed are skipped, even if they fill whole batches."""
    monkeypatch.setattr(cleanup, "BATCH", 2)

    class Refusing(MemoryBackend):
        def __init__(self):
            super().__init__()
            self.attempts = []

        async def delete(self, name, *, token=None):
            self.attempts.append(name)
            if len(self.attempts) <= 4:
                raise Unavailable("not now")

    storage = Refusing()
    blobs = [await put_blob(str(number)) for number in range(7)]
    dropped = []
    for number in (1, 0, 2, 3, 6, 5, 4):
        await store.delete(bucket, str(number))
        dropped.append(blobs[number])

    removed = await remove_garbage(services_of(storage=storage))

    assert removed == 3
    assert storage.attempts == dropped
    assert await store.garbage() == sorted(dropped[:4])


async def test_unexpected_fault_of_a_removal_is_raised(services_of, store, bucket, put_blob):
    class Broken(MemoryBackend):
        async def delete(self, name, *, token=None):
            raise ValueError("a bug")

    await put_blob("key")
    await store.delete(bucket, "key")
    with pytest.raises(ValueError, match="a bug"):
        await remove_garbage(services_of(storage=Broken()))
    assert len(await store.garbage()) == 1


async def test_each_node_removes_its_own_copies_and_the_engine_ends_the_record(
    services_of, node, store, storage, bucket, put_blob
):
    blob = await put_blob("key")
    await store.delete(bucket, "key")
    assert await remove_garbage(services_of(metadata=node)) == 1
    assert blob not in storage.memory.blobs
    assert node.forgotten == [((blob,), False)]
    assert await store.garbage() == [blob]


async def test_blobs_that_all_nodes_share_are_removed_by_one(services_of, node, store, bucket, put_blob):
    class Shared(MemoryBackend):
        capabilities = Capabilities(layout=Layout.NATIVE, inline=False)

    blob = await put_blob("key")
    storage = Shared()
    storage.memory.blobs[blob] = b""
    await store.delete(bucket, "key")

    assert await remove_garbage(services_of(metadata=node, storage=storage)) == 0
    assert blob in storage.memory.blobs

    node.runs_store_tasks = True
    assert await remove_garbage(services_of(metadata=node, storage=storage)) == 1
    assert node.forgotten == [((blob,), True)]
