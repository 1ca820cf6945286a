"""All commands, applied to locked versions: none deletes the versions or their bytes."""

import contextlib
import sqlite3
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import Attributes, DataKey, Encryption, Lock, ObjectProperties, Refused
from bleepstore.metadata import job_commands as jobs
from bleepstore.metadata._adoption_commands import AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata._inline_repair import MendInline
from bleepstore.metadata._served_bucket import RecordServedBucket
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.commands import (
    AbortUpload,
    AddOverhead,
    AdoptObject,
    Barrier,
    Command,
    CommitObject,
    CommitPart,
    CompleteUpload,
    Content,
    CopyObject,
    CopyPart,
    CountUsage,
    CreateBucket,
    CreateUpload,
    DeleteBucket,
    DeleteObject,
    FollowEvents,
    ForgetGarbage,
    KeepAccount,
    LockVersion,
    MoveCursor,
    PutBucketDocument,
    PutDataKey,
    PutIamDocuments,
    PutObjectDocument,
    RekeyVersion,
    Release,
    Reserve,
    RestoreVersion,
    SetDialect,
    SetQuota,
    Source,
)
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.metadata.object_annotations import (
    Annotation,
    DeleteAnnotation,
    PurgeAnnotations,
    PutAnnotation,
    RekeyAnnotation,
)
from bleepstore.metadata.rehearsal_commands import AgeBucket, MarkForTests
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.replication_commands import QueueVersions, RecordAttempt, RecordTarget, WalkExisting
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.metadata.version_ids import version_id
from bleepstore.metadata.watch_commands import ExpireWatches, WatchBucket
from bleepstore.metadata.write_times import RecordWriteTimes
from bleepstore.sqlite.apply import key_versions, version_locks
from bleepstore.sqlite.apply.machine import APPLY, State
from bleepstore.sqlite.checksums.backfill import FillChecksums
from bleepstore.sqlite.shrinking import Shrink

NewDatabase = Callable[[], sqlite3.Connection]
FAR = 10**15
LOCKS = {"compliance": Lock(mode="COMPLIANCE", until=FAR), "hold": Lock(hold=True)}
LOCKED = {"versioning": b"Enabled", "object-lock": b""}
ID = f"{7:032x}"


