"""A read fails if one of its rows is changed or lost. The reads of background tasks leave such rows out."""

import contextlib
from collections.abc import Awaitable, Callable
from types import SimpleNamespace
from typing import NamedTuple

import pytest
from bleepstore.metadata import MetadataDamaged
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.reads import SqliteReads
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import Damaged

from core.tests.sqlite.filled_store import DAMAGES, FilledStore, Rows, filled_store, rows_id
from core.tests.sqlite.scripted_store import NOW

pytestmark = pytest.mark.anyio


class Case(NamedTuple):
    name: str
    read: Callable[[SqliteReads, FilledStore], Awaitable[object]]
    depends_on: list[Rows]
    """Each entry is damaged in a test of its own."""


READS = [
    Case(
        name="bucket",
        read=lambda engine, store: engine.bucket("plain"),
        depends_on=[Rows("buckets")],
    ),
    Case(
        name="document",
        read=lambda engine, store: engine.bucket_document(store.empty_bucket, "policy"),
        depends_on=[Rows("bucket_documents")],
    ),
    Case(
        name="user",
        read=lambda engine, store: engine.iam_document("user/ann"),
        depends_on=[Rows("iam")],
    ),
    Case(
        name="users",
        read=lambda engine, store: engine.iam_documents("user/"),
        depends_on=[Rows("iam")],
    ),
    Case(
        name="object",
        read=lambda engine, store: engine.object("plain", "file"),
        depends_on=[Rows("current")],
    ),
    Case(
        name="object with data",
        read=lambda engine, store: engine.object("plain", "file", data=True),
        depends_on=[Rows("current")],
    ),
    Case(
        name="newest version",
        read=lambda engine, store: engine.object("versioned", "key", store.newest_version.id),
        depends_on=[Rows("current")],
    ),
    Case(
        name="older version",
        read=lambda engine, store: engine.object("versioned", "key", store.older_version.id),
        depends_on=[Rows("history")],
    ),
    Case(
        name="version null",
        read=lambda engine, store: engine.object("versioned", "key", "null"),
        depends_on=[Rows("history")],
    ),
    Case(
        name="replica",
        read=lambda engine, store: engine.object("replicated", "key", store.replica_version.id),
        depends_on=[Rows("replicas"), Rows("history")],
    ),
    Case(
        name="latest marker",
        read=lambda engine, store: engine.delete_marker(store.versioned_bucket, "deleted"),
        depends_on=[Rows("history")],
    ),
    Case(
        name="marker",
        read=lambda engine, store: engine.delete_marker(
            store.versioned_bucket, "deleted", store.delete_marker.id
        ),
        depends_on=[Rows("history")],
    ),
    Case(
        name="lock",
        read=lambda engine, store: engine.lock(store.retained_version),
        depends_on=[Rows("locks")],
    ),
    Case(
        name="annotation",
        read=lambda engine, store: engine.annotation_reads.get(store.annotated_object, "note"),
        depends_on=[Rows("annotations")],
    ),
    Case(
        name="annotations",
        read=lambda engine, store: engine.annotation_reads.page(store.annotated_object),
        depends_on=[Rows("annotations")],
    ),
    Case(
        name="upload",
        read=lambda engine, store: engine.upload("plain", "upload", store.upload["upload"]),
        depends_on=[Rows("buckets"), Rows("uploads")],
    ),
    Case(
        name="segments",
        read=lambda engine, store: engine.segments(store.multipart_list, start=0, length=8),
        depends_on=[Rows("segments", where="part = 2")],
    ),
    Case(
        name="parts",
        read=lambda engine, store: engine.parts(store.multipart_list),
        depends_on=[Rows("parts")],
    ),
    Case(
        name="part",
        read=lambda engine, store: engine.part(store.multipart_list, 2),
        depends_on=[Rows("segments"), Rows("parts")],
    ),
    Case(
        name="part segments",
        read=lambda engine, store: engine.part_segments(store.multipart_list, 2),
        depends_on=[Rows("segments"), Rows("parts")],
    ),
    Case(
        name="part blobs",
        read=lambda engine, store: engine.part_blobs(store.multipart_list),
        depends_on=[Rows("segments")],
    ),
    Case(
        name="intent",
        read=lambda engine, store: engine.intent(store.plain_bucket, "upload"),
        depends_on=[Rows("intents")],
    ),
    Case(
        name="unknown blob",
        read=lambda engine, store: engine.known(["unknown"]),
        depends_on=[Rows("current"), Rows("history"), Rows("segments")],
    ),
    Case(
        name="garbage of a node",
        read=lambda engine, store: engine._reader.garbage(store.state.seq, 9, (0, "")),
        depends_on=[Rows("garbage")],
    ),
    Case(
        name="undo to a time",
        read=lambda engine, store: engine.changed_keys(store.versioned_bucket, 5, prefix="", after=""),
        depends_on=[Rows("current"), Rows("history"), Rows("write_times")],
    ),
    Case(
        name="undo to a snapshot",
        read=lambda engine, store: engine.copy_reads.differences(
            store.plain_bucket, store.finished_snapshot, prefix="", after=""
        ),
        depends_on=[
            Rows("current", where="bucket_id = {store.plain_bucket}"),
            Rows("current", where="bucket_id = {store.finished_snapshot}"),
            Rows("annotations", where="bucket_id = {store.plain_bucket}"),
            Rows("annotations", where="bucket_id = {store.finished_snapshot}"),
        ],
    ),
    Case(
        name="snapshot",
        read=lambda engine, store: engine.copy_reads.snapshot(
            SimpleNamespace(id=store.plain_bucket, name="plain"), "1"
        ),
        depends_on=[Rows("buckets"), Rows("bucket_documents")],
    ),
    Case(
        name="running snapshot",
        read=lambda engine, store: engine.copy_reads.copy(store.running_snapshot),
        depends_on=[Rows("bucket_copies")],
    ),
    Case(
        name="tasks",
        read=lambda engine, store: engine.jobs.tasks(store.job, after=0, limit=9),
        depends_on=[Rows("job_tasks")],
    ),
    Case(
        name="is queued",
        read=lambda engine, store: engine.replication.is_queued(**store.queued_version.place),
        depends_on=[Rows("replication_targets"), Rows("replication_queue"), Rows("replication_ledger")],
    ),
    Case(
        name="targets",
        read=lambda engine, store: engine.replication.targets(store.replicated_bucket),
        depends_on=[Rows("replication_targets")],
    ),
    Case(
        name="backlogs",
        read=lambda engine, store: engine.replication.backlogs(store.replicated_bucket),
        depends_on=[Rows("replication_queue")],
    ),
    Case(
        name="queued versions",
        read=lambda engine, store: engine.replication.queued_versions(**store.replication_target, key="key"),
        depends_on=[Rows("current"), Rows("history"), Rows("replication_queue")],
    ),
    Case(
        name="copy",
        read=lambda engine, store: engine.replication.copy(**store.queued_version.place, target="far"),
        depends_on=[Rows("replication_ledger")],
    ),
    Case(
        name="is copy",
        read=lambda engine, store: engine.replication.is_copy(
            **store.replication_target, key="key", version="1"
        ),
        depends_on=[Rows("replication_ledger")],
    ),
    Case(
        name="key history",
        read=lambda engine, store: engine.replication.key_history(store.replicated_bucket, "key"),
        depends_on=[Rows("replicas")],
    ),
    Case(
        name="standings",
        read=lambda engine, store: engine.replication.standings(
            **store.replication_target, versions=[("key", store.queued_version.seq)]
        ),
        depends_on=[Rows("current"), Rows("history")],
    ),
    Case(
        name="originals",
        read=lambda engine, store: engine.replication.originals(
            **store.replication_target, copies=[("key", "1")]
        ),
        depends_on=[Rows("replicas")],
    ),
]

