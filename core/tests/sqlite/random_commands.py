"""Random sequences of commands, and a database that applies them."""

import sqlite3
from collections.abc import Callable
from typing import Any, NamedTuple

from bleepstore.metadata import (
    Attributes,
    Checksum,
    Encryption,
    ObjectProperties,
    Reason,
    Refused,
)
from bleepstore.metadata.commands import (
    AbortUpload,
    Command,
    CommitObject,
    CommitPart,
    CompleteUpload,
    Condition,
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
    MoveCursor,
    PutBucketDocument,
    PutDataKey,
    PutObjectDocument,
    RekeyVersion,
    SetQuota,
    Source,
)
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.rows import load_attributes
from hypothesis import strategies as st

from core.tests.sqlite.command_scripts import data_key

NewDatabase = Callable[[], sqlite3.Connection]
KEYS = ("a", "a/b", "é", "z")


class Intent(NamedTuple):
    """A random action, with numbers that select one of the existing rows."""

    kind: int
    key: int
    one: int
    other: int
    stale: bool
    """Whether the command expects a different state from the current one."""


def intent_of(number: int) -> Intent:
    """Decodes an action from one number: hypothesis takes longer to choose one than a command takes."""
    number, kind = divmod(number, 24)
    number, key = divmod(number, len(KEYS))
    number, one = divmod(number, 8)
    chance, other = divmod(number, 8)
    return Intent(kind, key, one, other, stale=chance == 9)


intents = st.lists(st.integers(0, 24 * len(KEYS) * 8 * 8 * 10 - 1).map(intent_of), min_size=15, max_size=60)


PRELUDE = (
    Intent(kind=0, key=0, one=0, other=0, stale=False),  # CreateBucket
    Intent(kind=2, key=0, one=1, other=0, stale=False),  # CommitObject
    Intent(kind=2, key=1, one=2, other=0, stale=False),  # CommitObject, inline
    Intent(kind=8, key=0, one=0, other=0, stale=False),  # CreateUpload
    Intent(kind=9, key=0, one=1, other=0, stale=False),  # CommitPart
    Intent(kind=11, key=0, one=2, other=0, stale=False),  # CopyPart
    Intent(kind=8, key=1, one=0, other=0, stale=False),  # CreateUpload
)
"""A bucket, a stored and an inline object, an upload with two parts, and one without."""


