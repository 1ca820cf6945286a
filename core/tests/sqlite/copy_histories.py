"""Random commands for a store with snapshots and forks. Most of them fit the rows that exist."""

from __future__ import annotations

import random
import sqlite3
from collections.abc import Callable
from typing import Any, NamedTuple

from bleepstore.metadata import Attributes, Encryption, ObjectProperties
from bleepstore.metadata._adoption_commands import AdoptNewBytes, AdoptSameBytes
from bleepstore.metadata._file_commands import AdoptFile, CommitRename, ReserveRename
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.commands import (
    AbortUpload,
    AdoptObject,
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
    ForgetGarbage,
    LockVersion,
    PutBucketDocument,
    PutObjectDocument,
    RekeyVersion,
    Release,
    Reserve,
    RestoreVersion,
    SetQuota,
    Source,
)
from bleepstore.metadata.object_annotations import (
    Annotation,
    DeleteAnnotation,
    PutAnnotation,
    RekeyAnnotation,
)
from bleepstore.metadata.rehearsal_commands import AgeBucket, MarkForTests
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.replication_commands import RecordAttempt
from bleepstore.metadata.restore_commands import SettleRestores, StartRestore
from bleepstore.sqlite.rows import load_attributes

OWNER = "o"
KEYS = ("a", "a\0", "a/b", "m", "z", "é")
ACL = b'[1,"o",[["other","READ"]]]'
START = 10**12
"""The time of the first command."""
SOURCES = {
    "plain": {},
    "versioned": {"versioning": b"Enabled"},
    "locked": {"versioning": b"Enabled", "object-lock": b""},
}
_VERSIONS = " UNION ALL ".join(
    f"SELECT key, seq, etag, size, coalesce(version, 'null'), attributes, acl, tags FROM {table} "
    "WHERE bucket_id = ?1"
    for table in ("current", "history")
)


class Version(NamedTuple):
    key: bytes = b"missing"
    seq: int = 0
    etag: str = ""
    size: int = 0
    version: str = "null"
    attributes: str = '[{},{},"STANDARD",null]'
    acl: bytes | None = None
    tags: bytes | None = None

    @property
    def encryption(self) -> Encryption | None:
        return load_attributes(self.attributes).encryption


