"""Data keys and encrypted versions, for engines with ``encrypts``."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from bleepstore.metadata import (
    Attributes,
    BucketRecord,
    DataKey,
    Encryption,
    ObjectProperties,
    ObjectRecord,
    Reason,
)
from bleepstore.metadata import commands as c
from bleepstore.metadata.encryption import BLOCK, SSE_C, SSE_KMS, SSE_S3, TAG
from bleepstore.storage import ENDINGS

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused
from bleepstore_testing.kits.metadata.object_lock_tests import locked_bucket, put_locked, remove
from bleepstore_testing.kits.metadata.usage_tests import limit_bytes

_OLD = Encryption(SSE_S3, 1, "old")
_NEW = Encryption(SSE_S3, 1, "new")
_KMS = Encryption(SSE_KMS, 1, "of-kms", True, "arn:aws:kms:us-east-1:000000000000:key/one", "e30=", True)
_CUSTOMER = Encryption(SSE_C, 1, salt="00ff", key_check="ff00")
_KEY = DataKey(id="z", kms_key="", generation=1, provider="", provider_key="", wrapped=b"\x00\xff")


def _encrypted(encryption: Encryption | None) -> ObjectProperties:
    return ObjectProperties(owner=OWNER, attributes=Attributes(encryption=encryption))


async def _rekey(store: Store, version: ObjectRecord, *blobs: tuple[str, int], **values: Any) -> None:
    replaces = version.properties.attributes.encryption
    values = {"seq": version.seq, "replaces": replaces, "encryption": _NEW, **values}
    await store.apply(c.RekeyVersion, bucket=version.bucket, key=version.key, blobs=blobs, **values)


async def _multipart(store: Store, bucket: BucketRecord) -> ObjectRecord:
    """An encrypted object of two blobs."""
    return await store.new_multipart(bucket, "k", {"part-1": 10, "part-2": 7}, properties=_encrypted(_OLD))


class EncryptionTests(KitBase):
    """PutDataKey, RekeyVersion, and writes with ``Attributes.encryption``."""

    @pytest.fixture
    async def encrypting(self, store: Store) -> Store:
        """The store. Skips the test if its engine does not support encryption."""
        if not store.engine.encrypts:
            pytest.skip("the engine does not support encryption")
        return store

    async def test_data_keys_are_read_in_the_order_of_their_creation(self, encrypting: Store) -> None:
        """A key that is wrapped again keeps its position. Only its wrapping changes."""
        store = encrypting
        keys = [_KEY, replace(_KEY, id="a", kms_key="arn"), replace(_KEY, id="m", generation=2)]
        assert list(await store.engine.data_keys()) == []
        wrapped = replace(_KEY, provider="transit", provider_key="root", wrapped=b"other")
        for key in (*keys, replace(wrapped, kms_key="other", generation=9)):
            before = store.engine.iam_seq
            await store.apply(c.PutDataKey, key=key)
            assert before is None or store.engine.iam_seq != before
        await store.reopen()
        assert list(await store.engine.data_keys()) == [wrapped, *keys[1:]]

    async def test_second_data_key_of_a_generation_is_ignored(self, encrypting: Store) -> None:
        """Objects may have the first one already."""
        await encrypting.apply(c.PutDataKey, key=_KEY)
        await encrypting.apply(c.PutDataKey, key=replace(_KEY, id="late", wrapped=b"late"))
        assert list(await encrypting.engine.data_keys()) == [_KEY]

    async def test_objects_and_uploads_keep_their_encryption(self, encrypting: Store) -> None:
        """All fields of the encryption are kept, even after a restart."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        for encryption in (_OLD, _KMS, _CUSTOMER):
            await store.put(bucket, "put", properties=_encrypted(encryption))
            await store.new_multipart(bucket, "parts", properties=_encrypted(encryption))
            await store.reopen()
            for key in ("put", "parts"):
                assert (await store.object(bucket, key)).properties.attributes.encryption == encryption

    async def test_encrypted_blobs_have_their_stored_size(self, encrypting: Store) -> None:
        """Scrub, backup and repair compare it with the files. Usage counts plain bytes."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        await store.put(bucket, "k", size=BLOCK + 1, blob="whole-01", properties=_encrypted(_OLD))
        upload = await store.begin(bucket, "parts", properties=_encrypted(_OLD))
        await store.part(upload, 1, size=BLOCK, blob="part-02")
        await store.copy_part(upload, 2, await store.object(bucket, "k"), 1, 5)
        await store.complete(bucket, upload, (1, 2))
        sizes = {("whole-01", BLOCK + 1 + 2 * TAG), ("part-02", BLOCK + TAG)}
        spans = await store.spans(await store.object(bucket, "parts"))
        assert {(span.blob, span.blob_size) for span in spans} == sizes
        assert {(blob.name, blob.size) async for blob in store.engine.blobs(ENDINGS)} == sizes
        assert (await store.engine.usage(OWNER, bucket.id)).bytes == 2 * BLOCK + 6

    async def test_rekey_changes_only_blob_and_encryption(self, encrypting: Store) -> None:
        """The old blob is garbage, and there is no event."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        await store.apply(c.FollowEvents, sinks=("kit",))
        attributes = Attributes(headers={"content-type": "a/b"}, metadata={"a": "b"}, storage_class="GLACIER")
        properties = ObjectProperties(owner="o", acl=b"acl", tags=b"tags", attributes=attributes)
        await store.put(bucket, "k", blob="old", properties=properties)
        before = await store.object(bucket, "k")
        events = await store.engine.events("kit", 100)
        await _rekey(store, before, ("new", 10))
        await store.reopen()
        properties = replace(properties, attributes=replace(attributes, encryption=_NEW))
        assert await store.object(bucket, "k") == replace(before, blob="new", properties=properties)
        assert await store.garbage() == ["old"]
        assert await store.engine.events("kit", 100) == events

    async def test_rekey_of_a_changed_version_is_refused(self, encrypting: Store) -> None:
        """Another rekey, an overwrite or a deletion causes the refusal, and so do blobs of another size."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        keys = ("rekeyed", "replaced", "deleted", "k")
        stale = [await store.new_object(bucket, key, properties=_encrypted(_OLD)) for key in keys]
        await _rekey(store, stale[0], ("first", 10), encryption=_KMS)
        await store.put(bucket, "replaced", properties=_encrypted(_OLD))
        await store.delete(bucket, "deleted")
        before = await store.everything(bucket)
        for version, size in zip(stale, (10, 10, 10, 9), strict=True):
            with refused(Reason.OBJECT_CHANGED):
                await _rekey(store, version, ("new", size))
        with refused(Reason.NO_SUCH_BUCKET):
            await _rekey(store, replace(stale[-1], bucket=bucket.id + 1000), ("new", 10))
        assert await store.everything(bucket) == before

    async def test_rekey_of_a_delete_marker_is_refused(self, encrypting: Store) -> None:
        """It has no bytes, like an empty object, which can be rekeyed."""
        store = encrypting
        bucket = await store.make_bucket(documents={"versioning": b"Enabled"})
        empty = await store.new_object(bucket, "k", size=0)
        await store.delete(bucket, "k")
        page = await store.engine.list_versions(bucket.id, prefix="", delimiter="", after=("", ""), limit=1)
        (marker,) = (entry for entry in page.entries if not isinstance(entry, str))
        with refused(Reason.OBJECT_CHANGED):
            await _rekey(store, empty, seq=marker.seq)
        await _rekey(store, empty)
        rekeyed = await store.find(bucket, "k", empty.version)
        assert rekeyed is not None
        assert rekeyed.blob is None
        assert rekeyed.properties.attributes.encryption == _NEW

    async def test_rekey_leaves_shared_blobs_to_the_copies(self, encrypting: Store) -> None:
        """The blobs are garbage when the last copy was rekeyed."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        await store.put(bucket, "whole", blob="shared")
        for source in (await store.object(bucket, "whole"), await _multipart(store, bucket)):
            await store.copy(bucket, f"copy of {source.key}", source)
            copy = await store.object(bucket, f"copy of {source.key}")
            await _rekey(store, source, (store.new_blob(), source.size))
            assert await store.object(bucket, copy.key) == copy
        assert await store.garbage() == []
        for key in ("copy of whole", "copy of k"):
            copy = await store.object(bucket, key)
            await _rekey(store, copy, (store.new_blob(), copy.size))
        assert await store.garbage() == ["part-1", "part-2", "shared"]

    async def test_rekey_replaces_inline_bytes(self, encrypting: Store) -> None:
        """The old bytes are deleted when no copy has them."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        if not self.inline:
            pytest.skip("the engine does not store inline data")
        await store.put(bucket, "k", data=b"plain", blob="old")
        await store.copy(bucket, "copy", await store.object(bucket, "k"))
        for key, left in (("k", b"plain"), ("copy", None)):
            await _rekey(store, await store.object(bucket, key), (f"new-{key}", 5), data=bytes(5 + TAG))
            record = await store.object(bucket, key, data=True)
            assert record.inline
            assert record.size == 5
            assert record.data == bytes(5 + TAG)
            await store.forget(*await store.garbage())
            assert await store.engine.inline_data("old") == left

    async def test_rekey_keeps_the_parts(self, encrypting: Store) -> None:
        """The new blobs end at other offsets. A reader with the old record must not find them."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        before = await _multipart(store, bucket)
        assert before.segments is not None
        parts = [await store.engine.part(before.segments, number) for number in (1, 2)]
        await _rekey(store, before, ("new-1", 12), ("new-2", 5))
        after = await store.object(bucket, "k")
        assert after.segments is not None
        assert after.etag == before.etag
        assert after.size == 17
        assert after.parts == 2
        assert [await store.engine.part(after.segments, number) for number in (1, 2)] == parts
        spans = await store.engine.segments(after.segments, start=10, length=7)
        assert [(span.blob, span.blob_size, span.offset, span.length) for span in spans] == [
            ("new-1", 12 + TAG, 10, 2),
            ("new-2", 5 + TAG, 0, 5),
        ]
        assert {span.blob for span in await store.spans(before)} <= {"part-1", "part-2"}
        assert await store.garbage() == ["part-1", "part-2"]
        await store.delete(bucket, "k")
        assert await store.garbage() == ["new-1", "new-2", "part-1", "part-2"]

    async def test_rekey_of_one_blob_to_several_makes_a_list(self, encrypting: Store) -> None:
        """The object still has no parts."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        await store.put(bucket, "k", blob="old")
        await _rekey(store, await store.object(bucket, "k"), ("new-1", 6), ("new-2", 4))
        after = await store.object(bucket, "k")
        assert after.blob is None
        assert after.parts == 0
        assert await store.garbage() == ["old"]
        assert [span.blob for span in await store.spans(after)] == ["new-1", "new-2"]

    async def test_rekey_of_a_locked_version_keeps_its_lock(self, encrypting: Store) -> None:
        """The latest version stays as it is."""
        store = encrypting
        bucket = await locked_bucket(encrypting)
        older = await put_locked(store, bucket, mode="COMPLIANCE", until=10**15, hold=True)
        latest = await put_locked(store, bucket)
        lock = await store.engine.lock(older)
        await _rekey(store, older, ("new", 10))
        after = await store.find(bucket, "k", older.version)
        assert after is not None
        assert after.blob == "new"
        assert await store.engine.lock(after) == lock
        assert await store.object(bucket, "k") == latest
        with refused(Reason.LOCKED):
            await remove(store, after)

    async def test_rekey_in_a_full_bucket_is_applied_and_counted(self, encrypting: Store) -> None:
        """A quota must not keep an operator from replacing a key."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        before = await _multipart(store, bucket)
        await limit_bytes(store, bucket, 0)
        await _rekey(store, before, ("new", 17), encryption=_KMS)
        assert await store.engine.is_counted(bucket)
        await store.delete(bucket, "k")
        used = await store.engine.usage(OWNER, bucket.id)
        assert used.bytes == 0
        assert used.objects == 0
        assert used.overhead == 0

    async def test_copy_of_a_source_that_was_rekeyed_is_refused(self, encrypting: Store) -> None:
        """The copy would have the new blobs and the old key."""
        store = encrypting
        bucket = await encrypting.make_bucket()
        for encryption in (None, _OLD, replace(_NEW, context="e30=")):
            source = await store.new_object(bucket, "k", properties=_encrypted(encryption))
            upload = await store.begin(bucket, "parts", properties=_encrypted(encryption))
            await _rekey(store, source, (blob := store.new_blob(), 10))
            before = await store.everything(bucket)
            with refused(Reason.SOURCE_CHANGED):
                await store.copy(bucket, "copy", source)
            with refused(Reason.SOURCE_CHANGED):
                await store.copy_part(upload, 1, source, 0, 5)
            assert await store.everything(bucket) == before
            await store.copy(bucket, "copy", await store.object(bucket, "k"))
            assert (await store.object(bucket, "copy")).blob == blob
