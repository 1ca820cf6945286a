"""Annotations of versions, for engines with ``annotation_reads``."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from bleepstore.metadata import Attributes, Encryption, ObjectRecord, Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.object_annotations import (
    ANNOTATED,
    Annotation,
    AnnotationReads,
    DeleteAnnotation,
    PurgeAnnotations,
    PutAnnotation,
    RekeyAnnotation,
)

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused, source_of

_LARGEST = b"x" * 1024 * 1024


def _reads(store: Store) -> AnnotationReads:
    reads = store.engine.annotation_reads
    if reads is None:
        pytest.skip("this engine does not store annotations")
    return reads


def _place(version: ObjectRecord) -> dict[str, Any]:
    return {"bucket": version.bucket, "key": version.key, "seq": version.seq}


async def _annotate(store: Store, version: ObjectRecord, name: str, data: bytes = b"text") -> Annotation:
    _reads(store)
    annotation = Annotation(name=name, size=len(data), etag="e", modified=1, blob=store.new_blob())
    await store.apply(PutAnnotation, **_place(version), annotation=annotation, data=data)
    return annotation


async def _names(store: Store, version: ObjectRecord, **page: Any) -> list[str]:
    return [annotation.name for annotation in await _reads(store).page(version, **page)]


async def _values(store: Store) -> list[str]:
    return [blob.name async for blob in store.engine.inline_blobs()]


async def _new_object(store: Store, **values: Any) -> tuple[Any, ObjectRecord]:
    bucket = await store.make_bucket(**values)
    return bucket, await store.new_object(bucket, "k")


class AnnotationTests(KitBase):
    """PutAnnotation, DeleteAnnotation, RekeyAnnotation, PurgeAnnotations, and their reads."""

    async def test_annotations_are_listed_by_name_and_leave_the_object_unchanged(self, store: Store) -> None:
        """Names sort by their UTF-8 bytes. A replaced or deleted value is removed at once."""
        bucket, version = await _new_object(store)
        for name in ("b.é", "b.z", "a", "c", "a"):
            await _annotate(store, version, name)
        await store.apply(DeleteAnnotation, **_place(version), name="c")
        assert await _names(store, version) == ["a", "b.z", "b.é"]
        assert await _names(store, version, prefix="b", after="b.z") == ["b.é"]
        assert await _names(store, version, limit=1) == ["a"]
        assert len(await _values(store)) == 3
        assert await store.object(bucket, "k") == version
        marked = await store.engine.bucket(bucket.name)
        assert marked is not None
        assert ANNOTATED in marked.documents

    async def test_copy_shares_a_large_annotation_until_it_is_purged(self, store: Store) -> None:
        """The value stays while any version has it."""
        bucket, version = await _new_object(store)
        annotation = await _annotate(store, version, "large", _LARGEST)
        other = await store.make_bucket("other")
        await store.copy(other, "copy", version, annotations_of=source_of(version))
        await store.put(bucket, "k")
        assert await _names(store, version) == await _names(store, await store.object(bucket, "k")) == []
        assert not await _reads(store).needs_purge()
        assert await _reads(store).get(await store.object(other, "copy"), "large") == (annotation, _LARGEST)
        await store.delete(other, "copy")
        assert await _reads(store).needs_purge()
        await store.apply(PurgeAnnotations)
        assert not await _reads(store).needs_purge()
        assert await _values(store) == []

    async def test_restored_version_has_the_annotations_of_the_older_one(self, store: Store) -> None:
        """They stay when the older version is deleted."""
        bucket, version = await _new_object(store, documents={"versioning": b"Enabled"})
        annotation = await _annotate(store, version, "a")
        latest = await store.put(bucket, "k")
        restored = await store.apply(c.RestoreVersion, **_place(version), latest=latest.seq)
        holders = await store.engine.holders([annotation.blob])
        assert {holder.version for holder in holders} == {version.version, restored.version}
        await store.delete(bucket, "k", version=version.version)
        assert await _names(store, version) == []
        assert await _names(store, await store.object(bucket, "k")) == ["a"]

    async def test_adoption_removes_annotations(self, store: Store) -> None:
        """They described the object that another program replaced."""
        _, version = await _new_object(store)
        await _annotate(store, version, "a")
        upstream = {"content": store.content(1), "etag": "e", "modified": 1}
        await store.apply(c.AdoptObject, **_place(version), **upstream, owner=OWNER, attributes=Attributes())
        assert await _values(store) == []
        with refused(Reason.OBJECT_CHANGED):
            await _annotate(store, version, "a")

    async def test_annotations_count_towards_a_quota_in_bytes(self, store: Store) -> None:
        """The annotations of a copy also count. A replaced annotation frees its bytes."""
        bucket, version = await _new_object(store)
        await _annotate(store, version, "a", bytes(30_000))
        await store.apply(c.SetQuota, bucket=bucket.id, max_bytes=50_000)
        with refused(Reason.QUOTA_EXCEEDED):
            await _annotate(store, version, "b", bytes(30_000))
        with refused(Reason.QUOTA_EXCEEDED):
            await store.copy(bucket, "copy", version, annotations_of=source_of(version))
        await _annotate(store, version, "a", bytes(40_000))
        await store.copy(bucket, "k", version, annotations_of=source_of(version))
        assert await _names(store, await store.object(bucket, "k")) == ["a"]
        assert await store.engine.is_counted(bucket)
        await store.delete(bucket, "k")
        assert (await store.engine.usage(OWNER, bucket.id)).counted_bytes == 0

    async def test_rekey_replaces_only_the_value_that_it_read(self, store: Store) -> None:
        """A client may have replaced the annotation in the meantime."""
        _, version = await _new_object(store)
        plain = await _annotate(store, version, "a")
        encrypted = replace(plain, blob=store.new_blob(), encryption=Encryption("AES256", 1, "key"))
        with refused(Reason.OBJECT_CHANGED):
            await store.apply(PutAnnotation, **_place(version), annotation=encrypted, data=b"sealed")
        for replaces, expected in (("other", (plain, b"text")), (plain.blob, (encrypted, b"sealed"))):
            await store.apply(
                RekeyAnnotation, **_place(version), annotation=encrypted, data=b"sealed", replaces=replaces
            )
            assert await _reads(store).get(version, "a") == expected
