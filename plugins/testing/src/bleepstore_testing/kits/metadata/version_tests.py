"""Versions of a bucket with versioning, compared with a simple list for each key."""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from functools import partial
from itertools import product
from typing import Any

import pytest
from bleepstore.metadata import BucketRecord, Deleted, Listing, Reason, VersionEntry
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, all_pages, refused
from bleepstore_testing.kits.metadata.usage_tests import limit_bytes

NULL = "null"


async def set_versioning(store: Store, bucket: BucketRecord, status: str = "Enabled") -> None:
    """Enable or suspend versioning."""
    await store.apply(c.PutBucketDocument, bucket=bucket.id, name="versioning", body=status.encode())


async def versions(
    store: Store,
    bucket: BucketRecord,
    after: tuple[str, str] = ("", ""),
    *,
    prefix: str = "",
    delimiter: str = "",
    limit: int = 10_000,
) -> Listing[VersionEntry]:
    """A page of versions."""
    return await store.engine.list_versions(
        bucket.id, prefix=prefix, delimiter=delimiter, after=after, limit=limit
    )


async def listed(store: Store, bucket: BucketRecord, **options: Any) -> list[tuple[str, str, bool, bool]]:
    """Key, version id, whether it is the latest, and whether it is a delete marker, for all versions."""
    page = await versions(store, bucket, **options)
    assert not page.truncated
    return [
        (entry.key, entry.version or NULL, entry.is_latest, entry.marker)
        for entry in page.entries
        if isinstance(entry, VersionEntry)
    ]


async def delete(store: Store, bucket: BucketRecord, key: str, **values: Any) -> Deleted:
    """DeleteObject, with its complete result."""
    deleted = await store.apply(c.DeleteObject, bucket=bucket.id, key=key, **values)
    assert isinstance(deleted, Deleted)
    return deleted


@dataclass
class Version:
    """One version of the model."""

    id: str
    blob: str | None
    """``None``: a delete marker."""
    size: int = 0


@dataclass
class Model:
    """The documented behaviour of S3, with a list of versions for each key, newest first."""

    keys: dict[str, list[Version]] = field(default_factory=dict)
    versioning: str | None = None

    def put(self, key: str, version: Version) -> None:
        """Add a new latest version, or a delete marker."""
        kept = self.keys.get(key, [])
        if self.versioning != "Enabled":
            kept = [one for one in kept if one.id != NULL]
        self.keys[key] = [version, *kept]

    def delete(self, key: str, version: str | None) -> None:
        """Delete a version, or without versioning all that the key has."""
        self.keys[key] = [one for one in self.keys.get(key, []) if version not in (None, one.id)]

    def listed(self) -> list[tuple[str, str, bool, bool]]:
        """The expected result of the function :func:`listed`."""
        return [
            (key, version.id, number == 0, version.blob is None)
            for key, kept in sorted(self.keys.items())
            for number, version in enumerate(kept)
        ]

    def blobs(self) -> set[str]:
        """The blobs that any version references."""
        return {version.blob for kept in self.keys.values() for version in kept if version.blob is not None}


