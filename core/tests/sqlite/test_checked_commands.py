"""A command fails if a row that it depends on is changed or lost. It is neither applied nor refused."""

import contextlib
import sqlite3
from collections.abc import Callable
from typing import NamedTuple

import pytest
from bleepstore.metadata import Refused, job_commands
from bleepstore.metadata.bucket_copies import CopyRows, DropBucket, DropRows
from bleepstore.metadata.commands import (
    AbortUpload,
    Condition,
    DeleteBucket,
    DeleteObject,
    PutIamDocuments,
    Release,
)
from bleepstore.metadata.job_records import TASK_PREFIX
from bleepstore.metadata.object_annotations import DeleteAnnotation, PurgeAnnotations
from bleepstore.metadata.replication import DATA, Replica
from bleepstore.metadata.replication_commands import QueueVersions, RecordTarget, WalkExisting
from bleepstore.sqlite.checksums.row_checksums import delete_all
from bleepstore.sqlite.integrity import is_damage

from core.tests.sqlite.filled_store import DAMAGES, JOB, FilledStore, Rows, filled_store, rows_id


class Case(NamedTuple):
    name: str
    command: Callable[[FilledStore], object]
    depends_on: list[Rows]
    """Each entry is damaged in a test of its own."""


CASES = [
    Case(
        name="put",
        command=lambda store: store.put(store.plain_bucket, "file"),
        depends_on=[Rows("buckets"), Rows("current"), Rows("blobs")],
    ),
    Case(
        name="put if absent",
        command=lambda store: store.put(store.plain_bucket, "file", condition=Condition(if_none_match=True)),
        depends_on=[Rows("buckets"), Rows("current")],
    ),
    Case(
        name="put with versioning",
        command=lambda store: store.put(store.versioned_bucket, "deleted"),
        depends_on=[Rows("bucket_documents"), Rows("history")],
    ),
    Case(
        name="put with default retention",
        command=lambda store: store.put(store.locked_bucket, "new"),
        depends_on=[Rows("bucket_documents", where="name = 'object-lock'")],
    ),
    Case(
        name="put with replication",
        command=lambda store: store.put(store.replicated_bucket, "new"),
        depends_on=[Rows("bucket_documents", where="name = 'replication'")],
    ),
    Case(
        name="put with quota",
        command=lambda store: store.put(store.empty_bucket, "new"),
        depends_on=[Rows("usage")],
    ),
    Case(
        name="put during a copy",
        command=lambda store: store.put(store.forked_bucket, "added"),
        depends_on=[Rows("bucket_copies"), Rows("copied_keys")],
    ),
    Case(
        name="put older replica",
        command=lambda store: store.put(
            store.replicated_bucket, "key", replica=Replica(version="e" * 32, modified=6)
        ),
        depends_on=[
            Rows("current"),
            Rows("history", where="seq = {store.queued_version.seq}"),
            Rows("history", where="seq = {store.replica_version.seq}"),
        ],
    ),
    Case(
        name="delete",
        command=lambda store: store.delete(store.plain_bucket, "file"),
        depends_on=[Rows("current"), Rows("blobs")],
    ),
    Case(
        name="delete parts",
        command=lambda store: store.delete(store.plain_bucket, "joined"),
        depends_on=[Rows("segments"), Rows("parts"), Rows("blobs")],
    ),
    Case(
        name="delete annotated",
        command=lambda store: store.delete(store.plain_bucket, "annotated"),
        depends_on=[Rows("annotations"), Rows("blobs")],
    ),
    Case(
        name="delete older version",
        command=lambda store: store.delete_version(store.older_version),
        depends_on=[Rows("history")],
    ),
    Case(
        name="delete newest version",
        command=lambda store: store.delete_version(store.newest_version),
        depends_on=[Rows("current"), Rows("history")],
    ),
    Case(
        name="delete version null",
        command=lambda store: store.delete_version(store.null_version, match={"size": 0}),
        depends_on=[Rows("history")],
    ),
    Case(
        name="delete retained version",
        command=lambda store: store.delete_version(store.retained_version),
        depends_on=[Rows("locks")],
    ),
    Case(
        name="delete replica",
        command=lambda store: store.delete_version(store.replica_version),
        depends_on=[Rows("replicas")],
    ),
    Case(
        name="delete queued version",
        command=lambda store: store.delete_version(store.queued_version),
        depends_on=[Rows("replication_queue"), Rows("replication_ledger")],
    ),
    Case(
        name="expire",
        command=lambda store: store.delete(store.replicated_bucket, "key", event="s3:LifecycleExpiration"),
        depends_on=[Rows("replication_targets")],
    ),
    Case(
        name="undo",
        command=lambda store: store.delete(store.plain_bucket, "annotated", kept_in=store.finished_snapshot),
        depends_on=[
            Rows("current", where="bucket_id = {store.finished_snapshot}"),
            Rows("annotations", where="bucket_id = {store.plain_bucket}"),
            Rows("annotations", where="bucket_id = {store.finished_snapshot}"),
        ],
    ),
    Case(
        name="undo with an unfinished snapshot",
        command=lambda store: store.delete(store.forked_bucket, "file", kept_in=store.running_snapshot),
        depends_on=[Rows("bucket_copies")],
    ),
    Case(
        name="copy",
        command=lambda store: store.copy(store.file_object, store.empty_bucket, "new"),
        depends_on=[Rows("current"), Rows("blobs")],
    ),
    Case(
        name="copy parts",
        command=lambda store: store.copy(store.multipart_object, store.empty_bucket, "new"),
        depends_on=[Rows("segments"), Rows("blobs")],
    ),
    Case(
        name="copy annotated",
        command=lambda store: store.copy(store.annotated_object, store.empty_bucket, "new"),
        depends_on=[Rows("annotations"), Rows("blobs")],
    ),
    Case(
        name="copy older version",
        command=lambda store: store.copy(store.older_version, store.empty_bucket, "new"),
        depends_on=[Rows("history")],
    ),
    Case(
        name="restore from a snapshot",
        command=lambda store: store.restore(store.multipart_object, snapshot=store.finished_snapshot),
        depends_on=[
            Rows("segments", where="list != {store.multipart_list}"),
            Rows("parts", where="list != {store.multipart_list}"),
        ],
    ),
    Case(
        name="rename",
        command=lambda store: store.rename(store.annotated_object, "new", annotations=False),
        depends_on=[Rows("current"), Rows("annotations")],
    ),
    Case(
        name="rekey",
        command=lambda store: store.rekey(store.multipart_object),
        depends_on=[Rows("segments"), Rows("parts"), Rows("blobs")],
    ),
    Case(
        name="tag queued version",
        command=lambda store: store.tag(store.queued_version, b"a=1"),
        depends_on=[Rows("replication_queue"), Rows("replication_ledger")],
    ),
    Case(
        name="delete annotation",
        command=lambda store: store.apply(DeleteAnnotation, **store.annotated_object.place, name="note"),
        depends_on=[Rows("annotations"), Rows("blobs")],
    ),
    Case(
        name="purge annotations",
        command=lambda store: store.apply(PurgeAnnotations),
        depends_on=[Rows("annotation_garbage")],
    ),
    Case(
        name="replace part",
        command=lambda store: store.part(store.upload, 1),
        depends_on=[Rows("uploads"), Rows("segments"), Rows("parts")],
    ),
    Case(
        name="complete upload",
        command=lambda store: store.complete(store.upload),
        depends_on=[Rows("segments"), Rows("parts")],
    ),
    Case(
        name="abort upload",
        command=lambda store: store.apply(AbortUpload, **store.upload),
        depends_on=[Rows("uploads"), Rows("intents")],
    ),
    Case(
        name="reserve",
        command=lambda store: store.reserve(DeleteObject, bucket=store.plain_bucket, key="joined"),
        depends_on=[Rows("current"), Rows("segments"), Rows("parts")],
    ),
    Case(
        name="reserve held key",
        command=lambda store: store.reserve(DeleteObject, bucket=store.plain_bucket, key="upload"),
        depends_on=[Rows("intents")],
    ),
    Case(
        name="release",
        command=lambda store: store.apply(
            Release, bucket=store.plain_bucket, key="upload", reservation="held"
        ),
        depends_on=[Rows("intents")],
    ),
    Case(
        name="create bucket",
        command=lambda store: store.bucket("plain"),
        depends_on=[Rows("buckets")],
    ),
    Case(
        name="put document",
        command=lambda store: store.configure(store.empty_bucket, "cors", b""),
        depends_on=[Rows("buckets"), Rows("bucket_documents")],
    ),
    Case(
        name="delete document",
        command=lambda store: store.configure(store.empty_bucket, "policy", None),
        depends_on=[Rows("bucket_documents")],
    ),
    Case(
        name="delete bucket",
        command=lambda store: store.apply(DeleteBucket, bucket=store.locked_bucket),
        depends_on=[Rows("current")],
    ),
    Case(
        name="delete empty bucket",
        command=lambda store: store.apply(DeleteBucket, bucket=store.empty_bucket),
        depends_on=[Rows("bucket_documents")],
    ),
    Case(
        name="begin snapshot",
        command=lambda store: store.begin_copy(store.plain_bucket),
        depends_on=[Rows("current")],
    ),
    Case(
        name="fork snapshot",
        command=lambda store: store.begin_copy(store.finished_snapshot, is_fork=True),
        depends_on=[Rows("buckets", where="name = 'plain'")],
    ),
    Case(
        name="copy rows",
        command=lambda store: store.apply(CopyRows, target=store.running_snapshot, rows=100),
        depends_on=[
            Rows("bucket_copies"),
            Rows("copied_keys"),
            Rows("current"),
            Rows("annotations"),
            Rows("blobs"),
            Rows("segments"),
            Rows("parts"),
        ],
    ),
    Case(
        name="drop fork",
        command=lambda store: store.apply(DropBucket, target=store.forked_bucket),
        depends_on=[Rows("buckets", where="id = {store.running_snapshot}")],
    ),
    Case(
        name="drop rows",
        command=lambda store: store.apply(DropRows, target=store.dropped_snapshot, rows=100),
        depends_on=[Rows("buckets"), Rows("current"), Rows("blobs")],
    ),
    Case(
        name="delete user",
        command=lambda store: store.apply(PutIamDocuments, documents={"user/ann": None}, unchanged={}),
        depends_on=[Rows("iam")],
    ),
    Case(
        name="expect user",
        command=lambda store: store.apply(PutIamDocuments, documents={}, unchanged={"user/ann": 0}),
        depends_on=[Rows("iam")],
    ),
    Case(
        name="end replication",
        command=lambda store: store.configure(store.replicated_bucket, "replication", None),
        depends_on=[Rows("replication_targets")],
    ),
    Case(
        name="record target",
        command=lambda store: store.apply(RecordTarget, **store.replication_target, state="down"),
        depends_on=[Rows("replication_targets")],
    ),
    Case(
        name="walk",
        command=lambda store: store.apply(WalkExisting, **store.replication_target, keys=9),
        depends_on=[
            Rows("replication_targets"),
            Rows("current"),
            Rows("replication_queue"),
            Rows("replication_ledger"),
        ],
    ),
    Case(
        name="queue version",
        command=lambda store: store.apply(
            QueueVersions, **store.replication_target, versions=(("key", store.queued_version.seq, DATA),)
        ),
        depends_on=[Rows("current"), Rows("history"), Rows("replicas")],
    ),
    Case(
        name="create job",
        command=lambda store: store.apply(job_commands.CreateJob, **JOB, token="first"),
        depends_on=[Rows("jobs")],
    ),
    Case(
        name="run task",
        command=lambda store: store.delete(store.plain_bucket, "file", id=f"{TASK_PREFIX}{store.job} 1"),
        depends_on=[Rows("job_tasks")],
    ),
    Case(
        name="record tasks",
        command=lambda store: store.apply(job_commands.RecordJobTasks, job=store.job, last=1),
        depends_on=[Rows("jobs"), Rows("job_tasks")],
    ),
]