def attempts(lock: Lock) -> dict[type[Command], Iterable[Command]]:
    """Commands of every kind that try to delete or change the locked version of ``k``.

    Add each new command here, with the arguments that do the most damage to an existing version.
    """
    common: dict[str, Any] = {"id": ID, "at": FAR - 1}
    key = {**common, "bucket": 1, "key": "k"}
    version = version_id(2, ID)
    properties = ObjectProperties(owner="o")
    new = {**key, "properties": properties, "etag": "e"}
    content = Content(size=1, blob="new")
    source = Source(bucket=1, key="k", version=version, seq=2, etag="e")
    upload = {**key, "upload": "u"}
    change = {**key, "version": version, "seq": 2}
    intent = {"reservation": "r", "holder": "h", "fingerprint": "f"}
    by_id = DeleteObject(**key, version=version, bypass=True)
    note = Annotation(name="a", size=1, etag="e", modified=1, blob="note")
    rename = RenameObject(**common, bucket=1, key="renamed", source="k", seq=2)
    return {
        CreateBucket: [CreateBucket(**common, name="b", owner="o", region="r")],
        DeleteBucket: [DeleteBucket(**common, bucket=1)],
        PutBucketDocument: [
            PutBucketDocument(**common, bucket=1, name=name, body=body)
            for name, body in (("versioning", b"Suspended"), ("versioning", None), ("object-lock", None))
        ],
        jobs.CreateJob: [
            jobs.CreateJob(
                **common, job_id="j", owner="o", token="t", priority=0, tags=b"", creator="", request=b""
            )
        ],
        jobs.ChangeJob: [jobs.ChangeJob(**common, job=2, status="Complete")],
        jobs.AddJobTasks: [jobs.AddJobTasks(**common, job=2, total=0, tasks=())],
        jobs.RecordJobTasks: [jobs.RecordJobTasks(**common, job=2, last=1)],
        jobs.ForgetJobTasks: [jobs.ForgetJobTasks(**common, job=2)],
        PutIamDocuments: [PutIamDocuments(**common, documents={"user/k": None}, unchanged={})],
        SetQuota: [
            SetQuota(**common, bucket=1, max_objects=0, max_bytes=0),
            SetQuota(**common, bucket=1),
        ],
        AddOverhead: [AddOverhead(**common, bucket=1, since=1, bytes=1)],
        CommitObject: [CommitObject(**new, content=content)],
        CopyObject: [CopyObject(**new, source=source)],
        RestoreVersion: [RestoreVersion(**key, seq=2, latest=2)],
        RenameObject: [rename],
        ReserveRename: [ReserveRename(**common, **intent, command=rename)],
        CommitRename: [CommitRename(**common, reservation="r", command=rename, content=Content(size=1))],
        DeleteObject: [by_id, DeleteObject(**key, bypass=True), by_id],
        PutObjectDocument: [PutObjectDocument(**change, name="tags", body=None)],
        LockVersion: [
            LockVersion(**change, bypass=True),
            LockVersion(**change, bypass=True, mode="COMPLIANCE", until=FAR - 1),
            LockVersion(**change, bypass=True, mode="GOVERNANCE", until=FAR + 1),
        ]
        if lock.mode
        else [LockVersion(**change, bypass=True)],
        CreateUpload: [CreateUpload(**upload, properties=properties, initiator="i")],
        CommitPart: [CommitPart(**upload, number=1, content=Content(size=1, blob="p"), etag="e")],
        CopyPart: [CopyPart(**upload, number=2, source=source, start=0, length=2, etag="e")],
        CompleteUpload: [
            CompleteUpload(**upload, generation=2, parts=((2, 2),), size=2, etag="e", checksum=None)
        ],
        AbortUpload: [AbortUpload(**upload)],
        PutDataKey: [
            PutDataKey(
                **common,
                key=DataKey(id="d", kms_key="", generation=1, provider="", provider_key="", wrapped=b""),
            )
        ],
        # With the right size and encryption it replaces the blobs, and the kit checks that the lock stays.
        RekeyVersion: [
            RekeyVersion(**key, seq=2, replaces=replaces, encryption=Encryption("AES256", 1), blobs=blobs)
            for replaces, blobs in ((None, ()), (Encryption("aws:kms"), (("other", 5),)))
        ],
        PutAnnotation: [PutAnnotation(**key, seq=2, annotation=note, data=b"x")],
        RekeyAnnotation: [RekeyAnnotation(**key, seq=2, annotation=note, data=b"x", replaces="locked")],
        DeleteAnnotation: [DeleteAnnotation(**key, seq=2, name="a", bypass=True)],
        PurgeAnnotations: [PurgeAnnotations(**common)],
        Reserve: [Reserve(**common, **intent, command=by_id)],
        Release: [Release(**key, reservation="r")],
        **{
            kind: [
                kind(**key, owner="o", attributes=Attributes(), seq=2, content=content, etag="e", modified=1)
                for content in (None, Content(size=1, blob="b/k", token="t"))
            ]
            for kind in (AdoptObject, AdoptFile, AdoptNewBytes, AdoptSameBytes)
        },
        ForgetGarbage: [ForgetGarbage(**common, blobs=("locked",))],
        CountUsage: [CountUsage(**common, bucket=1)],
        Barrier: [Barrier(**common)],
        KeepAccount: [KeepAccount(**common, account="o")],
        SetDialect: [SetDialect(**common, name="d")],
        FollowEvents: [FollowEvents(**common, sinks=())],
        MoveCursor: [MoveCursor(**common, sink="s", seq=FAR)],
        MendInline: [MendInline(**common, blobs={"locked": b"other"})],
        RecordWriteTimes: [RecordWriteTimes(**common)],
        DropEvents: [DropEvents(**common, seqs=(1, 2, 3))],
        WatchBucket: [WatchBucket(**common, bucket=1, watcher="w", until=FAR)],
        AgeBucket: [AgeBucket(**common, bucket=1, milliseconds=1)],
        RecordServedBucket: [RecordServedBucket(**common, record=None)],
        MarkForTests: [MarkForTests(**common)],
        StartRestore: [StartRestore(**common, bucket=1, key="k", seq=2, duration=1, days=1)],
        SettleRestores: [SettleRestores(**common, bucket=1)],
        BeginCopy: [BeginCopy(**common, source=1, is_fork=True, name="fork")],
        CopyRows: [CopyRows(**common, target=target, rows=10) for target in (1, 3)],
        DropBucket: [
            PutBucketDocument(**common, bucket=1, name="copy-of", body=b"{}"),
            DropBucket(**common, target=1),
            DropRows(**common, target=1, rows=10),
        ],
        DropRows: [DropRows(**common, target=1, rows=10)],
        ExpireWatches: [ExpireWatches(**common)],
        WalkExisting: [WalkExisting(**common, bucket=1, target="t", keys=1)],
        QueueVersions: [QueueVersions(**common, bucket=1, target="t", versions=(("k", 2, 1),))],
        RecordAttempt: [RecordAttempt(**key, target="t", seq=2, changed=2)],
        RecordTarget: [RecordTarget(**common, bucket=1, target="t", state="down", error="e")],
    }


