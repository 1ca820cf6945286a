"""Fixed sequences of commands. Together they use each command that the state machine applies from a log."""

from dataclasses import replace
from typing import Any

from bleepstore.metadata import (
    Attributes,
    DataKey,
    Encryption,
    ObjectProperties,
    job_commands,
    object_annotations,
    rehearsal_commands,
    replication_commands,
)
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
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.metadata.version_ids import version_id
from bleepstore.metadata.watch_commands import ExpireWatches, WatchBucket
from bleepstore.metadata.write_times import RecordWriteTimes


def data_key(id: str, generation: int, wrapped: bytes) -> DataKey:
    return DataKey(id=id, kms_key="", generation=generation, provider="", provider_key="", wrapped=wrapped)


def script_of_file_rename() -> list[Command]:
    common: dict[str, Any] = {"id": "0", "at": 1}
    old, new = (Content(size=1, blob=f"b/{key}", token=key) for key in ("old", "new"))
    file: dict[str, Any] = {"owner": "o", "attributes": Attributes(), "etag": "e", "modified": 1}
    rename = RenameObject(**common, bucket=1, key="new", source="old", seq=2, token=b"t")
    return [
        CreateBucket(**common, name="b", owner="o", region="r"),
        AdoptFile(**common, **file, bucket=1, key="old", seq=0, content=old),
        ReserveRename(**common, reservation="r", holder="h", fingerprint="f", command=rename),
        CommitRename(**common, reservation="r", command=rename, content=new),
        AdoptSameBytes(**common, **file, bucket=1, key="same", seq=0, content=replace(old, blob="b/same")),
        AdoptNewBytes(**common, **file, bucket=1, key="other", seq=0, content=replace(old, blob="b/other")),
    ]


def script_of_fork() -> list[Command]:
    common: dict[str, Any] = {"id": "0", "at": 1}
    return [
        *script_of_everything()[:11],
        BeginCopy(**common, source=1, is_fork=True, name="fork"),
        CopyRows(**common, target=12, rows=10),
        DropBucket(**common, target=12),
        DropRows(**common, target=12, rows=10),
    ]


def script_of_rehearsal() -> list[Command]:
    common: dict[str, Any] = {"id": "0", "at": 1}
    return [
        rehearsal_commands.MarkForTests(**common),
        RecordServedBucket(**common, record='{"url": "s3://b", "as_bucket": "b"}'),
        CreateBucket(**common, name="b", owner="o", region="r"),
        CreateBucket(id="0", at=10, name="aged", owner="o", region="r"),
        rehearsal_commands.AgeBucket(**common, bucket=2, milliseconds=1),
        CommitObject(
            **common,
            bucket=1,
            key="k",
            etag="e",
            content=Content(size=0),
            properties=ObjectProperties(owner="o"),
        ),
        StartRestore(**common, bucket=1, key="k", seq=4, duration=1, days=1),
        SettleRestores(id="0", at=2, bucket=1),
        SetDialect(**common, name="d", refused_key_prefix="/"),
    ]


def script_of_job() -> list[Command]:
    common: dict[str, Any] = {"id": "0", "at": 1}
    described = {"job_id": "j", "owner": "o", "token": "t", "priority": 0, "creator": ""}
    return [
        job_commands.CreateJob(**common, **described, tags=b"", request=b""),
        job_commands.ChangeJob(**common, job=1, status="Preparing"),
        job_commands.AddJobTasks(**common, job=1, total=0, tasks=(("b", "k", "", ""),)),
        job_commands.RecordJobTasks(**common, job=1, last=1),
        job_commands.ChangeJob(**common, job=1, status="Complete"),
        job_commands.ForgetJobTasks(**common, job=1),
    ]


LOCKED = 25
"""Id of the second bucket below."""


