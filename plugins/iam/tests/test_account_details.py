"""Calls about the whole account: authorization details, credential report, summary, and missing features."""

import csv
import io
import json

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, policy

READ_ONLY = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"


def details(iam, *kinds):
    """All pages of the authorization details as one."""
    found = {"UserDetailList": [], "GroupDetailList": [], "RoleDetailList": [], "Policies": []}
    paginator = iam.get_paginator("get_account_authorization_details")
    for page in paginator.paginate(Filter=list(kinds), PaginationConfig={"PageSize": 3}):
        assert sum(len(page[element]) for element in found) <= 3
        for element, listed in found.items():
            listed += page[element]
    return found


def test_authorization_details_include_all_policies_of_a_user(iam, new_user, name):
    pair = new_user(allow("s3:GetObject"))
    document = policy(allow("s3:ListBucket"))
    own = iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    iam.create_group(GroupName=name)
    iam.put_group_policy(GroupName=name, PolicyName="p", PolicyDocument=document)
    iam.attach_group_policy(GroupName=name, PolicyArn=own)
    iam.add_user_to_group(GroupName=name, UserName=pair.user)
    iam.attach_user_policy(UserName=pair.user, PolicyArn=READ_ONLY)
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=own)

    found = details(iam)
    user = next(user for user in found["UserDetailList"] if user["UserName"] == pair.user)
    assert user["UserPolicyList"] == [
        {"PolicyName": "rights", "PolicyDocument": json.loads(policy(allow("s3:GetObject")))}
    ]
    assert user["GroupList"] == [name]
    assert user["AttachedManagedPolicies"] == [
        {"PolicyName": "AmazonS3ReadOnlyAccess", "PolicyArn": READ_ONLY}
    ]
    assert user["PermissionsBoundary"]["PermissionsBoundaryArn"] == own
    group = next(group for group in found["GroupDetailList"] if group["GroupName"] == name)
    assert group["GroupPolicyList"] == [{"PolicyName": "p", "PolicyDocument": json.loads(document)}]
    assert group["AttachedManagedPolicies"] == [{"PolicyName": name, "PolicyArn": own}]
    policies = {policy["Arn"]: policy for policy in found["Policies"]}
    assert policies[own]["PolicyVersionList"][0]["Document"] == json.loads(document)
    assert policies[READ_ONLY]["AttachmentCount"] >= 1


@pytest.mark.parametrize(
    ("kind", "element"),
    [
        ("User", "UserDetailList"),
        ("Group", "GroupDetailList"),
        ("Role", "RoleDetailList"),
        ("LocalManagedPolicy", "Policies"),
        ("AWSManagedPolicy", "Policies"),
    ],
)
def test_authorization_details_are_filtered(iam, new_user, name, kind, element):
    iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:*")))
    iam.create_group(GroupName=name)
    iam.attach_user_policy(UserName=new_user().user, PolicyArn=READ_ONLY)
    found = details(iam, kind)
    assert [name for name, listed in found.items() if listed] == ([] if kind == "Role" else [element])
    if element == "Policies":
        assert {":aws:policy/" in policy["Arn"] for policy in found[element]} == {kind == "AWSManagedPolicy"}


def test_credential_report_has_the_columns_of_aws(iam, connect, new_user, bucket):
    pair = new_user(allow("s3:*"))
    spare = iam.create_access_key(UserName=pair.user)["AccessKey"]["AccessKeyId"]
    iam.update_access_key(UserName=pair.user, AccessKeyId=spare, Status="Inactive")
    connect("s3", pair).list_objects_v2(Bucket=bucket)
    assert iam.generate_credential_report()["State"] == "COMPLETE"
    report = iam.get_credential_report()
    assert report["ReportFormat"] == "text/csv"
    rows = {row["user"]: row for row in csv.DictReader(io.StringIO(report["Content"].decode()))}
    keys = [
        f"access_key_{number}_{column}"
        for number in (1, 2)
        for column in ("active", "last_rotated", "last_used_date", "last_used_region", "last_used_service")
    ]
    assert [*rows["<root_account>"]] == [
        *("user", "arn", "user_creation_time", "password_enabled", "password_last_used"),
        *("password_last_changed", "password_next_rotation", "mfa_active", *keys),
        *("cert_1_active", "cert_1_last_rotated", "cert_2_active", "cert_2_last_rotated"),
    ]
    user = rows[pair.user]
    assert user["arn"] == iam.get_user(UserName=pair.user)["User"]["Arn"]
    assert user["access_key_1_active"] == "true"
    assert user["access_key_2_active"] == "false"
    assert user["access_key_2_last_rotated"].endswith("+00:00")
    assert user["access_key_2_last_used_date"] == "N/A"
    assert user["password_enabled"] == "false"


def test_account_summary_counts(iam, new_user, name):
    before = iam.get_account_summary()["SummaryMap"]
    new_user()
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:*")))["Policy"]["Arn"]
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("s3:*")))
    after = iam.get_account_summary()["SummaryMap"]
    changed = {key: after[key] - before[key] for key in after if after[key] != before[key]}
    assert changed == {"Users": 1, "Policies": 1, "PolicyVersionsInUse": 2}
    assert after["VersionsPerPolicyQuota"] == 5
    assert after["Roles"] == 0


def test_unsupported_resources_are_empty_lists_or_not_found(iam):
    for listing, element in {
        "list_account_aliases": "AccountAliases",
        "list_instance_profiles": "InstanceProfiles",
        "list_open_id_connect_providers": "OpenIDConnectProviderList",
        "list_roles": "Roles",
        "list_saml_providers": "SAMLProviderList",
        "list_server_certificates": "ServerCertificateMetadataList",
    }.items():
        assert getattr(iam, listing)()[element] == []
    with refused("NoSuchEntity", 404):
        iam.get_account_password_policy()
    with refused("NoSuchEntity", 404):
        iam.get_role(RoleName="reader")


def test_create_role_is_refused_with_the_reason(iam):
    with refused("NotImplemented", 501) as reply:
        iam.create_role(RoleName="reader", AssumeRolePolicyDocument="{}")
    assert "no roles" in reply["Error"]["Message"]
    assert "AssumeRole" in reply["Error"]["Message"]


def test_authorization_details_require_the_right_to_the_whole_account(connect, new_user):
    pair = new_user({**allow("iam:*"), "Resource": "arn:aws:iam::*:user/${aws:username}"})
    client = connect("iam", pair)
    for call in (
        *(client.get_account_authorization_details, client.get_account_summary, client.list_roles),
        *(client.generate_credential_report, client.get_credential_report, client.list_policies),
    ):
        with refused("AccessDenied", 403):
            call()
