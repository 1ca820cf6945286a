"""Exactly which versions and uploads a stored rule deletes, and what saves them."""

import asyncio
from dataclasses import replace

import pytest
from bleepstore.metadata import MetadataDamaged, ObjectProperties
from bleepstore.metadata.commands import DeleteBucket, PutBucketDocument
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.metadata.replication import FAILED, REPLICATION
from bleepstore.metadata.replication_commands import RecordAttempt, WalkExisting
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.settings import LifecycleSettings, Settings
from bleepstore.upkeep import stored_rules
from bleepstore_features.lifecycle import task
from bleepstore_features.lifecycle.plugin import plugin
from bleepstore_testing.kits.metadata.kit_store import OWNER, START

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio

EXPIRE = "<Expiration><Days>2</Days></Expiration>"
MARKERS = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
OLDER = "<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays></NoncurrentVersionExpiration>"
KEEP_ONE = OLDER.replace("Days></", "Days><NewerNoncurrentVersions>1</NewerNoncurrentVersions></")
ABORT = (
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation>"
    "</AbortIncompleteMultipartUpload>"
)
DUE = START // DAY * DAY + 3 * DAY
"""These rules act on the first writes of a test at this time, which is 2026-01-05."""
TAG = "<Tag><Key>a</Key><Value>1</Value></Tag>"
REPLICATE = (
    b"<ReplicationConfiguration><Role/><Rule><ID>rule</ID><Status>Enabled</Status><Prefix>in/</Prefix>"
    b"<Destination><Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"
)


class Bucket:
    """A bucket with versioning."""

    def __init__(self, services, store, record):
        self.services = services
        self.store = store
        self.record = record

    async def set_rules(self, *rules: str, status: str = "Enabled") -> None:
        content = "".join(f"<Rule><Status>{status}</Status>{rule}</Rule>" for rule in rules)
        body = f"\n<LifecycleConfiguration>{content}</LifecycleConfiguration>".encode()
        await self.store.apply(PutBucketDocument, bucket=self.record.id, name=LIFECYCLE, body=body)

    async def replicate(self, *, walks: bool = True) -> None:
        for body in (None, REPLICATE):
            await self.store.apply(PutBucketDocument, bucket=self.record.id, name=REPLICATION, body=body)
        while walks:
            walks = await self.store.apply(WalkExisting, bucket=self.record.id, target="far", keys=10)

    async def write(self, key: str, history: str) -> None:
        """A digit is a version of that size, ``x`` is a delete marker, and ``.`` lets a day pass."""
        for step in history:
            if step == ".":
                self.store.now += DAY
            elif step == "x":
                await self.store.delete(self.record, key)
            else:
                await self.store.put(self.record, key, size=int(step))

    async def history(self, key: str) -> str:
        page = await self.store.engine.list_versions(
            self.record.id, prefix=key, delimiter="", after=("", ""), limit=100
        )
        return "".join("x" if entry.marker else str(entry.size) for entry in reversed(page.entries))

    async def uploads(self) -> list[str]:
        return [upload.key for upload in (await self.store.uploads(self.record)).entries]

    async def expire(self, at: int = DUE) -> None:
        self.store.now = at
        _, is_complete = await task.Lifecycle().round(self.services)
        assert is_complete


@pytest.fixture
async def bucket(services, store) -> Bucket:
    return Bucket(services, store, await store.make_bucket(documents={VERSIONING: b"Enabled"}))


