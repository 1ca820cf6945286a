"""Wildcards in policies match correctly, and no pattern is slow."""

import time

import pytest
from bleepstore.http.wildcards import LONG_TEXT, MAX_SHORT, MIN_JOINED, Names, Wildcard, matching_names
from hypothesis import given
from hypothesis import strategies as st

pytestmark = pytest.mark.ci


def matches(pattern: str, text: str) -> bool:
    """A slow reference implementation."""
    if not pattern:
        return not text
    if pattern[0] == "*":
        return matches(pattern[1:], text) or (text != "" and matches(pattern, text[1:]))
    return text != "" and pattern[0] in (text[0], "?") and matches(pattern[1:], text[1:])


@given(st.text("ab*?", max_size=8), st.text("ab", max_size=10))
def test_wildcard_agrees_with_the_reference(pattern, text):
    assert Wildcard(pattern).matches(text) is matches(pattern, text)


@given(st.text("ab*?", max_size=8), st.text("ab", max_size=10))
def test_long_text_matches_as_a_short_one(pattern, text):
    start = "x" * LONG_TEXT
    assert Wildcard(start + pattern).matches(start + text) is matches(pattern, text)


@given(st.lists(st.text("ab*?", max_size=6), max_size=2), st.sets(st.text("ab", max_size=5), max_size=6))
def test_names_match_together_as_each_alone(patterns, names):
    expected = {name for name in names if any(matches(pattern, name) for pattern in patterns)}
    assert Names(names).matching(map(Wildcard, patterns)) == expected


LONG = st.text("ab?", min_size=MAX_SHORT + 1, max_size=MAX_SHORT + 4)


@given(
    st.lists(LONG, min_size=1, max_size=2), st.text("ab", max_size=6), st.text("ab", max_size=6), st.data()
)
def test_long_pieces_are_found_where_they_are(pieces, before, after, data):
    pattern = "*".join(("", *pieces, ""))
    matching = before.join(piece.replace("?", data.draw(st.sampled_from("ab"))) for piece in pieces)
    assert Wildcard(pattern).matches(before + matching + after)
    text = data.draw(st.text("ab", max_size=2 * MAX_SHORT + 8))
    assert Wildcard(pattern).matches(text) is matches(pattern, text)


@given(st.lists(st.text("ab?", min_size=1, max_size=3), min_size=1, max_size=3), st.text("ab", max_size=2))
def test_many_short_pieces_are_found_one_after_the_other(pieces, between):
    many = pieces * MIN_JOINED
    filled = [piece.replace("?", "a") for piece in many]
    long_start = "x" * LONG_TEXT

    wildcard = Wildcard("*" + "*".join(many) + "*")
    assert wildcard.matches(between.join(filled))
    assert wildcard.matches(long_start + between.join(filled))

    needs_c = Wildcard("*" + "*".join(many) + "*c*")
    assert not needs_c.matches(between.join([*filled, "b"]))
    assert not needs_c.matches(long_start + between.join(filled))


PATTERNS = {
    "one long piece": lambda n: f"*{'a' * (n // 4)}b{'a' * (n // 4)}*",
    "many short pieces": lambda n: f"{'*a' * (n // 2)}*b*",
    "question marks alone": lambda n: f"*{'?' * (n // 2)}b*",
    "a long end": lambda n: f"*b{'a' * (n // 2)}",
}


@pytest.mark.parametrize("kind", PATTERNS)
def test_time_grows_with_the_text_and_not_with_its_square(kind):
    """Text and pattern grow 16 times. A quadratic search would take 256 times as long."""

    def shortest_time(size: int) -> float:
        pattern = Wildcard(PATTERNS[kind](size))
        text = "a" * size
        assert not pattern.matches(text)
        least = 1.0
        for _ in range(20):
            began = time.thread_time()
            pattern.matches(text)
            least = min(least, time.thread_time() - began)
        return least

    assert shortest_time(32_000) < 100 * shortest_time(2_000) + 0.001


def test_matching_names_reads_only_star_and_question_mark_as_wildcards() -> None:
    names = frozenset({"a", "ab", "[a]", "b.c", "bxc"})
    assert matching_names(["[a]", "a?", "*.*"], names) == {"[a]", "ab", "b.c"}
    assert matching_names([], names) == set()
