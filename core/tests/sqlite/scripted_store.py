"""The state machine with short names for its commands, for tables of cases that take milliseconds each."""

from __future__ import annotations

import contextlib
import sqlite3
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from bleepstore.metadata import Encryption, ObjectProperties, Reason, Refused
from bleepstore.metadata.bucket_copies import BeginCopy, CopyRows, DropBucket, DropRows
from bleepstore.metadata.commands import (
    Command,
    CommitObject,
    CommitPart,
    CompleteUpload,
    Content,
    CopyObject,
    CopyPart,
    CreateBucket,
    CreateUpload,
    DeleteObject,
    ForgetGarbage,
    PutBucketDocument,
    PutObjectDocument,
    RekeyVersion,
    Reserve,
    RestoreVersion,
    Source,
)
from bleepstore.metadata.object_annotations import Annotation, PurgeAnnotations, PutAnnotation
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.sqlite.apply.machine import State
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED

OWNER = "owner"
PROPERTIES = ObjectProperties(owner=OWNER)
ENCRYPTION = Encryption("AES256", 1, "data-key")
NOW = 1_000_000_000
"""The time of each command, in milliseconds."""
SIZE = 4
"""The size of each blob."""
LARGE = 5000
"""An annotation of this size is not deleted together with its version."""

_COLUMNS = "bucket_id, key, seq, version, etag, size, blob, token, segments, tags"
_VERSIONS = f"(SELECT {_COLUMNS} FROM current UNION ALL SELECT {_COLUMNS} FROM history)"
_CHECKSUMS = " UNION ALL ".join(f"SELECT seal FROM {table}_seals" for table in CHECKSUMMED)
_OF_VERSION = "(bucket_id, key, seq) = (?, ?, ?)"
_REFERENCES = f"""SELECT blob FROM {_VERSIONS} WHERE blob NOT NULL AND token IS NULL
    UNION ALL SELECT blob FROM segments WHERE token IS NULL UNION ALL SELECT blob FROM annotations"""
_UNUSED_LISTS = f"""SELECT list FROM segments UNION SELECT list FROM parts
    EXCEPT SELECT segments FROM {_VERSIONS} EXCEPT SELECT segments FROM uploads WHERE completed IS NULL"""


class Version(NamedTuple):
    bucket: int
    key: str
    seq: int
    id: str
    etag: str
    size: int

    @property
    def place(self) -> dict[str, Any]:
        return {"bucket": self.bucket, "key": self.key, "seq": self.seq}

    @property
    def source(self) -> Source:
        return Source(**self.place, version=self.id, etag=self.etag)


class Data(NamedTuple):
    """The data of a version."""

    spans: list[tuple[str, int, int]]
    """Blob, offset and length."""
    part_sizes: list[int]
    annotations: dict[str, str]
    """The blobs by the names of the annotations."""
    tags: bytes | None