@pytest.mark.parametrize("page", [1, 3])
@pytest.mark.parametrize(
    ("rule", "results"),
    [
        (EXPIRE, {"1": "1x", "1x": "1x", "x": "", "12": "12x", "1.2": "12", ".x": "x"}),
        ("<Expiration><Date>2026-01-05T00:00:00Z</Date></Expiration>", {".1": "1x", "1x": "1x"}),
        ("<Expiration><Date>2026-01-06T00:00:00Z</Date></Expiration>", {"1": "1", "x": "x"}),
        (MARKERS, {"1": "1", "x": "", "1x": "1x", "xx": "xx", "x1": "x1", ".x": ""}),
        (MARKERS.replace("true", "false"), {"x": "x"}),
        (OLDER, {"1": "1", "12": "2", "1.2": "12", "12.3": "23", "1x": "x", "1x2": "2", "x": "x"}),
        (KEEP_ONE, {"12345": "45", "12": "12", "12x3": "2x3", "12x": "2x", "1.23": "123"}),
        (ABORT, {"12": "12", "x": "x"}),
    ],
    ids=["days", "date", "later date", "markers", "no markers", "older", "keep one", "uploads"],
)
async def test_rule_deletes_exactly_the_due_versions(bucket, store, monkeypatch, rule, results, page):
    monkeypatch.setattr(stored_rules, "PAGE", page)
    await bucket.set_rules(rule)
    keys = {history: f"key-{number}" for number, history in enumerate(results)}
    for history, key in keys.items():
        await bucket.write(key, history.partition(".")[0])
    store.now += DAY
    for history, key in keys.items():
        await bucket.write(key, history.partition(".")[2])
    await bucket.expire()
    assert {history: await bucket.history(key) for history, key in keys.items()} == results


@pytest.mark.parametrize(
    ("condition", "expired"),
    [
        ("<Prefix>a/</Prefix>", {"a/1", "a/2"}),
        ("<Filter><Prefix>a/</Prefix></Filter>", {"a/1", "a/2"}),
        (f"<Filter>{TAG}</Filter>", {"a/2", "b/3"}),
        (f"<Filter><And><Prefix>a/</Prefix>{TAG}</And></Filter>", {"a/2"}),
        (f"<Filter><And>{TAG}<Tag><Key>b</Key><Value/></Tag></And></Filter>", {"b/3"}),
        ("<Filter><ObjectSizeGreaterThan>2</ObjectSizeGreaterThan></Filter>", {"b/3"}),
        ("<Filter><ObjectSizeLessThan>2</ObjectSizeLessThan></Filter>", {"a/1"}),
        (f"<Filter><And>{TAG}<ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>", {"a/2"}),
        (f"<Filter><And>{TAG}<ObjectSizeGreaterThan>2</ObjectSizeGreaterThan></And></Filter>", {"b/3"}),
    ],
)
async def test_rule_deletes_only_versions_that_match_its_filter(bucket, store, condition, expired):
    await bucket.set_rules(condition + EXPIRE + OLDER)
    tags = {"a/1": b"a=2", "a/2": b"a=1", "b/3": b"a=1&b="}
    for key in [*tags, *tags]:
        properties = ObjectProperties(owner=OWNER, tags=tags[key])
        await store.put(bucket.record, key, size=int(key[-1]), properties=properties)
    await bucket.write("marker", "x")
    await bucket.expire()
    for key in tags:
        size = key[-1]
        assert await bucket.history(key) == (size + "x" if key in expired else size + size)
    assert await bucket.history("marker") == "x"


async def test_versions_of_another_bucket_neither_expire_nor_count(services, store, bucket, monkeypatch):
    monkeypatch.setattr(stored_rules, "PAGE", 2)
    other = Bucket(services, store, await store.make_bucket("other", documents={VERSIONING: b"Enabled"}))
    await bucket.set_rules(KEEP_ONE)
    for version in "12x":
        await bucket.write("k", version)
        await other.write("k", "78")
    await bucket.write("k", "3")
    await other.write("k", "9")
    await bucket.expire()
    assert await bucket.history("k") == "2x3"
    assert await other.history("k") == "7878789"


async def test_older_version_keeps_its_age_if_its_successor_is_deleted(bucket, store):
    await bucket.set_rules(OLDER)
    await bucket.write("k", "1")
    successor = await store.put(bucket.record, "k")
    await bucket.write("k", ".3")
    await store.delete(bucket.record, "k", version=successor.version)
    await bucket.expire()
    assert await bucket.history("k") == "3"


