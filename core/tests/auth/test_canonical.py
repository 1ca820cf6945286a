"""The parts of the canonical request, and signing keys."""

from urllib.parse import quote, unquote_to_bytes

import pytest
from bleepstore.auth.signatures.canonical import (
    canonical_headers,
    canonical_path,
    canonical_query,
)
from bleepstore.http.headers import percent_decode
from hypothesis import given
from hypothesis import strategies as st

RAW = st.text(st.characters(min_codepoint=33, max_codepoint=255, blacklist_characters="?#"), max_size=40)
KEYS = st.text(st.characters(blacklist_categories=["Cs"]), max_size=30)


@given(KEYS)
def test_canonical_path_encodes_all_bytes_except_unreserved_ones(key: str) -> None:
    """Wire trap 11"""
    encoded = quote(key, safe="/-._~")
    assert canonical_path("/" + encoded) == "/" + encoded


@given(KEYS)
def test_canonical_path_encodes_characters_that_the_client_did_not(key: str) -> None:
    """Wire trap 11"""
    sent = key.replace("%", "%25").encode().decode("latin-1")
    assert canonical_path("/" + sent) == "/" + quote(key, safe="/-._~")


@given(RAW)
def test_canonical_path_is_unchanged_by_canonicalization(raw: str) -> None:
    assert canonical_path(canonical_path(raw)) == canonical_path(raw)


@given(RAW)
def test_canonical_path_names_the_same_key(raw: str) -> None:
    """A signature for one key must not be valid for another."""
    assert unquote_to_bytes(canonical_path(raw)) == unquote_to_bytes(raw.encode("latin-1"))


@given(KEYS, KEYS)
def test_two_keys_never_have_the_same_canonical_path(first_key: str, second_key: str) -> None:
    first_path = canonical_path("/" + quote(first_key, safe="/-._~"))
    second_path = canonical_path("/" + quote(second_key, safe="/-._~"))
    assert (first_path == second_path) == (first_key == second_key)


@pytest.mark.parametrize(
    ("raw", "canonical"),
    [
        ("", ""),
        ("uploads", "uploads="),
        ("uploads=", "uploads="),
        ("b=2&a=1", "a=1&b=2"),
        ("a=2&a=1&a=", "a=&a=1&a=2"),
        ("a=1&&b=2&", "a=1&b=2"),
        ("a=b=c", "a=b%3Dc"),
        ("a+b=c+d", "a%20b=c%20d"),
        ("a=%2B", "a=%2B"),
        ("a=%c3%a9", "a=%C3%A9"),
        ("a=/", "a=%2F"),
        ("a=~-._", "a=~-._"),
        ("x-id=GetObject", "x-id=GetObject"),
        ("B=1&a=1&A=1", "A=1&B=1&a=1"),
    ],
)
def test_canonical_query_is_sorted_and_encoded(raw: str, canonical: str) -> None:
    """Wire traps 12, 54"""
    assert canonical_query(raw) == canonical


@given(st.lists(st.tuples(KEYS, KEYS)))
def test_order_of_a_query_does_not_matter(pairs: list[tuple[str, str]]) -> None:
    """Wire trap 12"""
    parts = [f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in pairs]

    canonical = canonical_query("&".join(parts))

    assert canonical == canonical_query("&".join(reversed(parts)))
    # No parameter is lost or changed.
    canonical_parts = canonical.split("&") if canonical else []
    decoded = [tuple(map(unquote_to_bytes, part.split("="))) for part in canonical_parts]
    assert sorted(decoded) == sorted((name.encode(), value.encode()) for name, value in pairs)


@given(st.text("%+=&aB0\u00e9", max_size=20))
def test_signed_query_equals_the_query_that_handlers_read(raw: str) -> None:
    sent = raw.encode().decode("latin-1")
    canonical = canonical_query("a=" + sent.replace("&", "").replace("%", "%25"))
    value = percent_decode(canonical.removeprefix("a="))
    assert value == raw.replace("&", "").replace("+", " ")


def test_signature_is_not_part_of_the_canonical_query() -> None:
    query = "X-Amz-Signature=1&a=1&X-Amz-Signature=2&X%2DAmz%2DSignature=3&x-amz-signature=4"
    assert canonical_query(query, "X-Amz-Signature") == "a=1&x-amz-signature=4"


def test_runs_of_spaces_in_headers_become_one() -> None:
    headers = {"host": "h", "x-amz-meta-a": "a  b   c", "x-amz-meta-b": "a\tb"}
    lines = canonical_headers(headers, ["host", "x-amz-meta-a", "x-amz-meta-b", "x-amz-meta-c"])
    assert lines == "host:h\nx-amz-meta-a:a b c\nx-amz-meta-b:a b\nx-amz-meta-c:\n"


def test_utf_8_bytes_in_headers_are_not_trimmed_as_spaces() -> None:
    # Headers are decoded as Latin-1, in which the bytes A0 and 85 of these characters are white space.
    value = "\u00e0  \u00c5\u2003".encode().decode("latin-1")
    lines = canonical_headers({"x-amz-meta-a": value}, ["x-amz-meta-a"])
    assert lines.encode("latin-1") == "x-amz-meta-a:\u00e0 \u00c5\u2003\n".encode()
