"""A read fails if one of its rows is changed or lost. The reads of background tasks leave such rows out."""

import contextlib
from types import SimpleNamespace

import pytest
from bleepstore.metadata import MetadataDamaged
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import Damaged

from core.tests.sqlite.filled_store import DAMAGES, filled_store
from core.tests.sqlite.scripted_store import NOW

pytestmark = pytest.mark.anyio

LIST = ("segments", "parts")
VERSIONS = ("current", "history")
ENTRIES = ("replication_queue", "replication_ledger")
ALL_KEYS = {"prefix": "", "after": ""}

# Each case has its read, as a function of the engine and the store, and then the rows that it depends on.
READS = {
    "bucket": (lambda e, s: e.bucket("plain"), "buckets"),
    "document": (lambda e, s: e.bucket_document(s.empty, "policy"), "bucket_documents"),
    "user": (lambda e, s: e.iam_document("user/ann"), "iam"),
    "users": (lambda e, s: e.iam_documents("user/"), "iam"),
    "object": (lambda e, s: e.object("plain", "file"), "current"),
    "object with data": (lambda e, s: e.object("plain", "file", data=True), "current"),
    "newest version": (lambda e, s: e.object("versioned", "key", s.newest.id), "current"),
    "older version": (lambda e, s: e.object("versioned", "key", s.older.id), "history"),
    "version null": (lambda e, s: e.object("versioned", "key", "null"), "history"),
    "replica": (lambda e, s: e.object("replicated", "key", s.replica.id), "replicas", "history"),
    "latest marker": (lambda e, s: e.delete_marker(s.versioned, "deleted"), "history"),
    "marker": (lambda e, s: e.delete_marker(s.versioned, "deleted", s.marker.id), "history"),
    "lock": (lambda e, s: e.lock(s.retained), "locks"),
    "annotation": (lambda e, s: e.annotation_reads.get(s.annotated, "note"), "annotations"),
    "annotations": (lambda e, s: e.annotation_reads.page(s.annotated), "annotations"),
    "upload": (lambda e, s: e.upload("plain", "upload", s.upload["upload"]), "buckets", "uploads"),
    "segments": (lambda e, s: e.segments(s.joined_list, start=0, length=8), "segments WHERE part = 2"),
    "parts": (lambda e, s: e.parts(s.joined_list), "parts"),
    "part": (lambda e, s: e.part(s.joined_list, 2), *LIST),
    "part segments": (lambda e, s: e.part_segments(s.joined_list, 2), *LIST),
    "part blobs": (lambda e, s: e.part_blobs(s.joined_list), "segments"),
    "intent": (lambda e, s: e.intent(s.plain, "upload"), "intents"),
    "unknown blob": (lambda e, s: e.known(["unknown"]), *VERSIONS, "segments"),
    "garbage of a node": (lambda e, s: e._reader.garbage(s.state.seq, 9, (0, "")), "garbage"),
    "undo to a time": (lambda e, s: e.changed_keys(s.versioned, 5, **ALL_KEYS), *VERSIONS, "write_times"),
    "undo to a snapshot": (
        lambda e, s: e.copy_reads.differences(s.plain, s.kept, **ALL_KEYS),
        "current WHERE bucket_id = {plain}",
        "current WHERE bucket_id = {kept}",
        "annotations WHERE bucket_id = {plain}",
        "annotations WHERE bucket_id = {kept}",
    ),
    "snapshot": (
        lambda e, s: e.copy_reads.snapshot(SimpleNamespace(id=s.plain, name="plain"), "1"),
        "buckets",
        "bucket_documents",
    ),
    "running snapshot": (lambda e, s: e.copy_reads.copy(s.running), "bucket_copies"),
    "tasks": (lambda e, s: e.jobs.tasks(s.job, after=0, limit=9), "job_tasks"),
    "is queued": (lambda e, s: e.replication.is_queued(**s.queued.place), "replication_targets", *ENTRIES),
    "targets": (lambda e, s: e.replication.targets(s.replicated), "replication_targets"),
    "backlogs": (lambda e, s: e.replication.backlogs(s.replicated), "replication_queue"),
    "queued versions": (
        lambda e, s: e.replication.queued_versions(**s.target, key="key"),
        *VERSIONS,
        "replication_queue",
    ),
    "copy": (lambda e, s: e.replication.copy(**s.queued.place, target="far"), "replication_ledger"),
    "is copy": (lambda e, s: e.replication.is_copy(**s.target, key="key", version="1"), "replication_ledger"),
    "key history": (lambda e, s: e.replication.key_history(s.replicated, "key"), "replicas"),
    "standings": (
        lambda e, s: e.replication.standings(**s.target, versions=[("key", s.queued.seq)]),
        *VERSIONS,
    ),
    "originals": (lambda e, s: e.replication.originals(**s.target, copies=[("key", "1")]), "replicas"),
}

