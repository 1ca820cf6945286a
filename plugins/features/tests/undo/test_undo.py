"""Undo and earlier states of a bucket, compared with a dictionary for each moment."""

import random
from typing import Any

import pytest
from bleepstore import xml
from bleepstore.events import Origin
from bleepstore.metadata import Attributes, Encryption, ObjectProperties, PastObject
from bleepstore.metadata.commands import (
    CommitObject,
    FollowEvents,
    LockVersion,
    PutBucketDocument,
    PutObjectDocument,
    RekeyVersion,
    SetQuota,
)
from bleepstore.metadata.encryption import SSE_S3
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.metadata.write_times import UndatedObject
from bleepstore.sqlite.feature_reads import past_versions
from bleepstore.xml.shapes import (
    LifecycleConfiguration,
    LifecycleRule,
    LifecycleRuleFilter,
    NoncurrentVersionExpiration,
)
from bleepstore_features.undo import undo as undo_module
from bleepstore_features.undo.undo import Changes, Stopped, Undo
from bleepstore_testing.kits.metadata.kit_store import OWNER

from tests.support.runs.chance import rounds

pytestmark = pytest.mark.anyio


@pytest.fixture
async def bucket(store) -> Any:
    return await store.make_bucket(documents={VERSIONING: b"Enabled"})


@pytest.fixture
def undo(services, bucket):
    """An undo that may change everything."""

    def undo(time, *, prefix="", may=None, origin=None) -> Undo:
        async def always(change) -> bool:
            return may is None or may(change)

        return Undo(services, bucket, time, prefix, always, origin)

    return undo


async def run(undo: Undo) -> Changes:
    await undo.plan()
    await undo.run()
    return undo.done


@pytest.fixture
def contents(store, bucket):
    """The ETag of each object now."""

    async def contents() -> dict[str, str]:
        return {entry.key: entry.etag for entry in (await store.listing(bucket)).entries}

    return contents


@pytest.fixture
def contents_at(store, bucket):
    """The ETag of each object at a time, from pages; common prefixes have ``None``."""

    async def contents_at(time, *, prefix="", delimiter="", limit=1000) -> dict[str, str | None]:
        found = {}
        after = ""
        while after is not None:
            page = await store.engine.objects_at(
                bucket.id, time, prefix=prefix, delimiter=delimiter, after=after, limit=limit
            )
            assert len(page.entries) <= limit
            names = [one.key if isinstance(one, PastObject) else one for one in page.entries]
            assert not found.keys() & set(names)
            found |= {
                name: one.etag if isinstance(one, PastObject) else None
                for name, one in zip(names, page.entries, strict=True)
            }
            after = page.after
        assert list(found) == sorted(found)
        return found

    return contents_at


def rolled_up(objects, prefix, delimiter) -> dict[str, str | None]:
    found = {}
    for key in sorted(objects):
        if key.startswith(prefix):
            at = key.find(delimiter, len(prefix)) if delimiter else -1
            found[key if at < 0 else key[: at + 1]] = objects[key] if at < 0 else None
    return found


@pytest.mark.full
@pytest.mark.parametrize("seed", range(rounds(1, 8)))
async def test_every_moment_can_be_listed_and_brought_back(
    store, bucket, undo, contents, contents_at, monkeypatch, seed
):
    """Ranges are so small that each listing needs several."""
    chance = random.Random(seed)
    monkeypatch.setattr(past_versions, "RANGE", 3)
    monkeypatch.setattr(past_versions, "SMALL_RANGE", 1)
    monkeypatch.setattr(past_versions, "MAX_ROWS", chance.choice((1, 5, 1000)))
    monkeypatch.setattr(undo_module, "MAX_CONCURRENT", chance.choice((1, 3, 100)))
    keys = ["".join(chance.choices("ab/", k=chance.randint(1, 4))) for _ in range(15)]
    now: dict[str, str] = {}
    moments = [(store.now, now)]
    for _ in range(120):
        now = dict(now)
        key = chance.choice(keys)
        action = chance.random()
        if action < 0.6:
            now[key] = (await store.put(bucket, key)).etag
        elif action < 0.95:
            await store.delete(bucket, key)
            now.pop(key, None)
        else:
            time, then = chance.choice(moments)
            prefix = chance.choice(("", "a", "b/"))
            assert (await run(undo(time, prefix=prefix))).newer == 0
            now = {key: etag for key, etag in now.items() if not key.startswith(prefix)}
            now |= {key: etag for key, etag in then.items() if key.startswith(prefix)}
            assert await undo(time, prefix=prefix).plan() == Changes()
        assert await contents() == now
        moments.append((store.now, now))
    for time, then in chance.sample(moments, 20):
        for prefix, delimiter in (("", ""), ("", "/"), ("a", "b"), ("a/", "/")):
            for limit in (1, 3, 1000):
                listed = await contents_at(time, prefix=prefix, delimiter=delimiter, limit=limit)
                assert listed == rolled_up(then, prefix, delimiter)


