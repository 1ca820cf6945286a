"""Tests of names: each key has its own name upstream, from which it can be restored."""

# ruff: noqa: D102 - the name of a test is its sentence
from __future__ import annotations

import pytest
from bleepstore.storage import Unsupported
from bleepstore.storage.native import RESERVED, NativeBackend
from hypothesis import assume, given
from hypothesis import settings as examples
from hypothesis import strategies as st

from bleepstore_testing.kits.native_storage.cloud import BUCKET, CloudKit, is_folder_of, unless_refused
from bleepstore_testing.kits.storage import new_name, patient

MAX_KEY_BYTES = 1024
"""Longest key of S3 in bytes of UTF-8."""
PATHS = (
    *(".", "..", "...", "./a", "../a", "a/.", "a/..", "a/../b", "a/./b", ".a", "a.", "a..", "a./b"),
    *("../../x", "/", "//", "/a", "a/", "a//b", "a/b/", " ", " a", "a ", "a/ /b", "\\", "a\\b", "..\\a"),
    *("a\\", RESERVED, f"{RESERVED}/store", f"{RESERVED}/", "con", "a:b", "C:\\a", "~", "~a", "a~b"),
    *("$", "*", "a|b"),
)
"""Keys with a special meaning for file systems, URLs and their libraries."""
TEXTS = (
    *("%", "%2F", "a%2fb", "%00", "%2E%2E", "%25", "+", "a+b", "?a=b", "a?b", "#a", "a#b", "&", "a;b", "="),
    *("<a>", "'", '"', "`", "{}", "[]", "^", "_x002e_", "__", "=?utf-8?b?YQ==?=", "a,b", "@", "\n", "a\nb"),
    *("é", "e\u0301", "日本語", "\N{GRINNING FACE}", "ß", "İ", "\u202e", "\ufeff", "\u200b", "K", "\ue000"),
    *("a\r\nb", "\r", "\t", "\x01", "\x1f", "\x7f", "\x85", "\xa0", "\u2028", "\ufffe", "\uffff"),
    *("a" * MAX_KEY_BYTES, "a/" * (MAX_KEY_BYTES // 2), "é" * (MAX_KEY_BYTES // 2), "%" * 500, ".." * 100),
)

_words = st.one_of(
    st.sampled_from([*PATHS, *TEXTS[:-5], "a", "b"]),
    st.text(st.sampled_from("./\\%~_x2E0 a\n\x7f+é"), min_size=1, max_size=12),
    st.text(st.characters(codec="utf-8", exclude_characters="\0"), min_size=1, max_size=20),
)
_keys = st.one_of(
    _words,
    st.lists(_words, min_size=1, max_size=6).map("/".join),
    st.builds(str.__mul__, _words, st.integers(1, 200)),
).filter(lambda key: 0 < len(key.encode()) <= MAX_KEY_BYTES)
_fewer = examples(patient, max_examples=40)


class NameTests(CloudKit):
    """A key is stored unchanged, or refused before anything is written."""

    async def check(self, native: NativeBackend, key: str) -> None:
        """Write, read, list and delete an object with this key, or check that it may be refused."""
        try:
            blob_name = native.name_of(BUCKET, key)
        except Unsupported:
            assert self.may_refuse(key), f"{key!r} is refused"
            with pytest.raises(Unsupported):
                await native.stage(new_name(), target=self.target(key))
            return
        data = key.encode()
        blob = await self.put_target(native, self.target(key), data)
        assert blob.name == blob_name
        assert await self.read(native, blob) == data
        found = await self.held(native, blob_name)
        assert found.bucket == BUCKET
        assert found.key == key
        assert found.size == len(data)
        listed = [(one.name, one.bucket, one.key) async for one in native.objects(BUCKET, prefix=key)]
        assert listed == [(blob_name, BUCKET, key)]
        await native.delete(blob_name, token=blob.token)
        assert await native.stat(blob_name) is None

    async def test_hostile_keys_are_held_or_refused(self, native: NativeBackend) -> None:
        for key in (*PATHS, *TEXTS):
            await self.check(native, key)

    @_fewer
    @given(key=_keys)
    async def test_any_key_is_held_or_refused(self, native: NativeBackend, key: str) -> None:
        await self.check(native, key)

    async def test_hostile_keys_are_held_beside_each_other(self, native: NativeBackend) -> None:
        held = {}
        for key in (*PATHS, *TEXTS):
            try:
                native.name_of(BUCKET, key)
            except Unsupported:
                continue
            if not self.nests_keys and is_folder_of(key, (*PATHS, *TEXTS)):
                continue
            held[key] = await self.put_target(native, self.target(key), key.encode())
        assert {one.key: one.name async for one in native.objects(BUCKET)} == {
            key: blob.name for key, blob in held.items()
        }
        assert [bucket async for bucket in native.buckets()] == [BUCKET]
        for key, blob in held.items():
            assert await self.read(native, blob) == key.encode()

    @pytest.mark.parametrize("keys", [("a", "a/b"), ("a/b", "a"), ("a", "a/"), ("a/", "a")], ids=" ".join)
    async def test_key_that_is_the_folder_of_another_never_replaces_it(
        self, native: NativeBackend, keys: tuple[str, str]
    ) -> None:
        one, other = (unless_refused(possible=not self.may_refuse(key)) for key in keys)
        with one:
            first = await self.put_target(native, self.target(keys[0]), b"first")
            with other if self.nests_keys else pytest.raises(Unsupported):
                second = await self.put_target(native, self.target(keys[1]), b"second")
                assert await self.read(native, second) == b"second"
            assert await self.read(native, first) == b"first"

    @patient
    @given(one=_keys, other=_keys)
    async def test_two_keys_have_two_names(self, native: NativeBackend, one: str, other: str) -> None:
        assume(one != other)
        try:
            found = native.name_of(BUCKET, one), native.name_of(BUCKET, other)
        except Unsupported:
            return
        assert found[0] != found[1]
        assert not any(name.startswith(f"{RESERVED}/") for name in found)

    async def test_names_of_one_key_in_two_buckets_differ(self, native: NativeBackend) -> None:
        assert native.name_of("one", "a key") != native.name_of("two", "a key")