class Commands:
    """Makes one command after the other. The caller applies each of them before it asks for the next."""

    def __init__(self, db: sqlite3.Connection, seed: int) -> None:
        self.db = db
        self.chance = random.Random(seed)
        self.number = 0

    def stamp(self) -> dict[str, Any]:
        self.number += 1
        return {"id": f"{self.number:032x}", "at": START + 1000 * self.number}

    def prelude(self) -> list[Command]:
        creations = (
            CreateBucket(**self.stamp(), name=name, owner=OWNER, region="r", documents=documents)
            for name, documents in SOURCES.items()
        )
        return [MarkForTests(**self.stamp()), *creations]

    def next(self) -> Command:
        (kind,) = self.chance.choices(list(MAKERS), [weight for weight, _ in MAKERS.values()])
        return MAKERS[kind][1](self)

    def often(self, share: float) -> bool:
        return self.chance.random() < share

    def any_of(self, query: str, *values: Any) -> Any:
        rows = self.db.execute(query, values).fetchall()
        return self.chance.choice(rows) if rows else None

    def id_of(self, query: str) -> int:
        """A bucket of the query, and sometimes any other one."""
        row = self.any_of(query) if self.often(0.9) else None
        return (row or self.any_of("SELECT id FROM buckets ORDER BY id") or (1,))[0]

    def bucket(self) -> int:
        """Mostly one that is being copied."""
        row = self.any_of("SELECT source FROM bucket_copies ORDER BY target") if self.often(0.7) else None
        return row[0] if row else self.id_of("SELECT id FROM buckets WHERE NOT instr(name, '@') ORDER BY id")

    def snapshot(self, bucket: int, share: float) -> int | None:
        """In this share of the calls, a snapshot of the bucket, if it has one."""
        query = "SELECT s.id FROM buckets b JOIN buckets s ON s.name GLOB b.name || '@?*' WHERE b.id = ?"
        row = self.any_of(f"{query} ORDER BY 1", bucket) if self.often(share) else None
        return row and row[0]

    def version(self, bucket: int, *, latest: bool = False) -> Version:
        query = _VERSIONS.partition(" UNION")[0] if latest or self.often(0.6) else _VERSIONS
        return Version(*self.any_of(query, bucket) or ())

    def place(self) -> dict[str, Any]:
        """The first fields of a command for any key."""
        return {**self.stamp(), "bucket": self.bucket(), "key": self.chance.choice(KEYS)}

    def existing(self, *, latest: bool = False) -> tuple[dict[str, Any], Version]:
        """The first fields of a command for a version, and this version."""
        place = self.place()
        version = self.version(place["bucket"], latest=latest)
        return {**place, "key": version.key.decode()}, version

    def source(self, bucket: int | None = None) -> tuple[Source, Version]:
        bucket = bucket or self.bucket()
        version = self.version(bucket)
        key = version.key.decode()
        seq = version.seq
        etag = version.etag
        return Source(bucket=bucket, key=key, version=version.version, seq=seq, etag=etag), version

    def upload(self) -> tuple[dict[str, Any], int, int]:
        """The first fields of a command for an upload, its generation, and its list."""
        query = "SELECT bucket_id, key, id, generation, segments FROM uploads WHERE completed IS NULL"
        bucket, key, upload, *more = self.any_of(f"{query} ORDER BY id DESC LIMIT 2") or (1, b"k", "", 0, 0)
        return {**self.stamp(), "bucket": bucket, "key": key.decode(), "upload": upload}, *more

    def content(self) -> Content:
        blob = f"blob-{self.number}"
        size = self.chance.randint(1, 9)
        stored = Content(size=size, blob=blob)
        inline = Content(size=size, blob=blob, data=bytes(size))
        return self.chance.choice((stored, stored, inline, Content(size=0)))

    def properties(self, encryption: Encryption | None = None) -> ObjectProperties:
        return ObjectProperties(
            owner=OWNER,
            acl=self.chance.choice((None, ACL)),
            tags=self.chance.choice((None, b"a=1")),
            attributes=Attributes(metadata={"number": str(self.number)}, encryption=encryption),
        )

    def replica(self, at: int) -> Replica | None:
        return Replica(version=f"{self.number:031x}f", modified=at) if self.often(0.05) else None

    def annotation(self, name: str, encryption: Encryption | None) -> dict[str, Any]:
        size = self.chance.choice((3, 5000))
        blob = f"blob-{self.number}"
        value = Annotation(name=name, size=size, etag="e", modified=START, blob=blob, encryption=encryption)
        return {"annotation": value, "data": bytes(size)}

    def annotated(self) -> tuple[dict[str, Any], str, str, int]:
        """The first fields of a command for an annotation, its name, its blob, and its size."""
        query = "SELECT bucket_id, key, seq, name, blob, size FROM annotations"
        row = self.any_of(f"{query} WHERE bucket_id = ?", self.bucket()) or self.any_of(query)
        bucket, key, seq, *more = row or (1, b"k", 0, "n", "", 0)
        return {**self.stamp(), "bucket": bucket, "key": key.decode(), "seq": seq}, *more


MAKERS: dict[type[Command], tuple[float, Callable[[Commands], Command]]] = {}
"""The weight of each kind of command, and the function that makes one."""


Fields = Callable[[Commands], dict[str, Any]]


def makes(kind: type[Command], weight: float) -> Callable[[Fields], Fields]:
    """Register a function that returns the fields of a command."""

    def register(fields: Fields) -> Fields:
        MAKERS[kind] = weight, lambda commands: kind(**fields(commands))
        return fields

    return register


@makes(BeginCopy, 5)
def _begin_copy(new: Commands) -> dict[str, Any]:
    source = new.id_of("SELECT DISTINCT bucket_id FROM current WHERE bucket_id < 4 OR bucket_id % 2")
    return {**new.stamp(), "source": source, "is_fork": new.often(0.5), "name": f"n{new.chance.randrange(5)}"}


@makes(CopyRows, 7)
def _copy_rows(new: Commands) -> dict[str, Any]:
    target = new.id_of("SELECT target FROM bucket_copies ORDER BY target")
    return {**new.stamp(), "target": target, "rows": new.chance.choice((1, 2, 4, 100))}


@makes(DropBucket, 2)
def _drop_bucket(new: Commands) -> dict[str, Any]:
    target = new.id_of("SELECT bucket_id FROM bucket_documents WHERE name = 'copy-of' ORDER BY 1")
    return {**new.stamp(), "target": target, "only_unfinished": new.often(0.2)}


@makes(DropRows, 3)
def _drop_rows(new: Commands) -> dict[str, Any]:
    target = new.id_of("SELECT id FROM buckets WHERE name GLOB '@*' ORDER BY id")
    return {**new.stamp(), "target": target, "rows": new.chance.choice((1, 3, 100))}


