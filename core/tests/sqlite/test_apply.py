"""The state machine: equal commands give equal databases, and all references to blobs are counted."""

import contextlib
import random
import sqlite3
import time
from collections import Counter
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from bleepstore.metadata import (
    Attributes,
    Checksum,
    Committed,
    DataKey,
    Encryption,
    ObjectProperties,
    Refused,
    job_commands,
    object_annotations,
    rehearsal_commands,
    replication_commands,
)
from bleepstore.metadata import commands as c
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata._inline_mending import MendInline
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.codec import decode, encode
from bleepstore.metadata.commands import Command
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.metadata.version_ids import version_id
from bleepstore.metadata.watch_commands import ExpireWatches, WatchBucket
from bleepstore.metadata.write_times import RecordWriteTimes
from bleepstore.sqlite.apply.machine import APPLY, State
from bleepstore.sqlite.apply.overhead import COUNT_OVERHEAD
from bleepstore.sqlite.apply.usage_counters import COUNT
from bleepstore.sqlite.checksums.seal_comparison import find_damaged_rows
from bleepstore.sqlite.checksums.seal_filling import FillSeals
from bleepstore.sqlite.rows import OVERHEAD, USAGE, dump_attributes, load_attributes, usage_values
from bleepstore.sqlite.shrinking import Shrink
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import rounds

patient = settings(suppress_health_check=[HealthCheck.too_slow])
"""How long an example takes depends on what else the machine does."""

NewDatabase = Callable[[], sqlite3.Connection]
KEYS = ("a", "a/b", "é", "z")


class Intent(NamedTuple):
    """A random action, with numbers that select one of the existing rows."""

    kind: int
    key: int
    one: int
    other: int
    stale: bool
    """Whether the command speaks of another state than the one there is."""


def intent_of(number: int) -> Intent:
    """Decodes an action from one number: hypothesis takes longer to choose one than a command takes."""
    number, kind = divmod(number, 24)
    number, key = divmod(number, len(KEYS))
    number, one = divmod(number, 8)
    chance, other = divmod(number, 8)
    return Intent(kind, key, one, other, stale=chance == 9)


intents = st.lists(st.integers(0, 24 * len(KEYS) * 8 * 8 * 10 - 1).map(intent_of), min_size=15, max_size=60)


PRELUDE = tuple(
    Intent(kind, key, one, 0, False)
    for kind, key, one in ((0, 0, 0), (2, 0, 1), (2, 1, 2), (8, 0, 0), (9, 0, 1), (11, 0, 2), (8, 1, 0))
)
"""A bucket, a stored and an inline object, an upload with two parts, and one without."""


