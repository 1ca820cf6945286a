"""A command fails if a row by which it decides is changed or lost. It is neither applied nor refused."""

import contextlib
import sqlite3

import pytest
from bleepstore.metadata import Refused, job_commands
from bleepstore.metadata import commands as c
from bleepstore.metadata.bucket_copies import CopyRows, DropBucket, DropRows
from bleepstore.metadata.job_records import TASK_PREFIX
from bleepstore.metadata.object_annotations import DeleteAnnotation, PurgeAnnotations
from bleepstore.metadata.replication import DATA, Replica
from bleepstore.metadata.replication_commands import QueueVersions, RecordTarget, WalkExisting
from bleepstore.sqlite.checksums.row_checksums import delete_all
from bleepstore.sqlite.integrity import is_damage

from core.tests.sqlite.filled_store import DAMAGES, JOB, filled_store

LIST = ("segments", "parts")
ENTRIES = ("replication_queue", "replication_ledger")
ABSENT = c.Condition(if_none_match=True)

# Each case has its command, and then the rows that decide about it.
CASES = {
    "put": (lambda s: s.put(s.plain, "file"), "buckets", "current", "blobs"),
    "put if absent": (lambda s: s.put(s.plain, "file", condition=ABSENT), "buckets", "current"),
    "put with versioning": (lambda s: s.put(s.versioned, "deleted"), "bucket_documents", "history"),
    "put with default retention": (
        lambda s: s.put(s.locked, "new"),
        "bucket_documents WHERE name = 'object-lock'",
    ),
    "put with replication": (
        lambda s: s.put(s.replicated, "new"),
        "bucket_documents WHERE name = 'replication'",
    ),
    "put with quota": (lambda s: s.put(s.empty, "new"), "usage"),
    "put during a copy": (lambda s: s.put(s.copied, "added"), "bucket_copies", "copied_keys"),
    "put older replica": (
        lambda s: s.put(s.replicated, "key", replica=Replica(version="e" * 32, modified=6)),
        "current",
        "history WHERE seq = {queued.seq}",
        "history WHERE seq = {replica.seq}",
    ),
    "delete": (lambda s: s.delete(s.plain, "file"), "current", "blobs"),
    "delete parts": (lambda s: s.delete(s.plain, "joined"), *LIST, "blobs"),
    "delete annotated": (lambda s: s.delete(s.plain, "annotated"), "annotations", "blobs"),
    "delete older version": (lambda s: s.delete_version(s.older), "history"),
    "delete newest version": (lambda s: s.delete_version(s.newest), "current", "history"),
    "delete version null": (lambda s: s.delete_version(s.null, match={"size": 0}), "history"),
    "delete retained version": (lambda s: s.delete_version(s.retained), "locks"),
    "delete replica": (lambda s: s.delete_version(s.replica), "replicas"),
    "delete queued version": (lambda s: s.delete_version(s.queued), *ENTRIES),
    "expire": (
        lambda s: s.delete(s.replicated, "key", event="s3:LifecycleExpiration"),
        "replication_targets",
    ),
    "undo": (
        lambda s: s.delete(s.plain, "annotated", kept_in=s.kept),
        "current WHERE bucket_id = {kept}",
        "annotations WHERE bucket_id = {plain}",
        "annotations WHERE bucket_id = {kept}",
    ),
    "undo with an unfinished snapshot": (
        lambda s: s.delete(s.copied, "file", kept_in=s.running),
        "bucket_copies",
    ),
    "copy": (lambda s: s.copy(s.file, s.empty, "new"), "current", "blobs"),
    "copy parts": (lambda s: s.copy(s.joined, s.empty, "new"), "segments", "blobs"),
    "copy annotated": (lambda s: s.copy(s.annotated, s.empty, "new"), "annotations", "blobs"),
    "copy older version": (lambda s: s.copy(s.older, s.empty, "new"), "history"),
    "restore from a snapshot": (
        lambda s: s.restore(s.joined, snapshot=s.kept),
        *(f"{table} WHERE list != {{joined_list}}" for table in LIST),
    ),
    "rename": (lambda s: s.rename(s.annotated, "new", annotations=False), "current", "annotations"),
    "rekey": (lambda s: s.rekey(s.joined), *LIST, "blobs"),
    "tag queued version": (lambda s: s.tag(s.queued, b"a=1"), *ENTRIES),
    "delete annotation": (
        lambda s: s.apply(DeleteAnnotation, **s.annotated.place, name="note"),
        "annotations",
        "blobs",
    ),
    "purge annotations": (lambda s: s.apply(PurgeAnnotations), "annotation_garbage"),
    "replace part": (lambda s: s.part(s.upload, 1), "uploads", *LIST),
    "complete upload": (lambda s: s.complete(s.upload), *LIST),
    "abort upload": (lambda s: s.apply(c.AbortUpload, **s.upload), "uploads", "intents"),
    "reserve": (lambda s: s.reserve(c.DeleteObject, bucket=s.plain, key="joined"), "current", *LIST),
    "reserve held key": (lambda s: s.reserve(c.DeleteObject, bucket=s.plain, key="upload"), "intents"),
    "release": (lambda s: s.apply(c.Release, bucket=s.plain, key="upload", reservation="held"), "intents"),
    "create bucket": (lambda s: s.bucket("plain"), "buckets"),
    "put document": (lambda s: s.configure(s.empty, "cors", b""), "buckets", "bucket_documents"),
    "delete document": (lambda s: s.configure(s.empty, "policy", None), "bucket_documents"),
    "delete bucket": (lambda s: s.apply(c.DeleteBucket, bucket=s.locked), "current"),
    "delete empty bucket": (lambda s: s.apply(c.DeleteBucket, bucket=s.empty), "bucket_documents"),
    "begin snapshot": (lambda s: s.begin_copy(s.plain), "current"),
    "fork snapshot": (lambda s: s.begin_copy(s.kept, is_fork=True), "buckets WHERE name = 'plain'"),
    "copy rows": (
        lambda s: s.apply(CopyRows, target=s.running, rows=100),
        *("bucket_copies", "copied_keys", "current", "annotations", "blobs", *LIST),
    ),
    "drop fork": (lambda s: s.apply(DropBucket, target=s.copied), "buckets WHERE id = {running}"),
    "drop rows": (lambda s: s.apply(DropRows, target=s.dropped, rows=100), "buckets", "current", "blobs"),
    "delete user": (lambda s: s.apply(c.PutIamDocuments, documents={"user/ann": None}, unchanged={}), "iam"),
    "expect user": (lambda s: s.apply(c.PutIamDocuments, documents={}, unchanged={"user/ann": 0}), "iam"),
    "end replication": (lambda s: s.configure(s.replicated, "replication", None), "replication_targets"),
    "record target": (lambda s: s.apply(RecordTarget, **s.target, state="down"), "replication_targets"),
    "walk": (lambda s: s.apply(WalkExisting, **s.target, keys=9), "replication_targets", "current", *ENTRIES),
    "queue version": (
        lambda s: s.apply(QueueVersions, **s.target, versions=(("key", s.queued.seq, DATA),)),
        *("current", "history", "replicas"),
    ),
    "create job": (lambda s: s.apply(job_commands.CreateJob, **JOB, token="first"), "jobs"),
    "run task": (lambda s: s.delete(s.plain, "file", id=f"{TASK_PREFIX}{s.job} 1"), "job_tasks"),
    "record tasks": (lambda s: s.apply(job_commands.RecordJobTasks, job=s.job, last=1), "jobs", "job_tasks"),
}


