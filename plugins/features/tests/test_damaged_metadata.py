"""Background tasks delete nothing because of a damaged row. They skip it and go on."""

import random
import sqlite3
from contextlib import closing

import pytest
from bleepstore import xml
from bleepstore.metadata import MetadataDamaged
from bleepstore.metadata.bucket_copies import BeginCopy, DropBucket
from bleepstore.metadata.commands import PutBucketDocument
from bleepstore.metadata.lifecycle_rules import DAY, LIFECYCLE
from bleepstore.problems import Problems
from bleepstore.upkeep import bucket_copying, stored_rules
from bleepstore.upkeep.bucket_copying import GIVEN_UP, copy_rows, finish_all
from bleepstore.upkeep.cleanup import expire_uploads, remove_garbage
from bleepstore.xml import shapes
from bleepstore_features.lifecycle.task import Lifecycle

pytestmark = pytest.mark.anyio

EXPIRE = {"expiration": shapes.LifecycleExpiration(days=3)}
TIDY = {
    "expiration": shapes.LifecycleExpiration(expired_object_delete_marker=True),
    "noncurrent_version_expiration": shapes.NoncurrentVersionExpiration(
        noncurrent_days=1, newer_noncurrent_versions=1
    ),
}
ABORT = {"abort_incomplete_multipart_upload": shapes.AbortIncompleteMultipartUpload(days_after_initiation=3)}
NOT_UTF8 = "CAST(x'ff' AS TEXT)"


@pytest.fixture
def sql(tmp_path):
    """Runs a statement without keeping the checksums. Returns the first column."""

    def sql(statement):
        with closing(sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)) as database:
            cursor = database.execute(statement)
            assert cursor.rowcount
            return [row[0] for row in cursor]

    return sql


@pytest.fixture
def is_recorded(tmp_path):
    return lambda: bool(Problems(tmp_path).recorded("damaged-metadata"))


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch):
    monkeypatch.setattr(bucket_copying, "HEAD_START", 0)


async def put_rule(store, bucket, actions):
    rule = shapes.LifecycleRule(id="r", status="Enabled", filter=shapes.LifecycleRuleFilter(), **actions)
    body = b"\n" + xml.write(shapes.LifecycleConfiguration(rules=(rule,)))
    await store.apply(PutBucketDocument, bucket=bucket.id, name=LIFECYCLE, body=body)


async def enable_versioning(store, bucket):
    await store.apply(PutBucketDocument, bucket=bucket.id, name="versioning", body=b"Enabled")


async def take_snapshot(services, store, bucket, name):
    target = await store.apply(BeginCopy, source=bucket.id, is_fork=False, name=name)
    await copy_rows(services, target)
    return target


@pytest.mark.parametrize(
    "change", ["modified = modified - (1 << 40)", "modified = 'x'", f"etag = {NOT_UTF8}", "attributes = '{'"]
)
async def test_lifecycle_skips_damaged_object_and_expires_the_others(
    services, store, bucket, sql, is_recorded, change, caplog
):
    await put_rule(store, bucket, EXPIRE)
    for key in "ac":
        await store.put(bucket, key)
    store.now += 9 * DAY
    for key in "bd":
        await store.put(bucket, key)
    sql(f"UPDATE current SET {change} WHERE key = x'62'")
    await Lifecycle().round(services)
    assert sql("SELECT key FROM current") == [b"b", b"d"]
    assert is_recorded() is True
    assert "1 skipped because their metadata is damaged" in caplog.text


@pytest.mark.parametrize("page", [1, 1000])
async def test_lifecycle_keeps_marker_above_hidden_version(services, store, bucket, sql, page, monkeypatch):
    monkeypatch.setattr(stored_rules, "PAGE", page)
    await enable_versioning(store, bucket)
    await put_rule(store, bucket, TIDY)
    await store.put(bucket, "a")
    for key in "ab":
        await store.delete(bucket, key)
    store.now += 9 * DAY
    sql("UPDATE history SET key = x'71' WHERE NOT marker")
    await Lifecycle().round(services)
    assert sql("SELECT key FROM history") == [b"a", b"q"]


@pytest.mark.parametrize(
    "damage",
    ["bucket_documents SET body = x'00' WHERE bucket_id", f"buckets SET owner = {NOT_UTF8} WHERE id"],
)
async def test_lifecycle_skips_damaged_bucket(services, store, bucket, sql, is_recorded, damage):
    for one in (bucket, await store.make_bucket("other")):
        await put_rule(store, one, EXPIRE)
        await store.put(one, "a")
    store.now += 9 * DAY
    sql(f"UPDATE {damage} = {bucket.id}")
    await Lifecycle().round(services)
    assert sql("SELECT bucket_id FROM current") == [bucket.id]
    assert is_recorded() is True


@pytest.mark.parametrize("change", ["tags = NULL", "attributes = '{'", f"owner = {NOT_UTF8}"])
@pytest.mark.parametrize("has_rule", [False, True])
async def test_damaged_upload_is_kept_and_others_expire(
    services, store, bucket, sql, is_recorded, change, has_rule
):
    await store.begin(bucket, "c")
    store.now += 1000 * DAY
    await store.begin(bucket, "b")
    sql(f"UPDATE uploads SET created = 1, {change} WHERE key = x'62'")
    if has_rule:
        await put_rule(store, bucket, ABORT)
    await (Lifecycle().round if has_rule else expire_uploads)(services)
    assert sql("SELECT key FROM uploads") == [b"b"]
    assert is_recorded() is True


