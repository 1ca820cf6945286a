"""Listings compared with a sorted list: order, prefixes, delimiters, markers, and all page sizes."""

from __future__ import annotations

import random
from collections.abc import Iterable
from functools import partial
from operator import attrgetter

from bleepstore.metadata import Listing, ObjectEntry

from bleepstore_testing.kits.metadata.kit_store import KitBase, Store, all_pages, entry_of

LETTERS = ("a", "b", "/", "//", "é", "\uffff", "\U0001f600", " ", "\x01", "~")
DELIMITERS = ("", "/", "//", "a", "b/", "é", "\U0001f600")
LIMITS = (1, 2, 3, 7, 1000)


def common_prefix(key: str, prefix: str, delimiter: str) -> str | None:
    """The common prefix of a key, or ``None``."""
    at = key.find(delimiter, len(prefix)) if delimiter else -1
    return None if at < 0 else key[: at + len(delimiter)]


def model_listing(keys: Iterable[str], prefix: str, delimiter: str, after: str) -> list[str]:
    """The names in a complete listing, by a simple implementation of the definition."""
    entries: list[str] = []
    for key in sorted(keys, key=str.encode):
        rolled = common_prefix(key, prefix, delimiter)
        if not key.startswith(prefix) or key.encode() <= after.encode() or (rolled and rolled == after):
            continue
        name = rolled or key
        if name not in entries:
            entries.append(name)
    return entries


def name_of(entry: ObjectEntry | str) -> str:
    """The key or common prefix of an entry."""
    return entry if isinstance(entry, str) else entry.key


def names(page: Listing[ObjectEntry]) -> list[str]:
    """The keys and common prefixes of a page."""
    return list(map(name_of, page.entries))


class ListingTests(KitBase):
    """Pages of objects and of uploads."""

    async def test_listing_equals_a_sorted_list(self, store: Store) -> None:
        """Wire traps 19, 20, 21, 22: every prefix, delimiter and marker, and any page size."""
        chance = random.Random(4)  # noqa: S311 - the same keys every time
        bucket = await store.make_bucket()
        keys = sorted({_key(chance) for _ in range(60)})
        for key in keys:
            await store.put(bucket, key)
        for _ in range(150):
            prefix, after = (chance.choice(("", _key(chance)[:2], chance.choice(keys))) for _ in range(2))
            delimiter = chance.choice(DELIMITERS)
            if chance.random() < 0.3:
                after = common_prefix(chance.choice(keys), prefix, delimiter) or after
            wanted = model_listing(keys, prefix, delimiter, after)
            asked = (prefix, delimiter, after)
            for limit in LIMITS:
                page = await store.listing(bucket, *asked, limit)
                assert names(page) == wanted[:limit], (asked, limit)
                assert page.truncated is (len(wanted) > limit), (asked, limit)

    async def test_pages_follow_one_another_without_gap_or_repeat(self, store: Store) -> None:
        """Wire trap 20: the next page begins after the last name, which can be a common prefix."""
        bucket = await store.make_bucket()
        keys = [f"{top}/{middle}/{key}" for top in "abc" for middle in "xy" for key in "12"]
        keys += ["a", "b/", "z"]
        for key in keys:
            await store.put(bucket, key)
        for prefix, delimiter in (("", ""), ("", "/"), ("a/", "/"), ("b", "/"), ("", "x/")):
            for limit in LIMITS:
                page_after = partial(store.listing, bucket, prefix, delimiter, limit=limit)
                found = await all_pages(page_after, "", name_of, limit)
                wanted = model_listing(keys, prefix, delimiter, "")
                assert [name_of(entry) for entry in found] == wanted, (prefix, delimiter, limit)

    async def test_listing_says_of_an_object_what_its_record_says(self, store: Store) -> None:
        """Inline bytes are omitted: the cost of a page must not depend on the size of its objects."""
        bucket = await store.make_bucket()
        record = await store.new_object(bucket, "k", data=b"small" if self.inline else None)
        assert list((await store.listing(bucket)).entries) == [entry_of(record)]

    async def test_listing_shows_one_bucket_and_its_present_state(self, store: Store) -> None:
        """Deleted objects and objects of other buckets are not listed."""
        bucket = await store.make_bucket("one")
        other = await store.make_bucket("two")
        await store.put(other, "of-another")
        await store.put(bucket, "gone")
        await store.put(bucket, "there")
        await store.delete(bucket, "gone")
        assert names(await store.listing(bucket)) == ["there"]

    async def test_uploads_are_listed_by_key_and_then_by_age(self, store: Store) -> None:
        """Wire trap 43: a marker is a key, or a key and the id of one of its uploads."""
        bucket = await store.make_bucket()
        begun = [await store.begin(bucket, key) for key in ("b", "a/1", "b", "a/2", "é", "b", "a")]
        ordered = sorted(begun, key=lambda upload: (upload.key.encode(), upload.created))
        for limit in LIMITS:
            page_after = partial(store.uploads, bucket, limit=limit)
            assert await all_pages(page_after, ("", ""), attrgetter("key", "id"), limit) == ordered, limit
        page = await store.uploads(bucket, ("b", ""))
        assert list(page.entries) == [upload for upload in ordered if upload.key > "b"]
        page = await store.uploads(bucket, delimiter="/", limit=2)
        assert page.entries[1] == "a/"
        assert page.truncated
        page = await store.uploads(bucket, ("a/", ""), delimiter="/")
        assert list(page.entries) == [upload for upload in ordered if upload.key > "a/~"]

    async def test_upload_listing_goes_on_after_one_that_is_gone(self, store: Store) -> None:
        """Wire trap 43: the upload in the marker may have been aborted since the last page."""
        bucket = await store.make_bucket()
        begun = [await store.begin(bucket, "k") for _ in range(4)]
        await store.abort(begun[1])
        page = await store.uploads(bucket, ("k", begun[1].id))
        assert list(page.entries) == begun[2:]

    async def test_uploads_that_ended_are_not_listed(self, store: Store) -> None:
        """Wire trap 41: completed and aborted uploads are left out."""
        bucket = await store.make_bucket()
        done, dropped, left = [await store.begin(bucket, "k") for _ in range(3)]
        await store.part(done, 1)
        await store.complete(bucket, done, (1, 1))
        await store.abort(dropped)
        page = await store.uploads(bucket)
        assert list(page.entries) == [left]


def _key(chance: random.Random) -> str:
    return "".join(chance.choice(LETTERS) for _ in range(chance.randint(1, 5)))
