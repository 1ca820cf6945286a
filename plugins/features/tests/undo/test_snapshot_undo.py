"""An undo to a snapshot, and the comparison of a bucket with it, on a real engine."""

import random
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest
from bleepstore.metadata import Attributes, Encryption, MetadataDamaged, ObjectProperties, Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.encryption import SSE_C, SSE_S3
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.sqlite.feature_reads import copy_differences
from bleepstore_features.undo.snapshot_undo import NeedsVersioning, SnapshotUndo
from bleepstore_features.undo.undo import Changes, Stopped
from bleepstore_testing.kits.metadata.kit_store import OWNER, refused

from tests.support.runs.chance import rounds

pytestmark = pytest.mark.anyio
ENABLED = b"Enabled"
SUSPENDED = b"Suspended"


class Scene:
    """One bucket, and the steps of an undo as the admin call makes them."""

    def __init__(self, services, store, bucket):
        self.services = services
        self.store = store
        self.bucket = bucket
        self.reads = store.engine.copy_reads

    async def put(self, *keys, **values):
        for key in keys:
            await self.store.put(self.bucket, key, **values)

    async def annotate(self, key, etag="e", name="note"):
        annotation = Annotation(name=name, size=4, etag=etag, modified=1, blob=self.store.new_blob())
        place = {"bucket": self.bucket.id, "key": key, "seq": (await self.store.object(self.bucket, key)).seq}
        await self.store.apply(PutAnnotation, **place, annotation=annotation, data=b"text")

    async def set_versioning(self, state):
        await self.store.apply(c.PutBucketDocument, bucket=self.bucket.id, name=VERSIONING, body=state)

    async def set_quota(self, *, objects=None, size=None):
        values = {"max_objects": objects, "max_bytes": size}
        await self.store.apply(c.SetQuota, owner=OWNER, bucket=self.bucket.id, **values)

    async def snapshot(self, name="monday"):
        target = await self.store.apply(BeginCopy, source=self.bucket.id, is_fork=False, name=name)
        assert await self.store.apply(CopyRows, target=target, rows=1000)
        return await self.reads.copy(target)

    async def drop(self, snapshot, rows=1):
        await self.store.apply(DropBucket, target=snapshot.bucket.id)
        await self.store.apply(DropRows, target=snapshot.bucket.id, rows=rows)

    async def contents(self, snapshot=None):
        """All that an undo restores, by key."""
        bucket = self.bucket if snapshot is None else snapshot.bucket
        contents = {}
        for entry in (await self.store.listing(bucket)).entries:
            record = await self.store.object(bucket, entry.key)
            notes = [(note.name, note.etag) for note in await self.store.engine.annotation_reads.page(record)]
            contents[entry.key] = (record.etag, record.size, record.properties, notes)
        return contents

    async def different(self, snapshot, prefix="", after=""):
        page = await self.reads.differences(self.bucket.id, snapshot.bucket.id, prefix=prefix, after=after)
        return [difference.change.key for difference in page.keys], page.after

    async def begin(self, snapshot, prefix=""):
        """An undo that is ready to run, its plan, and the snapshot that it took."""

        async def may(change):
            return True

        undo = SnapshotUndo(self.services, self.bucket, snapshot, prefix, may, None)
        kept = None
        planned = await undo.plan()
        if await self.store.engine.bucket_document(self.bucket.id, VERSIONING) != ENABLED:
            kept = await self.reads.snapshot(self.bucket, await undo.take_snapshot())
        return undo, planned, kept

    async def undo(self, snapshot, prefix=""):
        undo, planned, _ = await self.begin(snapshot, prefix)
        await undo.run()
        assert undo.done == planned
        return planned


@pytest.fixture
def scene(services, store, bucket):
    return Scene(services, store, bucket)