@makes(CommitObject, 12)
def _commit_object(new: Commands) -> dict[str, Any]:
    place = new.place()
    condition = Condition(if_none_match=new.often(0.1))
    written = {"content": new.content(), "etag": f"e{new.number}", "properties": new.properties()}
    return {**place, **written, "condition": condition, "replica": new.replica(place["at"] - 5000)}


@makes(CopyObject, 4)
def _copy_object(new: Commands) -> dict[str, Any]:
    place = new.place()
    (source, version) = new.source()
    written = {"source": source, "etag": version.etag, "properties": new.properties(version.encryption)}
    return {**place, **written, "annotations_of": source if new.often(0.7) else None}


@makes(RestoreVersion, 4)
def _restore_version(new: Commands) -> dict[str, Any]:
    place = new.place()
    snapshot = new.snapshot(place["bucket"], 0.7)
    place["kept_in"] = new.snapshot(place["bucket"], 0.3)
    version = new.version(snapshot or place["bucket"])
    query = f"SELECT coalesce(max(seq), 0) FROM ({_VERSIONS}) WHERE key = ?2"
    (latest,) = new.any_of(query, place["bucket"], version.key)
    return {**place, "key": version.key.decode(), "seq": version.seq, "latest": latest, "snapshot": snapshot}


@makes(RenameObject, 4)
def _rename_object(new: Commands) -> dict[str, Any]:
    place, old = new.existing(latest=True)
    source = {"source": place["key"], "seq": old.seq, "acl": old.acl, "tags": old.tags}
    return {**place, **source, "key": new.chance.choice(KEYS)}