async def do_something(store: Store, bucket: BucketRecord, model: Model, chance: random.Random) -> None:
    """A random write that affects versions, in the engine and in the model."""
    key = chance.choice("abc")
    size = chance.randrange(1, 20)
    existing = [(name, version) for name, kept in model.keys.items() for version in kept]
    match chance.randrange(12):
        case 0 | 1 | 2 | 3:
            blob = store.new_blob()
            made = await store.put(bucket, key, size=size, blob=blob)
            model.put(key, Version(made.version or NULL, blob, size))
        case 4 | 5:
            deleted = await delete(store, bucket, key)
            assert deleted.marker is (model.versioning is not None)
            if deleted.marker:
                model.put(key, Version(deleted.version or "", None))
            else:
                model.delete(key, None)
        case 6 | 7 | 8 if existing:
            key, version = chance.choice(existing)
            deleted = await delete(store, bucket, key, version=version.id)
            assert deleted.was_there
            if model.versioning is not None:
                assert deleted.version == version.id
                assert deleted.marker == (version.blob is None)
            model.delete(key, version.id)
        case 9 | 10 if existing:
            name, version = chance.choice(existing)
            source = await store.find(bucket, name, version.id)
            assert (source is None) is (version.blob is None)
            if source is not None:
                state = c.Source(
                    bucket=bucket.id, key=name, version=version.id, seq=source.seq, etag=source.etag
                )
                values = {"source": state, "etag": source.etag, "properties": source.properties}
                copied = await store.commit(c.CopyObject, bucket=bucket.id, key=key, **values)
                model.put(key, Version(copied.version or NULL, version.blob, version.size))
        case 11:
            model.versioning = chance.choice(["Enabled", "Enabled", "Suspended"])
            await set_versioning(store, bucket, model.versioning)


async def check(store: Store, bucket: BucketRecord, model: Model, blobs: set[str]) -> None:
    """Compare the engine with the model."""
    assert await listed(store, bucket) == model.listed()
    for key, kept in model.keys.items():
        latest = await store.find(bucket, key)
        expected = kept[0].blob if kept else None
        assert (None if latest is None else latest.blob) == expected
        marker = await store.engine.delete_marker(bucket.id, key)
        assert (marker is not None) is (bool(kept) and expected is None)
        for version in kept:
            found = await store.find(bucket, key, version.id)
            assert (None if found is None else found.blob) == version.blob
            marker = await store.engine.delete_marker(bucket.id, key, version.id)
            assert (marker is not None) is (version.blob is None)
    assert set(await store.garbage()) == blobs - model.blobs()
    used = await store.engine.usage(bucket.owner, bucket.id)
    sizes = [one.size for kept in model.keys.values() for one in kept if one.blob is not None]
    assert used.objects == len(sizes)
    assert used.bytes == sum(sizes)


