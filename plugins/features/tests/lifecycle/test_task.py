"""Lifecycle rules of a bucket, with a clock that the tests control."""

import asyncio
import random
from dataclasses import replace

import pytest
from bleepstore import turns, xml
from bleepstore.metadata import Attributes, ObjectProperties
from bleepstore.metadata.commands import PutBucketDocument, PutObjectDocument
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE, Rules
from bleepstore.monitoring.clock_guard import ClockGuard, guard_clock
from bleepstore.pacer import Pacer
from bleepstore.s3.tags import tags_from_header
from bleepstore.settings import Duration, LifecycleSettings, Settings
from bleepstore.storage import Unavailable
from bleepstore.storage.measures import Measure
from bleepstore.upkeep.cleanup import expire_uploads
from bleepstore.xml.shapes import (
    AbortIncompleteMultipartUpload,
    LifecycleConfiguration,
    LifecycleExpiration,
    LifecycleRule,
    LifecycleRuleFilter,
    Tag,
    Transition,
)
from bleepstore_features.lifecycle import task as walk
from bleepstore_features.lifecycle.task import Lifecycle
from bleepstore_testing.kits.metadata.kit_store import OWNER, START

pytestmark = pytest.mark.anyio


def expire(days: int, prefix: str = "", **more) -> LifecycleRule:
    actions = more or {"expiration": LifecycleExpiration(days=days)}
    return LifecycleRule(
        id=f"{prefix}{days}", status="Enabled", filter=LifecycleRuleFilter(prefix=prefix), **actions
    )


@pytest.fixture
def put_rules(store, bucket):
    """Set the rules of the bucket, or delete them if there are no arguments."""

    async def put(*rules: LifecycleRule) -> None:
        body = b"\n" + xml.write(LifecycleConfiguration(rules=rules)) if rules else None
        await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)

    return put


@pytest.fixture
def keys(store, bucket):
    async def keys() -> list[str]:
        return [entry.key for entry in (await store.listing(bucket)).entries]

    return keys


async def test_expired_objects_are_removed_and_others_kept(services, store, bucket, put_rules, keys, caplog):
    caplog.set_level("INFO", "bleepstore.upkeep")
    await put_rules(expire(3, "logs/"))
    for key in ("logs/a", "logs/b", "other"):
        await store.put(bucket, key)
    rounds = Lifecycle()
    store.now = START // DAY * DAY + 4 * DAY - 1
    await rounds.round(services)
    assert await keys() == ["logs/a", "logs/b", "other"]
    store.now += 1
    await rounds.round(services)
    assert await keys() == ["other"]
    assert caplog.messages[-1] == "lifecycle of bucket: expire 2; 2 versions checked"


async def test_object_whose_tag_is_removed_during_the_walk_is_kept(
    services, store, bucket, put_rules, keys, monkeypatch
):
    async def set_tags(key, tags):
        await store.apply(PutObjectDocument, bucket=bucket.id, key=key, version=None, name="tags", body=tags)

    async def remove_tag(*_):
        await set_tags("untagged", None)

    tagged = LifecycleRuleFilter(tag=Tag(key="expire", value="yes"))
    expiration = LifecycleExpiration(days=3)
    await put_rules(LifecycleRule(id="tagged", status="Enabled", filter=tagged, expiration=expiration))
    for key in ("tagged", "untagged"):
        await store.put(bucket, key)
        await set_tags(key, tags_from_header("expire=yes"))
    # A batch that is not full waits for the end of the walk, which follows this step.
    monkeypatch.setattr(walk.Walk, "_walk_uploads", remove_tag)
    store.now += 5 * DAY

    await Lifecycle().round(services)

    assert await keys() == ["untagged"]


async def test_days_of_rules_are_as_long_as_the_setting_says(services, store, bucket, put_rules, keys):
    """This shows the effect of a rule within seconds."""
    short = replace(services, settings=Settings(lifecycle=LifecycleSettings(day=Duration(10_000))))
    await put_rules(expire(3))
    await store.put(bucket, "a")
    store.now = store.now // 10_000 * 10_000 + 40_000 - 1
    await Lifecycle().round(short)
    assert await keys() == ["a"]
    store.now += 1
    await Lifecycle().round(services)
    assert await keys() == ["a"]
    await Lifecycle().round(short)
    assert await keys() == []


