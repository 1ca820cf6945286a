"""Policies of POST forms. The messages that begin with "Invalid according to Policy" are AWS's wording."""

import base64
import json
from typing import Any

import pytest
from bleepstore.auth.signatures.post_policy import read_policy
from bleepstore.errors import S3Error
from hypothesis import given
from hypothesis import strategies as st

NOW = 1_369_353_600_000
FIELDS = {"key": "user/a", "content-type": "image/png", "policy": "...", "x-amz-signature": "..."}


def encoded(*conditions: Any, expiration: Any = "2013-05-24T00:00:01.000Z", **more: Any) -> str:
    policy = {"expiration": expiration, "conditions": list(conditions), **more}
    return base64.b64encode(json.dumps(policy).encode()).decode()


def denial_message(policy: str, fields: dict[str, str] | None = None, now: int = NOW) -> str:
    """Check a form that must get AccessDenied, and return the message."""
    with pytest.raises(S3Error) as raised:
        read_policy(policy).check(fields or FIELDS, "b", now)
    assert raised.value.code == "AccessDenied"
    return raised.value.message


CONDITIONS = ({"bucket": "b"}, ["starts-with", "$key", "user/"], ["eq", "$Content-Type", "image/png"])
"""Conditions that cover the bucket and FIELDS."""


def test_form_that_meets_its_policy_is_accepted():
    read_policy(encoded(*CONDITIONS)).check(FIELDS, "b", NOW)


@pytest.mark.parametrize(
    "condition",
    [
        {"bucket": "other"},
        {"key": "user/b"},
        ["eq", "$key", "user/"],
        ["starts-with", "$key", "/user"],
        {"acl": "private"},
        ["starts-with", "$x-amz-meta-a", "1"],
        ["starts-with", "$x-amz-meta-a", ""],
        {"x-amz-meta-a": ""},
    ],
)
def test_error_names_the_failed_form_condition(condition):
    message = denial_message(encoded(*CONDITIONS, condition))
    assert message.startswith("Invalid according to Policy: Policy Condition failed: [")


def test_every_field_must_be_covered():
    """Wire trap 15: a field without a condition is refused, except the four fields of the signature."""
    message = denial_message(encoded(*CONDITIONS), {**FIELDS, "acl": "public-read"})
    assert message == "Invalid according to Policy: Extra input fields: acl"

    read_policy(encoded(*CONDITIONS)).check({**FIELDS, "x-ignore-this": "1"}, "b", NOW)


def test_bucket_must_be_covered():
    policy = encoded(["starts-with", "$key", "user/"], ["eq", "$Content-Type", "image/png"])
    message = denial_message(policy)
    assert message == "Invalid according to Policy: Extra input fields: bucket"


def test_empty_prefix_allows_any_value():
    policy = encoded(*CONDITIONS, ["starts-with", "$x-amz-meta-tag", ""])
    read_policy(policy).check({**FIELDS, "x-amz-meta-tag": "whatever"}, "b", NOW)


def test_starts_with_holds_for_each_of_several_content_types():
    policy = encoded({"bucket": "b"}, ["starts-with", "$key", ""], ["starts-with", "$Content-Type", "image/"])
    read_policy(policy).check({**FIELDS, "content-type": "image/jpg, image/gif"}, "b", NOW)

    with pytest.raises(S3Error) as raised:
        read_policy(policy).check({**FIELDS, "content-type": "image/jpg, text/html"}, "b", NOW)
    assert raised.value.code == "AccessDenied"


def test_form_with_expired_policy_is_refused():
    policy = encoded(*CONDITIONS, expiration="2013-05-24T00:00:01.000Z")
    message = denial_message(policy, now=NOW + 1001)
    assert message == "Invalid according to Policy: Policy expired."


def test_post_policy_has_the_content_length_range():
    assert read_policy(encoded(*CONDITIONS, ["content-length-range", 1, "10"])).length == (1, 10)
    assert read_policy(encoded(*CONDITIONS)).length is None
    two_ranges = encoded(*CONDITIONS, ["content-length-range", 1, 10], ["content-length-range", 5, 50])
    assert read_policy(two_ranges).length == (5, 10)