async def test_restored_version_ages_from_its_next_replacement(bucket, store):
    await bucket.set_rules(OLDER)
    await bucket.write("k", "1")
    successor = await store.put(bucket.record, "k")
    await store.delete(bucket.record, "k", version=successor.version)
    await bucket.write("k", ".3")
    await bucket.expire()
    assert await bucket.history("k") == "13"


async def test_older_version_without_id_is_deleted_and_the_latest_stays(services, store):
    bucket = Bucket(services, store, await store.make_bucket())
    await bucket.write("k", "1")
    await store.apply(PutBucketDocument, bucket=bucket.record.id, name=VERSIONING, body=b"Enabled")
    await bucket.write("k", "2")
    await bucket.set_rules(OLDER)
    await bucket.expire()
    assert await bucket.history("k") == "2"


@pytest.mark.parametrize("obstacle", ["disabled rule", "test restore", "one millisecond"])
async def test_nothing_expires(bucket, store, obstacle):
    status = "Disabled" if obstacle == "disabled rule" else "Enabled"
    await bucket.set_rules(EXPIRE + OLDER + ABORT, status=status)
    await bucket.write("k", "12")
    await store.begin(bucket.record, "k")
    bucket.services = replace(bucket.services, is_trial=obstacle == "test restore")
    await bucket.expire(DUE - 1 if obstacle == "one millisecond" else DUE)
    assert await bucket.history("k") == "12"
    assert await bucket.uploads() == ["k"]


async def test_paused_rules_neither_start_nor_apply_to_an_aged_bucket(services, store, bucket):
    await bucket.set_rules(EXPIRE)
    await bucket.write("k", "1")
    store.now = DUE
    paused = replace(services, settings=Settings(lifecycle=LifecycleSettings(paused=True)))
    assert await task.apply_now(paused, bucket.record, 0) == {"paused": 1}
    assert await bucket.history("k") == "1"

    # Without an engine, the task fails as soon as it looks for rules.
    (background,) = plugin.bleepstore_background_tasks()
    running = asyncio.create_task(background.run(replace(paused, metadata=None)))
    await asyncio.sleep(0)
    assert running.cancel()


async def test_task_applies_the_rules_again_after_midnight(services, store, bucket, monkeypatch, caplog):
    caplog.set_level("INFO", "bleepstore.upkeep")
    monkeypatch.setattr(task, "POLL_INTERVAL", 0.001)
    await bucket.set_rules(EXPIRE)
    await bucket.write("k", "1")
    running = asyncio.create_task(task.run(services))
    try:
        await async_wait_for(lambda: "nothing due" in caplog.text)
        store.now = DUE
        await async_wait_for(lambda: "expire 1" in caplog.text)
    finally:
        running.cancel()
        await asyncio.wait([running])
    assert await bucket.history("k") == "1x"


@pytest.mark.parametrize("state", ["not queued yet", "pending", "failed", "damaged"])
async def test_versions_stay_until_they_are_replicated(bucket, store, monkeypatch, state):
    await bucket.set_rules(EXPIRE + OLDER)
    await bucket.write("in/k", "12")
    await bucket.write("out", "12")
    await bucket.replicate(walks=state != "not queued yet")
    reads = store.engine.replication
    is_queued = reads.is_queued

    async def read_damaged_queue(_, bucket_id, key, seq):
        if key == "in/k":
            raise MetadataDamaged("replication_queue")
        return await is_queued(bucket_id, key, seq)

    if state == "failed":
        await record_attempts(bucket, state=FAILED, error="refused")
    elif state == "damaged":
        monkeypatch.setattr(type(reads), "is_queued", read_damaged_queue)
    await bucket.expire()
    assert await bucket.history("in/k") == "12"
    # Until the existing versions are queued, all keys wait.
    assert await bucket.history("out") == ("12" if state == "not queued yet" else "2x")


async def test_replicated_versions_expire_and_their_copies_are_not_deleted(bucket, store):
    await bucket.set_rules(EXPIRE + OLDER)
    await bucket.replicate()
    await bucket.write("in/k", "12")
    await record_attempts(bucket, copy=("theirs", "etag"))
    await bucket.expire()
    assert await bucket.history("in/k") == "2x"
    await bucket.replicate()  # a new rule queues all versions that have no copy
    assert not await store.engine.replication.queued_versions(bucket.record.id, "far", "in/k")


