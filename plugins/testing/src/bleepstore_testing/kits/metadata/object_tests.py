"""Objects: writes, reads, deletions and their conditions."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.metadata import Attributes, Checksum, ObjectProperties, ObjectRecord, Reason
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, refused, source_of

KEYS = ("/", "//", ".", "..", "a/", "/a", "a//b", "é", "\uffff", "\U0001f600", " ", "\x01\x7f", "k" * 1024)


class ObjectTests(KitBase):
    """Commands and reads of objects."""

    async def test_object_is_read_as_it_was_committed(self, store: Store) -> None:
        """The object has all headers and metadata of the client, at once and after a restart."""
        bucket = await store.make_bucket()
        attributes = Attributes(
            headers={"content-type": "text/plain", "cache-control": "no-cache"},
            metadata={"name": "snowman ☃", "empty": ""},
            storage_class="GLACIER_IR",
            checksum=Checksum(algorithm="CRC32", value="AAAAAA==-2", type="COMPOSITE"),
        )
        properties = ObjectProperties(owner="o", acl=b"acl", tags=b"tags", attributes=attributes)
        made = await store.put(
            bucket,
            "k",
            size=7,
            blob="x",
            etag="e",
            properties=properties,
        )
        wanted = ObjectRecord(
            bucket=bucket.id,
            key="k",
            seq=made.seq,
            version=None,
            size=7,
            etag="e",
            modified=store.now,
            properties=properties,
            blob="x",
        )
        assert made.etag == "e"
        assert made.size == 7
        assert made.modified == store.now
        assert made.checksum == attributes.checksum
        assert await store.object(bucket, "k") == wanted
        await store.reopen()
        assert await store.object(bucket, "k") == wanted

    async def test_everything_acknowledged_is_there_after_a_restart(self, store: Store) -> None:
        """Buckets, objects, copies, uploads, parts, garbage."""
        bucket = await store.make_bucket()
        for number in range(20):
            await store.put(bucket, f"key-{number % 7}")
        await store.copy(bucket, "copy", await store.object(bucket, "key-1"))
        done = await store.begin(bucket, "done")
        left = await store.begin(bucket, "left")
        for number in (1, 2, 3):
            await store.part(done, number)
            await store.part(left, number)
        await store.complete(bucket, done, (1, 3))
        before = await store.everything(bucket)
        await store.reopen()
        assert await store.everything(bucket) == before

    async def test_bytes_of_an_empty_object_are_nowhere(self, store: Store) -> None:
        """An empty object has no blob, and leaves no garbage."""
        bucket = await store.make_bucket()
        found = await store.new_object(bucket, "k", size=0)
        assert found.size == 0
        assert found.blob is None
        assert found.segments is None
        assert not found.inline
        await store.delete(bucket, "k")
        assert await store.garbage() == []

    async def test_keys_are_opaque(self, store: Store) -> None:
        """Wire trap 25: keys with slashes, dots, control characters or 1024 bytes are different objects."""
        bucket = await store.make_bucket()
        made = {key: await store.put(bucket, key) for key in KEYS}
        for key, committed in made.items():
            found = await store.object(bucket, key)
            assert found.key == key
            assert found.etag == committed.etag

    async def test_overwritten_object_leaves_its_blob_as_garbage(self, store: Store) -> None:
        """A read returns the old or the new object, and the old blob is garbage once."""
        bucket = await store.make_bucket()
        first = await store.put(bucket, "k", blob="old")
        second = await store.put(bucket, "k", blob="new")
        assert second.seq > first.seq
        found = await store.object(bucket, "k")
        assert found.seq == second.seq
        assert found.blob == "new"
        assert await store.garbage() == ["old"]

    async def test_delete_is_idempotent(self, store: Store) -> None:
        """Wire trap 36: it succeeds in any case, and returns whether the object existed."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="x")
        assert await store.delete(bucket, "k") is True
        assert await store.delete(bucket, "k") is False
        assert await store.find(bucket, "k") is None
        assert await store.garbage() == ["x"]

    async def test_version_null_is_the_unversioned_one(self, store: Store) -> None:
        """Reads, deletions and changes of any other version fail."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k")
        assert await store.find(bucket, "k", "null") == await store.object(bucket, "k")
        assert await store.find(bucket, "k", "other") is None
        assert await store.delete(bucket, "k", version="other") is False
        with refused(Reason.NO_SUCH_VERSION):
            await store.put_document(bucket, "k", "tags", b"t", version="other")
        assert await store.delete(bucket, "k", version="null") is True

    async def test_documents_of_an_object_are_set_and_removed(self, store: Store) -> None:
        """The rest of the object stays."""
        bucket = await store.make_bucket()
        before = await store.new_object(bucket, "k")

        async def set_document(name: str, body: bytes | None) -> tuple[bytes | None, bytes | None]:
            await store.put_document(bucket, "k", name, body)
            found = await store.object(bucket, "k")
            assert found.etag == before.etag
            assert found.modified == before.modified
            assert found.blob == before.blob
            return found.properties.acl, found.properties.tags

        assert await set_document("acl", b"a") == (b"a", None)
        assert await set_document("tags", b"t") == (b"a", b"t")
        assert await set_document("acl", None) == (None, b"t")
        assert await set_document("tags", None) == (None, None)
        with refused(Reason.NO_SUCH_KEY):
            await store.put_document(bucket, "nothing", "acl", b"a")

    async def test_document_of_a_replaced_object_is_refused(self, store: Store) -> None:
        """Permission to change an object does not cover the object that replaced it."""
        bucket = await store.make_bucket()
        stale = await store.new_object(bucket, "k", etag="same")
        await store.put_document(bucket, "k", "tags", b"new", seq=stale.seq)
        await store.put_document(bucket, "k", "acl", b"new", seq=stale.seq)
        await store.put(bucket, "k", etag="same")
        for name in ("acl", "tags"):
            with refused(Reason.OBJECT_CHANGED):
                await store.put_document(bucket, "k", name, b"new", seq=stale.seq)
        found = await store.object(bucket, "k")
        assert found.properties.acl is None
        assert found.properties.tags is None
        await store.delete(bucket, "k")
        with refused(Reason.NO_SUCH_KEY):
            await store.put_document(bucket, "k", "acl", b"new", seq=found.seq)

    @pytest.mark.parametrize("if_match", [("e",), ("other", "e"), ("*",)])
    async def test_if_match_lets_the_etag_it_names_pass(
        self, store: Store, if_match: tuple[str, ...]
    ) -> None:
        """Wire trap 33."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", etag="e")
        await store.put(bucket, "k", etag="f", condition=c.Condition(if_match=if_match))
        assert (await store.object(bucket, "k")).etag == "f"

    async def test_deletes_can_be_narrowed_to_size_and_time(self, store: Store) -> None:
        """Wire trap 33: a mismatch is refused, and so is a missing key."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", size=5)
        seconds = store.now // 1000
        with refused(Reason.IF_MATCH):
            await store.delete(bucket, "k", match={"size": 4})
        with refused(Reason.IF_MATCH):
            await store.delete(bucket, "k", match={"size": 5, "modified": seconds + 1})
        with refused(Reason.NO_SUCH_KEY):
            await store.delete(bucket, "nothing", match={"size": 5})
        assert await store.delete(bucket, "k", match={"size": 5, "modified": seconds}) is True

    async def test_refusals_change_nothing(self, store: Store) -> None:
        """Wire traps 33, 44: after each refusal every read returns the same as before."""
        bucket = await store.make_bucket()
        await store.apply(c.FollowEvents, sinks=("kit",))
        stale = await store.new_object(bucket, "k", etag="e")
        await store.put(bucket, "k", etag="f")
        upload = await store.begin_with_parts(bucket, "k")
        before = await store.everything(bucket)
        none_match = c.Condition(if_none_match=True)
        match = c.Condition(if_match=("e",))
        ids = {"bucket": bucket.id, "key": "k"}
        cases: list[tuple[Reason, type[c.Command], dict[str, Any]]] = [
            (Reason.BUCKET_EXISTS, c.CreateBucket, {"name": "bucket", "owner": "x", "region": "r"}),
            (Reason.BUCKET_NOT_EMPTY, c.DeleteBucket, {"bucket": bucket.id}),
            (Reason.IF_NONE_MATCH, c.CommitObject, {**_body(store), **ids, "condition": none_match}),
            (Reason.IF_MATCH, c.CommitObject, {**_body(store), **ids, "condition": match}),
            (
                Reason.NO_SUCH_KEY,
                c.CommitObject,
                {**_body(store), **ids, "key": "nothing", "condition": c.Condition(if_match=("*",))},
            ),
            (Reason.IF_MATCH, c.DeleteObject, {**ids, "condition": match}),
            (Reason.NO_SUCH_KEY, c.DeleteObject, {**ids, "key": "nothing", "condition": match}),
            (Reason.SOURCE_CHANGED, c.CopyObject, {**_copy(stale), **ids, "key": "copy"}),
            (Reason.IF_NONE_MATCH, c.CopyObject, {**_copy(stale), **ids, "condition": none_match}),
            (
                Reason.OBJECT_CHANGED,
                c.PutObjectDocument,
                {**ids, "version": None, "name": "acl", "body": b"a", "seq": stale.seq},
            ),
            (
                Reason.SOURCE_CHANGED,
                c.CopyPart,
                {**ids, "upload": upload.id, "number": 1, "start": 0, "length": 1, "etag": "p"}
                | {"source": source_of(stale)},
            ),
            (Reason.UPLOAD_CHANGED, c.CompleteUpload, {**_all(upload.id), **ids, "generation": 0}),
            (
                Reason.IF_NONE_MATCH,
                c.CompleteUpload,
                {**_all(upload.id), **ids, "generation": 1, "condition": none_match},
            ),
            (Reason.NO_SUCH_UPLOAD, c.CompleteUpload, {**_all("other"), **ids, "generation": 1}),
            (Reason.NO_SUCH_UPLOAD, c.AbortUpload, {**ids, "upload": upload.id, "key": "other"}),
        ]
        for reason, kind, values in cases:
            with refused(reason):
                await store.apply(kind, **values)
            assert await store.everything(bucket) == before, (kind.__name__, reason)


def _body(store: Store) -> dict[str, Any]:
    return {"content": store.content(), "etag": "new", "properties": ObjectProperties(owner="o")}


def _copy(source: ObjectRecord) -> dict[str, Any]:
    return {"source": source_of(source), "etag": source.etag, "properties": ObjectProperties(owner="o")}


def _all(upload: str) -> dict[str, Any]:
    return {"upload": upload, "parts": ((1, 1),), "size": 10, "etag": "all", "checksum": None}
