"""A write whose answer or intent was lost is acknowledged only if the cloud or the metadata proves it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore.metadata import Attributes, Checksum, Encryption, ObjectProperties, Reserved
from bleepstore.metadata.commands import CommitObject, Content, DeleteObject, Reserve
from bleepstore.objects.gateway.engines import LEASE, Engines
from bleepstore.objects.gateway.intent_resolution import resolve
from bleepstore.objects.gateway.lost_intents import is_unrecorded, recorded_result
from bleepstore.storage.native import UpstreamEncryption
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend

from core.tests.upkeep.task_fixtures import bucket, make_engine, store

__all__ = ["bucket", "make_engine", "store"]
pytestmark = pytest.mark.anyio

OLD = ObjectProperties(owner="owner", acl=b"old")
NEW = replace(OLD, acl=b"new")


@pytest.fixture
async def engines(store, upstream):
    storage = NativeMemoryBackend(upstream)
    await storage.start(store.engine.store_id, fresh=True)
    return Engines(store.engine, storage, lambda: store.now, lambda: store.stamp()["id"])


@pytest.fixture
async def arrived(engines, upstream, bucket):
    """The object of the write, as the cloud describes it."""
    upstream.put("bucket", "key", b"new")
    return await engines.storage.stat("bucket/key")


@pytest.fixture
def write(store, bucket):
    def write(token, properties=NEW, etag="etag"):
        content = Content(size=3, blob="bucket/key", token=token)
        fields = {"content": content, "etag": etag, "properties": properties}
        return CommitObject(**store.stamp(), bucket=bucket.id, key="key", **fields)

    return write


async def test_intent_is_recorded_only_if_the_cloud_has_its_object(engines, store, bucket, arrived, write):
    async def stat(name):
        return replace(arrived, **differences)

    engines.storage.stat = stat
    no_digest = {"fingerprint": ""}
    # Each case has the encryption of the write, how the cloud's object differs from it, and the outcome.
    for algorithm, differences, is_recorded in [
        (None, {}, True),
        (None, {"headers": {"content-type": "added/by-the-cloud"}}, True),
        (None, {"fingerprint": "other"}, False),
        (None, {"token": "old"}, True),
        (None, {"token": "old", "metadata": {"a": "old"}}, False),
        (None, no_digest, True),
        (None, {**no_digest, "token": "old"}, False),
        (None, {**no_digest, "size": 4}, False),
        (None, {**no_digest, "headers": {"content-type": "a/b"}}, False),
        (None, {**no_digest, "metadata": {"a": "other"}}, False),
        ("AES256", no_digest, False),
        ("AES256", {**no_digest, "encryption": UpstreamEncryption(algorithm="aws:kms")}, False),
        ("AES256", {**no_digest, "encryption": UpstreamEncryption(algorithm="AES256")}, True),
    ]:
        await store.engine.apply(write("old", OLD))
        attributes = Attributes(encryption=Encryption(algorithm) if algorithm else None)
        command = write(None, replace(NEW, attributes=attributes))
        await store.apply(
            Reserve, reservation="r", holder="h", fingerprint=arrived.fingerprint, command=command
        )
        intent = await store.engine.intent(bucket.id, "key")

        result = await resolve(engines, intent)

        row = await store.object(bucket, "key")
        assert (result is not None) == is_recorded, differences
        acl_of_others = OLD.acl if row.token == "old" else None
        assert row.properties.acl == (NEW.acl if is_recorded else acl_of_others), differences
        assert row.token == differences.get("token", arrived.token)
        assert await store.engine.intent(bucket.id, "key") is None


async def test_write_without_its_intent_succeeds_only_if_it_has_a_new_row(engines, store, bucket, write):
    command = write("new")
    old = await store.engine.apply(write("old"))
    expected = Reserved(blob="bucket/key", token="old", seq=old.seq)
    assert await recorded_result(engines, bucket, command, expected) is None

    for other in (
        write("new", etag="other"),
        write("new", OLD),
        write("new", replace(NEW, owner="other")),
        write("new", replace(NEW, tags=b"a=1")),
    ):
        await store.engine.apply(other)
        assert await recorded_result(engines, bucket, command, expected) is None

    committed = await store.engine.apply(command)
    result = await recorded_result(engines, bucket, command, expected)
    assert result.seq == committed.seq
    deleted_bucket = replace(bucket, id=bucket.id + 1)
    assert await recorded_result(engines, deleted_bucket, command, expected) is None

    deletion = DeleteObject(**store.stamp(), bucket=bucket.id, key="key")
    assert await recorded_result(engines, bucket, deletion, expected) is None
    await store.engine.apply(deletion)
    result = await recorded_result(engines, bucket, deletion, expected)
    assert result.was_there
    assert await recorded_result(engines, bucket, command, expected) is None


async def test_late_write_overwrites_no_row_of_another_write(
    engines, store, bucket, arrived, write, upstream
):
    command = write(arrived.token)
    expected = Reserved(blob=None, token="", seq=0)
    assert await is_unrecorded(engines, bucket, command, expected)

    checksum = Checksum(algorithm="CRC32", value="AAAAAA==", type="FULL_OBJECT")
    of_client = replace(OLD, attributes=Attributes(checksum=checksum))
    for row, is_overwritten in [
        (write(arrived.token), False),
        (write(arrived.token, of_client), False),
        (write(arrived.token, OLD), True),  # a read has adopted the bytes
        (write("older", of_client), True),
    ]:
        committed = await store.engine.apply(row)
        assert await is_unrecorded(engines, bucket, command, expected) == is_overwritten
        assert await is_unrecorded(engines, bucket, command, replace(expected, seq=committed.seq))

    upstream.put("bucket", "key", b"newer")
    assert not await is_unrecorded(engines, bucket, command, expected)
    upstream.remove("bucket", "key")
    assert not await is_unrecorded(engines, bucket, command, expected)


@pytest.mark.parametrize(
    ("holder", "reservation", "age", "has_ended"),
    [
        pytest.param("this process", "active", LEASE + 1, False, id="own write in progress"),
        pytest.param("this process", "ended", 0, True, id="own write that has ended"),
        pytest.param("alive", "any", LEASE, False, id="other process within its lease"),
        pytest.param("alive", "any", LEASE + 1, True, id="other process after its lease"),
        pytest.param("dead", "any", 0, True, id="dead process"),
    ],
)
async def test_intent_is_resolved_only_after_its_write_has_ended(holder, reservation, age, has_ended):
    async def is_alive(name):
        return name != "dead"

    metadata = SimpleNamespace(holder="this process", is_alive=is_alive)
    engines = Engines(metadata, None, lambda: age, str, active={"active"})
    intent = SimpleNamespace(holder=holder, reservation=reservation, at=0)
    assert await engines.may_resolve(intent) == has_ended
