"""Objects that the server stores itself, and methods with an older name."""

import hashlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.errors import S3Error
from bleepstore.events import SERVER, Origin
from bleepstore.metadata import ObjectRecord, Reason, Refused
from bleepstore.metadata.commands import DeleteObject, FollowEvents, PutBucketDocument, SetQuota
from bleepstore.metadata.default_retention import GOVERNANCE, OBJECT_LOCK
from bleepstore.objects.encryption.bucket_defaults import EncryptionRule
from bleepstore.objects.encryption.keyring import Keyring
from bleepstore.objects.encryption.object_keys import ObjectKeys
from bleepstore.objects.encryption.root_keys import new_key
from bleepstore.objects.local import LocalObjects
from bleepstore.secret import Secret
from bleepstore.settings import EncryptionSettings
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.testing.memory import MemoryBackend

pytestmark = pytest.mark.anyio
LARGE = bytes(range(256)) * 12_000


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[Any]:
    from bleepstore.testing.metadata import Store

    store = Store(lambda: SqliteEngine(tmp_path / "metadata.db", durable=False, token="one"))
    await store.open()
    yield store
    await store.close()


@pytest.fixture
async def bucket(store) -> Any:
    return await store.make_bucket()


@pytest.fixture
async def objects(store) -> LocalObjects:
    storage = MemoryBackend()
    await storage.start(store.engine.store_id, fresh=True)
    return LocalObjects(store.engine, storage, lambda: store.stamp()["id"], inline_limit=100)


async def in_pieces(content: bytes, error: Exception | None = None) -> AsyncIterator[bytes]:
    for start in range(0, len(content), 1_000_000):
        yield content[start : start + 1_000_000]
    if error is not None:
        raise error


async def content_of(objects: LocalObjects, record: ObjectRecord) -> bytes:
    return b"".join([piece async for piece in objects.read(record)])


@pytest.mark.parametrize("streamed", [False, True])
@pytest.mark.parametrize("content", [b"", b"small", LARGE], ids=["empty", "small", "large"])
async def test_put_stores_content_and_attributes(store, bucket, objects, content, streamed):
    committed = await objects.put(
        bucket,
        "report.csv",
        in_pieces(content) if streamed else content,
        **store.stamp(),
        content_type="text/csv",
        metadata={"source": "inventory"},
    )

    record = await store.object(bucket, "report.csv")
    attributes = record.properties.attributes
    assert await content_of(objects, record) == content
    assert record.etag == hashlib.md5(content).hexdigest()
    assert committed.etag == record.etag
    assert attributes.headers == {"content-type": "text/csv"}
    assert attributes.metadata == {"source": "inventory"}
    assert attributes.checksum.algorithm == "CRC64NVME"
    assert record.properties.owner == bucket.owner


@pytest.mark.parametrize("content", [b"small", LARGE], ids=["small", "large"])
async def test_read_with_start_and_without_length_yields_the_rest(store, bucket, objects, content):
    await objects.put(bucket, "key", content, **store.stamp(), content_type="text/plain")
    _, record = await store.engine.object(bucket.name, "key", data=True)
    pieces = [piece async for piece in objects.read(record, 2)]
    assert b"".join(pieces) == content[2:]


async def test_put_for_another_account_has_its_owner(store, bucket, objects):
    await objects.put(bucket, "log", b"line", **store.stamp(), content_type="text/plain", owner="another")
    assert (await store.object(bucket, "log")).properties.owner == "another"


async def test_put_into_a_followed_bucket_is_an_event_of_the_server(store, objects):
    bucket = await store.make_bucket("followed", documents={"notification": b"x"})
    await store.apply(FollowEvents, sinks=("sink",), followers=("sink",))
    await objects.put(bucket, "log", b"line", id="i", at=1, content_type="text/plain")
    (event,) = await store.engine.events("sink", 10)
    assert event.origin == Origin(requester=SERVER, address=SERVER, request_id="i")


async def test_put_over_quota_stores_nothing(store, bucket, objects):
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=1_000_000)
    with pytest.raises(Refused) as refused:
        await objects.put(bucket, "log", in_pieces(LARGE), **store.stamp(), content_type="text/plain")
    assert refused.value.reason is Reason.QUOTA_EXCEEDED
    assert await store.find(bucket, "log") is None
    assert not await objects.storage.names(range(256))


async def test_put_of_content_that_fails_stores_nothing(store, bucket, objects):
    content = in_pieces(LARGE, ConnectionError("the source is gone"))
    with pytest.raises(ConnectionError):
        await objects.put(bucket, "log", content, **store.stamp(), content_type="text/plain")
    assert await store.find(bucket, "log") is None
    assert not await objects.storage.names(range(256))


async def test_put_with_long_key_is_refused(store, bucket, objects):
    with pytest.raises(S3Error, match="KeyTooLongError"):
        await objects.put(bucket, "k" * 1025, b"", **store.stamp(), content_type="text/plain")


async def test_put_makes_a_version_with_the_default_retention(store, bucket, objects):
    for name, body in (("versioning", b"Enabled"), (OBJECT_LOCK, b"GOVERNANCE 1 Days")):
        await store.apply(PutBucketDocument, bucket=bucket.id, name=name, body=body)

    first = await objects.put(bucket, "log", b"first", **store.stamp(), content_type="text/plain")
    await objects.put(bucket, "log", b"second", **store.stamp(), content_type="text/plain")

    _, record = await store.engine.object(bucket.name, "log", first.version)
    lock = await store.engine.lock(record)
    assert await content_of(objects, record) == b"first"
    assert lock.mode == GOVERNANCE


async def test_remove_returns_whether_the_object_existed(store, bucket, objects):
    await store.put(bucket, "key")

    first = await objects.remove(bucket, DeleteObject(**store.stamp(), bucket=bucket.id, key="key"))
    second = await objects.remove(bucket, DeleteObject(**store.stamp(), bucket=bucket.id, key="key"))

    assert first.was_there
    assert not second.was_there


async def test_put_that_began_before_a_new_default_encryption_does_not_hide_it(store, bucket, objects):
    def new_id() -> str:
        return str(store.stamp()["id"])

    keyring = Keyring(store.engine, EncryptionSettings(root_key=Secret(new_key())), {}, lambda: 1, new_id)
    keys = ObjectKeys(keyring, disk_encrypts=False)
    objects = LocalObjects(store.engine, objects.storage, new_id, inline_limit=100, keys=keys)
    await objects.put(bucket, "before", b"x", content_type="a/b", **store.stamp())
    rule = EncryptionRule(algorithm="aws:kms").dump()
    await store.apply(PutBucketDocument, bucket=bucket.id, name="encryption", body=rule)
    updated_bucket = await store.engine.bucket(bucket.name)

    await objects.put(bucket, "during", b"x", content_type="a/b", **store.stamp())
    await objects.put(updated_bucket, "after", b"x", content_type="a/b", **store.stamp())

    record = await store.object(bucket, "after")
    assert record.properties.attributes.encryption.algorithm == "aws:kms"