@pytest.mark.parametrize(
    "policy",
    [
        pytest.param("%%%", id="not base64"),
        pytest.param(base64.b64encode(b"[]").decode(), id="array"),
        pytest.param(base64.b64encode(b"[" * 100_000).decode(), id="deep nesting"),
        pytest.param(encoded(expiration=None), id="no expiration"),
        pytest.param(encoded(expiration="tomorrow"), id="expiration is not a date"),
        pytest.param(encoded(more=1), id="unknown element"),
        pytest.param(encoded("key"), id="condition is a string"),
        pytest.param(encoded({}), id="empty condition"),
        pytest.param(encoded({"key": "a", "acl": "private"}), id="two fields in a condition"),
        pytest.param(encoded({"key": ["a"]}), id="value is a list"),
        pytest.param(encoded(["eq", "key", "a"]), id="field without dollar"),
        pytest.param(encoded(["ends-with", "$key", "a"]), id="unknown operator"),
        pytest.param(encoded(["eq", "$key"]), id="no value"),
        pytest.param(encoded(["content-length-range", 5, 1]), id="minimum above maximum"),
        pytest.param(encoded(["content-length-range", "a", "b"]), id="bounds are not numbers"),
        pytest.param(encoded(["content-length-range", 1]), id="no maximum"),
        pytest.param(encoded(["content-length-range", 0, float("inf")]), id="infinite maximum"),
        pytest.param(encoded(["content-length-range", True, 5]), id="boolean minimum"),
        pytest.param(
            base64.b64encode(
                b'{"expiration": "2030-01-01T00:00:00Z", "conditions": [], "conditions": []}'
            ).decode(),
            id="repeated element",
        ),
        pytest.param(
            base64.b64encode(b'{"expiration": "2013-05-24T00:00:01.000Z"}').decode(), id="no conditions"
        ),
    ],
)
def test_unreadable_policy_is_an_invalid_policy_document(policy):
    with pytest.raises(S3Error) as raised:
        read_policy(policy)
    assert raised.value.code == "InvalidPolicyDocument"
    assert raised.value.status == 400


@pytest.mark.ci
@given(st.recursive(st.none() | st.booleans() | st.integers() | st.text(), st.lists, max_leaves=20))
def test_random_post_policy_never_allows_an_uncovered_form(value):
    policy = json.dumps({"expiration": "2030-01-01T00:00:00Z", "conditions": value}).encode()
    with pytest.raises(S3Error, match=r"AccessDenied|InvalidPolicyDocument"):
        read_policy(base64.b64encode(policy).decode()).check(FIELDS, "b", NOW)


@pytest.mark.parametrize(
    ("bounds", "named", "cause"),
    [
        pytest.param([0, 10485760.0], "maximum is 10485760.0", "integer 10485760", id="decimal point"),
        pytest.param([0, 1e7], "maximum", "integer 10000000", id="exponent"),
        pytest.param([1.5, 10], "minimum is 1.5", "whole number", id="fraction"),
        pytest.param([0, 1e300], "maximum is 1e+300", "whole number", id="inexact float"),
        pytest.param([-1, 10], "minimum is -1", "negative", id="negative"),
        pytest.param([0, True], "maximum is true", "whole number", id="boolean"),
        pytest.param([None, 10], "minimum is null", "whole number", id="null"),
        pytest.param([0, "10MB"], 'maximum is "10MB"', "whole number", id="unit"),
        pytest.param([0, "9" * 5000], "maximum", "whole number", id="too many digits"),
        pytest.param([5, 1], "minimum 5", "above the maximum 1", id="minimum above maximum"),
        pytest.param([1], "minimum and a maximum", "needs", id="no maximum"),
    ],
)
def test_invalid_size_limit_is_refused_with_its_cause(bounds, named, cause):
    with pytest.raises(S3Error) as raised:
        read_policy(encoded(["content-length-range", *bounds]))
    assert raised.value.code == "InvalidPolicyDocument"
    assert named in raised.value.message
    assert cause in raised.value.message


def test_size_limit_beyond_64_bits_is_accepted():
    assert read_policy(encoded(["content-length-range", 0, 10**30])).length == (0, 10**30)


def test_value_that_is_not_a_string_is_refused_with_the_name_of_its_field():
    with pytest.raises(S3Error) as raised:
        read_policy(encoded({"success_action_status": 201.0}))
    assert "success_action_status" in raised.value.message