async def test_undo_restores_objects_and_their_properties_and_can_be_undone(scene, store, bucket):
    await scene.put("same", "replaced", "deleted", "tags", "acl", "class", "note", "new-note")
    await store.new_multipart(bucket, "parts", {"p1": 10, "p2": 20})
    await scene.annotate("note")
    monday = await scene.snapshot()
    before = await scene.contents()
    await scene.put("replaced", "new", "parts")
    await store.delete(bucket, "deleted")
    for name, body in (("tags", b"a=b"), ("acl", b'[1,"other",[]]'), ("class", b"STANDARD_IA")):
        await store.put_document(bucket, name, name, body)
    await scene.annotate("note", etag="other")
    await scene.annotate("new-note")
    after = await scene.contents()

    undo, planned, kept = await scene.begin(monday)
    await undo.run()
    assert undo.done == planned == Changes(restored=8, deleted=1, bytes=100)
    assert await scene.contents() == before
    assert [span.blob for span in await store.spans(await store.object(bucket, "parts"))] == ["p1", "p2"]
    assert await scene.undo(monday) == Changes()
    await scene.undo(kept)
    assert await scene.contents() == after


async def test_undo_changes_only_keys_with_the_prefix(scene):
    await scene.put("a", "b/1", "c")
    monday = await scene.snapshot()
    await scene.put("a", "b/1", "b/2", "c", "d")
    assert await scene.undo(monday, "b/") == Changes(restored=1, deleted=1, bytes=10)
    assert await scene.different(monday) == (["a", "c", "d"], None)


async def test_rekey_is_not_a_difference_but_another_key_of_the_client_is(scene, store, bucket):
    def encrypted(salt):
        attributes = Attributes(encryption=Encryption(SSE_C, 1, salt=salt, key_check="00"))
        return {"etag": "same", "properties": ObjectProperties(owner=OWNER, attributes=attributes)}

    await scene.put("kept", "restored")
    await scene.put("customer", **encrypted("01"))
    monday = await scene.snapshot()
    await scene.put("restored")
    await scene.undo(monday)
    for key in ("kept", "restored"):
        place = {"bucket": bucket.id, "key": key, "seq": (await store.object(bucket, key)).seq}
        new = {"encryption": Encryption(SSE_S3, 1, "key"), "blobs": ((store.new_blob(), 10),)}
        await store.apply(c.RekeyVersion, **place, **new, replaces=None)
    await scene.put("customer", **encrypted("02"))
    assert await scene.different(monday) == (["customer"], None)


async def test_page_ends_after_a_limited_number_of_objects_or_annotations(scene, store, bucket, monkeypatch):
    monkeypatch.setattr(copy_differences, "RANGE", 3)
    await scene.put("a", "b", "c", "d", "e")
    monday = await scene.snapshot()
    for key in "abc":
        await store.delete(bucket, key)
    for name in "xyz":
        await scene.annotate("d", name=name)
    await scene.put("f", "g", "h")
    assert await scene.different(monday) == (["a", "b", "c"], "c")
    assert await scene.different(monday, after="c") == (["d"], "d")
    assert await scene.different(monday, after="d") == (["f", "g"], "g")
    assert await scene.different(monday, after="g") == (["h"], None)


@pytest.mark.parametrize("versioning", [None, SUSPENDED])
async def test_writes_after_the_first_snapshot_of_the_undo_stay(scene, store, bucket, versioning):
    await scene.set_versioning(versioning)
    await scene.put("put", "deleted", "tagged", "annotated", "untouched")
    monday = await scene.snapshot()
    await scene.put("put", "deleted", "tagged", "annotated", "untouched", "new-tagged")
    undo, _, _ = await scene.begin(monday)
    await scene.put("put", "new")
    await store.delete(bucket, "deleted")
    for key in ("tagged", "new-tagged"):
        await store.put_document(bucket, key, "tags", b"a=b")
    await scene.annotate("annotated")
    written = await scene.contents()
    await undo.run()
    assert undo.done == Changes(restored=1, newer=6, bytes=10)
    assert await scene.contents() == written | {"untouched": (await scene.contents(monday))["untouched"]}


async def test_undo_stops_before_a_null_version_that_became_an_older_one_after_the_plan(scene):
    monday = await scene.snapshot()
    await scene.put("a", etag="same")
    undo, _, _ = await scene.begin(monday)
    await scene.set_versioning(ENABLED)
    await scene.put("a", etag="same")
    await scene.set_versioning(SUSPENDED)
    with pytest.raises(NeedsVersioning):
        await undo.run()