@makes(DeleteObject, 5)
def _delete_object(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    if new.often(0.5):
        return {**place, "version": version.version}
    return {**place, "replica": new.replica(place["at"]), "kept_in": new.snapshot(place["bucket"], 0.3)}


@makes(PutObjectDocument, 3)
def _put_object_document(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    name, body = new.chance.choice((("acl", ACL), ("tags", b"n=%d" % new.number), ("class", b"GLACIER")))
    return {**place, "version": version.version, "name": name, "body": body}


@makes(LockVersion, 2)
def _lock_version(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    return {**place, "version": version.version, "seq": version.seq, "hold": False}


@makes(PutAnnotation, 5)
def _put_annotation(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    return {**place, "seq": version.seq, **new.annotation(new.chance.choice("xy"), version.encryption)}


@makes(DeleteAnnotation, 2)
def _delete_annotation(new: Commands) -> dict[str, Any]:
    place, name, _, _ = new.annotated()
    return {**place, "name": name}


@makes(RekeyAnnotation, 2)
def _rekey_annotation(new: Commands) -> dict[str, Any]:
    place, name, blob, size = new.annotated()
    value = Annotation(name=name, size=size, etag="e", modified=START, blob=f"blob-{new.number}")
    return {**place, "annotation": value, "data": bytes(size), "replaces": blob}


@makes(RekeyVersion, 3)
def _rekey_version(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    sizes = (version.size,) if version.size < 2 or new.often(0.6) else (1, version.size - 1)
    return {
        **place,
        "seq": version.seq,
        "replaces": version.encryption,
        "encryption": Encryption("AES256", 1, f"key-{new.number}"),
        "blobs": tuple((f"blob-{new.number}-{n}", size) for n, size in enumerate(sizes) if size),
        "data": bytes(version.size + 16) if version.size and len(sizes) == 1 and new.often(0.3) else None,
    }


@makes(CreateUpload, 4)
def _create_upload(new: Commands) -> dict[str, Any]:
    return {**new.place(), "upload": f"u{new.number:05}", "properties": new.properties(), "initiator": "i"}


@makes(CommitPart, 7)
def _commit_part(new: Commands) -> dict[str, Any]:
    return {**new.upload()[0], "number": new.chance.randint(1, 4), "content": new.content(), "etag": "p"}


@makes(CopyPart, 4)
def _copy_part(new: Commands) -> dict[str, Any]:
    source, version = new.source()
    start = new.chance.randint(0, version.size // 2)
    span = {"source": source, "start": start, "length": version.size - start}
    return {**new.upload()[0], **span, "number": new.chance.randint(1, 4), "etag": "p"}


@makes(CompleteUpload, 4)
def _complete_upload(new: Commands) -> dict[str, Any]:
    place, generation, segments = new.upload()
    parts = new.db.execute("SELECT number, size FROM parts WHERE list = ?", (segments,)).fetchall()
    runs = tuple((number, number) for number, _ in parts)
    size = sum(size for _, size in parts)
    return {**place, "generation": generation, "parts": runs, "size": size, "etag": "all", "checksum": None}


@makes(AbortUpload, 1)
def _abort_upload(new: Commands) -> dict[str, Any]:
    return new.upload()[0]


@makes(Reserve, 1)
def _reserve(new: Commands) -> dict[str, Any]:
    """Only gateways have intents, and they have no forks."""
    deletion = DeleteObject(**new.place() | {"bucket": 1})
    return {**new.stamp(), "reservation": "r", "holder": "h", "fingerprint": "", "command": deletion}


@makes(Release, 1)
def _release(new: Commands) -> dict[str, Any]:
    bucket, key = new.any_of("SELECT bucket_id, key FROM intents") or (1, b"k")
    return {**new.stamp(), "bucket": bucket, "key": key.decode(), "reservation": "r"}


def _file_rename(new: Commands) -> dict[str, Any]:
    rename = RenameObject(**_rename_object(new) | {"bucket": 1})
    return {**new.stamp(), "reservation": "r", "command": rename}


@makes(ReserveRename, 1)
def _reserve_rename(new: Commands) -> dict[str, Any]:
    return {**_file_rename(new), "holder": "h", "fingerprint": ""}


@makes(CommitRename, 1)
def _commit_rename(new: Commands) -> dict[str, Any]:
    """Only served folders rename files, and they have no snapshots. So it is refused during a copy."""
    fields = {**_file_rename(new), "content": Content(size=3, blob=f"blob-{new.number}")}
    is_copied = new.db.execute("SELECT 1 FROM bucket_copies WHERE source = 1").fetchone()
    rename = fields["command"]
    is_empty = new.db.execute("SELECT 1 FROM current WHERE seq = ? AND size = 0", (rename.seq,)).fetchone()
    # An empty object would get a blob here, which only a backend with tokens has.
    return {**fields, "reservation": "other"} if is_copied or is_empty else fields


@makes(AdoptFile, 1)
@makes(AdoptNewBytes, 1)
@makes(AdoptSameBytes, 1)
@makes(AdoptObject, 2)
def _adopt_object(new: Commands) -> dict[str, Any]:
    place, version = new.existing(latest=True)
    content = new.chance.choice((None, Content(size=3, blob=f"blob-{new.number}")))
    adopted = {"content": content, "etag": "e", "modified": place["at"], "attributes": Attributes()}
    return {**place, **adopted, "seq": version.seq, "owner": OWNER}


@makes(RecordAttempt, 1)
def _record_attempt(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    return {**place, "seq": version.seq, "target": "t", "changed": 0}


@makes(StartRestore, 1)
def _start_restore(new: Commands) -> dict[str, Any]:
    place, version = new.existing()
    return {**place, "seq": version.seq, "duration": 1, "days": 1}


@makes(SettleRestores, 1)
def _settle_restores(new: Commands) -> dict[str, Any]:
    return {**new.stamp(), "bucket": new.id_of("SELECT bucket_id FROM restores")}


@makes(AgeBucket, 1)
def _age_bucket(new: Commands) -> dict[str, Any]:
    return {**new.stamp(), "bucket": new.bucket(), "milliseconds": 1}


@makes(PutBucketDocument, 1.5)
def _put_bucket_document(new: Commands) -> dict[str, Any]:
    """The first bucket never gets versioning."""
    body = new.chance.choice((b"Enabled", b"Suspended"))
    return {**new.stamp(), "bucket": max(new.bucket(), 2), "name": "versioning", "body": body}


@makes(DeleteBucket, 0.5)
def _delete_bucket(new: Commands) -> dict[str, Any]:
    return {**new.stamp(), "bucket": max(new.bucket(), len(SOURCES) + 1)}


@makes(SetQuota, 1.5)
def _set_quota(new: Commands) -> dict[str, Any]:
    (versions,) = new.any_of("SELECT (SELECT count(*) FROM current) + (SELECT count(*) FROM history)")
    quota = {
        "max_objects": new.chance.choice((None, 10**6, versions + 10)),
        "max_bytes": new.chance.choice((None, 10**9, 10**9, 4000 * (versions + 10))),
    }
    return {**new.stamp(), **quota, **({"owner": OWNER} if new.often(0.8) else {"bucket": new.bucket()})}


@makes(CountUsage, 0.5)
def _count_usage(new: Commands) -> dict[str, Any]:
    return {**new.stamp(), "bucket": new.bucket()}


@makes(ForgetGarbage, 1)
def _forget_garbage(new: Commands) -> dict[str, Any]:
    return {**new.stamp(), "blobs": tuple(blob for (blob,) in new.db.execute("SELECT blob FROM garbage"))}
