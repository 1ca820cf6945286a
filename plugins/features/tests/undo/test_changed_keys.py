"""Exactly which objects an undo deletes or replaces."""

import pytest
from bleepstore.metadata import Attributes, MetadataFull, ObjectProperties
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite.feature_reads import copy_differences, past_versions
from bleepstore_features.undo import undo as undo_module
from bleepstore_features.undo.snapshot_undo import SnapshotUndo
from bleepstore_features.undo.undo import Changes, Stopped, Undo
from bleepstore_testing.kits.metadata.kit_store import OWNER

pytestmark = pytest.mark.anyio

VERSIONED = {VERSIONING: b"Enabled"}
WRITES = {
    "1": {"etag": "1"},
    "2": {"etag": "2"},
    "s": {"etag": "1", "size": 11},
    "t": {"etag": "1", "properties": ObjectProperties(owner=OWNER, tags=b"a=b")},
    "a": {"etag": "1", "properties": ObjectProperties(owner=OWNER, acl=b"acl")},
    "o": {"etag": "1", "properties": ObjectProperties(owner="other")},
    "m": {
        "etag": "1",
        "properties": ObjectProperties(owner=OWNER, attributes=Attributes(metadata={"a": ""})),
    },
}
"""The steps in the history of a key. ``x`` deletes it, and ``|`` is the moment to which the undo returns."""
RESTORED = ("1|2", "1|x", "21|2x", "1|x2", "1x2|1", "1|s", "1|t", "1|a", "1|o", "1|m")
DELETED = ("|1", "|12", "1x|2")
UNCHANGED = ("1x|", "|1x", "1x|2x", "1|21", "1|x1", "1|")


async def allow(change) -> bool:
    return True


async def write(store, bucket, key: str, steps: str) -> None:
    for step in steps:
        if step == "x":
            await store.delete(bucket, key)
        else:
            await store.put(bucket, key, **WRITES[step])


async def contents(store, bucket, prefix: str = "") -> dict[str, tuple]:
    records = [
        await store.object(bucket, entry.key) for entry in (await store.listing(bucket, prefix)).entries
    ]
    return {record.key: (record.etag, record.size, record.properties) for record in records}


@pytest.fixture(params=["time", "snapshot"])
def undo_to_now(request, services, store):
    async def undo_to_now(bucket, prefix: str = "") -> Undo:
        if request.param == "time":
            return Undo(services, bucket, store.now, prefix, allow, None)
        target = await store.apply(BeginCopy, source=bucket.id, is_fork=False, name="goal")
        assert await store.apply(CopyRows, target=target, rows=1000)
        return SnapshotUndo(services, bucket, await store.engine.copy_reads.copy(target), prefix, allow, None)

    return undo_to_now


@pytest.mark.parametrize("page", [2, 1000])
async def test_undo_changes_exactly_the_keys_that_differ(store, undo_to_now, monkeypatch, page):
    monkeypatch.setattr(past_versions, "RANGE", page)
    monkeypatch.setattr(copy_differences, "RANGE", page)
    monkeypatch.setattr(undo_module, "MAX_CONCURRENT", page)
    bucket = await store.make_bucket(documents=VERSIONED)
    other = await store.make_bucket("other", documents=VERSIONED)
    histories = {"a": "1|2", "b": "1|2", "c": "|2"}
    histories |= {f"b/{history}": history for history in (*RESTORED, *DELETED, *UNCHANGED)}
    await write(store, other, "b/|1", "12")
    for key, history in histories.items():
        await write(store, bucket, key, history.partition("|")[0])
    undo = await undo_to_now(bucket, "b")
    expected = await contents(store, bucket, "b")
    for key, history in histories.items():
        await write(store, bucket, key, history.partition("|")[2])
    await write(store, other, "b/1|", "12")
    for outside in ("a", "c"):
        expected |= await contents(store, bucket, outside)

    planned = await undo.plan()
    await undo.run()

    assert await contents(store, bucket) == expected
    restored = len(RESTORED) + 1  # and the key that equals the prefix
    assert undo.done == planned == Changes(restored=restored, deleted=len(DELETED), bytes=10 * restored)
    assert await store.garbage() == []


@pytest.mark.parametrize("before", ["", "1"], ids=["deletion", "restoration"])
async def test_write_just_before_the_change_stays(store, undo_to_now, monkeypatch, before):
    bucket = await store.make_bucket(documents=VERSIONED)
    await write(store, bucket, "k", before)
    undo = await undo_to_now(bucket)
    await write(store, bucket, "k", "2")
    await undo.plan()

    async def apply_after_a_write(command):
        monkeypatch.undo()
        await store.put(bucket, "k", etag="newest")
        return await store.engine.apply(command)

    monkeypatch.setattr(store.engine, "apply", apply_after_a_write)
    await undo.run()
    assert undo.done == Changes(newer=1)
    assert (await store.object(bucket, "k")).etag == "newest"


@pytest.mark.parametrize(("error", "reported"), [(MetadataFull, Stopped), (OSError, OSError)])
async def test_failed_change_is_not_counted_as_done(store, undo_to_now, monkeypatch, error, reported):
    bucket = await store.make_bucket(documents=VERSIONED)
    undo = await undo_to_now(bucket)
    await write(store, bucket, "k", "1")
    await undo.plan()

    async def fail(command):
        raise error("no space")

    monkeypatch.setattr(store.engine, "apply", fail)
    with pytest.raises(reported):
        await undo.run()
    assert undo.done == Changes()


async def test_object_stays_from_the_moment_when_a_rule_could_remove_its_predecessor(services, store):
    rules = (
        b"\n<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
        b"<Rule><Status>Enabled</Status><Prefix>a</Prefix><NoncurrentVersionExpiration>"
        b"<NoncurrentDays>2</NoncurrentDays></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"
    )
    bucket = await store.make_bucket(documents={**VERSIONED, LIFECYCLE: rules})
    await write(store, bucket, "a-old", "1")
    undo = Undo(services, bucket, store.now, "", allow, None)
    await write(store, bucket, "a-old", "x")
    await write(store, bucket, "a", "1")
    await write(store, bucket, "b", "1")
    store.now += DAY
    await write(store, bucket, "a", "12")
    store.now = store.now // DAY * DAY + 2 * DAY - 1
    assert await undo.plan() == Changes(deleted=2, restored=1, bytes=10)
    store.now += 1
    await undo.run()
    assert list(await contents(store, bucket)) == ["a", "a-old"]
