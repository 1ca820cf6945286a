"""The decisions of lifecycle rules, without a store."""

from datetime import UTC, datetime

import pytest
from bleepstore.metadata.lifecycle_rules import (
    DAY,
    Action,
    ParsedLifecycleRule,
    Rules,
    Transition,
    Version,
    matches,
)
from bleepstore_features.lifecycle.admin_calls import explain

KIB = 1024


def at(text: str) -> int:
    return round(datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp() * 1000)


def expiry(rule: ParsedLifecycleRule, version: Version) -> int | None:
    found = Rules([rule]).expiration(version)
    return None if found is None else found.at


def test_days_end_at_the_next_midnight():
    """Wire trap 63"""
    written = Version("k", modified=at("2026-01-15T10:30"))
    assert expiry(ParsedLifecycleRule("r", days=3), written) == at("2026-01-19")
    assert expiry(
        ParsedLifecycleRule("r", days=1), written._replace(modified=at("2026-01-15T23:59:59"))
    ) == at("2026-01-17")


def test_older_version_counts_from_its_successor():
    """Wire trap 63: the days do not count from the date of the version itself."""
    old = Version("k", modified=at("2020-01-01"), since=at("2026-01-15T10:30"))
    assert expiry(ParsedLifecycleRule("r", old_days=3), old) == at("2026-01-19")
    assert expiry(ParsedLifecycleRule("r", days=3, date=0), old) is None


def test_rule_with_a_past_date_expires_new_objects():
    """Wire trap 64"""
    rules = Rules([ParsedLifecycleRule("r", date=at("2026-01-01"))])
    found = rules.due(Version("k", modified=at("2026-06-01")), at("2026-06-02"))
    assert found is not None
    assert found.action is Action.EXPIRE
    assert rules.due(Version("k", modified=0), at("2025-12-31")) is None


def test_newest_older_versions_are_kept_at_any_age():
    """Wire trap 67"""
    rule = ParsedLifecycleRule("r", old_days=1, newest=2)
    old = Version("k", since=at("2026-01-01T01:00"))
    assert [expiry(rule, old._replace(newer=newer)) for newer in range(4)] == [
        *(None, None),
        *(at("2026-01-03"), at("2026-01-03")),
    ]


@pytest.mark.parametrize(
    ("rule", "due"),
    [
        (ParsedLifecycleRule("r", lone_markers=True), at("2026-01-15T10:30")),
        (ParsedLifecycleRule("r", days=3), at("2026-01-19")),
        (ParsedLifecycleRule("r", old_days=1), None),
        (ParsedLifecycleRule("r", lone_markers=True, larger=1), None),
    ],
)
def test_delete_marker_expires_only_when_it_is_alone(rule, due):
    """Wire trap 66"""
    marker = Version("k", marker=True, modified=at("2026-01-15T10:30"))
    assert expiry(rule, marker) is None
    assert expiry(rule, marker._replace(alone=True)) == due


@pytest.mark.parametrize(
    ("rule", "fits"),
    [
        (ParsedLifecycleRule("r", prefix="lögs/"), True),
        (ParsedLifecycleRule("r", prefix="logs/"), False),
        (ParsedLifecycleRule("r", larger=9), True),
        (ParsedLifecycleRule("r", larger=10), False),
        (ParsedLifecycleRule("r", smaller=11), True),
        (ParsedLifecycleRule("r", smaller=10), False),
        (ParsedLifecycleRule("r", tags=frozenset({("a b", "1")})), True),
        (ParsedLifecycleRule("r", tags=frozenset({("a b", "1"), ("c", "")})), True),
        (ParsedLifecycleRule("r", tags=frozenset({("a b", "2")})), False),
        (ParsedLifecycleRule("r", tags=frozenset({("a b", "1"), ("d", "")})), False),
    ],
)
def test_filter_needs_the_prefix_all_tags_and_strict_sizes(rule, fits):
    """Wire trap 68"""
    assert matches(rule, Version("lögs/a", size=10, tags=b"a%20b=1&c=")) is fits