def command_of(db: sqlite3.Connection, step: int, intent: Intent) -> Command:
    """The command of an action, for existing rows. New bytes never reuse the name of a blob."""
    kind, _, one, other, stale = intent
    common = {"id": f"{step:032x}", "at": 1000 * step}
    buckets = [bucket for (bucket,) in db.execute("SELECT id FROM buckets ORDER BY id")] or [0]
    spot = {"bucket": buckets[other % len(buckets)], "key": KEYS[intent.key]}
    conditions = [c.Condition()] * 5 + [c.Condition(if_none_match=True), c.Condition(if_match=("e", "f"))]
    made = {
        "etag": "ef"[one % 2],
        "properties": ObjectProperties(
            owner="o", attributes=Attributes(metadata={"b": "1", "a": "2"} if one % 3 else {})
        ),
        "condition": conditions[other % len(conditions)],
    }
    blob = f"blob-{step}"
    content = (c.Content(size=0), c.Content(size=5, blob=blob), c.Content(size=5, blob=blob, data=b"bytes"))
    rows = db.execute(
        "SELECT bucket_id, key, seq, etag, size, NULL FROM current "
        "UNION ALL SELECT bucket_id, key, seq, etag, size, coalesce(version, 'null') FROM history "
        "ORDER BY seq"
    ).fetchall()
    bucket, key, seq, etag, size, version = rows[other % len(rows)] if rows else (1, b"k", 1, "e", 5, None)
    source = c.Source(bucket=bucket, key=key.decode(), version=version, seq=seq - stale, etag=etag)
    uploads = db.execute(
        "SELECT bucket_id, key, id, generation, segments FROM uploads ORDER BY completed IS NULL DESC, id"
    ).fetchall()
    found = uploads[other % min(len(uploads), 3)] if uploads else (1, b"k", "nothing", 0, 0)
    upload = {"bucket": found[0], "key": found[1].decode(), "upload": found[2]}
    match kind:
        case 0:
            return c.CreateBucket(**common, name=f"bucket-{one % 3}", owner="o", region="r")
        case 1:
            return c.DeleteBucket(**common, bucket=spot["bucket"])
        case 2 | 3 | 4:
            return c.CommitObject(**common, **spot, **made, content=content[one % 3])
        case 5 | 6:
            attributes = Attributes(encryption=encryption_of(db, seq))
            if attributes.encryption is not None and one:
                made["properties"] = ObjectProperties(owner="o", attributes=attributes)
            return c.CopyObject(**common, **spot, **made, source=source)
        case 7:
            return c.DeleteObject(**common, **spot, condition=made["condition"])
        case 8:
            return c.CreateUpload(
                **common,
                **spot,
                upload=f"u{step:03}",
                properties=made["properties"],
                initiator="i",
            )
        case 9 | 10:
            return c.CommitPart(**common, **upload, number=one + 1, content=content[other % 3], etag="p")
        case 11 | 12:
            start, length = min(one, size), min(other, max(size - one, 0))
            return c.CopyPart(
                **common, **upload, number=one + 1, source=source, start=start, length=length, etag="p"
            )
        case 13:
            parts = db.execute("SELECT number, size FROM parts WHERE list = ?", (found[4],)).fetchall()
            kept = [part for part in parts if part[0] != one] or parts
            return c.CompleteUpload(
                **common,
                **upload,
                generation=found[3] - stale,
                parts=tuple((number, number) for number, _ in kept),
                size=sum(size for _, size in kept),
                etag="all",
                checksum=Checksum(algorithm="CRC32", value="AAAAAA=="),
                condition=made["condition"],
            )
        case 14:
            return c.AbortUpload(**common, **upload)
        case 15:
            garbage = [blob for (blob,) in db.execute("SELECT blob FROM garbage ORDER BY seq, blob")]
            return c.ForgetGarbage(**common, blobs=(*garbage[: one + 1], "stranger", f"blob-{other}"))
        case 16:
            return (
                c.SetQuota(**common, bucket=spot["bucket"], max_bytes=2500 * one, max_objects=other),
                c.SetQuota(**common, owner="o", max_bytes=5000 * one),
                c.SetQuota(**common, owner="o"),
                c.CountUsage(**common, bucket=spot["bucket"]),
            )[one % 4]
        case 17 | 18:
            named = {"bucket": bucket, "key": key.decode(), "version": version or "null"}
            return c.DeleteObject(**common, **named, match={"seq": seq} if one % 2 else {})
        case 19:
            status = b"Suspended" if one % 3 == 0 else b"Enabled"
            return c.PutBucketDocument(**common, bucket=spot["bucket"], name="versioning", body=status)
        case 21 | 22:
            sizes = (size,) if one % 2 or size < 2 else (1, size - 1)
            return c.RekeyVersion(
                **common,
                bucket=bucket,
                key=key.decode(),
                seq=seq - stale,
                replaces=encryption_of(db, seq),
                encryption=Encryption("AES256", 1, f"key-{one % 2}"),
                blobs=tuple((f"{blob}-{n}", length) for n, length in enumerate(sizes) if length),
                data=bytes(size + 16) if size and one == 1 else None,
            )
        case 23:
            return c.PutDataKey(**common, key=data_key(f"key-{one}", other % 3, bytes(step)))
        case _:
            return (
                c.FollowEvents(**common, sinks=("s",)),
                c.FollowEvents(**common, sinks=("t", "s")),
                c.FollowEvents(**common, sinks=()),
                c.MoveCursor(**common, sink="s", seq=step),
                c.PutBucketDocument(**common, bucket=spot["bucket"], name="tagging", body=b"x"),
                c.PutBucketDocument(**common, bucket=spot["bucket"], name="acl", body=None),
                c.PutObjectDocument(
                    **common, **spot, version=None, name="tags" if other % 2 else "class", body=b"t"
                ),
                c.PutObjectDocument(
                    **common, **spot, version="v" if stale else "null", name="acl", body=b"a"
                ),
            )[one]


