"""The IAM calls of Terraform's AWS provider, in its order.

The provider is too large to install it for each test run, so the tests replay the calls from its source
(https://github.com/hashicorp/terraform-provider-aws/tree/main/internal/service/iam).
"""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, policy

READ_ONLY = "arn:aws:iam::aws:policy/read-only"


@pytest.fixture
def user(iam, name):
    """``aws_iam_user``, created and read."""
    iam.create_user(UserName=name, Path="/", Tags=[{"Key": "team", "Value": "lake"}])
    return {"UserName": name}


def test_aws_iam_user(iam, user, name):
    assert iam.get_user(**user)["User"]["Tags"] == [{"Key": "team", "Value": "lake"}]
    iam.update_user(**user, NewUserName=f"{name}-2", NewPath="/team/")
    user = {"UserName": f"{name}-2"}
    iam.untag_user(**user, TagKeys=["team"])
    iam.tag_user(**user, Tags=[{"Key": "a", "Value": "1"}, {"Key": "b", "Value": ""}])
    found = iam.get_user(**user)["User"]
    assert found["Path"] == "/team/"
    assert found["UserName"] == f"{name}-2"
    assert (
        found["Tags"]
        == iam.list_user_tags(**user)["Tags"]
        == [
            {"Key": "a", "Value": "1"},
            {"Key": "b", "Value": ""},
        ]
    )


def test_aws_iam_user_is_destroyed_by_force(iam, user, name):
    iam.create_group(GroupName=name)
    iam.add_user_to_group(GroupName=name, **user)
    iam.create_access_key(**user)
    for group in iam.list_groups_for_user(**user)["Groups"]:
        iam.remove_user_from_group(**user, GroupName=group["GroupName"])
    for key in iam.list_access_keys(**user)["AccessKeyMetadata"]:
        iam.delete_access_key(**user, AccessKeyId=key["AccessKeyId"])
    assert iam.list_ssh_public_keys(**user)["SSHPublicKeys"] == []
    assert iam.list_virtual_mfa_devices(AssignmentStatus="Assigned")["VirtualMFADevices"] == []
    assert iam.list_mfa_devices(**user)["MFADevices"] == []
    with refused("NoSuchEntity", 404):
        iam.delete_login_profile(**user)
    assert iam.list_signing_certificates(**user)["Certificates"] == []
    assert iam.list_service_specific_credentials(**user)["ServiceSpecificCredentials"] == []
    iam.delete_user(**user)
    with refused("NoSuchEntity", 404):
        iam.get_user(**user)


def test_aws_iam_access_key(iam, user):
    key = {"AccessKeyId": iam.create_access_key(**user)["AccessKey"]["AccessKeyId"]}
    iam.update_access_key(**user, **key, Status="Inactive")
    assert [found["Status"] for found in iam.list_access_keys(**user)["AccessKeyMetadata"]] == ["Inactive"]
    assert iam.get_access_key_last_used(**key)["UserName"] == user["UserName"]  # terraform import
    iam.delete_access_key(**user, **key)
    assert iam.list_access_keys(**user)["AccessKeyMetadata"] == []


def test_aws_iam_user_policy_and_attachment(iam, user):
    document = policy(allow("s3:GetObject", "lake/*"))
    iam.put_user_policy(**user, PolicyName="p", PolicyDocument=document)
    assert iam.get_user_policy(**user, PolicyName="p")["PolicyDocument"]["Statement"]
    iam.attach_user_policy(**user, PolicyArn=READ_ONLY)
    assert iam.list_attached_user_policies(**user)["AttachedPolicies"] == [
        {"PolicyName": "read-only", "PolicyArn": READ_ONLY}
    ]
    iam.detach_user_policy(**user, PolicyArn=READ_ONLY)
    iam.delete_user_policy(**user, PolicyName="p")
    with refused("NoSuchEntity", 404):
        iam.get_user_policy(**user, PolicyName="p")


def test_aws_iam_group_with_membership_and_policies(iam, user, name):
    group = {"GroupName": name}
    iam.create_group(**group, Path="/")
    assert iam.get_group(**group)["Group"]["Path"] == "/"
    iam.add_user_to_group(**group, **user)
    assert [found["UserName"] for found in iam.get_group(**group)["Users"]] == [name]
    iam.put_group_policy(**group, PolicyName="p", PolicyDocument=policy(allow("s3:*")))
    assert iam.get_group_policy(**group, PolicyName="p")["GroupName"] == name
    iam.attach_group_policy(**group, PolicyArn=READ_ONLY)
    assert iam.list_attached_group_policies(**group)["AttachedPolicies"][0]["PolicyArn"] == READ_ONLY
    iam.detach_group_policy(**group, PolicyArn=READ_ONLY)
    iam.delete_group_policy(**group, PolicyName="p")
    iam.remove_user_from_group(**group, **user)
    iam.delete_group(**group)


def test_aws_iam_policy_and_user_policy_attachment(iam, user, name):
    document = policy(allow("s3:GetObject", "lake/*"))
    made = iam.create_policy(
        PolicyName=name,
        Path="/",
        Description="readers",
        PolicyDocument=document,
        Tags=[{"Key": "team", "Value": "lake"}],
    )
    arn = {"PolicyArn": made["Policy"]["Arn"]}

    def read():
        found = iam.get_policy(**arn)["Policy"]
        return found, iam.get_policy_version(**arn, VersionId=found["DefaultVersionId"])["PolicyVersion"]

    found, version = read()
    assert found["Description"] == "readers"
    assert found["Tags"] == [{"Key": "team", "Value": "lake"}]
    assert version["Document"]["Statement"][0]["Resource"] == ["arn:aws:s3:::lake/*"]
    # Each update is a new version. The provider removes the oldest when there are five.
    for number in range(6):
        versions = iam.list_policy_versions(**arn)["Versions"]
        if len(versions) >= 5:
            others = [version for version in versions if not version["IsDefaultVersion"]]
            oldest = min(others, key=lambda version: int(version["VersionId"][1:]))
            iam.delete_policy_version(**arn, VersionId=oldest["VersionId"])
        document = policy(allow("s3:GetObject", f"lake/{number}/*"))
        iam.create_policy_version(**arn, PolicyDocument=document, SetAsDefault=True)
    assert read()[1]["Document"]["Statement"][0]["Resource"] == ["arn:aws:s3:::lake/5/*"]

    iam.attach_user_policy(**user, **arn)  # aws_iam_user_policy_attachment
    attached = iam.list_attached_user_policies(**user, PathPrefix="/")["AttachedPolicies"]
    assert attached == [{"PolicyName": name, **arn}]
    holders = iam.list_entities_for_policy(**arn)  # aws_iam_policy_attachment
    assert [found["UserName"] for found in holders["PolicyUsers"]] == [name]
    iam.detach_user_policy(**user, **arn)
    with refused("NoSuchEntity", 404):
        iam.detach_user_policy(**user, **arn)

    for version in iam.list_policy_versions(**arn)["Versions"]:
        if not version["IsDefaultVersion"]:
            iam.delete_policy_version(**arn, VersionId=version["VersionId"])
    iam.delete_policy(**arn)
    with refused("NoSuchEntity", 404):
        iam.get_policy(**arn)
