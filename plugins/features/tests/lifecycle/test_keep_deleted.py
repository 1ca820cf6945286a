"""The bucket setting ``keep_deleted``, with a clock that the tests control."""

import pytest
from bleepstore import xml
from bleepstore.metadata.commands import LockVersion, PutBucketDocument
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.upkeep.keep_deleted import keep_deleted, kept_days
from bleepstore.upkeep.stored_rules import stored_rules
from bleepstore.xml.shapes import (
    LifecycleConfiguration,
    LifecycleExpiration,
    LifecycleRule,
    LifecycleRuleFilter,
)
from bleepstore_features.lifecycle.task import Lifecycle

pytestmark = pytest.mark.anyio


@pytest.fixture
def keep(services, bucket):
    async def keep(days: int | None) -> None:
        await keep_deleted(services, bucket.id, days)

    return keep


@pytest.fixture
def document(services, bucket):
    async def document(name: str) -> bytes | None:
        return await services.metadata.bucket_document(bucket.id, name)

    return document


@pytest.fixture
def put_document(store, bucket):
    async def put(name: str, body: bytes | None) -> None:
        await store.apply(PutBucketDocument, bucket=bucket.id, name=name, body=body)

    return put


@pytest.fixture
def versions(store, bucket):
    """Key and ``marker`` of all versions."""

    async def versions() -> list[tuple[str, bool]]:
        page = await store.engine.list_versions(
            bucket.id, prefix="", delimiter="", after=("", ""), limit=1000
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


async def test_deleted_and_replaced_objects_are_removed_after_the_days(store, bucket, keep, versions, walk):
    await store.put(bucket, "replaced")
    await store.put(bucket, "deleted")
    await store.put(bucket, "untouched")
    await keep(30)
    await store.put(bucket, "replaced")
    await store.delete(bucket, "deleted")
    everything = [("deleted", True), ("deleted", False), ("replaced", False), ("replaced", False)]
    await walk(30)
    assert await versions() == [*everything, ("untouched", False)]
    await walk(1)
    assert await versions() == [("deleted", True), ("replaced", False), ("untouched", False)]
    await walk(1)
    assert await versions() == [("replaced", False), ("untouched", False)]
    await walk(400)
    assert await versions() == [("replaced", False), ("untouched", False)]


async def test_setting_acts_beside_lifecycle_rules(store, bucket, keep, put_document, versions, walk):
    rule = LifecycleRule(
        id="logs",
        status="Enabled",
        filter=LifecycleRuleFilter(prefix="logs/"),
        expiration=LifecycleExpiration(days=1),
    )
    await keep(3)
    for key in ("logs/a", "other"):
        await store.put(bucket, key)
    await put_document(LIFECYCLE, b"\n" + xml.write(LifecycleConfiguration(rules=(rule,))))
    await walk(2)
    assert await versions() == [("logs/a", True), ("logs/a", False), ("other", False)]
    await put_document(LIFECYCLE, None)
    await walk(5)
    await walk(1)
    assert await versions() == [("other", False)]


async def test_locked_version_is_kept_until_its_lock_ends(store, bucket, keep, put_document, versions, walk):
    await keep(1)
    await put_document("object-lock", b"")
    made = await store.put(bucket, "k")
    lock = {"bucket": bucket.id, "key": "k", "version": made.version, "seq": made.seq}
    await store.apply(LockVersion, **lock, mode="COMPLIANCE", until=made.modified + 20 * DAY)
    await store.delete(bucket, "k")
    await walk(10)
    assert await versions() == [("k", True), ("k", False)]
    await walk(12)
    assert await versions() == [("k", True)]


async def test_turned_off_setting_keeps_no_new_deletes_and_removes_old_versions_in_time(
    services, store, bucket, keep, document, versions, walk
):
    await keep(10)
    await store.put(bucket, "before")
    await store.delete(bucket, "before")
    await keep(None)
    assert await kept_days(services, bucket.id) is None
    assert await document("versioning") == b"Suspended"
    await store.put(bucket, "after")
    await store.delete(bucket, "after")
    await walk(2)
    assert await versions() == [("before", True), ("before", False)]
    await walk(10)
    await walk(1)
    assert await versions() == []
    await keep(None)
    await keep(7)
    assert await kept_days(services, bucket.id) == 7
    assert await document("versioning") == b"Enabled"


async def test_versions_are_kept_if_a_client_enables_versioning_after_the_setting_was_turned_off(
    services, store, bucket, keep, put_document, versions
):
    await keep(3)
    await keep(None)
    await put_document("versioning", b"Enabled")
    await store.put(bucket, "k")
    await store.put(bucket, "k")
    for state in (b"Enabled", b"Suspended"):
        await put_document("versioning", state)
        store.now += 400 * DAY
        await Lifecycle().round(services)
    assert await versions() == [("k", False), ("k", False)]


async def test_turned_off_setting_leaves_versioning_that_was_enabled_before(
    services, bucket, keep, document, put_document
):
    await put_document("versioning", b"Enabled")
    await keep(10)
    await keep(20)
    await keep(None)
    assert await document("versioning") == b"Enabled"
    assert await document("keep-deleted") is None


async def test_turned_off_setting_leaves_versioning_of_a_bucket_with_object_lock(
    keep, document, put_document
):
    await keep(10)
    await put_document("object-lock", b"")
    await keep(None)
    assert await document("versioning") == b"Enabled"


async def test_same_change_on_two_nodes_suspends_versioning_when_it_is_turned_off(
    services, keep, document, monkeypatch
):
    read = services.metadata.bucket_document

    async def overtaken(bucket, name):
        monkeypatch.undo()
        found = await read(bucket, name)
        await keep(10)  # by the other node
        return found

    monkeypatch.setattr(services.metadata, "bucket_document", overtaken)
    await keep(10)
    await keep(None)
    assert await document("versioning") == b"Suspended"


async def test_interrupted_change_is_completed_by_the_next_one(services, bucket, keep, document, monkeypatch):
    apply = services.metadata.apply

    async def interrupted(command):
        if command.name == "versioning":
            raise ConnectionError
        return await apply(command)

    with monkeypatch.context() as patch:
        patch.setattr(services.metadata, "apply", interrupted)
        with pytest.raises(ConnectionError):
            await keep(10)
    await keep(10)
    assert await document("versioning") == b"Enabled"
    await keep(None)
    assert await document("versioning") == b"Suspended"


async def test_rule_ends_at_once_if_a_client_enables_versioning(store, bucket, keep, put_document):
    """A walk that is in progress reads the rules again before it deletes."""
    await keep(3)
    await keep(None)
    await put_document("versioning", b"Enabled")
    assert await stored_rules(store.engine, bucket.id) is None
    assert await stored_rules(store.engine, bucket.id, ended=True) is not None


@pytest.mark.parametrize(("between", "expected"), [("nothing", b"Suspended"), ("client", b"Enabled")])
async def test_second_setting_suspends_only_the_versioning_that_it_enabled(
    keep, document, put_document, between, expected
):
    await keep(10)
    if between == "client":
        await keep(None)
        await put_document("versioning", b"Enabled")
    await keep(20)
    await keep(None)
    assert await document("versioning") == expected