def encryption_of(db: sqlite3.Connection, seq: int) -> Encryption | None:
    query = "SELECT attributes FROM {} WHERE seq = ?1"
    row = db.execute(f"{query.format('current')} UNION {query.format('history')}", (seq,)).fetchone()
    return load_attributes(row[0]).encryption if row and row[0] else None


def data_key(id: str, generation: int, wrapped: bytes) -> DataKey:
    return DataKey(id=id, kms_key="", generation=generation, provider="", provider_key="", wrapped=wrapped)


class Replica:
    """A database, and the results of its commands."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self.connection = connection
        self.state = State(connection)
        self.answers: list[Any] = []

    def follow(self, wanted: list[Intent]) -> list[Command]:
        """Run the prelude and then a command for each action. Returns the commands."""
        script: list[Command] = []
        for step, intent in enumerate((*PRELUDE, *wanted), 1):
            script.append(command_of(self.connection, step, intent))
            self.run(script[-1:])
        return script

    def run(self, script: list[Command], *, group: int = 1) -> None:
        for at in range(0, len(script), group):
            self.connection.execute("BEGIN IMMEDIATE")
            for command in script[at : at + group]:
                try:
                    self.answers.append(self.state.apply(command))
                except Refused as refused:
                    self.answers.append((refused.reason, refused.detail))
            self.state.save()
            self.connection.execute("COMMIT")

    def content(self) -> list[str]:
        return list(self.connection.iterdump())


@pytest.mark.full
@patient
@given(intents, st.integers(2, 20))
def test_same_commands_give_the_same_database(
    new_database: NewDatabase, wanted: list[Intent], group: int
) -> None:
    one, two = Replica(new_database()), Replica(new_database())
    script = one.follow(wanted)
    two.run([decode(encode(command)) for command in script], group=group)
    assert one.answers == two.answers
    assert one.content() == two.content()


@pytest.mark.full
@settings(patient, max_examples=rounds(60, 300))
@given(intents)
def test_every_name_of_a_blob_is_counted(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate((*PRELUDE, *wanted), 1):
        replica.run([command_of(replica.connection, step, intent)])
        check_blobs(replica.connection)


@pytest.mark.full
@patient
@given(intents, st.integers(1, 20))
def test_counts_are_those_of_the_rows(new_database: NewDatabase, wanted: list[Intent], group: int) -> None:
    """However commands are grouped. Quotas are checked against these counts."""
    connection = new_database()
    replica = Replica(connection)
    replica.run(Replica(new_database()).follow(wanted), group=group)
    for bucket, owner in connection.execute("SELECT id, owner FROM buckets").fetchall():
        values = {**usage_values(owner, bucket), "limit": -1}
        assert (
            connection.execute(USAGE, values).fetchone()[:4] == connection.execute(COUNT, values).fetchone()
        )
        if replica.state.usage.counts_overhead(bucket):
            assert (
                connection.execute(OVERHEAD, values).fetchone()[0]
                == (connection.execute(COUNT_OVERHEAD, values).fetchone()[0])
            )
        else:
            assert not connection.execute("SELECT 1 FROM overhead WHERE bucket_id = ?", (bucket,)).fetchone()


@pytest.mark.ci
@patient
@given(intents)
def test_refused_commands_change_nothing(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate(wanted, 1):
        command = command_of(replica.connection, step, intent)
        before = replica.connection.serialize()
        replica.run([command])
        if isinstance(replica.answers[-1], tuple):
            assert replica.connection.serialize() == before


@pytest.mark.full
@patient
@given(intents)
def test_database_read_again_after_a_rollback_goes_on_the_same(
    new_database: NewDatabase, wanted: list[Intent]
) -> None:
    one, two = Replica(new_database()), Replica(new_database())
    for command in one.follow(wanted):
        two.connection.execute("BEGIN IMMEDIATE")
        with contextlib.suppress(Refused):
            two.state.apply(command)
        two.connection.execute("ROLLBACK")
        two.state.load()
        two.run([command])
    assert one.content() == two.content()


def check_blobs(db: sqlite3.Connection) -> None:
    """Check the reference counts of all blobs against a full count, and all seals."""
    assert find_damaged_rows(db) == []
    names = Counter(
        blob
        for (blob,) in db.execute(
            "SELECT blob FROM current WHERE blob IS NOT NULL UNION ALL SELECT blob FROM segments "
            "UNION ALL SELECT blob FROM history WHERE blob IS NOT NULL"
        )
    )
    shared = dict(db.execute("SELECT id, refs FROM blobs"))
    assert shared == {blob: count for blob, count in names.items() if count > 1}
    garbage = [blob for (blob,) in db.execute("SELECT blob FROM garbage")]
    assert len(garbage) == len(set(garbage))
    assert names.keys().isdisjoint(garbage)
    inline = {blob for (blob,) in db.execute("SELECT blob FROM inline")}
    named_inline = {
        blob
        for (blob,) in db.execute(
            "SELECT blob FROM current WHERE inline UNION SELECT blob FROM segments WHERE inline "
            "UNION SELECT blob FROM history WHERE inline"
        )
    }
    assert named_inline <= inline <= named_inline | set(garbage)
    lists = {n for (n,) in db.execute("SELECT list FROM segments UNION SELECT list FROM parts")}
    owned = {
        n
        for (n,) in db.execute(
            "SELECT segments FROM current WHERE segments IS NOT NULL "
            "UNION SELECT segments FROM history WHERE segments IS NOT NULL "
            "UNION SELECT segments FROM uploads WHERE completed IS NULL"
        )
    }
    assert lists <= owned


VERSIONS = """
    WITH versions AS (
        SELECT bucket_id, key, seq, version, 0 AS marker, NULL AS since, 1 AS current FROM current
        UNION ALL SELECT bucket_id, key, seq, version, marker, since, 0 FROM history),
    newest AS (SELECT *, max(seq) FROM versions GROUP BY bucket_id, key)
    SELECT 'latest is in the history', key FROM newest WHERE NOT current AND NOT marker
    UNION ALL SELECT 'older is current', key FROM versions JOIN newest USING (bucket_id, key)
        WHERE versions.current AND versions.seq != newest.seq
    UNION ALL SELECT 'two null', key FROM versions WHERE version IS NULL
        GROUP BY bucket_id, key HAVING count(*) > 1
    UNION ALL SELECT 'since', key FROM versions JOIN newest USING (bucket_id, key)
        WHERE NOT versions.current AND (versions.since IS NULL) != (versions.seq = newest.seq)"""
"""Whatever breaks an invariant of ``sqlite.apply.key_versions``."""


@pytest.mark.full
@patient
@given(intents)
def test_versions_are_in_the_table_where_they_belong(new_database: NewDatabase, wanted: list[Intent]) -> None:
    replica = Replica(new_database())
    for step, intent in enumerate((*PRELUDE, Intent(19, 0, 1, 0, False), *wanted), 1):
        replica.run([command_of(replica.connection, step, intent)])
        assert replica.connection.execute(VERSIONS).fetchall() == []


def test_apply_reads_no_clock_and_no_random_number(
    new_database: NewDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither in Python nor in SQL, where the authorizer sees all functions."""

    def forbidden(*_: Any) -> Any:
        raise AssertionError("apply must not look at this")

    for name in ("time", "time_ns", "monotonic", "gmtime"):
        monkeypatch.setattr(time, name, forbidden)
    for name in ("random", "randbytes", "getrandbits"):
        monkeypatch.setattr(random, name, forbidden)
    functions: set[str] = set()

    def authorize(action: int, _: Any, name: str | None, *rest: Any) -> int:
        if action == sqlite3.SQLITE_FUNCTION and name is not None:
            functions.add(name)
        return sqlite3.SQLITE_OK

    scripts = script_of_everything(), script_of_job(), script_of_rehearsal(), script_of_fork()
    scripts += (script_of_file_rename(),)
    for script in scripts:
        connection = new_database()
        connection.set_authorizer(authorize)
        replica = Replica(connection)
        replica.run(script)
        assert not [answer for answer in replica.answers if isinstance(answer, tuple)]
    assert {type(command) for script in scripts for command in script} == set(APPLY) - {Shrink, FillSeals}
    aggregates = {"sum", "max", "min", "count", "total"}
    functions -= {"seal", "changes", "rtrim", "char"}  # for the checksums of rows
    assert functions <= aggregates | {"coalesce", "iif", "json_extract", "json_valid", "length", "glob"}


