"""Searches compared with a simple implementation, for any text, order and size of a part."""

from __future__ import annotations

import random

from bleepstore.metadata import BucketRecord, FoundObject, Search
from bleepstore.metadata.search import SearchOrder
from bleepstore.metadata.version_ids import VERSIONING

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store

LETTERS = "aB%_*?[]^-\\éЯя日\x01/' "
ORDERS: tuple[SearchOrder, ...] = ("key", "newest", "biggest")


class SearchTests(KitBase):
    """Searches for objects by a part of their keys."""

    async def test_search_finds_the_keys_that_contain_the_text(self, store: Store) -> None:
        """No character is a wildcard, and upper and lower case are equal."""
        chance = random.Random(7)  # noqa: S311 - the same keys every time
        bucket = await store.make_bucket()
        keys = sorted(
            {"".join(chance.choices(LETTERS, k=chance.randint(1, 9))) for _ in range(60)}, key=str.encode
        )
        for key in keys:
            await store.put(bucket, key)
        for text in ("", *LETTERS, *(chance.choice(keys)[1:4].swapcase() for _ in range(60)), "missing"):
            found = await _all(store, bucket, Search(text=text, limit=3))
            assert [one.key for one in found] == [key for key in keys if text.lower() in key.lower()], text

    async def test_search_finds_unusual_keys(self, store: Store) -> None:
        """A letter and its accent can be one character or two, and a key can contain a null."""
        bucket = await store.make_bucket()
        keys = ["a\x00Cat", "caf\u00e9.txt", "cafe\u0301.txt"]
        for key in keys:
            await store.put(bucket, key)
        for text, wanted in (
            ("cat", keys[:1]),
            ("\x00c", keys[:1]),
            ("F\u00c9", keys[1:]),
            ("fe\u0301", keys[1:]),
        ):
            found = await _all(store, bucket, Search(text=text, limit=10))
            assert {one.key for one in found} == set(wanted), text

    async def test_search_words_ignores_case_accents_and_order(self, store: Store) -> None:
        """A word with ``*`` begins after a slash or a space, and ends at the end of the key."""
        bucket = await store.make_bucket()
        composed = "Caf\u00e9 Plan.PDF"
        decomposed = "a/cafe\u0301 plan.pdf"
        plain = "a/CAFE_plan.pdf.bak"
        street = "Stra\u00dfe/\u0141\u00f3d\u017a \u00d8.txt"
        null = "x\x00100%"
        for size, key in enumerate((composed, decomposed, plain, street, null)):
            await store.put(bucket, key, size=size)
        for words, wanted in (
            ("plan cafe", {composed, decomposed, plain}),
            ("CAF\u00c9", {composed, decomposed, plain}),
            ("*.pdf cafe\u0301", {composed, decomposed}),
            ("plan*", {composed, decomposed}),
            ("caf*n.*k", {plain}),
            ("strasse lodz o.txt", {street}),
            ("e_", {plain}),
            ("%", {null}),
            ("\x00", {null}),
            ("cafe missing", set()),
        ):
            for order in ORDERS:
                found = await _all(store, bucket, Search(order=order, limit=10), words)
                assert sorted(one.key for one in found) == sorted(wanted), words
        found = await _all(store, bucket, Search(prefix="a/", text="_", limit=1), "plan")
        assert [one.key for one in found] == [plain]

    async def test_search_returns_objects_in_each_order(self, store: Store) -> None:
        """Objects of the same size are ordered by key."""
        bucket = await store.make_bucket()
        made = {}
        for key, size in (("a/2", 5), ("b", 9), ("a/1", 5), ("a/4", 7), ("a/3", 0)):
            made[key] = FoundObject(key, size, (await store.put(bucket, key, size=size)).modified)
        wanted: dict[SearchOrder, list[str]] = {
            "key": ["a/1", "a/2", "a/3", "a/4"],
            "newest": ["a/3", "a/4", "a/1", "a/2"],
            "biggest": ["a/4", "a/1", "a/2", "a/3"],
        }
        for order, keys in wanted.items():
            for limit in (1, 3, 4, 100):
                search = Search(prefix="a/", order=order, limit=limit)
                found = await _all(store, bucket, search)
                assert found == [made[key] for key in keys[: limit if order != "key" else None]]

    async def test_search_finds_present_objects_of_one_bucket(self, store: Store) -> None:
        """Older versions, deleted objects and those of other buckets are not found."""
        bucket = await store.make_bucket(documents={VERSIONING: b"Enabled"})
        await store.put(await store.make_bucket("other"), "cat-3")
        for key in ("cat-1", "cat-2", "cat-1"):
            await store.put(bucket, key)
        await store.delete(bucket, "cat-2")
        for order in ORDERS:
            found = await _all(store, bucket, Search(text="CAT", order=order, limit=10))
            assert [one.key for one in found] == ["cat-1"]


async def _all(store: Store, bucket: BucketRecord, search: Search, words: str = "") -> list[FoundObject]:
    """The result of a complete search, from parts that are as short as possible."""
    found: list[FoundObject] = []
    after: str | None = ""
    while after is not None:
        if words:
            part = await store.engine.search_words(bucket.id, search, words, after=after, seconds=0)
        else:
            part = await store.engine.search(bucket.id, search, after=after, seconds=0)
        assert len(part.objects) <= search.limit
        assert part.after is None or part.after > after
        found += part.objects
        after = part.after
    return found if search.order == "key" else search.first(found)