TASK_READS = [
    Case(
        name="garbage",
        read=lambda engine, store: engine.garbage(9),
        depends_on=[Rows("garbage")],
    ),
    Case(
        name="intents",
        read=lambda engine, store: engine.intents(9),
        depends_on=[Rows("intents"), Rows("buckets")],
    ),
    Case(
        name="buckets",
        read=lambda engine, store: engine.intact_buckets(after="", limit=1),
        depends_on=[Rows("buckets")],
    ),
    Case(
        name="expired uploads",
        read=lambda engine, store: engine.expired_uploads(NOW + 1, 9),
        depends_on=[Rows("uploads"), Rows("buckets")],
    ),
    Case(
        name="aged versions",
        read=lambda engine, store: engine.aged_versions(
            store.versioned_bucket, prefix="key", after=("", 0), limit=9
        ),
        depends_on=[Rows("current"), Rows("history")],
    ),
    Case(
        name="further aged versions",
        read=lambda engine, store: engine.aged_versions(
            store.versioned_bucket, prefix="", after=("key", store.newest_version.seq), limit=9
        ),
        depends_on=[Rows("history", where="seq = {store.older_version.seq}")],
    ),
    Case(
        name="jobs",
        read=lambda engine, store: engine.jobs.queue(["Preparing"]),
        depends_on=[Rows("jobs")],
    ),
]


class EngineWithoutWriter(SqliteReads):
    """Starting a writer would take most of the time of a test."""

    start = stop = apply = None

    def __init__(self, path, horizon):
        self._horizon = horizon
        self._reader = Reader(path, horizon)
        self._scan = Scan(path)


