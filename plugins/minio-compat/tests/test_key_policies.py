"""The policies of service accounts: which documents give all rights, and writing back what ``info`` shows."""

import json
from functools import reduce
from typing import Any

import pytest
from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore.errors import S3Error
from bleepstore_minio_compat.admin.admin_call import json_object, member
from bleepstore_minio_compat.admin.policies.key_policies import shown_policy, stored_policy

VERSION = {"Version": "2012-10-17"}
READ = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::lake/*"}
NARROW = json.dumps({**VERSION, "Statement": [READ]})


@pytest.mark.parametrize("current", ["", NARROW], ids=["add", "edit"])
@pytest.mark.parametrize("policy", [{}, {"Version": "", "Statement": None}], ids=json.dumps)
def test_empty_object_leaves_key_without_policy(policy: dict[str, Any], current: str) -> None:
    assert stored_policy(policy, current) == ""


@pytest.mark.parametrize("current", ["", NARROW], ids=["add", "edit"])
@pytest.mark.parametrize(
    "policy",
    [
        VERSION,
        {**VERSION, "Statement": []},
        {**VERSION, "Statement": None},
        {**VERSION, "ID": "a", "statement": []},
        {"Statement": []},
        {"Statement": None},
        {"Version": "", "Statement": []},
    ],
    ids=json.dumps,
)
def test_policy_without_statements_denies_everything(policy: dict[str, Any], current: str) -> None:
    stored = stored_policy(policy, current)
    check_user_policy(stored)
    assert json.loads(stored)["Statement"] == [{"Effect": "Deny", "Action": ["*"], "Resource": ["*"]}]


@pytest.mark.parametrize(
    ("policy", "cause"),
    [
        ({"Statment": []}, "Unknown field Statment"),
        ({"Version": "2008"}, 'must have "Version"'),
        ({"Statement": [{}]}, "Invalid effect"),
        ({"Id": reduce(lambda inner, _: [inner], range(2000), [""])}, "nested too deeply"),
        ({"Id": "a" * 30_000}, "larger than 20 KB"),
    ],
)
def test_mistake_in_policy_without_statements_is_refused(policy: dict[str, Any], cause: str) -> None:
    with pytest.raises(S3Error) as refusal:
        stored_policy(policy)
    assert cause in refusal.value.message


@pytest.mark.parametrize("policy", [{}, VERSION, json.loads(NARROW)], ids=["all", "none", "narrow"])
def test_shown_policy_gives_another_key_the_same_policy(policy: dict[str, Any]) -> None:
    stored = stored_policy(policy)
    assert stored_policy(json.loads(shown_policy(stored))) == stored


@pytest.mark.parametrize(
    "statement",
    [
        {"Effect": "Deny", "Action": "*", "Resource": "arn:aws:s3:::secret/*"},
        {"Effect": "Allow", "Action": "admin:*", "Resource": "*"},
        {"Effect": "Allow", "Action": "iam:GetUser", "Resource": "*"},
    ],
    ids=["would deny all", "would allow IAM", "would be refused"],
)
def test_writing_back_a_policy_of_iam_keeps_it(statement: dict[str, Any]) -> None:
    stored = json.dumps({**VERSION, "Statement": [READ, statement | {"Sid": ""}]})
    as_mc_prints = [one | {name: [one[name]] for name in ("Action", "Resource")} for one in (statement, READ)]
    for policy in (json.loads(shown_policy(stored)), {**VERSION, "Statement": as_mc_prints}):
        assert stored_policy(policy, stored) == stored


@pytest.mark.parametrize(
    "change",
    [{"Effect": "Deny"}, {"Resource": "arn:aws:s3:::*"}, {"Condition": {"StringEquals": {"s3:prefix": ""}}}],
)
def test_changed_policy_replaces_the_stored_one(change: dict[str, Any]) -> None:
    policy = {**VERSION, "Statement": [READ | change]}
    assert json.loads(shown_policy(stored_policy(policy, NARROW))) == policy


def test_member_of_body_is_found_in_any_case() -> None:
    """If case mattered, a key with ``Policy`` would get all rights of its user."""
    content = json_object(b'{"Policy": {"Statement": []}, "targetuser": "ann"}')
    assert member(content, "policy", dict) == {"Statement": []}
    assert member(content, "targetUser", str) == "ann"