class ScriptedStore:
    def __init__(self, empty: sqlite3.Connection) -> None:
        # A database that was deserialized would not serialize the changes of its open transaction.
        self.db = type(empty)(":memory:", isolation_level=None, check_same_thread=False)
        empty.backup(self.db)
        self.state = State(self.db)
        self.files: set[str] = set()
        """The blobs that a storage backend would have."""
        self._names = 0

    @contextlib.contextmanager
    def rolled_back(self) -> Iterator[ScriptedStore]:
        """Undo all changes at the end. A new store would take much longer, because of its triggers."""
        files = set(self.files)
        self.db.execute("BEGIN")
        try:
            yield self
        finally:
            self.db.execute("ROLLBACK")
            self.state.load()
            self.files = files

    def new_name(self) -> str:
        self._names += 1
        return f"{self._names:08x}"

    def command(self, kind: type[Command], /, **fields: Any) -> Any:
        return kind(**{"id": self.new_name(), "at": NOW, **fields})

    def apply(self, kind: type[Command], /, **fields: Any) -> Any:
        result = self.state.apply(self.command(kind, **fields))
        self.state.save()
        return result

    @contextlib.contextmanager
    def expecting(self, reason: Reason | None) -> Iterator[None]:
        """The block is refused for this reason and changes no row. With ``None``, it must be accepted."""
        checksums = self.rows(_CHECKSUMS)
        actual = None
        try:
            yield
        except Refused as refused:
            actual = refused.reason
        assert actual is reason, f"the refusal is {actual} instead of {reason}"
        assert reason is None or self.rows(_CHECKSUMS) == checksums, "a refused command has changed rows"

    # --- commands ---------------------------------------------------------------------------------------

    def bucket(self, name: str, **documents: bytes) -> int:
        return self.apply(CreateBucket, name=name, owner=OWNER, region="r", documents=documents).id

    def configure(self, bucket: int, name: str, body: bytes | None) -> None:
        self.apply(PutBucketDocument, bucket=bucket, name=name, body=body)

    def content(self, *, inline: bool = False) -> Content:
        blob = self.new_name()
        if inline:
            return Content(size=SIZE, blob=blob, data=bytes(SIZE))
        self.files.add(blob)
        return Content(size=SIZE, blob=blob)

    def put(self, bucket: int, key: str, *, inline: bool = False, **fields: Any) -> Version:
        if "content" not in fields:
            fields["content"] = self.content(inline=inline)
        fields = {"etag": "etag", "properties": PROPERTIES, **fields}
        self.apply(CommitObject, bucket=bucket, key=key, **fields)
        return self.latest(bucket, key)

    def copy(self, version: Version, bucket: int, key: str, **fields: Any) -> Version:
        fields = {"source": version.source, "annotations_of": version.source, **fields}
        self.apply(CopyObject, bucket=bucket, key=key, etag=version.etag, properties=PROPERTIES, **fields)
        return self.latest(bucket, key)

    def rename(self, version: Version, key: str, **fields: Any) -> Version:
        self.apply(RenameObject, **{**version.place, "source": version.key, "key": key, **fields})
        return self.latest(version.bucket, key)

    def restore(self, version: Version, **fields: Any) -> Version:
        if "latest" not in fields:
            fields["latest"] = self.latest(version.bucket, version.key).seq
        self.apply(RestoreVersion, **version.place, **fields)
        return self.latest(version.bucket, version.key)

    def delete(self, bucket: int, key: str, **fields: Any) -> Any:
        return self.apply(DeleteObject, bucket=bucket, key=key, **fields)

    def delete_version(self, version: Version, **fields: Any) -> Any:
        return self.delete(version.bucket, version.key, version=version.id, **fields)

    def tag(self, version: Version, body: bytes, name: str = "tags", **fields: Any) -> None:
        self.apply(PutObjectDocument, **version.place, version=version.id, name=name, body=body, **fields)

    def annotate(
        self, version: Version, name: str, size: int = SIZE, kind: type = PutAnnotation, **fields: Any
    ) -> None:
        blob = self.new_name()
        annotation = Annotation(name=name, size=size, etag=blob, modified=NOW, blob=blob)
        self.apply(kind, **version.place, annotation=annotation, data=bytes(size), **fields)

    def rekey(self, version: Version, *sizes: int) -> None:
        blobs = tuple((self.content().blob, size) for size in sizes or [version.size])
        self.apply(RekeyVersion, **version.place, replaces=None, encryption=ENCRYPTION, blobs=blobs)

    def begin(self, bucket: int, key: str, *numbers: int, **fields: Any) -> dict[str, Any]:
        """Create an upload with these parts. Returns the fields that name it in commands."""
        upload = {"bucket": bucket, "key": key, "upload": self.new_name()}
        self.apply(CreateUpload, **upload, properties=PROPERTIES, initiator=OWNER, **fields)
        for number in numbers:
            self.part(upload, number)
        return upload

    def part(self, upload: dict[str, Any], number: int) -> None:
        """Parts with an even number are inline."""
        content = self.content(inline=number % 2 == 0)
        self.apply(CommitPart, **upload, number=number, content=content, etag="part")

    def copy_part(self, upload: dict[str, Any], number: int, version: Version) -> None:
        span = {"source": version.source, "start": 0, "length": version.size}
        self.apply(CopyPart, **upload, **span, number=number, etag="part")

    def completion(self, upload: dict[str, Any], *numbers: int) -> dict[str, Any]:
        """The fields of CompleteUpload; by default for all parts."""
        query = "SELECT number, size FROM uploads JOIN parts ON list = segments WHERE id = ?"
        sizes = dict(self.rows(query, upload["upload"]))
        chosen = numbers or sorted(sizes)
        return {
            **upload,
            "generation": self.column("SELECT generation FROM uploads WHERE id = ?", upload["upload"])[0],
            "parts": tuple((number, number) for number in chosen),
            "size": sum(sizes[number] for number in chosen),
            "etag": "etag",
            "checksum": None,
        }

    def complete(self, upload: dict[str, Any], *numbers: int, **fields: Any) -> Version:
        self.apply(CompleteUpload, **self.completion(upload, *numbers) | fields)
        return self.latest(upload["bucket"], upload["key"])

    def reserve(self, kind: type[Command], reservation: str = "held", **fields: Any) -> Any:
        command = self.command(kind, **fields)
        return self.apply(Reserve, reservation=reservation, holder="h", fingerprint="", command=command)

    def begin_copy(self, bucket: int, *, is_fork: bool = False) -> int:
        return self.apply(BeginCopy, source=bucket, is_fork=is_fork, name=self.new_name())

    def finish_copy(self, target: int, rows: int = 100) -> int:
        self._apply_until_finished(CopyRows, target=target, rows=rows)
        return target

    def snapshot(self, bucket: int) -> int:
        return self.finish_copy(self.begin_copy(bucket))

    def fork(self, bucket: int) -> int:
        return self.finish_copy(self.begin_copy(bucket, is_fork=True))

    def drop(self, target: int) -> None:
        self.apply(DropBucket, target=target)
        self._apply_until_finished(DropRows, target=target, rows=1)

    def _apply_until_finished(self, kind: type[Command], **fields: Any) -> None:
        for _ in range(100):
            is_finished = self.apply(kind, **fields)
            if is_finished:
                return
        raise AssertionError(f"{kind.__name__} does not finish")

    # --- reads ------------------------------------------------------------------------------------------

    def rows(self, query: str, *values: Any) -> list[Any]:
        return self.db.execute(query, values).fetchall()

    def column(self, query: str, *values: Any) -> list[Any]:
        return [row[0] for row in self.rows(query, *values)]

    def versions(self) -> list[Version]:
        """All versions and delete markers, the oldest first."""
        columns = "bucket_id, CAST(key AS TEXT), seq, coalesce(version, 'null'), etag, size"
        return [Version(*row) for row in self.rows(f"SELECT {columns} FROM {_VERSIONS} ORDER BY seq")]

    def latest(self, bucket: int, key: str) -> Version:
        return [version for version in self.versions() if version[:2] == (bucket, key)][-1]

    def data(self, version: Version) -> Data:
        place = (version.bucket, version.key.encode(), version.seq)
        query = f"SELECT blob, segments, tags FROM {_VERSIONS} WHERE {_OF_VERSION}"
        ((blob, segments, tags),) = self.rows(query, *place)
        spans = self.rows("SELECT blob, offset, length FROM segments WHERE list = ? ORDER BY start", segments)
        if blob is not None:
            spans = [(blob, 0, version.size)]
        part_sizes = self.column("SELECT size FROM parts WHERE list = ?", segments)
        annotations = self.rows(f"SELECT name, blob FROM annotations WHERE {_OF_VERSION}", *place)
        return Data(spans, part_sizes, dict(annotations), tags)

    def all_data(self) -> dict[Version, Data]:
        return {version: self.data(version) for version in self.versions()}

    def data_in(self, bucket: int) -> list[Data]:
        """The data of each version in a bucket, the oldest first."""
        return [self.data(version) for version in self.versions() if version.bucket == bucket]

    def collect_garbage(self) -> set[str]:
        """Remove the garbage as upkeep does. Checks that exactly the used blobs remain, and returns them."""
        garbage = self.column("SELECT blob FROM garbage")
        self.files -= set(garbage)
        self.apply(ForgetGarbage, blobs=tuple(garbage))
        for _ in self.rows("SELECT 1 FROM annotation_garbage"):
            self.apply(PurgeAnnotations)
        remaining = self.files.union(self.column("SELECT blob FROM inline"))
        references = Counter(self.column(_REFERENCES))
        assert not references.keys() - remaining, "a used blob was deleted"
        assert not remaining - references.keys(), "an unused blob was kept"
        shared = {blob: count for blob, count in references.items() if count > 1}
        assert dict(self.rows("SELECT id, refs FROM blobs")) == shared, "a reference count is wrong"
        assert not self.rows(_UNUSED_LISTS), "the parts of a deleted version were kept"
        assert not self.rows("SELECT blob FROM garbage UNION SELECT blob FROM annotation_garbage")
        return remaining