class VersionTests(KitBase):
    """Buckets with versioning."""

    @pytest.mark.parametrize("seed", range(3))
    async def test_versions_are_those_of_a_list_per_key(self, store: Store, seed: int) -> None:
        """The writes and their order are random. Each blob becomes garbage once, with its last reference."""
        chance = random.Random(seed)  # noqa: S311 - the same writes every time
        model = Model()
        blobs = set[str]()
        bucket = await store.make_bucket()
        for _ in range(80):
            await do_something(store, bucket, model, chance)
            blobs |= model.blobs()
            await check(store, bucket, model, blobs)
        assert await store.engine.is_counted(bucket)
        await store.reopen()
        await check(store, bucket, model, blobs)
        assert {blob.name async for blob in store.engine.blobs()} == model.blobs()

    @pytest.mark.parametrize("seed", range(2))
    async def test_script_that_deletes_each_page_meets_every_version_once(
        self, store: Store, seed: int
    ) -> None:
        """The version in the marker no longer exists when the next page is read."""
        chance = random.Random(seed)  # noqa: S311 - the same writes every time
        model = Model()
        bucket = await store.make_bucket()
        for _ in range(40):
            await do_something(store, bucket, model, chance)
        after = ("", "")
        met = []
        expected = model.listed()
        while True:
            page = await versions(store, bucket, after, limit=2)
            for entry in page.entries:
                assert isinstance(entry, VersionEntry)
                met.append((entry.key, entry.version or NULL))
                after = entry.key, f"{entry.seq:016x}{0:016x}"
                await delete(store, bucket, entry.key, version=entry.version or NULL)
            if not page.truncated:
                break
        assert met == [(key, version) for key, version, *_ in expected]
        await store.apply(c.DeleteBucket, bucket=bucket.id)

    async def test_pages_of_versions_are_the_whole_listing(self, store: Store) -> None:
        """A page may end with a common prefix, or between two versions of a key."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        for key in ("a", "b/1", "b/2", "b/2", "c", "c", "c", "d/", "d/x", "é"):
            await store.put(bucket, key)
        for key in ("b/3", "c", "e/gone"):
            await delete(store, bucket, key)
        for prefix, delimiter, limit in product(("", "b/", "c", "d"), ("", "/"), (1, 2, 3, 5)):
            page = partial(versions, store, bucket, prefix=prefix, delimiter=delimiter, limit=limit)
            whole = await versions(store, bucket, prefix=prefix, delimiter=delimiter)
            assert await all_pages(page, ("", ""), _place, limit) == list(whole.entries)
        rolled = await versions(store, bucket, delimiter="/")
        assert [_place(entry)[0] for entry in rolled.entries] == ["a", "b/", *"cccc", "d/", "e/", "é"]

    async def test_marker_without_a_version_begins_after_the_key(self, store: Store) -> None:
        """When the marker has only a key."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        for key in "aabb":
            await store.put(bucket, key)
        assert [key for key, *_ in await listed(store, bucket, after=("a", ""))] == ["b", "b"]

    async def test_conditions_look_at_the_latest_version(self, store: Store) -> None:
        """If the latest version is a delete marker, no condition matches."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        await store.put(bucket, "k", etag="below")
        await delete(store, bucket, "k")
        with refused(Reason.NO_SUCH_KEY):
            await store.put(bucket, "k", condition=c.Condition(if_match=("below",)))
        with refused(Reason.NO_SUCH_KEY):
            await delete(store, bucket, "k", condition=c.Condition(if_match=("*",)))
        await store.put(bucket, "k", condition=c.Condition(if_none_match=True))
        with refused(Reason.IF_NONE_MATCH):
            await store.put(bucket, "k", condition=c.Condition(if_none_match=True))

    async def test_tags_belong_to_a_version(self, store: Store) -> None:
        """A new version has no tags, and the old one keeps its own."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        first = await store.put(bucket, "k")
        await store.put(bucket, "k")
        set_tags = partial(store.put_document, bucket, "k", "tags", b"a=b")
        await set_tags(version=first.version)
        below = await store.find(bucket, "k", first.version)
        latest = await store.object(bucket, "k")
        assert below is not None
        assert below.properties.tags == b"a=b"
        assert latest.properties.tags is None
        marker = await delete(store, bucket, "k")
        with refused(Reason.NO_SUCH_VERSION):
            await set_tags(version=marker.version)
        with refused(Reason.NO_SUCH_KEY):
            await set_tags(version=None)

    async def test_repeated_completion_makes_no_second_version(self, store: Store) -> None:
        """It returns the first result again."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        upload = await store.begin_with_parts(bucket, "k")
        first = await store.complete(bucket, upload, (1, 1))
        await store.put(bucket, "k")
        assert await store.complete(bucket, upload, (1, 1)) == first
        assert first.version is not None
        assert len(await listed(store, bucket)) == 2

    async def test_quota_counts_older_versions(self, store: Store) -> None:
        """A delete marker can always be added, even if the quota is used up."""
        bucket = await store.make_bucket()
        await set_versioning(store, bucket)
        first = await store.put(bucket, "k", size=10)
        each = await limit_bytes(store, bucket, 0)
        await limit_bytes(store, bucket, each)
        await store.put(bucket, "k", size=10)
        with refused(Reason.QUOTA_EXCEEDED):
            await store.put(bucket, "k", size=10)
        marker = await delete(store, bucket, "k")
        await delete(store, bucket, "k", version=first.version)
        await delete(store, bucket, "k", version=marker.version)
        await store.put(bucket, "k", size=10)


def _place(entry: VersionEntry | str) -> tuple[str, str]:
    if isinstance(entry, str):
        return entry, ""
    return entry.key, entry.version or NULL