async def test_restored_version_has_the_bytes_properties_and_parts_of_the_old_one(store, bucket, undo):
    properties = ObjectProperties(
        owner=OWNER, acl=b"acl", attributes=Attributes(headers={"content-type": "a/b"}, metadata={"c": "d"})
    )
    upload = await store.begin(bucket, "parts", properties=properties)
    for number in (1, 2, 3):
        await store.part(upload, number)
    old = await store.complete(bucket, upload, (1, 3))
    time = store.now
    change = {"bucket": bucket.id, "key": "parts", "version": old.version}
    await store.put(bucket, "parts")
    await store.apply(PutObjectDocument, **change, name="tags", body=b"set=later")
    before = await store.find(bucket, "parts", old.version)

    await run(undo(time))
    restored = await store.object(bucket, "parts")
    assert restored.etag == old.etag
    assert restored.size == old.size
    assert restored.parts == 3
    assert restored.properties == before.properties
    assert restored.properties.tags == b"set=later"
    assert restored.modified > time
    assert await store.spans(restored) == await store.spans(before)
    assert await store.engine.parts(restored.segments) == await store.engine.parts(before.segments)
    assert await store.engine.is_counted(bucket)

    for version in (old.version, restored.version):
        assert await store.garbage() == []
        await store.delete(bucket, "parts", version=version)
    assert len(await store.garbage()) == 3


async def test_key_written_after_the_undo_began_keeps_its_new_version(store, bucket, undo, contents):
    for key in ("a", "b", "c", "d"):
        await store.put(bucket, key)
    time = store.now
    for key in ("a", "b", "c", "new"):
        await store.delete(bucket, key) if key == "c" else await store.put(bucket, key)

    one = undo(time)
    assert (await one.plan()).restored == 3
    written = await store.put(bucket, "a")
    await store.put(bucket, "c")
    await store.delete(bucket, "c")
    await one.run()
    assert one.done.restored == 1
    assert one.done.deleted == 1
    assert one.done.newer == 2
    now = await contents()
    assert now["a"] == written.etag
    assert now.keys() == {"a", "b", "d"}


async def test_write_between_read_and_command_wins(store, services, bucket, undo, contents, monkeypatch):
    """The precondition is decided with the command, and not by an earlier read."""
    for key in ("changed", "deleted"):
        await store.put(bucket, key)
    time = store.now
    await store.put(bucket, "changed")
    await store.put(bucket, "made")
    await store.delete(bucket, "deleted")

    one = undo(time)
    etags = {}
    await one.plan()
    change = one._change

    async def late(changed) -> None:
        if changed.key not in etags:
            etags[changed.key] = (await store.put(bucket, changed.key)).etag
        await change(changed)

    monkeypatch.setattr(one, "_change", late)
    await one.run()
    assert one.done.newer == 3
    assert one.done.restored == 0
    assert one.done.deleted == 0
    assert await contents() == etags


async def test_versions_that_are_gone_are_counted_and_their_keys_stay(store, bucket, undo, contents):
    await store.put(bucket, "k")
    gone = await store.put(bucket, "k")
    time = store.now
    await store.put(bucket, "k")
    await store.delete(bucket, "k", version=gone.version)
    before = await contents()
    assert await undo(time).plan() == Changes(lost=1)
    assert await run(undo(time)) == Changes(lost=1)
    assert await contents() == before