def script_of_file_rename() -> list[Command]:
    common: dict[str, Any] = {"id": "0", "at": 1}
    old, new = (c.Content(size=1, blob=f"b/{key}", token=key) for key in ("old", "new"))
    file: dict[str, Any] = {"owner": "o", "attributes": Attributes(), "etag": "e", "modified": 1}
    rename = RenameObject(**common, bucket=1, key="new", source="old", seq=2, token=b"t")
    return [
        c.CreateBucket(**common, name="b", owner="o", region="r"),
        AdoptFile(**common, **file, bucket=1, key="old", seq=0, content=old),
        ReserveRename(**common, reservation="r", holder="h", fingerprint="f", command=rename),
        CommitRename(**common, reservation="r", command=rename, content=new),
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
        c.CreateBucket(**common, name="b", owner="o", region="r"),
        c.CreateBucket(id="0", at=10, name="aged", owner="o", region="r"),
        rehearsal_commands.AgeBucket(**common, bucket=2, milliseconds=1),
        c.CommitObject(
            **common,
            bucket=1,
            key="k",
            etag="e",
            content=c.Content(size=0),
            properties=ObjectProperties(owner="o"),
        ),
        StartRestore(**common, bucket=1, key="k", seq=4, duration=1, days=1),
        SettleRestores(id="0", at=2, bucket=1),
        c.SetDialect(**common, name="d", refused_key_prefix="/"),
    ]


