"""Policies of POST forms."""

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


def refused(policy: str, fields: dict[str, str] | None = None, now: int = NOW) -> str:
    with pytest.raises(S3Error) as caught:
        read_policy(policy).check(fields or FIELDS, "b", now)
    assert caught.value.code == "AccessDenied"
    return caught.value.message


WHOLE = ({"bucket": "b"}, ["starts-with", "$key", "user/"], ["eq", "$Content-Type", "image/png"])


def test_form_that_meets_its_policy_is_accepted():
    read_policy(encoded(*WHOLE)).check(FIELDS, "b", NOW)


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
    said = refused(encoded(*WHOLE, condition))
    assert said.startswith("Invalid according to Policy: Policy Condition failed: [")


def test_every_field_must_be_covered():
    """Wire trap 15: a field without a condition is refused, except the four fields of the signature."""
    said = refused(encoded(*WHOLE), {**FIELDS, "acl": "public-read"})
    assert said == "Invalid according to Policy: Extra input fields: acl"
    read_policy(encoded(*WHOLE)).check({**FIELDS, "x-ignore-this": "1"}, "b", NOW)


def test_bucket_must_be_covered():
    assert refused(encoded(*WHOLE[1:])) == "Invalid according to Policy: Extra input fields: bucket"


def test_empty_prefix_allows_any_value():
    read_policy(encoded(*WHOLE, ["starts-with", "$x-amz-meta-tag", ""])).check(
        {**FIELDS, "x-amz-meta-tag": "whatever"}, "b", NOW
    )


def test_starts_with_holds_for_each_of_several_content_types():
    policy = encoded({"bucket": "b"}, ["starts-with", "$key", ""], ["starts-with", "$Content-Type", "image/"])
    read_policy(policy).check({**FIELDS, "content-type": "image/jpg, image/gif"}, "b", NOW)
    refused(policy, {**FIELDS, "content-type": "image/jpg, text/html"})


def test_form_with_expired_policy_is_refused():
    assert refused(encoded(*WHOLE), now=NOW + 1001) == "Invalid according to Policy: Policy expired."


def test_post_policy_has_the_content_length_range():
    assert read_policy(encoded(*WHOLE, ["content-length-range", 1, "10"])).length == (1, 10)
    assert read_policy(encoded(*WHOLE)).length is None
    both = encoded(*WHOLE, ["content-length-range", 1, 10], ["content-length-range", 5, 50])
    assert read_policy(both).length == (5, 10)


@pytest.mark.parametrize(
    "policy",
    [
        "%%%",
        base64.b64encode(b"[]").decode(),
        base64.b64encode(b"[" * 100_000).decode(),
        encoded(expiration=None),
        encoded(expiration="tomorrow"),
        encoded(more=1),
        encoded("key"),
        encoded({}),
        encoded({"key": "a", "acl": "private"}),
        encoded({"key": ["a"]}),
        encoded(["eq", "key", "a"]),
        encoded(["ends-with", "$key", "a"]),
        encoded(["eq", "$key"]),
        encoded(["content-length-range", 5, 1]),
        encoded(["content-length-range", "a", "b"]),
        encoded(["content-length-range", 1]),
        encoded(["content-length-range", 0, float("inf")]),
        encoded(["content-length-range", True, 5]),
        base64.b64encode(
            b'{"expiration": "2030-01-01T00:00:00Z", "conditions": [], "conditions": []}'
        ).decode(),
        base64.b64encode(b'{"expiration": "2013-05-24T00:00:01.000Z"}').decode(),
    ],
    ids=lambda text: text[:24],
)
def test_unreadable_policy_is_an_invalid_policy_document(policy):
    with pytest.raises(S3Error) as caught:
        read_policy(policy)
    assert caught.value.code == "InvalidPolicyDocument"
    assert caught.value.status == 400


@pytest.mark.ci
@given(st.recursive(st.none() | st.booleans() | st.integers() | st.text(), st.lists, max_leaves=20))
def test_random_post_policy_never_allows_an_uncovered_form(value):
    policy = json.dumps({"expiration": "2030-01-01T00:00:00Z", "conditions": value}).encode()
    with pytest.raises(S3Error, match=r"AccessDenied|InvalidPolicyDocument"):
        read_policy(base64.b64encode(policy).decode()).check(FIELDS, "b", NOW)


@pytest.mark.parametrize(
    ("bounds", "cause"),
    [
        ([0, 10485760.0], "the maximum is 10485760.0: write it as the integer 10485760"),
        ([0, 1e7], "write it as the integer 10000000"),
        ([1.5, 10], "the minimum is 1.5, but must be a whole number"),
        ([0, 1e300], "the maximum is 1e+300, but must be a whole number"),
        ([-1, 10], "the minimum is -1, but must not be negative"),
        ([0, True], "the maximum is true, but must be a whole number"),
        ([None, 10], "the minimum is null, but must be a whole number"),
        ([0, "10MB"], 'the maximum is "10MB", but must be a whole number'),
        ([0, "9" * 5000], "but must be a whole number"),
        ([5, 1], "the minimum 5 is above the maximum 1"),
        ([1], "needs a minimum and a maximum"),
    ],
)
def test_invalid_size_limit_is_refused_with_its_cause(bounds, cause):
    with pytest.raises(S3Error) as caught:
        read_policy(encoded(["content-length-range", *bounds]))
    assert caught.value.code == "InvalidPolicyDocument"
    assert cause in caught.value.message


def test_size_limit_beyond_64_bits_is_accepted():
    assert read_policy(encoded(["content-length-range", 0, 10**30])).length == (0, 10**30)


def test_value_that_is_no_string_is_refused_with_the_name_of_its_field():
    with pytest.raises(S3Error) as caught:
        read_policy(encoded({"success_action_status": 201.0}))
    assert "success_action_status" in caught.value.message