async def test_object_written_before_versioning_may_have_replaced_another(store, services, undo):
    bucket = await store.make_bucket("late")
    time = store.now
    await store.put(bucket, "k")
    await store.apply(PutBucketDocument, bucket=bucket.id, name=VERSIONING, body=b"Enabled")
    middle = store.now
    await store.put(bucket, "k")

    async def may(change) -> bool:
        return True

    assert await Undo(services, bucket, time, "", may, None).plan() == Changes(lost=1)
    assert await Undo(services, bucket, middle, "", may, None).plan() == Changes(restored=1, bytes=10)


async def test_import_with_an_old_date_is_undone(store, bucket, undo, contents, contents_at):
    """The version has the date of the file. Only the name of its blob shows when it was written."""
    kept = await store.put(bucket, "replaced")
    time = store.now
    for key in ("replaced", "new"):
        await store.put(
            bucket, key, modified=time - 10**9, blob=f"{time + 500:012x}{key.encode().hex():0>20}"
        )
    assert await contents_at(time) == {"replaced": kept.etag}
    await run(undo(time))
    assert await contents() == {"replaced": kept.etag}


async def test_quota_is_compared_before_anything_changes(store, bucket, undo):
    for key in ("a", "b"):
        await store.put(bucket, key, size=1000)
    time = store.now
    for key in ("a", "b"):
        await store.delete(bucket, key)
    await store.apply(SetQuota, bucket=bucket.id, max_objects=3, max_bytes=10_000)
    used = await store.engine.usage(OWNER, bucket.id)
    planned = await undo(time).plan()
    assert planned.missing_objects == 1
    assert planned.restored == 2
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=used.counted_bytes + 2000)
    missing = (await undo(time).plan()).missing_bytes
    assert missing > 0

    enough = used.counted_bytes + 2000 + missing
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=enough - 1)
    with pytest.raises(Stopped, match="this needs"):
        await run(undo(time))
    await run(undo(time - 10**6))
    await store.apply(SetQuota, bucket=bucket.id, max_bytes=None)
    assert (await run(undo(time))).restored == 2


async def test_denied_changes_are_counted_and_left_out(store, bucket, undo, contents):
    time = store.now
    for key in ("mine", "yours"):
        await store.put(bucket, key)
    allowed = {"may": lambda change: change.key == "mine"}
    assert await undo(time, **allowed).plan() == Changes(deleted=1, denied=1)
    assert await run(undo(time, **allowed)) == Changes(deleted=1, denied=1)
    assert (await contents()).keys() == {"yours"}


async def test_locked_versions_stay_and_copies_get_the_default_retention(store, bucket, undo, contents):
    await store.apply(PutBucketDocument, bucket=bucket.id, name="object-lock", body=b"GOVERNANCE 1 Days")
    old = await store.put(bucket, "k")
    time = store.now
    made = await store.put(bucket, "k")
    hold = {"bucket": bucket.id, "key": "k", "version": made.version, "seq": made.seq, "hold": True}
    await store.apply(LockVersion, **hold)
    await run(undo(time))
    assert await contents() == {"k": old.etag}
    assert await store.find(bucket, "k", made.version) is not None


async def test_undo_sends_events_and_waits_for_sinks(store, services, bucket, undo, monkeypatch):
    monkeypatch.setattr(undo_module, "SINK_TIMEOUT", 0)
    monkeypatch.setattr(undo_module, "SINK_POLL_INTERVAL", 0)
    monkeypatch.setattr(undo_module, "BETWEEN_CHECKS", 1)
    monkeypatch.setattr(undo_module, "MAX_CONCURRENT", 1)
    await store.apply(FollowEvents, sinks=("sink",))
    await store.put(bucket, "old")
    time = store.now
    await store.delete(bucket, "old")
    await store.put(bucket, "new")
    origin = Origin(requester="who", address="ip", request_id="id")
    await run(undo(time, origin=origin.dump()))
    events = (await store.engine.events("sink", 10))[-2:]
    assert {(event.name, event.key, event.origin) for event in events} == {
        ("s3:ObjectCreated:Copy", "old", origin),
        ("s3:ObjectRemoved:DeleteMarkerCreated", "new", origin),
    }
    monkeypatch.setattr(services.settings.events, "backlog", 4)
    for key in ("a", "b"):
        await store.put(bucket, key)
    with pytest.raises(Stopped, match="are waiting for sink"):
        await run(undo(time))


