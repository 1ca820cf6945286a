"""``${*}``, ``${?}`` and ``${$}`` match these characters, and other variables are refused."""

import json

import pytest
from bleepstore.auth.policies.bucket_policy import check
from bleepstore.auth.policies.conditions.policy_variables import pattern_of, plain_text
from bleepstore.auth.policies.policy_language import PatternSet
from bleepstore.auth.policies.user_policy import check_user_policy, needs_key_level, read_user_policy
from bleepstore.errors import S3Error
from bleepstore.http.wildcards import LONG_TEXT
from hypothesis import given
from hypothesis import strategies as st

LITERALS = {"${*}": "*", "${?}": "?", "${$}": "$"}
PARTS = st.lists(st.sampled_from(["a", "}", "*", "?", *LITERALS]), max_size=6)
TEXTS = st.text("a*?$}", max_size=6)
ALLOW = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::b/*"}


def document(version="2012-10-17", **changes):
    """A policy whose statement is ALLOW with these changes."""
    policy = {"Version": version} if version else {}
    policy["Statement"] = ALLOW | changes
    return json.dumps(policy)


def matches(parts, text):
    """The reference implementation of matching.

    A regular expression would backtrack for minutes on several ``*`` and a long text.
    """
    ends = {0}  # the positions in the text at which the parts so far can end
    for part in parts:
        if part == "*":
            ends = set(range(min(ends), len(text) + 1)) if ends else ends
        else:
            literal = LITERALS.get(part, part)
            ends = {end + 1 for end in ends if end < len(text) and (part == "?" or text[end] == literal)}
    return len(text) in ends


@given(PARTS, TEXTS, st.sampled_from(["", "b" * LONG_TEXT]))
def test_pattern_matches_like_the_reference_implementation(parts, text, padding):
    expected = matches([*parts, *padding], text + padding)
    assert pattern_of("".join(parts) + padding).matches(text + padding) is expected


@given(PARTS, TEXTS, st.text("a*?$", max_size=2))
def test_answers_about_a_prefix_hold_for_its_keys(parts, prefix, rest):
    resources = PatternSet((pattern_of("".join(parts)),))

    covers_all_keys = resources.has_prefix(prefix)
    covers_this_key = resources.has(prefix + rest)
    covers_some_key = resources.touches_prefix(prefix)

    if covers_all_keys:
        assert covers_this_key
    if covers_this_key:
        assert covers_some_key


def test_special_character_is_not_a_wildcard_for_prefixes_and_keys():
    star = PatternSet((pattern_of("b${*}"),))
    assert star.has_keys() is False
    assert star.has_prefix("b*") is False
    assert star.patterns[0].fixed is True

    folder = PatternSet((pattern_of("b/${*}${?}/*"),))
    assert folder.has_prefix("b/*?/") is True
    assert folder.touches_prefix("b/*") is True
    assert folder.touches_prefix("b/*a") is False
    assert folder.patterns[0].fixed is False


def test_dollar_does_not_begin_a_variable():
    assert plain_text("${$}{*}${*}") == "${*}*"
    [statement] = read_user_policy(document(Resource="arn:aws:s3:::${$}{aws:username}"), "bob").statements
    assert statement.resources.has("arn:aws:s3:::${aws:username}")
    assert not statement.resources.has("arn:aws:s3:::bob")


@pytest.mark.parametrize("variable", ["${aws:userid}", "${}", "${**}", "${aws:username, 'x'}", "${open"])
def test_other_variable_is_refused_by_name(variable):
    condition = {"StringLike": {"aws:Referer": ["a", "${*}" + variable]}}
    for changes in ({"Resource": "arn:aws:s3:::b/${$}" + variable}, {"Condition": condition}):
        with pytest.raises(S3Error, match="MalformedPolicy") as raised:
            check_user_policy(document(**changes))
        assert f"variable {variable} " in raised.value.message


@pytest.mark.parametrize("version", [None, "2008-10-17"])
def test_special_characters_need_the_current_version(version):
    condition = {"StringEquals": {"aws:Referer": "${$}"}}
    for changes in ({"Resource": "arn:aws:s3:::b/${*}"}, {"Condition": condition}):
        with pytest.raises(S3Error, match="MalformedPolicy") as raised:
            check_user_policy(document(version, **changes))
        assert '"Version": "2012-10-17"' in raised.value.message


@pytest.mark.parametrize(
    "changes",
    [{"Resource": "arn:aws:s3:::b${*}"}, {"Resource": "arn:aws:s3:::${?}/*"}, {"Action": "s3:Get${*}"}],
    ids=str,
)
def test_bucket_policy_cannot_use_special_character_as_wildcard(accounts, changes):
    with pytest.raises(S3Error, match="Policy has invalid"):
        check(document(Principal="*", **changes).encode(), "b", accounts)


@pytest.mark.parametrize(
    ("source", "is_public"),
    [
        pytest.param("arn:aws:s3:::${*}", False, id="literal star"),
        pytest.param("arn:aws:s3:::${*}*", True, id="literal star and wildcard"),
    ],
)
def test_policy_is_public_only_with_a_real_wildcard(accounts, source, is_public):
    text = document(Principal="*", Condition={"ArnEquals": {"aws:SourceArn": source}})
    assert check(text.encode(), "b", accounts).public is is_public


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        pytest.param({"Resource": "arn:aws:s3:::b/${$}"}, True, id="special character in resource"),
        pytest.param(
            {"Condition": {"StringEquals": {"aws:Referer": "${?}"}}},
            True,
            id="special character in condition",
        ),
        pytest.param(
            {"Action": "kms:*", "Condition": {"StringLike": {"kms:EncryptionContext:aws:s3:arn": "*"}}},
            True,
            id="KMS key with several colons",
        ),
        pytest.param(
            {"Action": ["s3:*", "kms:*"], "Condition": {"StringLikeIfExists": {"kms:ViaService": "*"}}},
            True,
            id="IfExists on a KMS key",
        ),
        pytest.param(
            {"Action": ["s3:*", "kms:*"], "Condition": {"StringLike": {"kms:ViaService": "*"}}},
            False,
            id="plain KMS key",
        ),
        pytest.param({"Condition": {"Null": {"aws:TokenIssueTime": "true"}}}, False, id="token issue time"),
        pytest.param(
            {"Condition": {"StringEquals": {"s3:ExistingObjectTag/a:b:c": "d"}}},
            False,
            id="tag name with colons",
        ),
        pytest.param(
            {"Sid": "${*}", "Resource": "arn:aws:s3:::b/${aws:username}/$*"},
            False,
            id="special character in Sid",
        ),
    ],
)
def test_only_policies_that_earlier_releases_refuse_need_the_key_level(changes, expected):
    text = document(**changes)
    check_user_policy(text)
    assert needs_key_level(text) is expected
    with_json_escape = text.replace("{$}", "{\\u0024}")
    assert needs_key_level(with_json_escape) is expected