def state_with_locked_version(connection: sqlite3.Connection, lock: Lock, documents: Any = LOCKED) -> State:
    """A bucket with object lock, and in it the version 2 of ``k``."""
    state = State(connection)
    properties = ObjectProperties(owner="o", lock=lock)
    content = Content(size=5, blob="locked", data=b"bytes")
    state.apply(CreateBucket(id=ID, at=1, name="b", owner="o", region="r", documents=documents))
    state.apply(
        CommitObject(id=ID, at=1, bucket=1, key="k", properties=properties, etag="e", content=content)
    )
    return state


def assert_version_is_intact(connection: sqlite3.Connection, lock: Lock) -> None:
    """The version exists, with its bytes and its lock."""
    rows = connection.execute(
        "SELECT blob, size FROM current WHERE seq = 2 UNION ALL SELECT blob, size FROM history WHERE seq = 2"
    ).fetchall()
    assert rows == [("locked", 5)]
    assert connection.execute("SELECT data FROM inline WHERE blob = 'locked'").fetchone() == (b"bytes",)
    assert connection.execute("SELECT * FROM garbage WHERE blob = 'locked'").fetchall() == []
    kept = connection.execute("SELECT mode, until, hold FROM locks WHERE seq = 2").fetchall()
    assert kept == [(lock.mode, lock.until, lock.hold)]


@pytest.mark.ci
@pytest.mark.parametrize("lock", LOCKS.values(), ids=LOCKS)
@pytest.mark.parametrize("kind", sorted(set(APPLY) - {Shrink, FillChecksums}, key=lambda kind: kind.__name__))
def test_no_command_removes_a_locked_version(
    new_database: NewDatabase, kind: type[Command], lock: Lock
) -> None:
    connection = new_database()
    state = state_with_locked_version(connection, lock)
    for command in attempts(lock)[kind]:
        with contextlib.suppress(Refused):
            state.apply(command)
        assert_version_is_intact(connection, lock)


@pytest.mark.parametrize("lock", LOCKS.values(), ids=LOCKS)
def test_all_commands_together_leave_a_locked_version(new_database: NewDatabase, lock: Lock) -> None:
    """Each command runs after all others."""
    connection = new_database()
    state = state_with_locked_version(connection, lock)
    for _ in range(2):
        for commands in attempts(lock).values():
            for command in commands:
                with contextlib.suppress(Refused):
                    state.apply(command)
                assert_version_is_intact(connection, lock)


def test_only_the_modules_that_check_locks_delete_from_version_tables(new_database: NewDatabase) -> None:
    allowed = {Path(key_versions.__file__), Path(version_locks.__file__)}
    deleting_modules = set()

    def authorize(action: int, table: str | None, *rest: Any) -> int:
        if action == sqlite3.SQLITE_DELETE and table in ("current", "history", "locks"):
            deleting_modules.add(Path(sys._getframe(1).f_code.co_filename))
        return sqlite3.SQLITE_OK

    for documents in (LOCKED, {}):
        connection = new_database()
        connection.set_authorizer(authorize)
        state = state_with_locked_version(connection, Lock(), documents)
        for commands in attempts(Lock()).values():
            for command in commands:
                with contextlib.suppress(Refused):
                    state.apply(command)
    assert deleting_modules == allowed
