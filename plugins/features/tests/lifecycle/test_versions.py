"""Lifecycle rules in buckets with versioning."""

import random
from dataclasses import dataclass

import pytest
from bleepstore import xml
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.commands import FollowEvents, LockVersion, PutBucketDocument
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.xml.shapes import (
    LifecycleConfiguration,
    LifecycleExpiration,
    LifecycleRule,
    LifecycleRuleFilter,
    NoncurrentVersionExpiration,
    NoncurrentVersionTransition,
)
from bleepstore_features.lifecycle.task import Lifecycle
from bleepstore_testing.kits.metadata.kit_store import START

pytestmark = pytest.mark.anyio


@pytest.fixture
def put_rule(store, bucket):
    """Set the only rule of the bucket."""

    async def put(*, days=None, markers=None, old_days=None, newest=None) -> None:
        old = NoncurrentVersionExpiration(noncurrent_days=old_days, newer_noncurrent_versions=newest)
        expiration = LifecycleExpiration(days=days, expired_object_delete_marker=markers)
        rule = LifecycleRule(
            id="r",
            status="Enabled",
            filter=LifecycleRuleFilter(),
            expiration=expiration if days or markers else None,
            noncurrent_version_expiration=old if old_days else None,
        )
        body = b"\n" + xml.write(LifecycleConfiguration(rules=(rule,)))
        await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)

    return put


@pytest.fixture
def set_versioning(store, bucket):
    async def put(status: str) -> None:
        await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=status.encode())

    return put


@pytest.fixture
def versions(store, bucket):
    """Key and ``marker`` of all versions."""

    async def versions() -> list[tuple[str, bool]]:
        page = await store.engine.list_versions(
            bucket.id, prefix="", delimiter="", after=("", ""), limit=10_000
        )
        return [(one.key, one.marker) for one in page.entries]

    return versions


