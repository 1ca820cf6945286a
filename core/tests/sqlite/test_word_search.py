"""Searches for words: SQLite compares ASCII keys and Python the others, with one result."""

import random
import re

import pytest
from bleepstore.metadata import Search
from bleepstore.metadata.word_search import fold
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.sqlite.listings import key_search
from bleepstore_testing.kits.metadata.kit_store import KitBase
from bleepstore_testing.kits.metadata.search_tests import ORDERS, _all


@pytest.mark.parametrize(
    ("text", "folded"),
    [
        ("Größe STRAẞE", "grosse strasse"),
        ("Łódź Ørsted Đà Nẵng Æsir", "lodz orsted da nang aesir"),
        ("\u0130stanbul \u0131l\u0131k", "istanbul ilik"),
        ("10.15\u202fAM \ufb01le \uff21\u2122", "10.15 am file atm"),
        ("\u0401ж \u038cΣ", "\u0435ж \u03bf\u03c3"),
        ("कुल", "कुल"),
    ],
)
def test_fold_removes_case_and_accents(text, folded):
    many = "".join(map(chr, range(0x1EA0, 0x1EFA)))  # more characters than are replaced one by one
    assert fold(text) == folded
    assert fold(text + many) == folded + fold(many)


def matches(key, word):
    pattern = ".*".join(map(re.escape, fold(word).split("*")))
    return re.search(rf"(^|[/ ]){pattern}\Z" if "*" in word else pattern, fold(key), re.DOTALL)


class TestSqlite(KitBase):
    @pytest.fixture
    def make_engine(self, tmp_path):
        return lambda: SqliteEngine(tmp_path / "metadata.db", durable=False)

    @pytest.mark.full
    async def test_words_find_the_same_as_a_regular_expression_across_slices(self, store, monkeypatch):
        monkeypatch.setattr(key_search, "SLICE", 16)
        monkeypatch.setattr(key_search, "FOLDED", 3)
        chance = random.Random(3)
        bucket = await store.make_bucket()
        letters = "aaaAbbsS%_\\/äß"
        keys = sorted({"".join(chance.choices(letters + " ", k=chance.randint(1, 7))) for _ in range(70)})
        for size, key in enumerate(keys):
            await store.put(bucket, key, size=size)
        for _ in range(80):
            words = ["".join(chance.choices(letters + "*****", k=chance.randint(1, 3))) for _ in range(2)]
            words = words[: chance.randint(1, 2)]
            order = chance.choice(ORDERS)
            expected = [key for key in keys if all(matches(key, word) for word in words)]
            entries = await _all(store, bucket, Search(order=order, limit=4), " ".join(words))
            if order != "key":
                expected = expected[::-1][:4]  # one page, with the last written key first
            assert [entry.key for entry in entries] == expected, words

    async def test_pattern_with_many_wildcards_ends(self, store):
        bucket = await store.make_bucket()
        for key in ("a" * 1024, "ä" * 512):
            await store.put(bucket, key)
        entries = await _all(store, bucket, Search(limit=1), "a*" * 250 + "b*a")
        assert entries == []

    async def test_long_words_end_a_call_after_fewer_keys(self, store, monkeypatch):
        monkeypatch.setattr(key_search, "SLICE", 8)
        bucket = await store.make_bucket()
        for number in range(9):
            await store.put(bucket, str(number))
        for word_length, last_key in ((16, "7"), (64, "1"), (1024, "0")):
            page = await store.engine.search_words(bucket.id, Search(limit=1), "a" * word_length, seconds=0)
            assert page.after == last_key