@pytest.mark.parametrize("name", ["'blob-3'", NOT_UTF8])
async def test_garbage_with_damaged_name_removes_no_file(
    services, store, storage, bucket, put_blob, sql, is_recorded, name
):
    for key in "abc":
        await put_blob(key)
    for key in "ab":
        await store.delete(bucket, key)
    sql(f"UPDATE garbage SET blob = {name} WHERE blob = 'blob-1'")
    assert await remove_garbage(services) == 1
    assert set(storage.memory.blobs) == {"blob-1", "blob-3"}
    assert is_recorded() is True


@pytest.mark.parametrize("change", ["refs = 2", "refs = 1", "id = 'clob-1'"])
async def test_removal_of_snapshots_with_damaged_references_keeps_the_file(
    services, store, storage, bucket, put_blob, sql, is_recorded, change
):
    blob = await put_blob("a")
    snapshots = [await take_snapshot(services, store, bucket, name) for name in "xy"]
    snapshots.append(await take_snapshot(services, store, await store.make_bucket("other"), "z"))
    sql(f"UPDATE blobs SET {change}")
    for target in snapshots:
        await store.apply(DropBucket, target=target)
    await finish_all(services)
    await remove_garbage(services)
    assert [copy.bucket.id for copy in await store.engine.copy_reads.unfinished()] == snapshots[:2]
    assert set(storage.memory.blobs) == {blob}
    assert is_recorded() is True


async def test_snapshot_of_damaged_row_is_given_up(services, store, bucket, sql):
    for key in "abc":
        await store.put(bucket, key)
    sql("UPDATE current SET size = 11 WHERE key = x'61'")
    with pytest.raises(MetadataDamaged, match="bleepstore salvage"):
        await take_snapshot(services, store, bucket, "x")
    await store.apply(BeginCopy, source=bucket.id, is_fork=True, name="fork")
    await finish_all(services)
    assert sql("SELECT name FROM buckets") == [bucket.name]
    assert "bleepstore salvage" in str(services.problems.recorded(GIVEN_UP))


async def test_undo_does_not_take_hidden_row_for_missing_object(services, store, bucket, sql):
    await enable_versioning(store, bucket)
    await store.put(bucket, "a")
    snapshot = await take_snapshot(services, store, bucket, "x")
    time = store.now
    await store.put(bucket, "a")
    sql(f"DELETE FROM current WHERE bucket_id = {snapshot}")
    with pytest.raises(MetadataDamaged):
        await store.engine.copy_reads.differences(bucket.id, snapshot, prefix="", after="")
    sql("DELETE FROM history")
    with pytest.raises(MetadataDamaged):
        await store.engine.changed_keys(bucket.id, time, prefix="", after="")


@pytest.mark.full
@pytest.mark.parametrize("table", ["current", "history", "history_seals", "garbage", "buckets"])
async def test_flips_in_the_file_make_no_task_fail_or_delete_more(
    services, store, bucket, sql, table, tmp_path, monkeypatch
):
    """Unlike a statement, a flip leaves a row with a changed key at its old place."""
    monkeypatch.setattr(stored_rules, "PAGE", 5)
    await enable_versioning(store, bucket)
    await put_rule(store, bucket, TIDY)
    for key in "aaabbcccdeee":
        await store.put(bucket, key)
    for key in "bdf":
        await store.delete(bucket, key)
    await store.abort(await store.begin_with_parts(bucket, "u", {"part-1": 5, "part-2": 5}))
    store.now += 9 * DAY
    (page,) = sql(f"SELECT rootpage FROM sqlite_master WHERE name = '{table}'")
    (size,) = sql("PRAGMA page_size")
    await store.close()
    path = tmp_path / "metadata.db"
    rng = random.Random(table)
    now = store.now
    intact = path.read_bytes()
    start = (page - 1) * size

    async def removed_blobs(content):
        path.write_bytes(content)
        removed = set()
        store.now = now

        async def delete(name, **_):
            removed.add(name)

        monkeypatch.setattr(services.storage, "delete", delete)
        await store.open()
        try:
            services.metadata = services.objects.metadata = store.engine
            await Lifecycle().round(services)
            await remove_garbage(services)
        finally:
            await store.close()
        return removed

    expected = await removed_blobs(intact)
    assert len(expected) == 6
    for _ in range(40):
        content = bytearray(intact)
        first_cell = int.from_bytes(intact[start + 5 : start + 7])
        content[start + rng.randrange(first_cell, size)] ^= 1 << rng.randrange(8)
        assert await removed_blobs(content) <= expected
    await store.open()


async def test_lifecycle_leaves_a_key_that_is_damaged_between_pages(
    services, store, bucket, sql, monkeypatch
):
    monkeypatch.setattr(stored_rules, "PAGE", 1)
    await enable_versioning(store, bucket)
    older = shapes.NoncurrentVersionExpiration(noncurrent_days=1, newer_noncurrent_versions=1)
    await put_rule(store, bucket, {"noncurrent_version_expiration": older})
    for _ in range(4):
        await store.put(bucket, "a")
    read_page = store.engine.aged_versions

    async def damage_after_a_page(*arguments, **options):
        page = await read_page(*arguments, **options)
        sql("UPDATE history SET size = 11 WHERE blob = 'blob-3'")
        return page

    monkeypatch.setattr(store.engine, "aged_versions", damage_after_a_page)
    store.now += 9 * DAY
    await Lifecycle().round(services)
    assert await store.garbage() == []
