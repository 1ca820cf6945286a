"""RenameObject, for engines with ``renames``."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from bleepstore.metadata import Attributes, BucketRecord, ObjectProperties, ObjectRecord, Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.rename_commands import TOKEN_LIFETIME, RenameCondition, RenameObject

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused
from bleepstore_testing.kits.metadata.version_tests import listed, set_versioning


async def rename(store: Store, source: ObjectRecord, key: str, **values: Any) -> Any:
    """RenameObject of this state of the source."""
    state = {"seq": source.seq, "acl": source.properties.acl, "tags": source.properties.tags}
    return await store.apply(
        RenameObject, bucket=source.bucket, key=key, source=source.key, **state, **values
    )


async def bucket_with_source(store: Store, **values: Any) -> tuple[BucketRecord, ObjectRecord]:
    """A bucket with the object ``old``. Skips the test for an engine without renames."""
    if not store.engine.renames:
        pytest.skip("the engine does not rename objects")
    bucket = await store.make_bucket(**values)
    attributes = Attributes(metadata={"a": "b"})
    properties = ObjectProperties(owner=OWNER, acl=b"acl", tags=b"a=1", attributes=attributes)
    return bucket, await store.new_object(bucket, "old", blob="kept", etag="etag", properties=properties)


class RenameTests(KitBase):
    """Tests of RenameObject."""

    async def test_rename_keeps_blob_and_properties_and_releases_the_replaced_blob(
        self, store: Store
    ) -> None:
        """The new key has the row of the source, with a new seq and date."""
        bucket, source = await bucket_with_source(store)
        await store.put(bucket, "new", blob="replaced")
        assert await rename(store, source, "new") is None
        renamed = await store.object(bucket, "new")
        assert renamed == replace(source, key="new", seq=renamed.seq, modified=store.now)
        assert await store.find(bucket, "old") is None
        assert await store.garbage() == ["replaced"]
        await store.delete(bucket, "new")
        assert await store.garbage() == ["kept", "replaced"]

    async def test_rename_keeps_parts(self, store: Store) -> None:
        """A multipart object keeps its ETag, parts and segments."""
        bucket, _ = await bucket_with_source(store)
        source = await store.new_multipart(bucket, "large", {"part-1": 10, "part-2": 10})
        spans = await store.spans(source)
        parts = await store.engine.parts(source.segments or 0)
        await rename(store, source, "new")
        renamed = await store.object(bucket, "new")
        assert renamed.parts == 2
        assert renamed.etag == source.etag
        assert await store.spans(renamed) == spans
        assert await store.engine.parts(renamed.segments or 0) == parts
        assert await store.garbage() == []

    @pytest.mark.parametrize("status", ["Enabled", "Suspended"])
    async def test_rename_with_versioning_adds_a_version_and_a_marker(
        self, store: Store, status: str
    ) -> None:
        """If versioning is suspended, the marker replaces the version ``null``."""
        bucket, source = await bucket_with_source(store)
        await set_versioning(store, bucket, status)
        version = await rename(store, source, "new")
        new, marker, *older = await listed(store, bucket)
        assert new == ("new", version or "null", True, False)
        assert (version is None) == (status == "Suspended")
        assert (marker[0], *marker[2:]) == ("old", True, True)
        assert older == ([("old", "null", False, False)] if status == "Enabled" else [])
        assert await store.garbage() == []

    async def test_rename_of_changed_source_is_refused(self, store: Store) -> None:
        """The command names the seq, the ACL and the tags that were authorized."""
        bucket, source = await bucket_with_source(store)
        await store.put_document(bucket, "old", "acl", b"x")
        with refused(Reason.SOURCE_CHANGED):
            await rename(store, source, "new")
        await store.put(bucket, "old", properties=source.properties)
        with refused(Reason.SOURCE_CHANGED):
            await rename(store, source, "new")

    async def test_rename_with_unmet_condition_changes_nothing(self, store: Store) -> None:
        """Each of the eight conditions is decided by the command."""
        bucket, source = await bucket_with_source(store)
        await store.put(bucket, "new", etag="etag")
        before = await store.everything(bucket)
        first = source.modified // 1000
        last = store.now // 1000
        for side in ("condition", "source_condition"):
            for condition in (
                RenameCondition(if_match=("other",)),
                RenameCondition(if_none_match=("*",)),
                RenameCondition(if_modified_since=last),
                RenameCondition(if_unmodified_since=first - 1),
            ):
                with refused(Reason.IF_MATCH):
                    await rename(store, source, "new", **{side: condition})
        assert await store.everything(bucket) == before
        by_etag = RenameCondition(if_match=("etag",), if_none_match=("other",))
        by_date = RenameCondition(if_modified_since=first - 1, if_unmodified_since=first)
        await rename(store, source, "new", condition=by_etag, source_condition=by_date)
        assert await store.find(bucket, "old") is None

    async def test_rename_with_known_token_repeats_the_result(self, store: Store) -> None:
        """Tokens survive a restart, and expire."""
        bucket, source = await bucket_with_source(store, documents={"versioning": b"Enabled"})
        version = await rename(store, source, "new", token=b"token", request=b"first")
        await store.reopen()
        assert await rename(store, source, "new", token=b"token", request=b"first") == version
        assert len(await listed(store, bucket)) == 3
        with refused(Reason.TOKEN_REUSED):
            await rename(store, source, "new", token=b"token", request=b"second")
        store.now += TOKEN_LIFETIME
        with refused(Reason.SOURCE_CHANGED):
            await rename(store, source, "new", token=b"token", request=b"first")

    async def test_rename_in_full_bucket_is_refused_only_if_the_source_stays(self, store: Store) -> None:
        """A rename in a bucket without versioning does not change the usage."""
        bucket, source = await bucket_with_source(store)
        await store.apply(c.SetQuota, bucket=bucket.id, max_objects=1, max_bytes=1)
        before = await store.engine.quotas(bucket)
        await rename(store, source, "new")
        assert await store.engine.quotas(bucket) == before
        await set_versioning(store, bucket)
        with refused(Reason.QUOTA_EXCEEDED):
            await rename(store, await store.object(bucket, "new"), "newer")

    async def test_rename_stores_the_events_of_a_copy_and_a_delete(self, store: Store) -> None:
        """The event of the destination comes first."""
        _, source = await bucket_with_source(store)
        await store.apply(c.FollowEvents, sinks=("kit",))
        await rename(store, source, "new")
        events = [(event.name, event.key) for event in await store.engine.events("kit", 10)]
        assert events == [("s3:ObjectCreated:Copy", "new"), ("s3:ObjectRemoved:Delete", "old")]