def command_of(db: sqlite3.Connection, step: int, intent: Intent) -> Command:
    """The command of an action, for existing rows. New bytes never reuse the name of a blob."""
    kind, _, one, other, stale = intent
    common = {"id": f"{step:032x}", "at": 1000 * step}
    buckets = [bucket for (bucket,) in db.execute("SELECT id FROM buckets ORDER BY id")] or [0]
    place = {"bucket": buckets[other % len(buckets)], "key": KEYS[intent.key]}
    conditions = [Condition()] * 5 + [Condition(if_none_match=True), Condition(if_match=("e", "f"))]
    written = {
        "etag": "ef"[one % 2],
        "properties": ObjectProperties(
            owner="o", attributes=Attributes(metadata={"b": "1", "a": "2"} if one % 3 else {})
        ),
        "condition": conditions[other % len(conditions)],
    }
    blob = f"blob-{step}"
    content = (Content(size=0), Content(size=5, blob=blob), Content(size=5, blob=blob, data=b"bytes"))
    rows = db.execute(
        "SELECT bucket_id, key, seq, etag, size, NULL FROM current "
        "UNION ALL SELECT bucket_id, key, seq, etag, size, coalesce(version, 'null') FROM history "
        "ORDER BY seq"
    ).fetchall()
    bucket, key, seq, etag, size, version = rows[other % len(rows)] if rows else (1, b"k", 1, "e", 5, None)
    source = Source(bucket=bucket, key=key.decode(), version=version, seq=seq - stale, etag=etag)
    uploads = db.execute(
        "SELECT bucket_id, key, id, generation, segments FROM uploads ORDER BY completed IS NULL DESC, id"
    ).fetchall()
    upload_row = uploads[other % min(len(uploads), 3)] if uploads else (1, b"k", "nothing", 0, 0)
    upload = {"bucket": upload_row[0], "key": upload_row[1].decode(), "upload": upload_row[2]}
    match kind:
        case 0:
            return CreateBucket(**common, name=f"bucket-{one % 3}", owner="o", region="r")
        case 1:
            return DeleteBucket(**common, bucket=place["bucket"])
        case 2 | 3 | 4:
            return CommitObject(**common, **place, **written, content=content[one % 3])
        case 5 | 6:
            attributes = Attributes(encryption=encryption_of(db, seq))
            if attributes.encryption is not None and one:
                written["properties"] = ObjectProperties(owner="o", attributes=attributes)
            return CopyObject(**common, **place, **written, source=source)
        case 7:
            return DeleteObject(**common, **place, condition=written["condition"])
        case 8:
            return CreateUpload(
                **common,
                **place,
                upload=f"u{step:03}",
                properties=written["properties"],
                initiator="i",
            )
        case 9 | 10:
            return CommitPart(**common, **upload, number=one + 1, content=content[other % 3], etag="p")
        case 11 | 12:
            start = min(one, size)
            length = min(other, max(size - one, 0))
            return CopyPart(
                **common, **upload, number=one + 1, source=source, start=start, length=length, etag="p"
            )
        case 13:
            parts = db.execute("SELECT number, size FROM parts WHERE list = ?", (upload_row[4],)).fetchall()
            kept = [part for part in parts if part[0] != one] or parts
            return CompleteUpload(
                **common,
                **upload,
                generation=upload_row[3] - stale,
                parts=tuple((number, number) for number, _ in kept),
                size=sum(size for _, size in kept),
                etag="all",
                checksum=Checksum(algorithm="CRC32", value="AAAAAA=="),
                condition=written["condition"],
            )
        case 14:
            return AbortUpload(**common, **upload)
        case 15:
            garbage = [blob for (blob,) in db.execute("SELECT blob FROM garbage ORDER BY seq, blob")]
            return ForgetGarbage(**common, blobs=(*garbage[: one + 1], "stranger", f"blob-{other}"))
        case 16:
            return (
                SetQuota(**common, bucket=place["bucket"], max_bytes=2500 * one, max_objects=other),
                SetQuota(**common, owner="o", max_bytes=5000 * one),
                SetQuota(**common, owner="o"),
                CountUsage(**common, bucket=place["bucket"]),
            )[one % 4]
        case 17 | 18:
            named = {"bucket": bucket, "key": key.decode(), "version": version or "null"}
            return DeleteObject(**common, **named, match={"seq": seq} if one % 2 else {})
        case 19:
            status = b"Suspended" if one % 3 == 0 else b"Enabled"
            return PutBucketDocument(**common, bucket=place["bucket"], name="versioning", body=status)
        case 21 | 22:
            sizes = (size,) if one % 2 or size < 2 else (1, size - 1)
            return RekeyVersion(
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
            return PutDataKey(**common, key=data_key(f"key-{one}", other % 3, bytes(step)))
        case _:
            return (
                FollowEvents(**common, sinks=("s",)),
                FollowEvents(**common, sinks=("t", "s")),
                FollowEvents(**common, sinks=()),
                MoveCursor(**common, sink="s", seq=step),
                PutBucketDocument(**common, bucket=place["bucket"], name="tagging", body=b"x"),
                PutBucketDocument(**common, bucket=place["bucket"], name="acl", body=None),
                PutObjectDocument(
                    **common, **place, version=None, name="tags" if other % 2 else "class", body=b"t"
                ),
                PutObjectDocument(**common, **place, version="v" if stale else "null", name="acl", body=b"a"),
            )[one]


def encryption_of(db: sqlite3.Connection, seq: int) -> Encryption | None:
    query = "SELECT attributes FROM {} WHERE seq = ?1"
    row = db.execute(f"{query.format('current')} UNION {query.format('history')}", (seq,)).fetchone()
    return load_attributes(row[0]).encryption if row and row[0] else None


class Replica:
    """A database, and the results of its commands."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self.connection = connection
        self.state = State(connection)
        self.answers: list[Any] = []

    def follow(self, actions: list[Intent]) -> list[Command]:
        """Run the prelude and then a command for each action. Returns the commands."""
        script: list[Command] = []
        for step, intent in enumerate((*PRELUDE, *actions), 1):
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

    def refusals(self) -> list[Reason]:
        return [answer[0] for answer in self.answers if isinstance(answer, tuple)]

    def content(self) -> list[str]:
        return list(self.connection.iterdump())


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
"""Selects the keys that break an invariant of ``sqlite.apply.key_versions``."""