async def test_unfinished_or_foreign_snapshot_is_not_compared(scene, store, bucket):
    await scene.put("a")
    other = await store.make_bucket("other")
    monday = await scene.snapshot()
    target = await store.apply(BeginCopy, source=bucket.id, is_fork=False, name="tuesday")
    assert await scene.reads.differences(bucket.id, target, prefix="", after="") is None
    assert await scene.reads.differences(other.id, monday.bucket.id, prefix="", after="") is None


@pytest.mark.parametrize("rows", [1, 1000])
async def test_undo_stops_and_deletes_nothing_if_its_snapshot_is_removed(scene, rows):
    await scene.put("a", "b")
    monday = await scene.snapshot()
    await scene.put("b")
    undo, _, _ = await scene.begin(monday)
    before = await scene.contents()
    await scene.drop(monday, rows)
    with pytest.raises(Stopped, match="monday was removed"):
        await undo.run()
    assert await scene.contents() == before


async def test_page_is_discarded_if_the_snapshot_is_removed_while_it_is_read(scene, monkeypatch):
    await scene.put("a")
    monday = await scene.snapshot()
    is_ready = copy_differences.is_ready
    await scene.drop(monday)
    first = [True]
    monkeypatch.setattr(copy_differences, "is_ready", lambda *ids: first.pop() if first else is_ready(*ids))
    assert await scene.reads.differences(scene.bucket.id, monday.bucket.id, prefix="", after="") is None


async def test_undo_stops_if_its_snapshot_is_removed_after_the_comparison(scene):
    await scene.put("a")
    monday = await scene.snapshot()
    await scene.put("a")
    undo, _, _ = await scene.begin(monday)

    async def may(change):
        await scene.drop(monday)
        return True

    undo._may = may
    with pytest.raises(Stopped, match="monday was removed"):
        await undo.run()


@pytest.mark.parametrize("versioning", [None, ENABLED])
async def test_undo_stops_if_replaced_objects_would_not_be_kept(scene, versioning):
    await scene.set_versioning(versioning)
    await scene.put("a")
    monday = await scene.snapshot()
    await scene.put("a", "b")
    undo, _, kept = await scene.begin(monday)
    before = await scene.contents()
    await (scene.drop(kept) if kept else scene.set_versioning(SUSPENDED))
    with pytest.raises(Stopped, match="was removed" if kept else "Versioning is not enabled"):
        await undo.run()
    assert await scene.contents() == before


async def test_full_bucket_is_restored_because_changes_that_free_space_come_first(scene, store, bucket):
    await scene.put("a", "b", size=5000)
    await scene.put("y", size=10)
    await scene.set_quota(size=10**6)
    monday = await scene.snapshot()
    needed = (await store.engine.usage(OWNER, bucket.id)).counted_bytes
    await store.delete(bucket, "a")
    await scene.put("b", size=10)
    await scene.put("y", "z", size=5000)
    await scene.set_quota(objects=2, size=needed - 1)
    _, planned, _ = await scene.begin(monday)
    assert planned.missing_objects == 1
    assert planned.missing_bytes == 1
    await scene.set_quota(objects=3, size=needed)
    assert await scene.undo(monday) == Changes(restored=3, deleted=1, bytes=10_010)


async def test_locked_version_stays_and_the_undo_adds_versions_with_events(services, store):
    documents = {VERSIONING: ENABLED, "object-lock": b""}
    scene = Scene(services, store, bucket := await store.make_bucket("locked", documents=documents))
    await scene.put("a")
    monday = await scene.snapshot()
    await scene.put("a", "b")
    held = [await store.object(bucket, key) for key in "ab"]
    for one in held:
        await store.apply(
            c.LockVersion, bucket=bucket.id, key=one.key, version=one.version, seq=one.seq, hold=True
        )
    await store.apply(c.FollowEvents, sinks=("kit",))
    await scene.undo(monday)
    assert await scene.contents() == await scene.contents(monday)
    assert [await store.find(bucket, one.key, one.version) for one in held] == held
    events = [(event.key, event.name) for event in await store.engine.events("kit", 10)]
    assert events == [("a", "s3:ObjectCreated:Copy"), ("b", "s3:ObjectRemoved:DeleteMarkerCreated")]


