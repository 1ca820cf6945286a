"""``Store``, an engine with defaults for commands, and fixtures that start one for the tests of the kit."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeVar

import pytest
from bleepstore.metadata import (
    Attributes,
    BucketRecord,
    Committed,
    Deleted,
    Listing,
    MetadataEngine,
    ObjectEntry,
    ObjectProperties,
    ObjectRecord,
    Reason,
    Refused,
    Segment,
    UploadRecord,
)
from bleepstore.metadata import commands as c

from bleepstore_testing.kits import kit_plugin

T = TypeVar("T")
MakeEngine = Callable[[], MetadataEngine]
START = 1_767_323_045_000
"""The time at which every store begins, in milliseconds since 1970."""
OWNER = "owner-of-all"


class Store:
    """A started engine, with ids, times and defaults for commands.

    Blobs that are not named are called ``blob-1``, ``blob-2`` ...; each command is one second after
    the one before.
    """

    engine: MetadataEngine

    def __init__(self, make: MakeEngine) -> None:
        self._make = make
        self._ids = 0
        self._blobs = 0
        self.now = START

    async def open(self) -> None:
        """Make and start an engine."""
        self.engine = self._make()
        await self.engine.start()

    async def close(self) -> None:
        """Stop the engine."""
        await self.engine.stop()

    async def reopen(self) -> None:
        """Stop the engine, and start another one over the same data."""
        await self.close()
        await self.open()

    def stamp(self) -> dict[str, Any]:
        """The id and the time of the next command."""
        self._ids += 1
        self.now += 1000
        return {"id": f"{self._ids:032x}", "at": self.now}

    def new_blob(self) -> str:
        """A name that no blob had before."""
        self._blobs += 1
        return f"blob-{self._blobs}"

    def content(self, size: int = 10, data: bytes | None = None, blob: str | None = None) -> c.Content:
        """Bytes in a blob; inline if ``data`` is given; empty if the size is 0."""
        if data is not None:
            size = len(data)
        if size == 0:
            return c.Content(size=0)
        return c.Content(size=size, blob=blob or self.new_blob(), data=data)

    async def apply(self, kind: type[c.Command], **values: Any) -> Any:
        """Run a command of this class with a new id and time."""
        return await self.engine.apply(kind(**self.stamp(), **values))

    async def commit(self, kind: type[c.Command], **values: Any) -> Committed:
        """Run a command that writes an object or a part."""
        made = await self.apply(kind, **values)
        assert isinstance(made, Committed)
        return made

    # --- buckets and objects ----------------------------------------------------------------------------

    async def make_bucket(self, name: str = "bucket", owner: str = OWNER, **values: Any) -> BucketRecord:
        """Apply CreateBucket."""
        made = await self.apply(c.CreateBucket, name=name, owner=owner, region="us-east-1", **values)
        assert isinstance(made, BucketRecord)
        return made

    async def put(
        self,
        bucket: BucketRecord,
        key: str,
        *,
        size: int = 10,
        data: bytes | None = None,
        blob: str | None = None,
        **values: Any,
    ) -> Committed:
        """Apply CommitObject."""
        values.setdefault("etag", f"etag-of-{self._ids + 1}")
        values.setdefault("properties", ObjectProperties(owner=OWNER))
        content = self.content(size, data, blob)
        return await self.commit(c.CommitObject, bucket=bucket.id, key=key, content=content, **values)

    async def new_object(self, bucket: BucketRecord, key: str, **values: Any) -> ObjectRecord:
        """Call :meth:`put`, and return the record of the object."""
        await self.put(bucket, key, **values)
        return await self.object(bucket, key)

    async def put_document(
        self, bucket: BucketRecord, key: str, name: str, body: bytes | None, **values: Any
    ) -> None:
        """Apply PutObjectDocument, by default of the latest version."""
        values.setdefault("version", None)
        await self.apply(c.PutObjectDocument, bucket=bucket.id, key=key, name=name, body=body, **values)

    async def copy(self, bucket: BucketRecord, key: str, source: ObjectRecord, **values: Any) -> Committed:
        """Apply CopyObject."""
        kept = ObjectProperties(owner=OWNER, attributes=source.properties.attributes)
        values.setdefault("properties", kept)
        values |= {"source": source_of(source), "etag": source.etag}
        return await self.commit(c.CopyObject, bucket=bucket.id, key=key, **values)

    async def delete(self, bucket: BucketRecord, key: str, **values: Any) -> bool:
        """Apply DeleteObject. Returns whether the object existed."""
        deleted = await self.apply(c.DeleteObject, bucket=bucket.id, key=key, **values)
        assert isinstance(deleted, Deleted)
        return deleted.was_there

    async def find(
        self, bucket: BucketRecord, key: str, version: str | None = None, *, data: bool = False
    ) -> ObjectRecord | None:
        """The object, or ``None``."""
        found_bucket, found = await self.engine.object(bucket.name, key, version, data=data)
        assert found_bucket is not None
        return found

    async def object(self, bucket: BucketRecord, key: str, *, data: bool = False) -> ObjectRecord:
        """The object, which must exist."""
        found = await self.find(bucket, key, data=data)
        assert found is not None
        return found

    async def spans(self, found: ObjectRecord) -> Sequence[Segment]:
        """The segments of an object that consists of a list."""
        assert found.segments is not None
        return await self.engine.segments(found.segments, start=0, length=found.size)

    # --- uploads ----------------------------------------------------------------------------------------

    async def begin(
        self, bucket: BucketRecord, key: str, upload: str | None = None, **values: Any
    ) -> UploadRecord:
        """Apply CreateUpload. Ids rise with time, as all ids of the server do."""
        attributes = Attributes(headers={"content-type": "text/plain"})
        values["upload"] = upload or f"upload-{self._ids:08}"
        values.setdefault("properties", ObjectProperties(owner=OWNER, attributes=attributes))
        begun = await self.apply(c.CreateUpload, bucket=bucket.id, key=key, initiator=OWNER, **values)
        assert isinstance(begun, UploadRecord)
        return begun

    async def part(
        self,
        upload: UploadRecord,
        number: int,
        *,
        size: int = 10,
        data: bytes | None = None,
        blob: str | None = None,
        token: str | None = None,
    ) -> Committed:
        """Apply CommitPart."""
        content = replace(self.content(size, data, blob), token=token)
        return await self.commit(c.CommitPart, **_part_of(upload, number), content=content)

    async def copy_part(
        self, upload: UploadRecord, number: int, source: ObjectRecord, start: int, length: int
    ) -> Committed:
        """Apply CopyPart."""
        span = {"source": source_of(source), "start": start, "length": length}
        return await self.commit(c.CopyPart, **_part_of(upload, number), **span)

    async def upload(self, bucket: BucketRecord, upload: UploadRecord) -> UploadRecord:
        """The current record of an upload."""
        found_bucket, found = await self.engine.upload(bucket.name, upload.key, upload.id)
        assert found_bucket is not None
        assert found is not None
        return found

    async def complete(
        self, bucket: BucketRecord, upload: UploadRecord, *runs: tuple[int, int], **values: Any
    ) -> Committed:
        """Apply CompleteUpload of these ranges of parts, with the current generation of the upload."""
        now = await self.upload(bucket, upload)
        named = {number for first, last in runs for number in range(first, last + 1)}
        parts = [part for part in await self.engine.parts(now.segments) if part.number in named]
        values.setdefault("generation", now.generation)
        return await self.commit(
            c.CompleteUpload,
            bucket=bucket.id,
            key=upload.key,
            upload=upload.id,
            parts=runs,
            size=sum(part.size for part in parts),
            etag=f"etag-of-all-{len(parts)}",
            checksum=None,
            **values,
        )

    async def begin_with_parts(
        self, bucket: BucketRecord, key: str, parts: Mapping[str, int] | None = None, **values: Any
    ) -> UploadRecord:
        """An upload with parts from number 1 on. ``parts``: sizes by blob name; by default one part."""
        upload = await self.begin(bucket, key, **values)
        for number, (blob, size) in enumerate((parts or {self.new_blob(): 10}).items(), 1):
            await self.part(upload, number, size=size, blob=blob)
        return upload

    async def new_multipart(
        self, bucket: BucketRecord, key: str, parts: Mapping[str, int] | None = None, **values: Any
    ) -> ObjectRecord:
        """Call :meth:`begin_with_parts`, complete the upload, and return the record of the object."""
        upload = await self.begin_with_parts(bucket, key, parts, **values)
        await self.complete(bucket, upload, (1, len(parts) if parts else 1))
        return await self.object(bucket, key)

    async def abort(self, upload: UploadRecord) -> None:
        """Apply AbortUpload."""
        await self.apply(c.AbortUpload, bucket=upload.bucket, key=upload.key, upload=upload.id)

    # --- reads ------------------------------------------------------------------------------------------

    async def garbage(self) -> list[str]:
        """The blobs that can be removed, sorted by name."""
        return sorted(found.blob for found in await self.engine.garbage(10_000))

    async def forget(self, *blobs: str) -> None:
        """Apply ForgetGarbage."""
        await self.apply(c.ForgetGarbage, blobs=blobs)

    async def listing(
        self,
        bucket: BucketRecord,
        prefix: str = "",
        delimiter: str = "",
        after: str = "",
        limit: int = 10_000,
    ) -> Listing[ObjectEntry]:
        """A page of objects."""
        return await self.engine.list_objects(
            bucket.id, prefix=prefix, delimiter=delimiter, after=after, limit=limit
        )

    async def uploads(
        self,
        bucket: BucketRecord,
        after: tuple[str, str] = ("", ""),
        *,
        delimiter: str = "",
        limit: int = 10_000,
    ) -> Listing[UploadRecord]:
        """A page of uploads."""
        return await self.engine.list_uploads(
            bucket.id, prefix="", delimiter=delimiter, after=after, limit=limit
        )

    async def everything(self, *buckets: BucketRecord) -> list[Any]:
        """All that can be read from the store, to check that a command has changed nothing."""
        engine = self.engine
        seen: list[Any] = [await self.garbage(), await engine.events("kit", 10_000)]
        for bucket in buckets:
            record = await engine.bucket(bucket.name)
            seen.append(record)
            if record is None:
                continue
            listing = await self.listing(record)
            uploads = await self.uploads(record)
            seen += [listing, uploads]
            for upload in uploads.entries:
                assert isinstance(upload, UploadRecord)
                seen.append(await engine.parts(upload.segments))
            for entry in listing.entries:
                assert isinstance(entry, ObjectEntry)
                _, found = await engine.object(bucket.name, entry.key)
                seen.append(found)
                if found is not None and found.segments is not None:
                    seen.append(await self.spans(found))
        return seen


def _part_of(upload: UploadRecord, number: int) -> dict[str, Any]:
    """The arguments that all commands for a part share."""
    names = {"bucket": upload.bucket, "key": upload.key, "upload": upload.id, "number": number}
    return {**names, "etag": f"etag-of-part-{number}"}


async def all_pages(
    page_after: Callable[[Any], Awaitable[Listing[T]]], first: Any, place: Callable[[Any], Any], limit: int
) -> list[T | str]:
    """The entries of all pages. ``place``: the marker after an entry."""
    found: list[T | str] = []
    after = first
    while True:
        page = await page_after(after)
        assert len(page.entries) <= limit
        found += page.entries
        if not page.truncated:
            return found
        after = place(found[-1])


def entry_of(found: ObjectRecord) -> ObjectEntry:
    """The listing entry of an object."""
    attributes = found.properties.attributes
    checksum = attributes.checksum
    return ObjectEntry(
        key=found.key,
        size=found.size,
        etag=found.etag,
        modified=found.modified,
        owner=found.properties.owner,
        version=found.version,
        storage_class=attributes.storage_class,
        checksum_algorithm=None if checksum is None else checksum.algorithm,
        checksum_type=None if checksum is None else checksum.type,
    )


def source_of(found: ObjectRecord) -> c.Source:
    """The copy source for an object."""
    return c.Source(bucket=found.bucket, key=found.key, version=found.version, seq=found.seq, etag=found.etag)


class refused:
    """Checks that a block raises Refused with a reason: ``with refused(Reason.X):``."""

    def __init__(self, reason: Reason) -> None:
        self._reason = reason
        self._raises = pytest.raises(Refused)

    def __enter__(self) -> pytest.ExceptionInfo[Refused]:
        return self._raises.__enter__()

    def __exit__(self, *exception: Any) -> bool:
        caught = bool(self._raises.__exit__(*exception))
        if caught:
            assert exception[1].reason is self._reason, f"refused as {exception[1].reason}"
        return caught


@pytest.mark.anyio
class KitBase:
    """The base class of all tests of the kit: starts an engine with :meth:`make_engine`."""

    inline = True
    """The expected ``inline`` of the engine, so that a capability lost by mistake fails a test."""
    turns_to_queue = 1
    """Turns of the event loop after which ``apply`` has queued its command."""

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Report skipped tests, and let anyio run the tests. An override should call this method."""
        kit_plugin.register(metafunc)

    @pytest.fixture
    def anyio_backend(self) -> str:
        """The server runs on asyncio."""
        return "asyncio"

    @pytest.fixture
    def make_engine(self) -> MakeEngine:
        """Override this: a callable that makes an engine, not started, over the same data each time."""
        raise NotImplementedError("the test class must define a fixture named make_engine")

    @pytest.fixture
    async def store(self, make_engine: MakeEngine) -> AsyncIterator[Store]:
        """A started, empty store."""
        store = Store(make_engine)
        await store.open()
        yield store
        await store.close()