def test_restores_need_the_mark(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run(script_of_rehearsal()[1:-1])
    assert [reason.name for reason, _ in replica.answers[-2:]] == ["NOT_FOR_TESTS"] * 2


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
    made = {"bucket": 1, "properties": properties}
    source = c.Source(bucket=1, key="k", version=None, seq=4, etag="e")
    part = {"bucket": 1, "key": "m", "upload": "u"}
    content = c.Content(size=5, blob="blob", data=b"bytes")
    return [
        c.CreateBucket(**common(), name="b", owner="o", region="r"),
        c.FollowEvents(**common(), sinks=("s",)),
        c.SetQuota(**common(), bucket=1, max_bytes=100_000),
        c.CommitObject(**common(), **made, key="k", etag="e", content=content),
        c.CopyObject(**common(), **made, key="copy", etag="e", source=source),
        c.PutObjectDocument(**common(), bucket=1, key="k", version=None, name="acl", body=b"a"),
        c.PutBucketDocument(**common(), bucket=1, name="tagging", body=b"t"),
        c.CreateUpload(**common(), **part, properties=properties, initiator="i"),
        c.CommitPart(**common(), **part, number=2, content=c.Content(size=1, blob="p"), etag="e"),
        c.CopyPart(**common(), **part, number=5, source=source, start=0, length=2, etag="e"),
        c.CompleteUpload(
            **common(), **part, generation=2, parts=((2, 2), (5, 5)), size=3, etag="e", checksum=None
        ),
        c.AbortUpload(**common(), **part),
        c.Reserve(
            **common(),
            reservation="r",
            holder="h",
            fingerprint="f",
            command=c.CommitObject(**common(), **made, key="k", etag="e", content=c.Content(size=1)),
        ),
        c.Release(**common(), bucket=1, key="k", reservation="r"),
        c.AdoptObject(
            **common(),
            bucket=1,
            key="adopted",
            owner="o",
            attributes=Attributes(),
            seq=0,
            content=c.Content(size=1, blob="b/adopted", token="t"),
            etag="e",
            modified=1,
        ),
        *(c.DeleteObject(**common(), bucket=1, key=key) for key in ("k", "copy", "m", "adopted")),
        c.ForgetGarbage(**common(), blobs=("blob", "p")),
        c.MoveCursor(**common(), sink="s", seq=9),
        c.KeepAccount(**common(), account="o"),
        c.CountUsage(**common(), bucket=1),
        c.AddOverhead(**common(), bucket=1, since=3, bytes=1),
        c.PutIamDocuments(
            **common(), documents={"user/alice": b"{}", "user/bob": None}, unchanged={"user/bob": 0}
        ),
        c.Barrier(**common()),
        c.DeleteBucket(**common(), bucket=1),
        c.CreateBucket(**common(), name="locked", owner="o", region="r"),
        c.CommitObject(
            **common(), **{**made, "bucket": LOCKED}, key="k", etag="e", content=c.Content(size=0)
        ),
        c.PutBucketDocument(**common(), bucket=LOCKED, name="versioning", body=b"Enabled"),
        c.PutBucketDocument(**common(), bucket=LOCKED, name="object-lock", body=b""),
        c.LockVersion(**common(), bucket=LOCKED, key="k", version=None, seq=LOCKED + 1, hold=False),
        c.PutDataKey(**common(), key=data_key("key", 1, b"wrapped")),
        c.RekeyVersion(
            **common(),
            bucket=LOCKED,
            key="k",
            seq=LOCKED + 1,
            replaces=None,
            encryption=Encryption("AES256", 1, "key"),
            blobs=(),
        ),
        c.RestoreVersion(id="beef", at=90, bucket=LOCKED, key="k", seq=LOCKED + 1, latest=LOCKED + 1),
        RenameObject(id="cafe", at=91, bucket=LOCKED, key="new", source="k", seq=LOCKED + 7, token=b"t"),
        c.DeleteObject(**common(), bucket=LOCKED, key="new", version=version_id(LOCKED + 8, "cafe")),
        c.DeleteObject(**common(), bucket=LOCKED, key="k", version=version_id(LOCKED + 9, "cafe")),
        *script_of_annotations(common),
        *(
            c.DeleteObject(**common(), bucket=LOCKED, key="k", version=version)
            for version in ("null", version_id(LOCKED + 7, "beef"))
        ),
        object_annotations.PurgeAnnotations(**common()),
        *script_of_replication(common),
        WatchBucket(**common(), bucket=LOCKED, watcher="w", until=1 << 60),
        ExpireWatches(**common()),
        c.DeleteBucket(**common(), bucket=LOCKED),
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
        c.PutBucketDocument(**common(), bucket=LOCKED, name="replication", body=rules),
        replication_commands.WalkExisting(**common(), **target, keys=1),
        replication_commands.QueueVersions(**common(), **target, versions=(("k", 1, 1),)),
        replication_commands.RecordAttempt(**common(), **target, key="k", seq=1, changed=1),
        replication_commands.RecordTarget(**common(), **target, state="down", error="no answer"),
    ]


def test_deleted_objects_and_buckets_leave_no_rows(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run(script_of_everything())
    for table in (
        "buckets",
        "bucket_documents",
        "current",
        "inline",
        "blobs",
        "segments",
        "parts",
        "uploads",
        "deleted_buckets",
        "notified_buckets",
        "watches",
        "intents",
        "locks",
        "annotations",
        "annotation_garbage",
        "usage",
    ):
        assert replica.connection.execute(f"SELECT * FROM {table}").fetchall() == [], table
    assert replica.connection.execute("SELECT * FROM garbage").fetchall() == []


@pytest.mark.ci
@pytest.mark.parametrize(
    ("uploads", "parts", "completed"),
    [(3000, 0, False), (3000, 0, True), (30, 1000, False), (1, 10_000, False)],
)
def test_bucket_with_many_uploads_is_deleted_in_short_transactions(
    new_database: NewDatabase, uploads: int, parts: int, completed: bool
) -> None:
    """All other writes wait for each transaction."""
    connection = new_database()
    replica = Replica(connection)
    replica.run([c.CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    result = encode(Committed(seq=1, etag="e", size=1, modified=1)) if completed else None
    connection.executemany(
        "INSERT INTO uploads "
        "VALUES (?, 1, x'6b', 'o', 'i', 1, ?, NULL, NULL, 0, ?, NULL, NULL, ?, NULL, NULL)",
        [(f"u{number}", dump_attributes(Attributes()), 100 + number, result) for number in range(uploads)],
    )
    connection.executemany(
        "INSERT INTO parts VALUES (?, ?, 1, 'e', 1, NULL)",
        [(100 + upload, part) for upload in range(uploads) for part in range(parts)],
    )
    before = connection.total_changes
    replica.run([c.DeleteBucket(id="2", at=2, bucket=1)])
    assert connection.total_changes - before < 2400  # with their seals
    while left := connection.execute("SELECT id FROM uploads LIMIT 500").fetchall():
        for (upload,) in left:
            replica.run([c.AbortUpload(id="3", at=3, bucket=1, key="k", upload=upload)])
    for table in ("uploads", "parts", "deleted_buckets"):
        assert connection.execute(f"SELECT * FROM {table}").fetchall() == [], table
    assert not [answer for answer in replica.answers if isinstance(answer, tuple)]


def test_events_that_no_sink_will_read_are_not_kept(new_database: NewDatabase) -> None:
    """Before the first sink, after the last sink, and below all cursors."""
    replica = Replica(new_database())

    def kept() -> int:
        (count,) = replica.connection.execute("SELECT count(*) FROM events").fetchone()
        return int(count)

    def put(key: str) -> Command:
        return c.CommitObject(
            id=key,
            at=1,
            bucket=1,
            key=key,
            content=c.Content(size=0),
            etag="e",
            properties=ObjectProperties(owner="o"),
        )

    replica.run([c.CreateBucket(id="1", at=1, name="b", owner="o", region="r"), put("before")])
    assert kept() == 0
    replica.run([c.FollowEvents(id="2", at=1, sinks=("s",)), put("1"), put("2")])
    assert kept() == 2
    replica.run([c.MoveCursor(id="3", at=1, sink="s", seq=replica.state.seq)])
    assert kept() == 0
    replica.run([put("3"), c.FollowEvents(id="4", at=1, sinks=()), put("after")])
    assert kept() == 0


def test_new_kinds_of_events_wait_for_the_feature_level(new_database: NewDatabase) -> None:
    """Otherwise the nodes of a cluster would differ while it is upgraded."""
    replica = Replica(new_database())
    common = {"at": 1, "bucket": 1, "key": "k"}
    put = c.CommitObject(
        **common, id="2", content=c.Content(size=0), etag="e", properties=ObjectProperties(owner="o")
    )

    def tag(value: bytes) -> Command:
        return c.PutObjectDocument(**common, id="4", version=None, name="tags", body=value)

    def kept() -> list[tuple[int, str]]:
        return replica.connection.execute("SELECT seq, name FROM events").fetchall()

    replica.run([c.CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    replica.run([c.FollowEvents(id="3", at=1, sinks=("s",)), put, tag(b"a=1")])
    assert kept() == [(3, "s3:ObjectCreated:Put")]
    replica.run([c.PutBucketDocument(id="5", at=1, bucket=1, name="notification", body=b"x"), tag(b"a=2")])
    assert replica.state.level == c.EVENT_LEVEL
    assert kept()[1:] == [(6, "s3:ObjectTagging:Put")]


def test_events_of_one_command_have_sequence_numbers_of_their_own(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    replica.run([c.CreateBucket(id="1", at=1, name="b", owner="o", region="r")])
    replica.run([c.FollowEvents(id="2", at=1, sinks=("s",))])
    command = c.DeleteObject(id="3", at=1, bucket=1, key="k")
    for _ in range(2):  # the first transaction is rolled back
        replica.connection.execute("BEGIN")
        replica.state.next()
        for name in ("one", "two", "three"):
            replica.state.event(name, command, 0, "")
        found = replica.connection.execute("SELECT seq, name FROM events").fetchall()
        assert found == [(3, "one"), (4, "two"), (5, "three")]
        assert replica.state.next() == 6
        replica.connection.execute("ROLLBACK")
        replica.state.load()


def test_entries_that_a_log_holds_twice_or_too_late_are_skipped(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    script = replica.follow([])
    put, delete = script[1], c.DeleteObject(id="d", at=1, bucket=1, key=script[1].key)  # type: ignore[attr-defined]
    again = Replica(new_database())
    entries = [
        ("one", 1, script[:1]),
        ("one", 2, [put]),
        ("one", 2, [put]),  # its blob would be garbage, and its bytes be deleted
        ("two", 1, script[2:]),
        ("one", 4, [delete]),
        ("one", 3, [put]),  # its client has given up long ago
        ("two", 2, []),
    ]
    for index, (writer, number, commands) in enumerate(entries, 1):
        again.connection.execute("BEGIN IMMEDIATE")
        if again.state.admit(index, writer, number):
            for command in commands:
                again.state.apply(command)
        again.state.save()
        again.connection.execute("COMMIT")
    replica.run([delete])
    different = ('INSERT INTO "state"', 'INSERT INTO "log_writers"')
    assert [line for line in again.content() if not line.startswith(different)] == [
        line for line in replica.content() if not line.startswith(different)
    ]
    assert again.connection.execute("SELECT applied_index FROM state").fetchone() == (len(entries),)


def test_the_index_is_rolled_back_with_its_entry(new_database: NewDatabase) -> None:
    replica = Replica(new_database())
    for _ in range(2):
        replica.connection.execute("BEGIN IMMEDIATE")
        assert replica.state.admit(7, "one", 1)
        replica.state.save()
        replica.connection.execute("ROLLBACK")
        replica.state.load()
        assert replica.state.applied == 0
