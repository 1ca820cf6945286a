"""Programs that look for risky rights: cloudsplaining and Cloud Custodian."""

import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import boto3
import pytest

from tests.protocol.clients.endpoint import TOOLS, Endpoint
from tests.protocol.clients.program import Tool

READ_ONLY = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
POLICIES = """
policies:
  - {name: users, resource: aws.iam-user}
  - name: users-with-active-keys
    resource: aws.iam-user
    filters: [{type: credential, key: access_keys.active, value: true}]
  - name: users-who-write
    resource: aws.iam-user
    filters: [{type: check-permissions, match: allowed, actions: ["s3:PutObject"]}]
  - {name: policies, resource: aws.iam-policy}
  - {name: policies-in-use, resource: aws.iam-policy, filters: [used]}
  - {name: policies-that-allow-all, resource: aws.iam-policy, filters: [has-allow-all]}
  - name: policies-of-a-team
    resource: aws.iam-policy
    filters: [{"tag:team": lake}]
  - name: unused-policies
    resource: aws.iam-policy
    filters: [unused]
    actions: [delete]
"""


@pytest.fixture
def iam(endpoint: Endpoint) -> Any:
    return boto3.client(
        "iam",
        endpoint_url=endpoint.url,
        verify=str(endpoint.ca) if endpoint.ca else None,
        region_name=endpoint.region,
        aws_access_key_id=endpoint.access_key,
        aws_secret_access_key=endpoint.secret_key,
    )


@pytest.fixture
def account(iam: Any, bucket: str) -> dict[str, str]:
    """The names of two users, one of whom has the policy ``wide``, and of a policy that nobody has."""
    names = {name: f"{name}-{bucket}" for name in ("reader", "writer", "wide", "unused")}
    arns = {}
    for name, action in (("wide", "s3:*"), ("unused", "*")):
        statement = {"Effect": "Allow", "Action": action, "Resource": "*"}
        arns[name] = iam.create_policy(
            PolicyName=names[name],
            PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [statement]}),
            Tags=[{"Key": "team", "Value": "lake" if name == "wide" else "other"}],
        )["Policy"]["Arn"]
    for user, arn in (("reader", READ_ONLY), ("writer", arns["wide"])):
        iam.create_user(UserName=names[user])
        iam.attach_user_policy(UserName=names[user], PolicyArn=arn)
    iam.create_access_key(UserName=names["writer"])
    return names


def test_cloudsplaining_reports_a_wide_policy(
    environment: dict[str, str],
    account: dict[str, str],
    covered: Callable[[str, Iterable[str]], None],
    tmp_path: Path,
) -> None:
    cloudsplaining = Tool([str(TOOLS / "iam" / "bin" / "cloudsplaining")], environment, tmp_path)
    cloudsplaining("download")
    cloudsplaining("scan", "--input-file", "default.json", "--skip-open-report")
    found = json.loads((tmp_path / "iam-results-default.json").read_text())
    policies = {policy["PolicyName"]: policy for policy in found["customer_managed_policies"].values()}
    assert "s3:getobject" in str(policies[account["wide"]]["DataExfiltration"]).lower()
    assert account["unused"] not in policies
    assert {account["reader"], account["writer"]} <= {user["name"] for user in found["users"].values()}
    covered("cloudsplaining", ["download", "scan"])


def test_cloud_custodian_finds_users_and_policies(
    environment: dict[str, str],
    account: dict[str, str],
    iam: Any,
    covered: Callable[[str, Iterable[str]], None],
    tmp_path: Path,
) -> None:
    (tmp_path / "policies.yaml").write_text(POLICIES)
    custodian = Tool([str(TOOLS / "iam" / "bin" / "custodian")], environment, tmp_path)
    custodian("run", "--output-dir", "found", "policies.yaml")
    known = {name: short for short, name in account.items()}
    found = {
        path.parent.name: {
            known[name]
            for resource in json.loads(path.read_text())
            if (name := resource.get("UserName") or resource["PolicyName"]) in known
        }
        for path in (tmp_path / "found").glob("*/resources.json")
    }
    assert found == {
        "users": {"reader", "writer"},
        "users-with-active-keys": {"writer"},
        "users-who-write": {"writer"},
        "policies": {"wide", "unused"},
        "policies-in-use": {"wide"},
        "policies-that-allow-all": {"unused"},
        "policies-of-a-team": {"wide"},
        "unused-policies": {"unused"},
    }
    names = [policy["PolicyName"] for policy in iam.list_policies(Scope="Local")["Policies"]]
    assert account["wide"] in names
    assert account["unused"] not in names
    covered("Cloud Custodian", found)
