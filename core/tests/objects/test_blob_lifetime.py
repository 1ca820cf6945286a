"""A write discards its blob only if no row can have it. No object gets a lost blob, and reads keep theirs."""

import asyncio
from dataclasses import replace

import pytest
from bleepstore.metadata import (
    Encryption,
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.metadata.commands import CompleteUpload, CopyObject
from bleepstore.objects import blob_checks, rekeying
from bleepstore.objects.encryption.ciphers import ObjectKey
from bleepstore.storage import BlobMissing
from bleepstore.upkeep.cleanup import remove_garbage
from bleepstore_testing.kits.metadata.kit_store import source_of

from core.tests.upkeep.task_fixtures import bucket, make_engine, services, storage, store

__all__ = ["bucket", "make_engine", "services", "storage", "store"]
pytestmark = pytest.mark.anyio

KEY = ObjectKey(Encryption("AES256", 1, "data-key"), bytes(32))


@pytest.fixture
async def record(store, storage, bucket):
    """An object of two blobs."""
    storage.memory.blobs.update(one=b"1", two=b"2")
    return await store.new_multipart(bucket, "key", {"one": 1, "two": 1})


@pytest.fixture
def rekey(services, record, monkeypatch):
    monkeypatch.setattr(rekeying, "MAX_BLOB_BYTES", 1)
    return lambda: rekeying.rekey_version(services.objects, "bucket", record, KEY, services.new_id)


@pytest.fixture(params=["put", "rekey"])
def write(request, services, store, bucket, rekey):
    if request.param == "rekey":
        return rekey
    return lambda: services.objects.put(bucket, "key", b"new", **store.stamp(), content_type="a/b")


async def test_blob_is_published_before_its_commit_and_settled_after_it(write, store, storage, monkeypatch):
    memory = storage.memory
    apply = store.engine.apply

    async def checked_apply(command):
        assert memory.writing
        assert memory.writing <= memory.blobs.keys()
        return await apply(command)

    monkeypatch.setattr(store.engine, "apply", checked_apply)

    await write()

    assert not memory.writing
    assert await store.garbage() == ["one", "two"]
    referenced = {blob.name async for blob in store.engine.blobs()}
    assert referenced == memory.blobs.keys() - {"one", "two"}


async def test_failed_commit_keeps_its_blob_if_it_may_have_been_applied(write, store, storage, monkeypatch):
    memory = storage.memory

    async def fail(command):
        raise error

    monkeypatch.setattr(store.engine, "apply", fail)
    for error, is_kept in [
        (Refused(Reason.OBJECT_CHANGED), False),
        (MetadataBusy("queue"), False),
        (MetadataFull("disk"), False),
        (MetadataDamaged("row"), False),
        (MetadataUnavailable("sync"), True),
        (MetadataOutage("timeout"), True),
        (asyncio.CancelledError(), True),
    ]:
        before = set(memory.blobs)
        with pytest.raises(type(error)):
            await write()
        has_new_blob = set(memory.blobs) > before
        assert has_new_blob == is_kept, error
        # Upkeep decides about the blobs that are still in the journal.
        assert memory.writing == memory.blobs.keys() - {"one", "two"}


async def test_rekey_that_cannot_read_all_bytes_changes_nothing(rekey, record, store, storage, bucket):
    del storage.memory.blobs["two"]
    with pytest.raises(BlobMissing):
        await rekey()
    assert set(storage.memory.blobs) == {"one"}
    assert await store.object(bucket, "key") == record


async def test_download_keeps_the_blobs_of_a_deleted_object_until_it_ends(services, record, store, bucket):
    stream = await services.objects.open(record, 0, 2)
    await store.delete(bucket, "key")
    assert await remove_garbage(services) == 0
    assert [piece async for piece in stream] == [b"1", b"2"]
    await stream.aclose()
    assert await remove_garbage(services) == 2


async def test_short_and_failed_reads_hold_no_garbage_back(services, record, store, storage, bucket):
    first_byte = await services.objects.open(record, 0, 1)
    assert first_byte == b"1"

    del storage.memory.blobs["one"]
    with pytest.raises(BlobMissing):
        await services.objects.open(record, 0, 2)

    await store.delete(bucket, "key")
    with pytest.raises(BlobMissing):
        await services.objects.open(record, 1, 1)

    assert await remove_garbage(services) == 2


async def test_copy_of_a_lost_blob_replaces_no_object(services, record, store, storage, bucket):
    intact = await store.new_object(bucket, "intact")
    fields = {"source": source_of(record), "etag": "e", "properties": record.properties}
    command = CopyObject(**store.stamp(), bucket=bucket.id, key="intact", **fields)
    del storage.memory.blobs["two"]

    with pytest.raises(BlobMissing):
        await services.objects.copy(record, bucket, command)

    assert await store.object(bucket, "intact") == intact


@pytest.mark.parametrize(("lost_blob", "lost_part"), [("first", 1), ("two", 3), ("last", 4)])
async def test_upload_with_a_lost_part_replaces_no_object(
    services, record, store, storage, bucket, monkeypatch, lost_blob, lost_part
):
    monkeypatch.setattr(blob_checks, "GROUP_SIZE", 2)
    storage.memory.blobs.update(first=b"1", last=b"4")
    upload = await store.begin_with_parts(bucket, "key", {"first": 1})
    await store.part(upload, 2, data=b"2")
    await store.copy_part(upload, 3, record, 0, 2)
    await store.part(upload, 4, size=1, blob="last")
    fields = {"generation": 4, "parts": ((1, 4),), "size": 5, "etag": "e", "checksum": None}
    command = CompleteUpload(**store.stamp(), bucket=bucket.id, key="key", upload=upload.id, **fields)
    del storage.memory.blobs[lost_blob]

    with pytest.raises(blob_checks.PartLost) as caught:
        await services.objects.complete_upload(bucket, upload, command)

    assert caught.value.number == lost_part
    assert await store.object(bucket, "key") == record

    # The upload can still be completed with an intact part.
    await services.objects.complete_upload(bucket, upload, replace(command, parts=((2, 2),), size=1))