@pytest.fixture
def walk(services, store):
    """Let some days pass, and do what the rules require then."""
    rounds = Lifecycle()

    async def walk(days: int) -> None:
        store.now = (store.now // DAY + days) * DAY
        assert await rounds.round(services) == (1, True)

    return walk


async def test_expired_object_gets_one_delete_marker(store, bucket, put_rule, set_versioning, versions, walk):
    """Wire trap 112, 113: it happens once, never on a marker, and with its own event."""
    await store.apply(FollowEvents, sinks=("kit",))
    await set_versioning("Enabled")
    await put_rule(days=1)
    await store.put(bucket, "k")
    for _ in range(5):
        await walk(2)
        assert await versions() == [("k", True), ("k", False)]
    names = [event.name for event in await store.engine.events("kit", 10)]
    assert names == ["s3:ObjectCreated:Put", "s3:LifecycleExpiration:DeleteMarkerCreated"]


async def test_expired_null_version_is_replaced_while_versioning_is_suspended(
    store, bucket, put_rule, set_versioning, versions, walk
):
    """Wire trap 112"""
    await set_versioning("Enabled")
    await store.put(bucket, "k")
    await set_versioning("Suspended")
    await store.put(bucket, "k")
    await put_rule(days=1)
    await walk(2)
    assert await versions() == [("k", True), ("k", False)]
    assert await store.find(bucket, "k", "null") is None


async def test_rules_remove_all_versions_of_a_deleted_key(
    store, bucket, put_rule, set_versioning, versions, walk
):
    """Wire trap 66, 113: the versions are removed first, and then the marker, which is alone."""
    await store.apply(FollowEvents, sinks=("kit",))
    await set_versioning("Enabled")
    await put_rule(markers=True, old_days=3)
    for _ in range(3):
        await store.put(bucket, "k")
    await store.delete(bucket, "k")
    await walk(3)
    assert len(await versions()) == 4
    await walk(1)
    assert await versions() == [("k", True)]
    await walk(1)
    assert await versions() == []
    names = [event.name for event in await store.engine.events("kit", 10)]
    assert names[4:] == ["s3:LifecycleExpiration:Delete"] * 4


async def test_version_restored_after_the_check_is_kept(
    services, store, bucket, put_rule, set_versioning, walk, monkeypatch
):
    """Wire trap 73: a client removes the delete marker to restore the object."""
    await set_versioning("Enabled")
    await put_rule(old_days=1)
    made = await store.put(bucket, "k")
    await store.delete(bucket, "k")
    marker = await store.engine.delete_marker(bucket.id, "k")
    delete = services.objects.remove

    async def overtaken(of, command):
        await store.delete(bucket, "k", version=marker.version)
        return await delete(of, command)

    monkeypatch.setattr(services.objects, "remove", overtaken)
    await walk(3)
    assert (await store.object(bucket, "k")).version == made.version


async def test_older_versions_go_on_a_full_disk_where_no_marker_can_be_made(
    services, store, bucket, put_rule, set_versioning, versions, walk, monkeypatch
):
    await set_versioning("Enabled")
    await put_rule(days=1, old_days=1)
    for _ in range(2):
        await store.put(bucket, "k")
    store.now = (store.now // DAY + 3) * DAY
    delete = services.objects.remove

    async def without_room(of, command):
        if command.version is None:
            raise MetadataFull("the disk is full")
        return await delete(of, command)

    with monkeypatch.context() as patch:
        patch.setattr(services.objects, "remove", without_room)
        assert await Lifecycle().round(services) == (1, False)
    assert await versions() == [("k", False)]
    await walk(0)
    assert await versions() == [("k", True), ("k", False)]


async def test_storage_class_of_older_versions_changes(store, bucket, set_versioning, walk):
    """Wire trap 72"""
    await set_versioning("Enabled")
    transition = NoncurrentVersionTransition(
        noncurrent_days=30, storage_class="STANDARD_IA", newer_noncurrent_versions=1
    )
    rule = LifecycleRule(
        id="r", status="Enabled", filter=LifecycleRuleFilter(), noncurrent_version_transitions=(transition,)
    )
    body = b"\n" + xml.write(LifecycleConfiguration(rules=(rule,)))
    await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)
    made = [await store.put(bucket, "k", size=200_000) for _ in range(3)]
    await walk(32)
    found = [await store.find(bucket, "k", one.version) for one in made]
    classes = [one.properties.attributes.storage_class for one in found]
    assert classes == ["STANDARD_IA", "STANDARD", "STANDARD"]


async def test_locked_version_is_passed_over_and_its_key_gets_a_marker(
    store, bucket, put_rule, set_versioning, versions, walk, caplog
):
    """Wire trap 113"""
    caplog.set_level("INFO", "bleepstore.upkeep")
    await set_versioning("Enabled")
    await store.apply(PutBucketDocument, bucket=bucket.id, name="object-lock", body=b"")
    await put_rule(days=1, old_days=1)
    made = await store.put(bucket, "k")
    lock = {"bucket": bucket.id, "key": "k", "version": made.version, "seq": made.seq}
    await store.apply(LockVersion, **lock, mode="COMPLIANCE", until=made.modified + 20 * DAY)
    for _ in range(5):
        await walk(3)
        assert await versions() == [("k", True), ("k", False)]
    assert "1 skipped because they changed" in caplog.text
    await walk(10)
    assert await versions() == [("k", True)]


@dataclass
class Version:
    """One version of the model; times are days."""

    marker: bool
    made: int
    null: bool
    replaced: int = 0


def put(kept: list[Version], version: Version) -> None:
    """Add a version to those of a key, newest first. A version ``null`` replaces the old one."""
    if version.null:
        kept[:] = [one for one in kept if not one.null]
    if kept:
        kept[0].replaced = kept[0].replaced or version.made
    kept.insert(0, version)


@pytest.mark.full
async def test_year_of_versions_agrees_with_a_plain_model(
    store, bucket, put_rule, set_versioning, versions, walk
):
    """Random rules, writes and deletes. Versioning is suspended sometimes."""
    chance = random.Random(3)
    model = {key: list[Version]() for key in "abc"}
    suspended = False
    rule = dict[str, int | None]()
    store.now = START // DAY * DAY
    for day in range(START // DAY + 1, START // DAY + 366):
        if not day % 20 or not rule:
            suspended = chance.random() < 0.3
            await set_versioning("Suspended" if suspended else "Enabled")
            old = {"old_days": chance.randint(1, 9), "newest": chance.choice([None, 1, 3])}
            rule = chance.choice([{"days": chance.randint(1, 9)}, {"markers": True}, {}]) | old
            await put_rule(**rule)
        await walk(1)
        for kept in model.values():
            left = []
            older = 0
            expired = False
            for number, version in enumerate(kept):
                if number:
                    gone = older >= (rule["newest"] or 0) and day > version.replaced + rule["old_days"]
                    older += not version.marker
                elif version.marker and len(kept) > 1:
                    gone = False
                else:
                    gone = "days" in rule and day > version.made + rule["days"]
                    gone = gone or (version.marker and "markers" in rule)
                if not gone or not (number or version.marker):
                    left.append(version)
                expired = expired or (gone and not (number or version.marker))
            kept[:] = left
            if expired:
                put(kept, Version(True, day, suspended))
        assert await versions() == [(key, one.marker) for key, kept in model.items() for one in kept], day
        for _ in range(chance.randint(0, 3)):
            key = chance.choice("abc")
            marker = chance.random() < 0.3
            await (store.delete(bucket, key) if marker else store.put(bucket, key))
            put(model[key], Version(marker, day, suspended))
