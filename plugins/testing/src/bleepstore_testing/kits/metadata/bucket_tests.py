"""Buckets, their documents, and listings of buckets."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from operator import attrgetter

from bleepstore.metadata import BucketRecord, Listing, Reason
from bleepstore.metadata import commands as c

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, all_pages, refused


class BucketTests(KitBase):
    """Commands and reads of buckets."""

    async def test_first_start_makes_a_store_and_later_ones_find_it(self, store: Store) -> None:
        """The store id never changes, and a store is fresh until something is recorded in it."""
        identity = store.engine.store_id
        assert identity
        assert store.engine.fresh
        await store.reopen()
        assert store.engine.fresh
        await store.make_bucket("b")
        await store.reopen()
        assert store.engine.store_id == identity
        assert not store.engine.fresh

    async def test_first_account_keeps_the_id_that_was_recorded_first(self, store: Store) -> None:
        """Several processes record an id when they start, and all use the first one."""
        kept = await store.engine.first_account()
        if kept is None:
            return  # the contract's default: this engine keeps none, and is never asked to
        assert kept == ""
        assert await store.apply(c.KeepAccount, account="one") == "one"
        assert await store.apply(c.KeepAccount, account="other") == "one"
        assert await store.engine.first_account() == "one"
        await store.reopen()
        assert await store.engine.first_account() == "one"
        assert store.engine.fresh, "no bucket and no object was changed"

    async def test_store_keeps_the_dialect_that_was_recorded_first(self, store: Store) -> None:
        """Each process reads the dialect again when ``iam_seq`` changes."""
        if await store.engine.recorded_dialect() is None:
            return  # the contract's default: this engine keeps none, and is never asked to
        before = store.engine.iam_seq
        assert await store.engine.recorded_dialect() == ""
        assert await store.apply(c.SetDialect, name="one", refused_key_prefix="/") == "one"
        assert store.engine.iam_seq != before
        assert await store.apply(c.SetDialect, name="other") == "one"
        await store.reopen()
        assert await store.engine.recorded_dialect() == "one"
        bucket = await store.make_bucket()
        with refused(Reason.BUCKET_STATE):
            await store.put(bucket, "/key")

    async def test_completed_upload_of_a_refused_key_can_be_forgotten(self, store: Store) -> None:
        """The upload's record remains after the object was deleted, and does not prevent the dialect."""
        if await store.engine.recorded_dialect() is None:
            return
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "/key")
        await store.complete(bucket, upload, (1, 1))
        await store.delete(bucket, "/key")
        await store.apply(c.SetDialect, name="one", refused_key_prefix="/")
        await store.abort(upload)
        assert (await store.engine.upload(bucket.name, "/key", upload.id))[1] is None

    async def test_stop_is_idempotent(self, store: Store) -> None:
        """A server that fails to start stops the engine, which may not have started."""
        await store.engine.stop()
        await store.engine.stop()

    async def test_inline_is_what_the_author_says(self, store: Store) -> None:
        """If ``inline`` were false by mistake, the tests of inline bytes would be skipped unnoticed."""
        assert store.engine.inline is self.inline

    async def test_bucket_is_read_as_it_was_made(self, store: Store) -> None:
        """A bucket is found by its name, also after a restart."""
        made = await store.make_bucket("b", acl=b"<acl/>", documents={"tagging": b"<t/>", "cors": b"<c/>"})
        assert made.name == "b"
        assert made.owner == OWNER
        assert made.region == "us-east-1"
        assert made.acl == b"<acl/>"
        assert made.documents == {"tagging", "cors"}
        assert await store.engine.bucket("b") == made
        assert await store.engine.bucket_document(made.id, "tagging") == b"<t/>"
        await store.reopen()
        assert await store.engine.bucket("b") == made
        assert await store.engine.bucket_document(made.id, "cors") == b"<c/>"

    async def test_absent_bucket_is_none(self, store: Store) -> None:
        """Every read that names a bucket returns ``None`` if it does not exist."""
        assert await store.engine.bucket("nobody") is None
        assert await store.engine.object("nobody", "key") == (None, None)
        assert await store.engine.upload("nobody", "key", "upload") == (None, None)

    async def test_bucket_that_exists_is_refused_with_its_owner(self, store: Store) -> None:
        """S3 answers the owner of the bucket differently from other accounts."""
        made = await store.make_bucket("b", owner="somebody")
        with refused(Reason.BUCKET_EXISTS) as caught:
            await store.make_bucket("b", owner="another")
        assert caught.value.detail == "somebody"
        assert await store.engine.bucket("b") == made

    async def test_bucket_with_objects_is_not_deleted(self, store: Store) -> None:
        """The bucket and its objects stay."""
        bucket = await store.make_bucket()
        await store.put(bucket, "key")
        with refused(Reason.BUCKET_NOT_EMPTY):
            await store.apply(c.DeleteBucket, bucket=bucket.id)
        await store.object(bucket, "key")
        await store.delete(bucket, "key")
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        assert await store.engine.bucket("bucket") is None

    async def test_bucket_goes_with_its_pending_uploads(self, store: Store) -> None:
        """The parts become garbage. S3 refuses to delete a bucket only if it has objects."""
        bucket = await store.make_bucket()
        upload = await store.begin_with_parts(bucket, "key", {"of-a-part": 10})
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        assert await store.garbage() == ["of-a-part"]
        again = await store.make_bucket()
        assert (await store.engine.upload(again.name, "key", upload.id))[1] is None

    async def test_bucket_goes_with_any_number_of_uploads(self, store: Store) -> None:
        """Uploads that the engine leaves to upkeep cannot be found in other ways, also after a restart."""
        bucket = await store.make_bucket()
        parts = []
        for number in range(240):
            upload = await store.begin(bucket, f"{number:03}")
            parts.append(f"part-{number:03}")
            await store.part(upload, 1, blob=parts[-1])
            if number % 2:
                await store.complete(bucket, upload, (1, 1))
                await store.delete(bucket, upload.key)
        await store.apply(c.DeleteBucket, bucket=bucket.id)
        await store.reopen()
        assert await store.engine.bucket(bucket.name) is None
        again = await store.make_bucket()
        assert (await store.engine.upload(again.name, upload.key, upload.id))[1] is None
        assert (await store.uploads(again)).entries == []
        kept = await store.begin(again, "kept")
        while left := await store.engine.expired_uploads(0, 50):
            for found in left:
                await store.abort(found)
        assert await store.garbage() == parts
        assert await store.upload(again, kept) == kept

    async def test_new_bucket_of_an_old_name_is_another(self, store: Store) -> None:
        """All commands with the id of the deleted bucket are refused."""
        old = await store.make_bucket()
        await store.apply(c.DeleteBucket, bucket=old.id)
        new = await store.make_bucket()
        assert new.id != old.id
        with refused(Reason.NO_SUCH_BUCKET):
            await store.put(old, "key")
        with refused(Reason.NO_SUCH_BUCKET):
            await store.delete(old, "key")
        with refused(Reason.NO_SUCH_BUCKET):
            await store.begin(old, "key")
        with refused(Reason.NO_SUCH_BUCKET):
            await store.apply(c.PutBucketDocument, bucket=old.id, name="cors", body=b"x")
        with refused(Reason.NO_SUCH_BUCKET):
            await store.apply(c.DeleteBucket, bucket=old.id)
        assert await store.find(new, "key") is None

    async def test_documents_are_set_replaced_and_removed(self, store: Store) -> None:
        """``acl`` is in the record itself. Removing a document that does not exist succeeds."""
        bucket = await store.make_bucket()

        async def set_document(name: str, body: bytes | None) -> BucketRecord:
            await store.apply(c.PutBucketDocument, bucket=bucket.id, name=name, body=body)
            found = await store.engine.bucket(bucket.name)
            assert found is not None
            return found

        assert (await set_document("cors", b"1")).documents == {"cors"}
        assert (await set_document("tagging", b"2")).documents == {"cors", "tagging"}
        assert (await set_document("cors", b"3")).documents == {"cors", "tagging"}
        assert await store.engine.bucket_document(bucket.id, "cors") == b"3"
        assert (await set_document("cors", None)).documents == {"tagging"}
        assert (await set_document("cors", None)).documents == {"tagging"}
        assert await store.engine.bucket_document(bucket.id, "cors") is None
        assert (await set_document("acl", b"<acl/>")).acl == b"<acl/>"
        found = await set_document("acl", None)
        assert found.acl is None
        assert found.documents == {"tagging"}

    async def test_document_is_replaced_only_if_it_is_the_expected_one(self, store: Store) -> None:
        """Two callers that read the same document must not lose a change."""
        bucket = await store.make_bucket()

        async def put(body: bytes | None, replaces: bytes | None) -> None:
            names = {"bucket": bucket.id, "name": "inventory"}
            await store.apply(c.PutBucketDocument, **names, body=body, replaces=c.digest(replaces))

        await put(b"1", None)
        for wrong in (None, b"2"):
            with refused(Reason.DOCUMENT_CHANGED):
                await put(b"3", wrong)
        assert await store.engine.bucket_document(bucket.id, "inventory") == b"1"
        await put(b"2", b"1")
        await put(None, b"2")
        assert await store.engine.bucket_document(bucket.id, "inventory") is None

    async def test_buckets_are_listed_by_owner_prefix_and_page(self, store: Store) -> None:
        """Every page size gives the same names in the same order, without buckets of other owners."""
        names = ["a", "a-b", "a.b", "ab", "abc", "b", "ba", "c"]
        for name in reversed(names):
            await store.make_bucket(name)
        await store.make_bucket("ab-of-another", owner="another")
        for prefix in ("", "a", "ab", "b", "z", "c"):
            wanted = [name for name in names if name.startswith(prefix)]
            for limit in (1, 2, 3, len(wanted) or 1, 1000):
                list_buckets = partial(store.engine.list_buckets, OWNER, prefix=prefix, limit=limit)
                assert await self._names(list_buckets, limit) == wanted, (prefix, limit)

    async def test_buckets_of_everybody_are_listed_by_page(self, store: Store) -> None:
        """``all_buckets``, if the engine has it, returns the buckets of all owners in order, each once."""
        names = ["a", "ab-of-another", "abc", "b"]
        for name in reversed(names):
            await store.make_bucket(name, owner="another" if "another" in name else OWNER)
        for limit in (1, 2, 1000):
            assert await self._names(partial(store.engine.all_buckets, limit=limit), limit) == names

    async def _names(self, page: Callable[..., Awaitable[Listing[BucketRecord]]], limit: int) -> list[str]:
        found = await all_pages(lambda after: page(after=after), "", attrgetter("name"), limit)
        return [entry.name for entry in found if isinstance(entry, BucketRecord)]