def script_of_everything() -> list[Command]:
    """Every command once; none of them is refused."""
    steps = iter(range(100))

    def common() -> dict[str, Any]:
        step = next(steps)
        return {"id": str(step), "at": step}

    properties = ObjectProperties(owner="o")
    written = {"bucket": 1, "properties": properties}
    source = Source(bucket=1, key="k", version=None, seq=4, etag="e")
    part = {"bucket": 1, "key": "m", "upload": "u"}
    content = Content(size=5, blob="blob", data=b"bytes")
    return [
        CreateBucket(**common(), name="b", owner="o", region="r"),
        FollowEvents(**common(), sinks=("s",)),
        SetQuota(**common(), bucket=1, max_bytes=100_000),
        CommitObject(**common(), **written, key="k", etag="e", content=content),
        CopyObject(**common(), **written, key="copy", etag="e", source=source),
        PutObjectDocument(**common(), bucket=1, key="k", version=None, name="acl", body=b"a"),
        PutBucketDocument(**common(), bucket=1, name="tagging", body=b"t"),
        CreateUpload(**common(), **part, properties=properties, initiator="i"),
        CommitPart(**common(), **part, number=2, content=Content(size=1, blob="p"), etag="e"),
        CopyPart(**common(), **part, number=5, source=source, start=0, length=2, etag="e"),
        CompleteUpload(
            **common(), **part, generation=2, parts=((2, 2), (5, 5)), size=3, etag="e", checksum=None
        ),
        AbortUpload(**common(), **part),
        Reserve(
            **common(),
            reservation="r",
            holder="h",
            fingerprint="f",
            command=CommitObject(**common(), **written, key="k", etag="e", content=Content(size=1)),
        ),
        Release(**common(), bucket=1, key="k", reservation="r"),
        AdoptObject(
            **common(),
            bucket=1,
            key="adopted",
            owner="o",
            attributes=Attributes(),
            seq=0,
            content=Content(size=1, blob="b/adopted", token="t"),
            etag="e",
            modified=1,
        ),
        *(DeleteObject(**common(), bucket=1, key=key) for key in ("k", "copy", "m", "adopted")),
        ForgetGarbage(**common(), blobs=("blob", "p")),
        MoveCursor(**common(), sink="s", seq=9),
        KeepAccount(**common(), account="o"),
        CountUsage(**common(), bucket=1),
        AddOverhead(**common(), bucket=1, since=3, bytes=1),
        PutIamDocuments(
            **common(), documents={"user/alice": b"{}", "user/bob": None}, unchanged={"user/bob": 0}
        ),
        Barrier(**common()),
        DeleteBucket(**common(), bucket=1),
        CreateBucket(**common(), name="locked", owner="o", region="r"),
        CommitObject(**common(), **{**written, "bucket": LOCKED}, key="k", etag="e", content=Content(size=0)),
        PutBucketDocument(**common(), bucket=LOCKED, name="versioning", body=b"Enabled"),
        PutBucketDocument(**common(), bucket=LOCKED, name="object-lock", body=b""),
        LockVersion(**common(), bucket=LOCKED, key="k", version=None, seq=LOCKED + 1, hold=False),
        PutDataKey(**common(), key=data_key("key", 1, b"wrapped")),
        RekeyVersion(
            **common(),
            bucket=LOCKED,
            key="k",
            seq=LOCKED + 1,
            replaces=None,
            encryption=Encryption("AES256", 1, "key"),
            blobs=(),
        ),
        RestoreVersion(id="beef", at=90, bucket=LOCKED, key="k", seq=LOCKED + 1, latest=LOCKED + 1),
        RenameObject(id="cafe", at=91, bucket=LOCKED, key="new", source="k", seq=LOCKED + 7, token=b"t"),
        DeleteObject(**common(), bucket=LOCKED, key="new", version=version_id(LOCKED + 8, "cafe")),
        DeleteObject(**common(), bucket=LOCKED, key="k", version=version_id(LOCKED + 9, "cafe")),
        *script_of_annotations(common),
        *(
            DeleteObject(**common(), bucket=LOCKED, key="k", version=version)
            for version in ("null", version_id(LOCKED + 7, "beef"))
        ),
        object_annotations.PurgeAnnotations(**common()),
        *script_of_replication(common),
        WatchBucket(**common(), bucket=LOCKED, watcher="w", until=1 << 60),
        ExpireWatches(**common()),
        DeleteBucket(**common(), bucket=LOCKED),
        DropEvents(**common(), seqs=(10, 12)),
        RecordWriteTimes(**common()),
        MendInline(**common(), blobs={"unused": b"bytes"}),
    ]


def script_of_annotations(common: Any) -> list[Command]:
    version: dict[str, Any] = {"bucket": LOCKED, "key": "k", "seq": LOCKED + 1}

    def value(name: str, blob: str) -> dict[str, Any]:
        annotation = object_annotations.Annotation(
            name=name, size=5000, etag="e", modified=1, blob=blob, encryption=Encryption("AES256", 1, "key")
        )
        return {**version, "annotation": annotation, "data": bytes(5016)}

    return [
        *(object_annotations.PutAnnotation(**common(), **value(name, f"value-{name}")) for name in "ab"),
        object_annotations.RekeyAnnotation(**common(), **value("a", "rekeyed"), replaces="value-a"),
        object_annotations.DeleteAnnotation(**common(), **version, name="b"),
    ]


def script_of_replication(common: Any) -> list[Command]:
    rules = (
        b"<ReplicationConfiguration><Role/><Rule><Status>Enabled</Status><Destination>"
        b"<Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>"
    )
    target: dict[str, Any] = {"bucket": LOCKED, "target": "far"}
    return [
        PutBucketDocument(**common(), bucket=LOCKED, name="replication", body=rules),
        replication_commands.WalkExisting(**common(), **target, keys=1),
        replication_commands.QueueVersions(**common(), **target, versions=(("k", 1, 1),)),
        replication_commands.RecordAttempt(**common(), **target, key="k", seq=1, changed=1),
        replication_commands.RecordTarget(**common(), **target, state="down", error="no answer"),
    ]
