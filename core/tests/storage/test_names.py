"""Escaping and unescaping of keys and metadata."""

import re

import pytest
from bleepstore.storage import KeyTooLong, Unsupported, names
from hypothesis import given
from hypothesis import strategies as st

keys = st.text(st.sampled_from(".%25E/a"), max_size=10)


@pytest.mark.parametrize(
    ("key", "escaped"),
    [
        (".", "%2E"),
        ("..", "%2E%2E"),
        ("a/../b", "a/%2E%2E/b"),
        ("%2E", "%252E"),
        ("%252E", "%25252E"),
        ("%2E%2E", "%252E%2E"),
        ("...", "..."),
        (".hidden", ".hidden"),
        ("a%2E", "a%2E"),
        ("%2e", "%2e"),
    ],
)
def test_segments_of_dots_are_escaped_and_nothing_else(key, escaped):
    assert names.escape_dots(key) == escaped
    assert names.unescape_dots(escaped) == key


@given(keys)
def test_escaped_key_has_no_dot_segment_and_can_be_unescaped(key):
    escaped = names.escape_dots(key)
    assert names.unescape_dots(escaped) == key
    assert not re.search(r"(^|/)\.\.?(/|\Z)", escaped)


@given(keys, keys)
def test_escaped_key_starts_with_the_decided_part_of_its_prefix(prefix, rest):
    above, slash, last = prefix.rpartition("/")
    expected_start = names.escape_dots(above) + slash
    if not names.ends_undecided(prefix):
        expected_start += last
    assert names.escape_dots(prefix + rest).startswith(expected_start)


@pytest.mark.parametrize(("name", "limit"), [("abc", 3), ("é", 2)])
def test_name_length_is_counted_in_bytes(name, limit):
    assert names.with_room(name, limit) == name
    with pytest.raises(KeyTooLong):
        names.with_room(name, limit - 1)


def test_name_with_a_surrogate_is_unsupported_and_not_too_long():
    with pytest.raises(Unsupported) as caught:
        names.with_room("\ud800", 100)
    assert not isinstance(caught.value, KeyTooLong)


@given(st.text())
def test_encoded_word_is_printable_ascii_and_can_be_decoded(value):
    word = names.encoded_word(value)
    assert word.isascii()
    assert word.isprintable()
    assert names.is_word(word)
    assert names.decoded_word(word) == value


@pytest.mark.parametrize(
    "value", ["", "a value", "=?", "=?utf-8?b?w6k=?= and more", "=?utf-8?b?w6k?=", "=?utf-8?b?/w==?="]
)
def test_plain_text_is_not_decoded_as_an_encoded_word(value):
    assert names.decoded_word(value) == value