@pytest.mark.parametrize(("days", "expected"), [(1, Changes(lost=1)), (30, Changes(deleted=1))])
async def test_object_whose_older_versions_may_have_expired_stays(store, bucket, undo, days, expected):
    """A rule may have removed its version of that time, so it is not known that it did not exist."""
    old = NoncurrentVersionExpiration(noncurrent_days=days)
    rule = LifecycleRule(
        id="r", status="Enabled", filter=LifecycleRuleFilter(prefix="k"), noncurrent_version_expiration=old
    )
    body = b"\n" + xml.write(LifecycleConfiguration(rules=(rule,)))
    await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)
    time = store.now
    await store.put(bucket, "k")
    store.now += 3 * DAY
    assert await undo(time).plan() == expected


async def test_import_is_undone_although_a_rule_removes_old_versions(store, bucket, undo):
    """The days of the rule count from the import, not from the date of the file."""
    old = NoncurrentVersionExpiration(noncurrent_days=1)
    rule = LifecycleRule(
        id="r", status="Enabled", filter=LifecycleRuleFilter(prefix=""), noncurrent_version_expiration=old
    )
    body = b"\n" + xml.write(LifecycleConfiguration(rules=(rule,)))
    await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)
    time = store.now
    await store.put(bucket, "k", modified=time - 100 * DAY)
    assert await undo(time).plan() == Changes(deleted=1)


async def test_import_with_a_future_date_exists_from_its_import(store, bucket, undo, contents_at):
    written = await store.put(bucket, "k", modified=store.now + DAY)
    assert await contents_at(store.now) == {"k": written.etag}
    assert await undo(store.now).plan() == Changes()


async def put_as_before(store, bucket, key, *, date, named, encrypted=True):
    """A version as release d012972 left it: no time is recorded, and its blob has the time ``named``."""
    attributes = Attributes(encryption=Encryption(SSE_S3, 1, "key") if encrypted else None)
    command = CommitObject(
        id=store.stamp()["id"],
        at=date,
        bucket=bucket.id,
        key=key,
        content=store.content(blob=f"{named:012x}{store.now:020x}"),
        etag=f"etag-{store.now}",
        properties=ObjectProperties(owner=OWNER, attributes=attributes),
    )
    return await store.engine.apply(command)


async def test_version_that_an_earlier_release_rekeyed_or_imported_is_kept(store, bucket, undo, contents):
    time = store.now
    for key in ("kept", "deleted", "plain import"):
        await put_as_before(store, bucket, key, date=time, named=time + 500, encrypted=key != "plain import")
    await store.delete(bucket, "deleted")
    page = await store.engine.objects_at(bucket.id, time, prefix="", delimiter="", after="", limit=9)
    assert [one.key for one in page.entries if isinstance(one, UndatedObject)] == ["deleted", "kept"]
    assert len(page.entries) == 2
    expected = Changes(restored=1, restored_undated=1, deleted=1, undated=1, bytes=10)
    assert await undo(time).plan() == await run(undo(time)) == expected
    assert (await contents()).keys() == {"kept", "deleted"}


async def test_version_is_dated_by_the_version_that_it_replaced(store, bucket, undo):
    await store.put(bucket, "k")
    await put_as_before(store, bucket, "k", date=store.now + 1, named=store.now + DAY)
    assert await undo(store.now).plan() == Changes()


async def test_plain_import_of_an_earlier_release_is_undone_after_its_encryption(store, bucket, undo):
    time = store.now
    old = await put_as_before(store, bucket, "k", date=time, named=time + 500, encrypted=False)
    change = {"replaces": None, "encryption": Encryption(SSE_S3, 1, "key")}
    blobs = ((f"{time + 500:012x}{0:020x}", 10),)
    await store.apply(RekeyVersion, bucket=bucket.id, key="k", seq=old.seq, blobs=blobs, **change)
    assert await undo(time).plan() == Changes(deleted=1)