async def test_second_snapshot_of_an_undo_in_one_second_gets_another_name(scene, services, store):
    monday = await scene.snapshot()
    now = store.now
    scene.services = replace(services, clock=lambda: now)
    first, second = [(await scene.begin(monday))[2].origin for _ in range(2)]
    assert first.name.startswith("before-undo-")
    assert second.name == second.version
    assert second.label == first.name


async def test_deletion_is_refused_if_the_named_snapshot_is_of_another_bucket(scene, store):
    other = await store.make_bucket("other")
    monday = await scene.snapshot()
    with refused(Reason.BUCKET_STATE):
        await store.delete(other, "a", kept_in=monday.bucket.id)


@pytest.mark.parametrize("seed", range(rounds(4, 100)))
async def test_undo_after_random_writes_gives_the_snapshot_and_the_planned_usage(scene, store, bucket, seed):
    chance = random.Random(seed)
    snapshots = []
    await scene.set_quota(size=10**9)
    for step in range(60):
        key = chance.choice("abcde")
        kind = chance.randrange(8)
        if step % 15 == 5:
            snapshots.append(await scene.snapshot(f"s{step}"))
        elif kind == 0 and seed % 4:
            await scene.set_versioning(chance.choice([ENABLED, SUSPENDED]))
        elif kind < 4 or await store.find(bucket, key) is None:
            await scene.put(key, size=chance.randrange(50))
        elif kind == 4:
            await store.put_document(bucket, key, "tags", f"step={step}".encode())
        elif kind == 5:
            await scene.annotate(key, str(step), chance.choice("xy"))
        else:
            await store.delete(bucket, key)
    for snapshot in chance.sample(snapshots, len(snapshots)):
        page = await scene.reads.differences(bucket.id, snapshot.bucket.id, prefix="", after="")
        if any(difference.has_older_null for difference in page.keys):
            await scene.set_versioning(ENABLED)
            page = await scene.reads.differences(bucket.id, snapshot.bucket.id, prefix="", after="")
        before = await store.engine.usage(OWNER, bucket.id)
        await scene.undo(snapshot)
        assert await scene.contents() == await scene.contents(snapshot)
        assert await scene.different(snapshot) == ([], None)
        after = await store.engine.usage(OWNER, bucket.id)
        growth = [
            after.objects - before.objects,
            after.bytes - before.bytes,
            after.overhead - before.overhead,
        ]
        assert growth == [sum(difference[column] for difference in page.keys) for column in (1, 2, 3)]
    assert await store.engine.is_counted(bucket)


async def test_damaged_annotation_does_not_make_an_object_look_kept(scene, store, bucket, tmp_path):
    await scene.put("k")
    await scene.annotate("k", etag="old")
    monday = await scene.snapshot()
    await scene.annotate("k", etag="new")
    with closing(sqlite3.connect(tmp_path / "metadata.db", isolation_level=None)) as database:
        database.execute("UPDATE annotations SET etag = 'new'")
    with pytest.raises(MetadataDamaged):
        await store.delete(bucket, "k", kept_in=monday.bucket.id)
    assert await store.find(bucket, "k")


async def test_older_null_version_does_not_stop_an_undo_with_versioning(scene, store, bucket):
    await scene.put("k")
    monday = await scene.snapshot()
    await scene.set_versioning(ENABLED)
    await scene.put("k")
    assert (await scene.undo(monday)).restored == 1
    assert await store.find(bucket, "k", "null")


@pytest.mark.parametrize(("written", "is_enough"), [("", True), ("ab", True), ("abd", False), ("c", False)])
async def test_earlier_snapshot_is_reused_only_if_it_has_each_object_to_replace(scene, written, is_enough):
    """The first run has restored ``a`` and ``b`` if they are in ``written``. Clients wrote the other keys."""
    await scene.put(*"abcd", etag="monday")
    monday = await scene.snapshot()
    await scene.put(*"abcd", etag="tuesday")
    undo, _, kept = await scene.begin(monday)
    for key in written:
        await scene.put(key, etag="monday" if key in "ab" else "wednesday")
    assert await undo.use_snapshot(kept) == is_enough
