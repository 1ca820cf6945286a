"""Documents of users, groups and policies."""

from __future__ import annotations

from bleepstore.metadata import Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.commands.store_commands import KEY_LEVEL_DOCUMENT

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, refused


class IamTests(KitBase):
    """Tests for engines that store IAM documents."""

    async def test_iam_documents_are_set_together_or_not_at_all(self, store: Store) -> None:
        """If one document has changed since the caller read it, none is set."""
        engine = store.engine
        if engine.iam_seq is None:
            return  # the contract's default: this engine keeps none, and is never asked to

        async def put(unchanged: dict[str, int], **documents: bytes | None) -> None:
            await store.apply(c.PutIamDocuments, documents=documents, unchanged=unchanged)

        assert await engine.iam_document("one") is None
        await put({"one": 0}, one=b"1", two=b"2")
        one = await engine.iam_document("one")
        assert one is not None
        assert one.body == b"1"
        with refused(Reason.IAM_CHANGED) as caught:
            await put({"one": 0}, one=b"other", two=b"other")
        assert caught.value.detail == "one"
        await put({"one": one.seq}, one=b"changed")
        with refused(Reason.IAM_CHANGED):
            await put({"one": one.seq}, two=None)
        await put({"three": 0}, two=None)
        await store.reopen()
        page = await store.engine.iam_documents("")
        assert [(found.name, found.body) for found in page.entries if not isinstance(found, str)] == [
            ("one", b"changed")
        ]

    async def test_iam_documents_are_listed_by_prefix_and_page(self, store: Store) -> None:
        """Documents are in the order of their names."""
        if store.engine.iam_seq is None:
            return
        names = ["group/a", "user/a", "user/b", "user/c", "users"]
        await store.apply(c.PutIamDocuments, documents=dict.fromkeys(names, b""), unchanged={})
        page = await store.engine.iam_documents("user/", limit=2)
        assert [found[0] for found in page.entries] == ["user/a", "user/b"]
        assert page.truncated
        page = await store.engine.iam_documents("user/", after="user/b", limit=2)
        assert [found[0] for found in page.entries] == ["user/c"]
        assert not page.truncated

    async def test_seq_of_iam_document_changes_only_when_it_is_written(self, store: Store) -> None:
        """A write of the same body also changes it. The sessions of an access key are valid for one seq."""
        if store.engine.iam_seq is None:
            return

        async def seq_after(documents: dict[str, bytes | None]) -> int:
            await store.apply(c.PutIamDocuments, documents=documents, unchanged={})
            document = await store.engine.iam_document("key/a")
            return 0 if document is None else document.seq

        first = await seq_after({"key/a": b"anna"})
        await store.reopen()
        assert await seq_after({"user/anna": b"{}", KEY_LEVEL_DOCUMENT: b""}) == first
        second = await seq_after({"key/a": b"anna"})
        assert await seq_after({"key/a": None}) == 0
        assert len({0, first, second, await seq_after({"key/a": b"anna"})}) == 4

    async def test_iam_seq_changes_with_each_change_of_a_document(self, store: Store) -> None:
        """It tells processes when to clear their caches of users."""
        before = store.engine.iam_seq
        if before is None:
            return
        for body in (b"1", b"2", None):
            await store.apply(c.PutIamDocuments, documents={"one": body}, unchanged={})
            assert store.engine.iam_seq != before
            before = store.engine.iam_seq
