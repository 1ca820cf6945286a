"""A Sid may repeat in a bucket policy, but not in IAM. Sids that are stored with numbers are restored."""

import json

import pytest
from bleepstore.auth.policies.bucket_policy import check, compile_policy
from bleepstore.auth.policies.repeated_sids import with_original_sids
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.errors import S3Error
from hypothesis import given
from hypothesis import strategies as st

READ = {"Sid": "a", "Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::b/*"}
SIDS = ["", "a", "a (2)", "a (3)", "Sid", '"Sid": "a"', "\\", "a\\u0020\\u00282)", "\u00e9"]


def test_bucket_policy_with_a_repeated_sid_is_accepted_and_explained_with_it(accounts):
    policy = json.dumps({"Statement": [READ | {"Principal": "*"}] * 2}).encode()
    check(policy, "b", accounts)
    stored = compile_policy(policy, "b", accounts)

    origin = stored.statements[1].origin
    assert "statement 2 (a) " in origin
    assert "bucket policy" in origin


def test_user_policy_with_a_repeated_sid_is_malformed():
    with pytest.raises(S3Error, match="must be unique") as raised:
        read_user_policy(json.dumps({"Statement": [READ] * 2}), "bob")
    assert raised.value.code == "MalformedPolicy"


@pytest.mark.parametrize(
    ("stored", "original"),
    [
        (rb'[{"Sid": "a"}, {"Sid": "a\u0020\u00282)"}]', rb'[{"Sid": "a"}, {"Sid": "a"}]'),
        (
            rb'[{"Sid": "a"}, {"Sid": "a (2)"}, {"\u0053id" : "a\u0020\u00283)"}]',
            rb'[{"Sid": "a"}, {"Sid": "a (2)"}, {"\u0053id" : "a"}]',
        ),
        (rb'[{"Sid": "\\"}, {"Sid": "\\\u0020\u00282)"}]', rb'[{"Sid": "\\"}, {"Sid": "\\"}]'),
    ],
)
def test_numbered_sid_is_restored(stored, original):
    assert with_original_sids(stored) == original


@pytest.mark.parametrize(
    "stored",
    [rb'[{"Sid": "a\u0020\u00282)"}]', rb'[{"Sid": "a"}, {"Resource": "a\u0020\u00282)"}]'],
    ids=["no repetition", "no Sid"],
)
def test_number_that_marks_no_repeated_sid_is_kept(stored):
    assert with_original_sids(stored) == stored


@given(st.lists(st.sampled_from(SIDS)), st.sampled_from(['"Sid":', '"\\u0053id"\n :']), st.booleans())
def test_policy_without_numbered_sids_is_read_unchanged(sids, sid_spelling, is_ascii):
    statements = [{"Resource": ["Sid", sid], "Action": sid, "Sid": sid} for sid in sids]
    text = json.dumps({"Id": "a", "Statement": statements}, ensure_ascii=is_ascii)
    policy = text.replace('"Sid":', sid_spelling).encode()

    assert with_original_sids(policy) == policy