async def test_bucket_is_walked_once_a_day_and_again_for_new_rules(
    services, store, bucket, put_rules, keys, monkeypatch
):
    """Wire trap 65: rules apply to existing objects, and deleted rules to none."""
    await store.put(bucket, "a")
    store.now += 10 * DAY
    rounds = Lifecycle()
    await rounds.round(services)
    await put_rules(expire(20))
    await rounds.round(services)
    assert await keys() == ["a"]
    await put_rules(expire(5, "b"), expire(5, "a"))
    await rounds.round(services)
    assert await keys() == []
    old = store.now
    store.now -= 6 * DAY
    await store.put(bucket, "a")
    store.now = old
    await rounds.round(services)
    assert await keys() == ["a"]  # found by the walk of the next day
    await put_rules()
    store.now += DAY
    await rounds.round(services)
    assert await keys() == ["a"]


async def test_event_loop_runs_between_versions_that_take_long(
    services, store, bucket, put_rules, monkeypatch
):
    """A thousand rules may take a millisecond for each version."""
    monkeypatch.setattr(turns, "MAX_TURN", 0.0)
    await put_rules(expire(3))
    for number in range(50):
        await store.put(bucket, f"k{number}")
    looked = most = 0

    def due(*_: object) -> None:
        nonlocal looked, most
        looked += 1
        most = max(most, looked)

    async def others() -> None:
        nonlocal looked
        while True:
            looked = 0
            await asyncio.sleep(0)

    monkeypatch.setattr(Rules, "due", due)
    other = asyncio.ensure_future(others())
    await Lifecycle().round(services)
    other.cancel()
    assert most == 1


async def test_object_overwritten_after_the_check_is_kept(services, store, bucket, put_rules, monkeypatch):
    """Wire trap 73"""
    await put_rules(expire(1))
    await store.put(bucket, "a")
    await store.put(bucket, "b")
    store.now += 3 * DAY
    delete = services.objects.remove
    overwritten = []

    async def overtaken(of, command):
        if command.key == "a":
            overwritten.append(await store.put(bucket, "a"))
        return await delete(of, command)

    monkeypatch.setattr(services.objects, "remove", overtaken)
    await Lifecycle().round(services)
    assert (await store.object(bucket, "a")).seq == overwritten[0].seq
    assert await store.find(bucket, "b") is None


async def test_deleting_the_rules_stops_a_walk_in_progress(
    services, store, bucket, put_rules, keys, monkeypatch
):
    """Wire trap 65: if a rule deletes the wrong objects, deleting the rule saves the others."""
    monkeypatch.setattr(walk, "AT_ONCE", 2)
    await put_rules(expire(1))
    for number in range(6):
        await store.put(bucket, str(number))
    store.now += 3 * DAY
    delete = services.objects.remove

    async def noticed(of, command):
        await put_rules()
        return await delete(of, command)

    monkeypatch.setattr(services.objects, "remove", noticed)
    await Lifecycle().round(services)
    assert await keys() == ["2", "3", "4", "5"]


async def test_walk_is_repeated_after_a_backend_error(services, store, bucket, put_rules, keys, monkeypatch):
    await put_rules(expire(1))
    await store.put(bucket, "a")
    store.now += 3 * DAY
    rounds = Lifecycle()

    async def fails(of, command):
        raise Unavailable("upstream is down")

    with monkeypatch.context() as patch:
        patch.setattr(services.objects, "remove", fails)
        assert await rounds.round(services) == (1, False)
    assert await keys() == ["a"]
    assert await rounds.round(services) == (1, True)
    assert await keys() == []


async def test_storage_class_changes_and_nothing_else(services, store, bucket, put_rules):
    """Wire trap 72"""
    await put_rules(expire(1, transitions=(Transition(days=30, storage_class="STANDARD_IA"),)))
    attributes = Attributes(headers={"content-type": "text/ü"}, metadata={"b": "1", "a": "2"})
    properties = ObjectProperties(owner=OWNER, attributes=attributes, tags=b"a=b")
    await store.put(bucket, "large", size=128 * 1024, properties=properties)
    await store.put(bucket, "small", size=10)
    large = await store.object(bucket, "large")
    small = await store.object(bucket, "small")
    store.now += 32 * DAY
    await Lifecycle().round(services)
    assert await store.object(bucket, "small") == small
    moved = await store.object(bucket, "large")
    assert moved.properties.attributes.storage_class == "STANDARD_IA"
    moved.properties.attributes.storage_class = "STANDARD"
    assert moved == large


