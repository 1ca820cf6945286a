"""A Sid may repeat in a bucket policy, which is stored with unique ones. It may not repeat in IAM."""

import json

import pytest
from bleepstore.auth.policies.bucket_policy import check, compile_policy
from bleepstore.auth.policies.repeated_sids import with_original_sids, with_unique_sids
from bleepstore.auth.policies.user_policy import read_user_policy
from bleepstore.errors import S3Error
from hypothesis import given
from hypothesis import strategies as st

READ = {"Sid": "a", "Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::b/*"}
SIDS = ["", "a", "a (2)", "a (3)", "Sid", '"Sid": "a"', "\\", "a\\u0020\\u00282)", "\u00e9"]


def test_bucket_policy_with_a_repeated_sid_is_accepted_and_explained_with_it(accounts):
    policy = json.dumps({"Statement": [READ | {"Principal": "*"}] * 2}).encode()
    check(policy, "b", accounts)
    stored = compile_policy(with_unique_sids(policy), "b", accounts)

    origin = stored.statements[1].origin
    assert "statement 2 (a) " in origin
    assert "bucket policy" in origin


def test_user_policy_with_a_repeated_sid_is_malformed():
    with pytest.raises(S3Error, match="must be unique") as raised:
        read_user_policy(json.dumps({"Statement": [READ] * 2}), "bob")
    assert raised.value.code == "MalformedPolicy"


@given(st.lists(st.sampled_from(SIDS)), st.sampled_from(['"Sid":', '"\\u0053id"\n :']), st.booleans())
def test_stored_policy_has_unique_sids_and_restores_the_original_bytes(sids, sid_spelling, is_ascii):
    statements = [{"Resource": ["Sid", sid], "Action": sid, "Sid": sid} for sid in sids]
    text = json.dumps({"Id": "a", "Statement": statements}, ensure_ascii=is_ascii)
    policy = text.replace('"Sid":', sid_spelling).encode()

    stored = with_unique_sids(policy)

    stored_sids = [statement["Sid"] for statement in json.loads(stored)["Statement"] if statement["Sid"]]
    assert len(set(stored_sids)) == len(stored_sids)
    were_unique = len(set(sids) - {""}) == len(stored_sids)
    assert (stored == policy) is were_unique
    assert with_original_sids(stored) == policy
