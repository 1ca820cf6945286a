"""The translation of MinIO's policies."""

import json
import time
from typing import Any

import pytest
from bleepstore.auth.policies.user_policy import check_user_policy
from bleepstore.errors import S3Error
from bleepstore_minio_compat.dialect.translation import to_iam, to_minio

S3 = "arn:aws:s3:::"
READ = {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [f"{S3}lake/*"]}


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | s for s in statements]})


def translated(*statements: dict[str, Any]) -> list[dict[str, Any]]:
    document = to_iam(policy(*statements))
    check_user_policy(document)
    assert json.loads(to_minio(document)) == json.loads(policy(*statements))
    return list(json.loads(document)["Statement"])


def test_policy_that_both_read_alike_is_stored_unchanged() -> None:
    assert json.loads(to_iam(policy(READ))) == json.loads(policy(READ))


@pytest.mark.parametrize("empty", [None, [], {}, ""])
def test_empty_elements_allow_nothing_more(empty: Any) -> None:
    names = ("Sid", "NotAction", "NotResource", "Condition", "Principal")
    assert translated(READ | dict.fromkeys(names, empty)) == [READ]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_file_from_windows_is_read(encoding: str) -> None:
    text = json.dumps(json.loads(policy(READ)), indent=2).replace("\n", "\r\n")
    assert to_iam(text.encode(encoding)) == to_iam(policy(READ))


def test_repeated_sid_is_accepted() -> None:
    assert translated(READ | {"Sid": "a"}, READ | {"Sid": "a"}) == [READ | {"Sid": "a"}, READ]


@pytest.mark.parametrize(
    "statement",
    [
        {"Action": "*", "Resource": f"{S3}*"},
        {"Action": "*:*", "NotResource": f"{S3}lake"},
        {"Action": "s3:*", "Resource": "*"},
    ],
)
def test_allow_with_resources_of_s3_has_only_actions_of_s3(statement: dict[str, Any]) -> None:
    [result] = translated(statement)
    assert result["Action"] == ["s3:*"]
    assert result.get("Resource") != ["*"]


def test_allow_with_not_action_excludes_administration() -> None:
    [result] = translated({"NotAction": "s3:GetObject", "NotResource": f"{S3}lake/*"})
    assert {"iam:*", "bleepstore:*", "s3:GetObjectVersion"} <= set(result["NotAction"])
    assert result["NotResource"] == [f"{S3}lake/*", f"{S3}lake"]


def test_deny_of_admin_action_ignores_its_resource() -> None:
    [result] = translated({"Effect": "Deny", "Action": "admin:CreatePolicy", "Resource": f"{S3}lake"})
    assert result["Resource"] == ["*"]
    assert "iam:Put*Policy" in result["Action"]


def test_brackets_in_resource_are_not_a_set_of_characters() -> None:
    assert len(translated({"Effect": "Deny", "NotAction": "s3:GetObject", "Resource": f"{S3}[!a]"})) == 1


def test_deny_with_wildcards_covers_the_actions_that_minio_governs_with_it() -> None:
    [result] = translated(READ | {"Effect": "Deny", "Action": "s3:d*t?object"})
    assert result["Action"] == ["s3:d*t?object", "s3:DeleteObjectVersion"]


@pytest.mark.parametrize(
    "statement",
    [
        {"Action": "s3:" + "[" * 20_000},
        {"Action": [f"s3:*?{number}*" for number in range(1300)]},
        {"Action": "s3:*", "Resource": S3 + "${" * 10_000},
        {"NotAction": "s3:GetObject", "Resource": S3 + "[" * 20_000},
        {"NotAction": "s3:GetObject", "Resource": S3 + "*?" * 10_000},
    ],
    ids=["brackets", "many actions", "open variables", "brackets in resource", "wildcards in resource"],
)
def test_costly_policy_takes_little_processor_time(statement: dict[str, Any]) -> None:
    document = policy({"Effect": "Deny", "Resource": "*"} | statement)
    began = time.thread_time()
    with pytest.raises(S3Error) as refusal:
        to_iam(document)
    assert time.thread_time() - began < 1  # without the limits, it takes many seconds
    assert "20 KB" not in refusal.value.message


def test_user_id_is_the_name_of_the_user() -> None:
    condition = {"StringEquals": {"aws:userid": "alice"}}
    [result] = translated(READ | {"Resource": S3 + "lake/${aws:userid}/*", "Condition": condition})
    assert result["Resource"] == [S3 + "lake/${aws:username}/*"]
    assert result["Condition"] == {"StringEquals": {"aws:username": "alice"}}


def test_policy_changed_by_iam_is_shown_as_stored() -> None:
    stored = json.loads(to_iam(policy({"Action": "admin:*"})))
    assert json.loads(to_minio(json.dumps(stored | {"Statement": READ}))) == json.loads(policy(READ))


@pytest.mark.parametrize(
    ("document", "cause"),
    [
        ('{"Statement": [],}', "trailing comma"),
        ("[]", "must be a JSON object"),
        (" " * 30_000, "larger than 20 KB"),
        ('{"Id": ' + "[" * 20 + "]" * 20 + "}", "nested too deeply"),
        (policy(READ | {"Action": "s3:[a]*"}), "no action s3:[a]*"),
        (policy(), "Missing required field Statement"),
        (policy(READ | {"Action": [], "NotAction": []}), "Missing required field Action"),
        (policy(READ | {"Resource": [], "NotResource": []}), "Missing required field Resource"),
        (policy(READ | {"NotAction": "s3:PutObject"}), "both Action and NotAction"),
        (policy(READ | {"action": "s3:*"}), "field action twice"),
        (policy(READ | {"Conditions": {"Bool": {}}}), "Unknown field Conditions"),
        (policy(READ | {"Condition": {"Bool": 1}}), "Condition must be an object"),
        (policy(READ | {"Action": [1]}), "list of strings"),
        (policy(READ | {"Action": "iam:*"}), "no action iam:"),
        (policy({"Effect": "Deny", "Action": "admin:Create*"}), "no action admin:Create"),
        (policy(READ | {"Resource": "arn:aws:iam::1:user/a"}), "must have the form"),
        (policy(READ | {"Resource": S3 + "${jwt:sub}/*"}), "jwt:sub"),
        (policy(READ | {"Condition": {"StringNotEquals": {"ldap:user": "a"}}}), "ldap:user"),
    ],
    ids=lambda value: value[-24:],
)
def test_invalid_policy_is_refused_with_the_cause(document: str, cause: str) -> None:
    with pytest.raises(S3Error) as refusal:
        to_iam(document)
    assert cause in refusal.value.message