async def test_uploads_are_aborted_by_rules_and_not_by_the_servers_own_days(
    services, store, bucket, put_rules, monkeypatch
):
    """Wire trap 71"""
    await put_rules(
        expire(
            30,
            "long",
            abort_incomplete_multipart_upload=AbortIncompleteMultipartUpload(days_after_initiation=30),
        ),
        expire(
            2,
            "short",
            abort_incomplete_multipart_upload=AbortIncompleteMultipartUpload(days_after_initiation=2),
        ),
    )
    for _ in range(3):
        await store.begin(bucket, "long")
    for key in ("short", "other"):
        await store.begin(bucket, key)
    rounds = Lifecycle()

    async def left() -> list[str]:
        return [upload.key for upload in (await store.uploads(bucket)).entries]

    store.now += 3 * DAY
    await rounds.round(services)
    assert await left() == ["long", "long", "long", "other"]
    store.now += 5 * DAY
    monkeypatch.setattr("bleepstore.upkeep.cleanup.BATCH", 2)
    assert await expire_uploads(services) == 1
    assert await left() == ["long", "long", "long"]
    assert await expire_uploads(services) == 0
    store.now += 23 * DAY
    await rounds.round(services)
    assert await left() == []


@pytest.mark.full
async def test_year_of_days_agrees_with_a_plain_model(services, store, bucket, put_rules, keys):
    """Random rules and objects: after each day, exactly the objects remain that no rule has expired."""
    chance = random.Random(7)
    rounds = Lifecycle()
    model: dict[str, int] = {}
    rules: list[tuple[str, int]] = []
    store.now = START // DAY * DAY
    for day in range(365):
        if day % 30 == 0:
            rules = [(chance.choice(("", "a", "b", "ab")), chance.randint(1, 60)) for _ in range(3)]
            await put_rules(*(expire(days, prefix) for prefix, days in rules))
        midnight = store.now = (store.now // DAY + 1) * DAY
        await rounds.round(services)
        for key, written in list(model.items()):
            # An object lives for the rest of the day of its write, and this many days more.
            if any(
                key.startswith(prefix) and midnight // DAY > written // DAY + days for prefix, days in rules
            ):
                del model[key]
        assert await keys() == sorted(model)
        for _ in range(chance.randint(0, 3)):
            store.now = midnight + chance.randint(store.now - midnight, DAY - 10_000)
            key = "".join(chance.choices("abc", k=chance.randint(1, 3)))
            model[key] = (await store.put(bucket, key)).modified


@pytest.mark.parametrize(("free", "gives_way"), [(50, True), (5, False)])
async def test_walk_gives_way_to_clients_unless_the_disk_is_nearly_full(
    services, store, bucket, put_rules, keys, monkeypatch, free, gives_way
):
    delays = []

    async def sleep(seconds):
        delays.append(seconds)

    async def measures():
        sizes = {"disk_free_bytes": free, "disk_bytes": 100}
        return [Measure(name=name, value=value, help="") for name, value in sizes.items()]

    monkeypatch.setattr(services.storage, "measures", measures)
    monkeypatch.setattr(Pacer, "load", 1)
    services.shared[Pacer] = Pacer([0], sleep=sleep)
    await put_rules(expire(1))
    for number in range(walk.AT_ONCE):
        await store.put(bucket, f"k{number}")
    store.now += 3 * DAY
    await Lifecycle().round(services)
    assert await keys() == []
    assert len(delays) == (4 if gives_way else 0)


async def test_jump_of_the_clock_stops_rules_until_it_is_confirmed(services, store, bucket, put_rules, keys):
    await put_rules(expire(3650))
    await store.put(bucket, "new")
    guard_clock(services)
    store.now += 7300 * DAY
    rounds = Lifecycle()
    await rounds.round(services)
    assert await keys() == ["new"]
    await services.shared[ClockGuard].confirm()
    await rounds.round(services)
    assert await keys() == []