async def record_attempts(bucket: Bucket, **outcome) -> None:
    place = {"bucket": bucket.record.id, "target": "far", "key": "in/k"}
    for queued in await bucket.store.engine.replication.queued_versions(**place):
        await bucket.store.apply(RecordAttempt, **place, seq=queued.seq, changed=queued.changed, **outcome)


async def test_earliest_matching_rule_aborts_an_upload(bucket, store, monkeypatch):
    monkeypatch.setattr(stored_rules, "PAGE", 1)
    later = ABORT.replace("2", "3")
    await bucket.set_rules(EXPIRE, later, "<Prefix>b</Prefix>" + ABORT, "<Prefix>b2</Prefix>" + later)
    for key in ("a", "b1", "b2"):
        await store.begin(bucket.record, key)
    await bucket.expire()
    assert await bucket.uploads() == ["a"]


async def test_part_that_arrives_before_the_abort_saves_the_upload(services, store, bucket, monkeypatch):
    await bucket.set_rules(ABORT)
    upload = await store.begin(bucket.record, "k")
    abort = services.objects.abort_upload

    async def abort_after_a_part(*arguments):
        await store.part(upload, 1)
        await abort(*arguments)

    monkeypatch.setattr(services.objects, "abort_upload", abort_after_a_part)
    await bucket.expire()
    assert await bucket.uploads() == ["k"]


@pytest.mark.parametrize("end", ["completed", "aborted", "bucket deleted"])
async def test_upload_that_ends_after_its_listing_is_left_alone(store, bucket, monkeypatch, end):
    await bucket.set_rules(ABORT)
    upload = await store.begin_with_parts(bucket.record, "k")

    async def outdated_listing(*_):
        if end == "completed":
            await store.complete(bucket.record, upload, (1, 1))
        elif end == "aborted":
            await store.abort(upload)
        else:
            await store.apply(DeleteBucket, bucket=bucket.record.id)
        yield upload

    monkeypatch.setattr(task, "uploads", outdated_listing)
    await bucket.expire()
    # The record of a completed upload answers a client that repeats its request.
    _, record = await store.engine.upload("bucket", "k", upload.id)
    assert (record is not None) == (end == "completed")


@pytest.mark.parametrize(
    "rule",
    [
        "<Transition><Days>2</Days><StorageClass>GLACIER</StorageClass></Transition>",
        "<Transition><Date>2026-01-05T00:00:00Z</Date><StorageClass>GLACIER</StorageClass></Transition>",
        "<NoncurrentVersionTransition><NoncurrentDays>2</NoncurrentDays><StorageClass>GLACIER</StorageClass>"
        "</NoncurrentVersionTransition>",
    ],
    ids=["days", "date", "older"],
)
async def test_version_is_not_archived_before_its_time(bucket, store, rule):
    await bucket.set_rules(rule)
    written = [await store.put(bucket.record, "k", size=200_000) for _ in range(2)]
    for time, archived in ((DUE - 1, 0), (DUE, 1)):
        await bucket.expire(time)
        records = [await store.find(bucket.record, "k", write.version) for write in written]
        assert [record.attributes.storage_class for record in records].count("GLACIER") == archived


async def test_bucket_is_spared_if_its_rules_are_deleted_before_its_turn(
    services, store, bucket, monkeypatch
):
    second = Bucket(services, store, await store.make_bucket("second"))
    third = Bucket(services, store, await store.make_bucket("third"))
    for each in (bucket, second, third):
        await each.set_rules(EXPIRE)
        await each.write("k", "1")
    remove = services.objects.remove

    async def delete_rules_and_remove(*arguments):
        await store.apply(PutBucketDocument, bucket=second.record.id, name=LIFECYCLE, body=None)
        return await remove(*arguments)

    monkeypatch.setattr(services.objects, "remove", delete_rules_and_remove)
    await bucket.expire()
    assert await second.history("k") == "1"
    assert await third.history("k") == ""