def test_earliest_expiration_wins_and_comes_before_a_transition():
    """Wire trap 69"""
    move = Transition("STANDARD_IA", days=1)
    late = ParsedLifecycleRule("late", days=9, transitions=(move,))
    soon = ParsedLifecycleRule("soon", days=3, prefix="a")
    rules = Rules([late, soon])
    version = Version("ab", size=KIB * KIB)
    expiration = rules.expiration(version)
    assert expiration is not None
    assert expiration.rule.id == "soon"
    assert [due and due.action for due in (rules.due(version, day * DAY) for day in range(1, 5))] == [
        *(None, Action.CHANGE_CLASS, Action.CHANGE_CLASS, Action.EXPIRE),
    ]


def test_rules_by_tag_apply_in_the_order_of_the_document():
    """A version is compared only with the rules for its tags, because there may be a thousand others."""
    tags = [("a", "1"), ("b", "2"), ("c", "3")]
    single = [ParsedLifecycleRule(f"{tag}", tags=frozenset({tag})) for tag in tags]
    rules = Rules(
        [ParsedLifecycleRule("both", tags=frozenset(tags[1:])), *single, ParsedLifecycleRule("all")]
    )
    found = rules.matching(Version("k", tags=b"c=3&b=2"))
    assert [rule.id for rule in found] == ["both", "('b', '2')", "('c', '3')", "all"]
    assert [rule.id for rule in rules.matching(Version("k"))] == ["all"]


def test_classes_change_downwards_and_not_for_small_objects():
    """Wire trap 72"""
    moves = Transition("STANDARD_IA", days=30), Transition("GLACIER_IR", days=60)
    rules = Rules([ParsedLifecycleRule("r", transitions=moves)])

    def becomes(days: int, **values) -> str | None:
        due = rules.due(Version("k", **({"size": 128 * KIB} | values)), days * DAY)
        return due and due.storage_class

    assert [becomes(days) for days in (30, 31, 61)] == [None, "STANDARD_IA", "GLACIER_IR"]
    assert becomes(61, size=128 * KIB - 1) is None
    assert becomes(40, storage_class="GLACIER_IR") is None
    rules = Rules([ParsedLifecycleRule("r", larger=1, transitions=moves)])
    assert becomes(31, size=2) == "STANDARD_IA"


def test_walk_reads_only_the_shortest_prefixes():
    rules = Rules([ParsedLifecycleRule(prefix, prefix=prefix) for prefix in ("b/", "a/x", "a/", "a/xy", "c")])
    assert rules.prefixes == ["a/", "b/", "c"]
    assert Rules([ParsedLifecycleRule("r", prefix="a"), ParsedLifecycleRule("all")]).prefixes == [""]


@pytest.mark.parametrize(
    ("rule", "version", "says"),
    [
        (ParsedLifecycleRule("r", days=3), Version("k"), "removes it at 1970-01-0"),
        (ParsedLifecycleRule("r", days=3, prefix="a/"), Version("k"), "the key must begin with 'a/'"),
        (
            ParsedLifecycleRule("r", days=3, larger=9),
            Version("k", size=9),
            "larger than 9 bytes, but its size is 9",
        ),
        (
            ParsedLifecycleRule("r", days=3, smaller=9),
            Version("k", size=9),
            "smaller than 9 bytes, but its size is 9",
        ),
        (
            ParsedLifecycleRule("r", days=3, tags=frozenset({("a", "1")})),
            Version("k"),
            "must have the tags a=1",
        ),
        (ParsedLifecycleRule("r", days=3, larger=0), Version("k", marker=True), "neither size nor tags"),
        (ParsedLifecycleRule("r", days=3), Version("k", marker=True), "it hides older versions"),
        (ParsedLifecycleRule("r", days=3), Version("k", since=0), "has no NoncurrentVersionExpiration"),
        (
            ParsedLifecycleRule("r", old_days=3, newest=2),
            Version("k", since=0, newer=1),
            "keeps the newest 2",
        ),
        (ParsedLifecycleRule("r", old_days=3), Version("k"), "only to deleted and replaced objects"),
        (ParsedLifecycleRule("r", abort_days=3), Version("k"), "applies only to unfinished uploads"),
    ],
)
def test_explanation_says_why_a_version_is_kept(rule, version, says):
    assert says in explain(rule, version)
    assert explain(rule, version, enabled=False) == f"is disabled; otherwise it {explain(rule, version)}"
