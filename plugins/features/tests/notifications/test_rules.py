"""Which events the rules of a bucket match, and which rules overlap."""

from __future__ import annotations

from dataclasses import replace

import pytest
from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.events import Event, Origin
from bleepstore.xml.shapes import NotificationConfiguration
from bleepstore_features.notifications.rules import NotificationRule, is_notified, rules_of
from hypothesis import given
from hypothesis import strategies as st

DOCUMENT = b"""<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">
<QueueConfiguration><Id>q</Id><Queue>arn:aws:sqs:us-east-1:1:jobs</Queue>
<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:Delete</Event>
<Filter><S3Key><FilterRule><Name>Prefix</Name><Value>in/</Value></FilterRule>
<FilterRule><Name>suffix</Name><Value>.jpg</Value></FilterRule></S3Key></Filter></QueueConfiguration>
<TopicConfiguration><Event>s3:ObjectAcl:Put</Event><Id>t</Id><Topic>arn:aws:sns:::t</Topic></TopicConfiguration>
<CloudFunctionConfiguration><Id>f</Id><CloudFunction>arn:aws:lambda:::f</CloudFunction>
<Event>s3:ObjectTagging:*</Event></CloudFunctionConfiguration>
<EventBridgeConfiguration/></NotificationConfiguration>"""


def rule(*events: str, prefix: str = "", suffix: str = "") -> NotificationRule:
    return NotificationRule(id="", arn="", events=frozenset(events), prefix=prefix, suffix=suffix)


def test_rules_are_read_from_all_kinds_of_targets() -> None:
    topic, queue, function = read_rules(DOCUMENT)
    assert queue == NotificationRule(
        id="q",
        arn="arn:aws:sqs:us-east-1:1:jobs",
        events=frozenset({"s3:ObjectCreated:*", "s3:ObjectRemoved:Delete"}),
        prefix="in/",
        suffix=".jpg",
    )
    assert topic.id == "t"
    assert topic.arn == "arn:aws:sns:::t"
    assert topic.prefix == ""
    assert topic.suffix == ""
    assert function.id == "f"
    assert function.arn == "arn:aws:lambda:::f"


@pytest.mark.parametrize(
    ("value", "key"),
    [("my+files/", "my files/1"), ("my files/", "my files/1"), ("gr%C3%BCn/", "grün/1"), ("grün/", "grün/1")],
)
def test_value_of_filter_is_url_decoded(value: str, key: str) -> None:
    """Wire trap 128"""
    (queue,) = read_rules(
        "<NotificationConfiguration><QueueConfiguration><Queue>a</Queue><Event>s3:ObjectCreated:*</Event>"
        f"<Filter><S3Key><FilterRule><Name>prefix</Name><Value>{value}</Value></FilterRule></S3Key></Filter>"
        "</QueueConfiguration></NotificationConfiguration>".encode()
    )
    assert queue.matches("s3:ObjectCreated:Put", key)


def test_empty_document_has_no_rules() -> None:
    assert read_rules(b"<NotificationConfiguration/>") == ()


def test_other_document_is_refused() -> None:
    with pytest.raises(S3Error):
        read_rules(b"<Tagging/>")


@pytest.mark.parametrize(
    ("event", "key", "expected"),
    [
        ("s3:ObjectCreated:Put", "in/1.jpg", True),
        ("s3:ObjectCreated:CompleteMultipartUpload", "in/a b.jpg", True),
        ("s3:ObjectRemoved:Delete", "in/1.jpg", True),
        ("s3:ObjectRemoved:DeleteMarkerCreated", "in/1.jpg", False),
        ("s3:ObjectCreated:Put", "in/1.png", False),
        ("s3:ObjectCreated:Put", "out/1.jpg", False),
        ("s3:ObjectCreated:Put", "in/1.JPG", False),
    ],
)
def test_event_matches_by_name_prefix_and_suffix(event: str, key: str, expected: bool) -> None:
    """Wire trap 154"""
    assert read_rules(DOCUMENT)[1].matches(event, key) is expected


def test_event_name_without_family_matches_only_itself() -> None:
    assert rule("s3:LifecycleTransition").matches("s3:LifecycleTransition", "k")
    assert not rule("s3:LifecycleTransition").matches("s3:LifecycleExpiration:Delete", "k")


def test_prefix_and_suffix_may_share_characters_of_the_key() -> None:
    assert rule("s3:ObjectCreated:*", prefix="ab", suffix="bc").matches("s3:ObjectCreated:Put", "abc")


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [
        (rule("s3:ObjectCreated:*"), rule("s3:ObjectCreated:Put", prefix="a"), True),
        (rule("s3:ObjectCreated:Copy"), rule("s3:ObjectCreated:Put"), False),
        (rule("s3:ObjectCreated:*", suffix=".jpg"), rule("s3:ObjectCreated:*", suffix=".png"), False),
        (rule("s3:ObjectCreated:*", prefix="a/"), rule("s3:ObjectCreated:*", suffix=".png"), True),
        (rule("s3:ObjectCreated:*", prefix="a/"), rule("s3:ObjectCreated:*", prefix="a/b"), True),
        (rule("s3:ObjectCreated:*", prefix="a/"), rule("s3:ObjectRemoved:*", prefix="a/"), False),
    ],
)
def test_rules_overlap_if_one_event_matches_both(
    one: NotificationRule, other: NotificationRule, expected: bool
) -> None:
    assert one.overlaps(other) is other.overlaps(one) is expected


NAMES = ["s3:ObjectCreated:Put", "s3:ObjectCreated:Copy", "s3:ObjectRemoved:Delete", "s3:IntelligentTiering"]
TEXTS = st.text("ab", max_size=3)
RULES = st.builds(
    lambda events, prefix, suffix: rule(*events, prefix=prefix, suffix=suffix),
    st.sets(st.sampled_from([*NAMES, "s3:ObjectCreated:*", "s3:ObjectRemoved:*"]), min_size=1),
    TEXTS,
    TEXTS,
)


@given(RULES, RULES, st.sampled_from(NAMES), st.text("ab", max_size=8))
def test_event_never_matches_two_rules_that_do_not_overlap(
    one: NotificationRule, other: NotificationRule, name: str, key: str
) -> None:
    if one.matches(name, key) and other.matches(name, key):
        assert one.overlaps(other)


@given(RULES, RULES)
def test_some_event_matches_two_rules_that_overlap(one: NotificationRule, other: NotificationRule) -> None:
    if one.overlaps(other):
        key = max(one.prefix, other.prefix, key=len) + max(one.suffix, other.suffix, key=len)
        assert any(one.matches(name, key) and other.matches(name, key) for name in NAMES)


@pytest.mark.parametrize(
    ("name", "without_origin"),
    [
        ("s3:ObjectCreated:Put", False),
        ("s3:ObjectRemoved:Delete", False),
        ("s3:LifecycleExpiration:Delete", True),
    ],
)
def test_imported_objects_are_not_notified(name: str, without_origin: bool) -> None:
    """Wire trap 130."""
    event = Event(seq=1, name=name, bucket="b", key="k", size=0, etag="", at=1)
    assert is_notified(event) is without_origin
    assert is_notified(replace(event, origin=Origin(requester="who", address="ip", request_id="id")))


def read_rules(document: bytes):
    return rules_of(xml.read(NotificationConfiguration, document))
