"""Multipart uploads, from the first part to completion or abort."""

from __future__ import annotations

from bleepstore.metadata import PartRecord, Reason
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused


class UploadTests(KitBase):
    """CreateUpload, CommitPart, CompleteUpload, AbortUpload."""

    async def test_upload_is_read_as_it_was_begun(self, store: Store) -> None:
        """An upload is found by bucket, key and id together, also after a restart."""
        bucket = await store.make_bucket()
        begun = await store.begin(bucket, "k")
        assert begun.bucket == bucket.id
        assert begun.key == "k"
        assert begun.properties.owner == OWNER
        assert begun.created == store.now
        assert begun.completed is None
        await store.reopen()
        assert await store.upload(bucket, begun) == begun
        assert (await store.engine.upload(bucket.name, "other", begun.id))[1] is None
        assert (await store.engine.upload(bucket.name, "k", "other"))[1] is None

    async def test_parts_are_invisible_before_completion(self, store: Store) -> None:
        """Wire trap 44: until then the old object stays."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", etag="old")
        await store.begin_with_parts(bucket, "k")
        assert (await store.object(bucket, "k")).etag == "old"
        assert len((await store.listing(bucket)).entries) == 1

    async def test_parts_come_in_any_order_and_are_listed_by_number(self, store: Store) -> None:
        """Wire traps 40, 43: a page begins after a part number."""
        bucket = await store.make_bucket()
        upload = await store.begin(bucket, "k")
        for number in (7, 1, 10_000, 3):
            await store.part(upload, number, size=number)
        listed = await store.engine.parts(upload.segments)
        assert [(part.number, part.size) for part in listed] == [(n, n) for n in (1, 3, 7, 10_000)]
        page = await store.engine.parts(upload.segments, after=1, limit=2)
        assert [part.number for part in page] == [3, 7]

    async def test_part_sent_again_replaces_the_first(self, store: Store) -> None:
        """Wire trap 40: the old bytes are garbage, and the generation of the upload changes."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "k", {"first": 3})
        generation = (await store.upload(bucket, upload)).generation
        await store.part(upload, 1, size=4, blob="second")
        assert (await store.upload(bucket, upload)).generation > generation
        assert [part.size for part in await store.engine.parts(upload.segments)] == [4]
        assert await store.garbage() == ["first"]
        with refused(Reason.UPLOAD_CHANGED):
            await store.complete(bucket, upload, (1, 1), generation=generation)
        assert await store.find(bucket, "k") is None

    async def test_completion_adopts_the_parts_named_with_gaps(self, store: Store) -> None:
        """Wire traps 30, 40: the parts of the object are numbered 1 to N, and the others are garbage."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", blob="replaced")
        upload = await store.begin(bucket, "k")
        for number in (2, 3, 5, 8, 9):
            await store.part(upload, number, size=number, blob=f"part-{number}")
        made = await store.complete(bucket, upload, (2, 2), (5, 5), (8, 9))
        found = await store.object(bucket, "k")
        assert found.size == 24
        assert found.parts == 4
        assert found.seq == made.seq
        assert found.etag == made.etag
        assert found.properties.attributes.headers == {"content-type": "text/plain"}
        assert found.segments is not None
        spans = await store.spans(found)
        assert [(s.blob, s.offset, s.length, s.blob_size) for s in spans] == [
            ("part-2", 0, 2, 2),
            ("part-5", 0, 5, 5),
            ("part-8", 0, 8, 8),
            ("part-9", 0, 9, 9),
        ]
        parts = await store.engine.parts(found.segments)
        assert [(part.number, part.size) for part in parts] == [(1, 2), (2, 5), (3, 8), (4, 9)]
        assert all(isinstance(part, PartRecord) for part in parts)
        single = [await store.engine.part(found.segments, number) for number in (1, 2, 3, 4, 5)]
        assert single == [(0, parts[0]), (2, parts[1]), (7, parts[2]), (15, parts[3]), None]
        assert await store.engine.parts_total(found.segments) == (4, 24, max(one.modified for one in parts))
        assert await store.garbage() == ["part-3", "replaced"]

    async def test_segments_cover_exactly_the_span_asked_for(self, store: Store) -> None:
        """The segments of each range are compared with its bytes, counted one by one."""
        bucket = await store.make_bucket()
        sizes = {"part-1": 3, "part-2": 1, "part-3": 4, "part-4": 1, "part-5": 5}
        found = await store.new_multipart(bucket, "k", sizes)
        assert found.segments is not None
        every = [(blob, at) for blob, size in sizes.items() for at in range(size)]
        for start in range(found.size):
            for length in range(found.size - start + 1):
                spans = await store.engine.segments(found.segments, start=start, length=length)
                assert all(span.length > 0 for span in spans)
                got = [(span.blob, span.offset + at) for span in spans for at in range(span.length)]
                assert got == every[start : start + length], (start, length)

    async def test_empty_part_is_a_part(self, store: Store) -> None:
        """Wire trap 40: the only part may have no bytes."""
        bucket = await store.make_bucket()
        found = await store.new_multipart(bucket, "k", {"empty": 0})
        assert found.size == 0
        assert found.parts == 1
        assert found.segments is not None
        (part,) = await store.engine.parts(found.segments)
        assert await store.engine.part(found.segments, 1) == (0, part)
        assert await store.spans(found) == []

    async def test_completion_repeated_answers_the_same(self, store: Store) -> None:
        """Wire trap 41: also after a restart, and after the object was replaced."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "k")
        made = await store.complete(bucket, upload, (1, 1))
        assert await store.complete(bucket, upload, (1, 1)) == made
        await store.reopen()
        await store.put(bucket, "k", etag="newer")
        none_match = c.Condition(if_none_match=True)
        assert await store.complete(bucket, upload, (1, 1), condition=none_match) == made
        assert (await store.upload(bucket, upload)).completed == made
        assert (await store.object(bucket, "k")).etag == "newer"

    async def test_completed_upload_takes_nothing_more(self, store: Store) -> None:
        """Wire trap 41: a late part must not change the object."""
        bucket = await store.make_bucket()
        await store.put(bucket, "source")
        upload = await store.begin_with_parts(bucket, "k")
        await store.complete(bucket, upload, (1, 1))
        before = await store.everything(bucket)
        with refused(Reason.NO_SUCH_UPLOAD):
            await store.part(upload, 2)
        with refused(Reason.NO_SUCH_UPLOAD):
            await store.copy_part(upload, 1, await store.object(bucket, "source"), 0, 1)
        assert await store.everything(bucket) == before

    async def test_completion_that_a_condition_refuses_can_be_tried_again(self, store: Store) -> None:
        """Wire trap 33: the upload and its parts stay."""
        bucket = await store.make_bucket()
        await store.put(bucket, "k", etag="there")
        upload = await store.begin_with_parts(bucket, "k")
        with refused(Reason.IF_NONE_MATCH):
            await store.complete(bucket, upload, (1, 1), condition=c.Condition(if_none_match=True))
        with refused(Reason.IF_MATCH):
            await store.complete(bucket, upload, (1, 1), condition=c.Condition(if_match=("other",)))
        await store.complete(bucket, upload, (1, 1), condition=c.Condition(if_match=("there",)))
        assert (await store.object(bucket, "k")).parts == 1

    async def test_abort_drops_the_parts_and_ends_the_upload(self, store: Store) -> None:
        """Wire trap 41: all later commands for the upload are refused."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "k", {"one": 10, "two": 10})
        await store.abort(upload)
        assert await store.garbage() == ["one", "two"]
        assert (await store.engine.upload(bucket.name, "k", upload.id))[1] is None
        with refused(Reason.NO_SUCH_UPLOAD):
            await store.part(upload, 3)
        with refused(Reason.NO_SUCH_UPLOAD):
            await store.abort(upload)
        assert await store.garbage() == ["one", "two"]

    async def test_abort_of_a_completed_upload_only_forgets_it(self, store: Store) -> None:
        """The object keeps its bytes."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "k", {"one": 10})
        await store.complete(bucket, upload, (1, 1))
        await store.abort(upload)
        assert await store.garbage() == []
        assert [span.blob for span in await store.spans(await store.object(bucket, "k"))] == ["one"]

    async def test_uploads_of_one_key_are_independent(self, store: Store) -> None:
        """Wire trap 41: the upload that is completed last becomes the object."""
        bucket = await store.make_bucket()
        first = await store.begin(bucket, "k")
        second = await store.begin(bucket, "k")
        await store.part(first, 1, blob="of-first")
        await store.part(second, 1, blob="of-second")
        await store.complete(bucket, second, (1, 1))
        await store.complete(bucket, first, (1, 1))
        assert [span.blob for span in await store.spans(await store.object(bucket, "k"))] == ["of-first"]
        assert await store.garbage() == ["of-second"]

    async def test_uploads_expire_by_their_age(self, store: Store) -> None:
        """Wire trap 44: unfinished and completed uploads are returned, oldest first."""
        bucket = await store.make_bucket()
        old = await store.begin(bucket, "a")
        done = await store.begin(bucket, "b")
        await store.part(done, 1)
        await store.complete(bucket, done, (1, 1))
        young = await store.begin(bucket, "c")
        expired = await store.engine.expired_uploads(young.created, 10)
        assert [upload.id for upload in expired] == [old.id, done.id]
        assert [upload.completed is None for upload in expired] == [True, False]
        assert [upload.id for upload in await store.engine.expired_uploads(young.created, 1)] == [old.id]
        assert await store.engine.expired_uploads(old.created, 10) == []

    async def test_upload_with_a_recent_part_does_not_expire(self, store: Store) -> None:
        """It does not matter when the upload began. It does not count towards the limit either."""
        bucket = await store.make_bucket()
        await store.put(bucket, "source")
        active, copied, idle = [await store.begin(bucket, key) for key in "abc"]
        for upload in (active, idle):
            await store.part(upload, 2)
        since = store.now + 1
        await store.part(active, 1)
        await store.copy_part(copied, 1, await store.object(bucket, "source"), 0, 5)
        assert [upload.id for upload in await store.engine.expired_uploads(since, 1)] == [idle.id]
        assert [upload.id for upload in await store.engine.expired_uploads(since, 10)] == [idle.id]
        found = await store.engine.expired_uploads(store.now + 1, 10)
        assert [upload.id for upload in found] == [active.id, copied.id, idle.id]

    async def test_abort_that_names_another_generation_is_refused(self, store: Store) -> None:
        """A part was added after the upload was found to be too old."""
        bucket = await store.make_bucket()
        upload = await store.begin(bucket, "k")
        old = {"bucket": bucket.id, "key": "k", "upload": upload.id, "generation": upload.generation}
        await store.part(upload, 1)
        with refused(Reason.UPLOAD_CHANGED):
            await store.apply(c.AbortUpload, **old)
        now = await store.upload(bucket, upload)
        await store.apply(c.AbortUpload, **(old | {"generation": now.generation}))
        assert (await store.engine.upload(bucket.name, "k", upload.id))[1] is None