@pytest.mark.parametrize(("name", "rows"), [(name, rows) for name in CASES for rows in CASES[name][1:]])
def test_command_fails_if_a_deciding_row_is_damaged(name, rows):
    command = CASES[name][0]
    with filled_store().rolled_back() as store, contextlib.suppress(Refused):
        command(store)
    for how in DAMAGES:
        with filled_store().rolled_back() as store:
            store.damage(rows, how)
            store.state.applied = 1  # like a node of a cluster, which skips no row
            with pytest.raises(sqlite3.DatabaseError, check=is_damage):
                command(store)


def test_single_server_purges_only_annotations_with_an_intact_record():
    with filled_store().rolled_back() as store:
        used = store.data(store.annotated).annotations["note"]
        store.rows("INSERT INTO annotation_garbage VALUES (?)", used)
        store.damage(f"annotation_garbage WHERE blob = '{used}'", "changed")
        store.apply(PurgeAnnotations)
        assert store.column("SELECT blob FROM annotation_garbage JOIN inline USING (blob)") == [used]
        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            store.apply(PurgeAnnotations)


@pytest.mark.parametrize(
    ("missed", "command"),
    [
        ("INSERT ON garbage", lambda s: s.apply(c.AbortUpload, **s.begin(s.plain, "new", 1))),
        ("UPDATE OF start ON segments", CASES["complete upload"][0]),
        ("UPDATE OF number ON parts", lambda s: s.complete(s.upload, 2)),
        ("UPDATE OF list ON parts", CASES["rekey"][0]),
        ("UPDATE OF segments ON current", CASES["copy rows"][0]),
    ],
)
def test_command_fails_if_a_statement_misses_checked_rows(missed, command):
    """A damaged key can hide rows from one search, although the search of their check has found them."""
    with filled_store().rolled_back() as store:
        store.rows(f"CREATE TEMP TRIGGER missed BEFORE {missed} BEGIN SELECT RAISE(IGNORE); END")
        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            command(store)


def test_deletion_of_a_list_fails_if_it_misses_a_row():
    with filled_store().rolled_back() as store:
        store.damage("parts WHERE number = 2", "lost")
        with pytest.raises(sqlite3.DatabaseError, check=is_damage):
            delete_all(store.db, "parts", store.joined_list)


def test_untrusted_checksum_is_not_taken_for_an_object():
    """An older release deletes rows without their checksums."""
    with filled_store().rolled_back() as store:
        store.damage("current", "lost")
        store.rows("UPDATE seal_progress SET tables = 0")
        assert store.put(store.plain, "file", condition=ABSENT).seq > store.file.seq