@pytest.fixture
def open_copy(tmp_path):
    """Returns a function that saves a store to a file, and opens an engine that reads this file."""

    def open_copy(store):
        path = tmp_path / store.new_name()
        path.write_bytes(store.db.serialize())
        horizon.seq = store.state.seq
        reads = EngineWithoutWriter(path, horizon)
        stack.callback(reads._reader.close)
        return reads

    horizon = ReadHorizon(tmp_path / "readers", "test")
    with contextlib.closing(horizon), contextlib.ExitStack() as stack:
        yield open_copy


def read_and_rows_of(cases):
    return [
        pytest.param(case.read, rows, id=f"{case.name}-{rows_id(rows)}")
        for case in cases
        for rows in case.depends_on
    ]


async def test_reads_of_an_intact_store_succeed(open_copy):
    store = filled_store()
    engine = open_copy(store)
    for case in READS:
        await case.read(engine, store)
    for case in TASK_READS:
        work = await case.read(engine, store)
        assert work, case.name


@pytest.mark.parametrize(("read", "rows"), read_and_rows_of(READS))
async def test_read_of_a_damaged_row_fails(open_copy, read, rows):
    for damage in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, damage)
            engine = open_copy(store)

            with pytest.raises(MetadataDamaged):
                await read(engine, store)


@pytest.mark.parametrize(("read", "rows"), read_and_rows_of(TASK_READS))
async def test_background_task_gets_no_work_from_a_damaged_row(open_copy, read, rows):
    for damage in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, damage)
            engine = open_copy(store)

            work = await read(engine, store)

            assert not work, damage


@pytest.mark.parametrize("limit", [1, 2, 9])
async def test_page_of_garbage_skips_damage_and_ends_at_the_oldest_reader(open_copy, scripted, limit):
    scripted.state.seq = 4
    scripted.state.save()
    for seq, blob in {1: "first", 2: "damaged", 3: "third", 4: "fourth", 5: "being read"}.items():
        scripted.rows("INSERT INTO garbage (seq, blob) VALUES (?, ?)", seq, blob)

    # A node of a cluster reads the page after a given row.
    page = await open_copy(scripted)._reader.garbage(4, limit, (2, "damaged"))
    assert [garbage.blob for garbage in page] == ["third", "fourth"][:limit]

    scripted.rows("UPDATE garbage_seals SET seal = 0 WHERE blob = 'damaged'")
    page = await open_copy(scripted).garbage(limit)
    assert [garbage.blob for garbage in page] == ["first", "third", "fourth"][:limit]


async def test_blobs_of_all_versions_parts_and_garbage_are_known(open_copy):
    """Upkeep removes the unknown blobs of interrupted writes."""
    store = filled_store()
    known = await open_copy(store).known([*store.files, "unknown"])
    assert known == store.files


@pytest.mark.parametrize("damage", ["UPDATE inline SET data = x'01'", "DELETE FROM inline"])
async def test_damaged_inline_bytes_are_not_returned(open_copy, damage):
    with filled_store().rolled_back() as store:
        store.put(store.plain_bucket, "inline", inline=True)
        _, intact = await open_copy(store).object("plain", "inline", "null", data=True)
        assert intact.data == bytes(intact.size)

        store.rows(damage)
        engine = open_copy(store)

    for version in (None, "null"):
        with pytest.raises(Damaged):
            await engine.object("plain", "inline", version, data=True)
    with pytest.raises(Damaged):
        await engine.annotation_reads.get(store.annotated_object, "note")


async def test_full_page_is_checked_up_to_its_last_row(open_copy):
    with filled_store().rolled_back() as store:
        store.damage(Rows("current", where="key = CAST('file' AS BLOB)"), "changed")
        page = await open_copy(store).aged_versions(store.plain_bucket, prefix="", after=("", 0), limit=2)
    assert [version.key for version in page] == ["annotated", "joined"]


async def test_intent_and_upload_are_found_only_with_their_bucket_and_key(open_copy):
    store = filled_store()
    engine = open_copy(store)
    upload_id = store.upload["upload"]

    bucket, upload = await engine.upload("plain", "upload", upload_id)
    assert upload is not None
    assert await engine.intent(bucket.id, "upload") is not None

    bucket, upload = await engine.upload("plain", "file", upload_id)
    assert upload is None
    assert await engine.intent(bucket.id, "file") is None

    bucket, upload = await engine.upload("empty", "upload", upload_id)
    assert upload is None
    assert await engine.intent(bucket.id, "upload") is None


async def test_upload_expires_by_its_own_creation_and_its_own_parts(open_copy, scripted):
    bucket = scripted.bucket("b")
    scripted.begin(bucket, "old", at=NOW - 1)
    scripted.begin(bucket, "old with a new part", 1, at=NOW - 1)
    scripted.begin(bucket, "new")

    expired = await open_copy(scripted).expired_uploads(NOW, 9)

    assert [upload.key for upload in expired] == ["old"]