@pytest.mark.parametrize(
    ("command", "rows"),
    [
        pytest.param(case.command, rows, id=f"{case.name}-{rows_id(rows)}")
        for case in CASES
        for rows in case.depends_on
    ],
)
def test_command_fails_if_a_row_that_it_depends_on_is_damaged(command, rows):
    # Without damage, the command is applied or refused.
    with filled_store().rolled_back() as store, contextlib.suppress(Refused):
        command(store)

    for damage in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, damage)
            store.state.applied = 1  # like a node of a cluster, which skips no row

            with pytest.raises(sqlite3.DatabaseError, check=is_damage):
                command(store)


def test_single_server_purges_only_annotations_with_an_intact_record():
    with filled_store().rolled_back() as store:
        used_blob = store.data(store.annotated_object).annotations["note"]
        store.rows("INSERT INTO annotation_garbage VALUES (?)", used_blob)
        store.damage(Rows("annotation_garbage", where=f"blob = '{used_blob}'"), "changed")

        store.apply(PurgeAnnotations)

        assert store.column("SELECT blob FROM annotation_garbage JOIN inline USING (blob)") == [used_blob]
        # Now only the damaged record is left.
        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            store.apply(PurgeAnnotations)


@pytest.mark.parametrize(
    ("ignored_statement", "command"),
    [
        pytest.param(
            "INSERT ON garbage",
            lambda store: store.apply(AbortUpload, **store.begin(store.plain_bucket, "new", 1)),
            id="abort upload",
        ),
        pytest.param(
            "UPDATE OF start ON segments",
            lambda store: store.complete(store.upload),
            id="complete upload",
        ),
        pytest.param(
            "UPDATE OF number ON parts",
            lambda store: store.complete(store.upload, 2),
            id="complete upload with only its second part",
        ),
        pytest.param(
            "UPDATE OF list ON parts",
            lambda store: store.rekey(store.multipart_object),
            id="rekey",
        ),
        pytest.param(
            "UPDATE OF segments ON current",
            lambda store: store.apply(CopyRows, target=store.running_snapshot, rows=100),
            id="copy rows",
        ),
    ],
)
def test_command_fails_if_a_statement_misses_checked_rows(ignored_statement, command):
    """A damaged key can hide rows from one search, although the search of their check has found them."""
    with filled_store().rolled_back() as store:
        store.rows(f"CREATE TEMP TRIGGER missed BEFORE {ignored_statement} BEGIN SELECT RAISE(IGNORE); END")

        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            command(store)


def test_deletion_of_a_list_fails_if_it_misses_a_row():
    with filled_store().rolled_back() as store:
        store.damage(Rows("parts", where="number = 2"), "lost")

        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            delete_all(store.db, "parts", store.multipart_list)


def test_untrusted_checksum_without_a_row_does_not_count_as_an_object():
    """An older release deletes rows without their checksums."""
    with filled_store().rolled_back() as store:
        store.damage(Rows("current"), "lost")
        store.rows("UPDATE seal_progress SET tables = 0")  # no table's checksums are trusted

        written = store.put(store.plain_bucket, "file", condition=Condition(if_none_match=True))

        assert written.seq > store.file_object.seq