TASK_READS = {
    "garbage": (lambda e, s: e.garbage(9), "garbage"),
    "intents": (lambda e, s: e.intents(9), "intents", "buckets"),
    "buckets": (lambda e, s: e.intact_buckets(after="", limit=1), "buckets"),
    "expired uploads": (lambda e, s: e.expired_uploads(NOW + 1, 9), "uploads", "buckets"),
    "aged versions": (
        lambda e, s: e.aged_versions(s.versioned, prefix="key", after=("", 0), limit=9),
        *VERSIONS,
    ),
    "further aged versions": (
        lambda e, s: e.aged_versions(s.versioned, prefix="", after=("key", s.newest.seq), limit=9),
        "history WHERE seq = {older.seq}",
    ),
    "jobs": (lambda e, s: e.jobs.queue(["Preparing"]), "jobs"),
}


class Reads(SqliteReads):
    """An engine without a writer, which would take most of the time of a test."""

    start = stop = apply = None

    def __init__(self, path, horizon):
        self._horizon = horizon
        self._reader = Reader(path, horizon)
        self._scan = Scan(path)


@pytest.fixture
def open_copy(tmp_path):
    """Returns the reads of a copy of a store."""

    def open_copy(store):
        path = tmp_path / store.new_name()
        path.write_bytes(store.db.serialize())
        horizon.seq = store.state.seq
        reads = Reads(path, horizon)
        stack.callback(reads._reader.close)
        return reads

    horizon = ReadHorizon(tmp_path / "readers", "test")
    with contextlib.closing(horizon), contextlib.ExitStack() as stack:
        yield open_copy


def cases(reads):
    return [
        pytest.param(read, rows, id=f"{name}-{rows}")
        for name, (read, *all_rows) in reads.items()
        for rows in all_rows
    ]


async def test_reads_of_an_intact_store_succeed(open_copy):
    store = filled_store()
    engine = open_copy(store)
    for read, *_ in READS.values():
        await read(engine, store)
    for name, (read, *_) in TASK_READS.items():
        assert await read(engine, store), name


@pytest.mark.parametrize(("read", "rows"), cases(READS))
async def test_read_of_a_damaged_row_fails(open_copy, read, rows):
    for how in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, how)
            with pytest.raises(MetadataDamaged):
                await read(open_copy(store), store)


@pytest.mark.parametrize(("read", "rows"), cases(TASK_READS))
async def test_background_task_gets_no_work_from_a_damaged_row(open_copy, read, rows):
    for how in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, how)
            assert not await read(open_copy(store), store)


@pytest.mark.parametrize("limit", [1, 2, 9])
async def test_page_of_garbage_skips_damage_and_ends_at_the_oldest_reader(open_copy, scripted, limit):
    scripted.state.seq = 4
    scripted.state.save()
    for seq, blob in enumerate(["first", "damaged", "third", "fourth", "being read"], 1):
        scripted.rows("INSERT INTO garbage (seq, blob) VALUES (?, ?)", seq, blob)
    of_node = await open_copy(scripted)._reader.garbage(4, limit, (2, "damaged"))
    assert [garbage.blob for garbage in of_node] == ["third", "fourth"][:limit]
    scripted.rows("UPDATE garbage_seals SET seal = 0 WHERE blob = 'damaged'")
    page = await open_copy(scripted).garbage(limit)
    assert [garbage.blob for garbage in page] == ["first", "third", "fourth"][:limit]


async def test_blobs_of_all_versions_parts_and_garbage_are_known(open_copy):
    """Upkeep removes the unknown blobs of interrupted writes."""
    store = filled_store()
    assert await open_copy(store).known([*store.files, "unknown"]) == store.files


@pytest.mark.parametrize("damage", ["UPDATE inline SET data = x'01'", "DELETE FROM inline"])
async def test_damaged_inline_bytes_are_not_returned(open_copy, damage):
    with filled_store().rolled_back() as store:
        store.put(store.plain, "inline", inline=True)
        _, intact = await open_copy(store).object("plain", "inline", "null", data=True)
        assert intact.data == bytes(intact.size)
        store.rows(damage)
        engine = open_copy(store)
    for version in (None, "null"):
        with pytest.raises(Damaged):
            await engine.object("plain", "inline", version, data=True)
    with pytest.raises(Damaged):
        await engine.annotation_reads.get(store.annotated, "note")


async def test_full_page_is_checked_up_to_its_last_row(open_copy):
    with filled_store().rolled_back() as store:
        store.damage("current WHERE key = CAST('file' AS BLOB)", "changed")
        page = await open_copy(store).aged_versions(store.plain, prefix="", after=("", 0), limit=2)
    assert [version.key for version in page] == ["annotated", "joined"]


async def test_intent_and_upload_are_found_only_with_their_bucket_and_key(open_copy):
    store = filled_store()
    engine = open_copy(store)
    for bucket, key, exists in [
        ("plain", "upload", True),
        ("plain", "file", False),
        ("empty", "upload", False),
    ]:
        record, upload = await engine.upload(bucket, key, store.upload["upload"])
        assert (upload is not None) == exists
        assert (await engine.intent(record.id, key) is not None) == exists


async def test_upload_expires_by_its_own_creation_and_its_own_parts(open_copy, scripted):
    bucket = scripted.bucket("b")
    scripted.begin(bucket, "old", at=NOW - 1)
    scripted.begin(bucket, "old with a new part", 1, at=NOW - 1)
    scripted.begin(bucket, "new")
    assert [upload.key for upload in await open_copy(scripted).expired_uploads(NOW, 9)] == ["old"]
