"""Managed policies are created, changed, attached and listed as on AWS."""

import json

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

MANAGED = "arn:aws:iam::aws:policy/"


@pytest.fixture
def new_policy(iam, name):
    """``new_policy(STATEMENT..., PARAMETER=VALUE...)``: the ARN of a policy with the name ``name``."""

    def new_policy(*statements, **parameters):
        made = iam.create_policy(PolicyName=name, PolicyDocument=policy(*statements), **parameters)
        return made["Policy"]["Arn"]

    return new_policy


def test_attached_policy_gives_the_rights_of_its_default_version(iam, connect, new_user, new_policy, bucket):
    pair = new_user()
    user = connect("s3", pair)
    arn = new_policy(allow("s3:GetObject", f"{bucket}/*"))
    iam.attach_user_policy(UserName=pair.user, PolicyArn=arn)
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("s3:ListBucket", bucket)))
    user.get_object(Bucket=bucket, Key="a")
    iam.set_default_policy_version(PolicyArn=arn, VersionId="v2")
    with refused("AccessDenied", 403) as reply:
        user.get_object(Bucket=bucket, Key="a")
    assert reply["Error"]["Message"].endswith(f"no policy of user {pair.user} allows s3:GetObject")
    user.list_objects_v2(Bucket=bucket)
    iam.create_policy_version(
        PolicyArn=arn, PolicyDocument=policy(allow("s3:*"), deny("s3:ListBucket")), SetAsDefault=True
    )
    user.get_object(Bucket=bucket, Key="a")
    with refused("AccessDenied", 403) as reply:
        user.list_objects_v2(Bucket=bucket)
    rule = f"statement 2 of policy {arn.rpartition('/')[2]} denies s3:ListBucket"
    assert reply["Error"]["Message"].endswith(rule)
    iam.detach_user_policy(UserName=pair.user, PolicyArn=arn)
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="a")


def test_policy_of_a_group_applies_to_its_users(iam, connect, new_user, new_policy, bucket, name):
    pair = new_user()
    arn = new_policy({**allow("s3:PutObject"), "Resource": "arn:aws:s3:::*/${aws:username}"})
    iam.create_group(GroupName=name)
    iam.attach_group_policy(GroupName=name, PolicyArn=arn)
    iam.add_user_to_group(GroupName=name, UserName=pair.user)
    connect("s3", pair).put_object(Bucket=bucket, Key=pair.user, Body=b"")
    with refused("AccessDenied", 403):
        connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b"")
    assert iam.list_attached_group_policies(GroupName=name)["AttachedPolicies"] == [
        {"PolicyName": name, "PolicyArn": arn}
    ]


def test_new_policy_is_returned_with_its_parameters(iam, new_policy, name):
    tags = [{"Key": "team", "Value": "lake"}]
    arn = new_policy(allow("s3:GetObject"), Path="/data/eu/", Description="What readers may do", Tags=tags)
    assert arn.endswith(f":policy/data/eu/{name}")
    shown = iam.get_policy(PolicyArn=arn)["Policy"]
    assert shown["PolicyId"].startswith("ANPA")
    assert shown.pop("CreateDate") == shown.pop("UpdateDate")
    assert {**shown, "PolicyId": ""} == {
        "PolicyName": name,
        "PolicyId": "",
        "Arn": arn,
        "Path": "/data/eu/",
        "DefaultVersionId": "v1",
        "AttachmentCount": 0,
        "PermissionsBoundaryUsageCount": 0,
        "IsAttachable": True,
        "Description": "What readers may do",
        "Tags": tags,
    }
    version = iam.get_policy_version(PolicyArn=arn, VersionId="v1")["PolicyVersion"]
    assert version["Document"] == json.loads(policy(allow("s3:GetObject")))


def test_tags_of_a_policy_are_changed(iam, new_policy):
    arn = new_policy(allow("s3:GetObject"), Tags=[{"Key": "a", "Value": "1"}])
    iam.tag_policy(PolicyArn=arn, Tags=[{"Key": "a", "Value": "2"}, {"Key": "b", "Value": ""}])
    assert iam.list_policy_tags(PolicyArn=arn)["Tags"] == [
        {"Key": "a", "Value": "2"},
        {"Key": "b", "Value": ""},
    ]
    iam.untag_policy(PolicyArn=arn, TagKeys=["a"])
    assert iam.list_policy_tags(PolicyArn=arn)["Tags"] == [{"Key": "b", "Value": ""}]


def test_sixth_policy_version_is_refused(iam, new_policy):
    arn = new_policy(allow("s3:GetObject"))
    document = {"PolicyArn": arn, "PolicyDocument": policy(allow("s3:ListBucket"))}
    for number in range(2, 6):
        assert iam.create_policy_version(**document)["PolicyVersion"]["VersionId"] == f"v{number}"
    with refused("LimitExceeded", 409):
        iam.create_policy_version(**document)
    iam.delete_policy_version(PolicyArn=arn, VersionId="v5")
    # Version numbers are never used again.
    made = iam.create_policy_version(**document, SetAsDefault=True)["PolicyVersion"]
    assert made["VersionId"] == "v6"
    assert made["IsDefaultVersion"] is True
    versions = iam.list_policy_versions(PolicyArn=arn)["Versions"]
    assert [(version["VersionId"], version["IsDefaultVersion"]) for version in versions] == [
        ("v6", True),
        *[(f"v{number}", False) for number in (4, 3, 2, 1)],
    ]
    with refused("DeleteConflict", 409):
        iam.delete_policy_version(PolicyArn=arn, VersionId="v6")
    with refused("NoSuchEntity", 404):
        iam.set_default_policy_version(PolicyArn=arn, VersionId="v5")


def test_size_of_a_policy_is_counted_without_white_space(iam, name):
    def document(length: int) -> str:
        return json.dumps(json.loads(policy(allow("s3:GetObject", "b" * length))), indent=100)

    bare = len("".join(document(1).split())) - 1
    with refused("LimitExceeded", 409):
        iam.create_policy(PolicyName=name, PolicyDocument=document(6145 - bare))
    iam.create_policy(PolicyName=name, PolicyDocument=document(6144 - bare))


def test_policy_with_unsupported_elements_is_not_created(iam, new_policy, name):
    with refused("MalformedPolicyDocument", 400):
        new_policy({"Effect": "Allow", "Action": "GetObject", "Resource": "*"})
    arn = new_policy(allow("s3:GetObject"))
    with refused("MalformedPolicyDocument", 400):
        iam.create_policy_version(PolicyArn=arn, PolicyDocument="{}")
    assert len(iam.list_policy_versions(PolicyArn=arn)["Versions"]) == 1
    with refused("EntityAlreadyExists", 409):
        iam.create_policy(PolicyName=name.upper(), Path="/b/", PolicyDocument=policy(allow("s3:GetObject")))


def test_policy_in_use_is_not_deleted(iam, new_user, new_policy):
    arn = new_policy(allow("s3:GetObject"))
    pair = new_user()
    iam.attach_user_policy(UserName=pair.user, PolicyArn=arn)
    with refused("DeleteConflict", 409):
        iam.delete_policy(PolicyArn=arn)
    iam.detach_user_policy(UserName=pair.user, PolicyArn=arn)
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=arn)
    with refused("DeleteConflict", 409):
        iam.delete_policy(PolicyArn=arn)
    iam.delete_user_permissions_boundary(UserName=pair.user)
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(allow("s3:ListBucket")))
    with refused("DeleteConflict", 409):
        iam.delete_policy(PolicyArn=arn)
    iam.delete_policy_version(PolicyArn=arn, VersionId="v2")
    iam.delete_policy(PolicyArn=arn)
    for call in (
        lambda: iam.get_policy(PolicyArn=arn),
        lambda: iam.attach_user_policy(UserName=pair.user, PolicyArn=arn),
    ):
        with refused("NoSuchEntity", 404):
            call()


def test_entities_of_a_policy_are_filtered_by_usage(iam, new_user, new_policy, name):
    arn = new_policy(allow("s3:GetObject"))
    first = new_user()
    second = new_user()
    iam.create_group(GroupName=name)
    iam.attach_group_policy(GroupName=name, PolicyArn=arn)
    iam.attach_user_policy(UserName=first.user, PolicyArn=arn)
    iam.put_user_permissions_boundary(UserName=second.user, PermissionsBoundary=arn)

    def holders(**filters):
        found = iam.get_paginator("list_entities_for_policy").paginate(
            PolicyArn=arn, PaginationConfig={"PageSize": 1}, **filters
        )
        pages = list(found)
        assert all(page["PolicyRoles"] == [] for page in pages)
        return {
            *(group["GroupName"] for page in pages for group in page["PolicyGroups"]),
            *(user["UserName"] for page in pages for user in page["PolicyUsers"]),
        }

    assert holders() == {name, first.user, second.user}
    assert holders(EntityFilter="User") == {first.user, second.user}
    assert holders(PolicyUsageFilter="PermissionsPolicy") == {name, first.user}
    assert holders(PolicyUsageFilter="PermissionsBoundary") == {second.user}
    shown = iam.get_policy(PolicyArn=arn)["Policy"]
    assert shown["AttachmentCount"] == 2
    assert shown["PermissionsBoundaryUsageCount"] == 1


def test_policies_are_listed_by_scope_path_and_use(iam, new_user, new_policy, name):
    arn = new_policy(allow("s3:GetObject"), Path=f"/{name}/")
    pair = new_user()
    iam.attach_user_policy(UserName=pair.user, PolicyArn=f"{MANAGED}AmazonS3ReadOnlyAccess")

    def arns(**filters):
        pages = iam.get_paginator("list_policies").paginate(PaginationConfig={"PageSize": 2}, **filters)
        return [found["Arn"] for page in pages for found in page["Policies"]]

    assert arns(Scope="AWS") == [
        MANAGED + known
        for known in (
            *("AdministratorAccess", "AmazonS3FullAccess", "AmazonS3ReadOnlyAccess"),
            *("admin", "read-only", "read-write", "write-only"),
        )
    ]
    assert arn in arns(Scope="Local")
    assert {*arns()} == {*arns(Scope="Local"), *arns(Scope="AWS")}
    assert arns(PathPrefix=f"/{name}/") == [arn]
    attached = arns(OnlyAttached=True)
    assert f"{MANAGED}AmazonS3ReadOnlyAccess" in attached
    assert arn not in attached
    iam.put_user_permissions_boundary(UserName=pair.user, PermissionsBoundary=arn)
    assert arn in arns(PolicyUsageFilter="PermissionsBoundary")
    assert arn not in arns(PolicyUsageFilter="PermissionsPolicy")


@pytest.mark.parametrize(
    ("known", "version", "allowed"),
    [
        ("AmazonS3ReadOnlyAccess", "v3", {"get"}),
        ("AmazonS3FullAccess", "v2", {"get", "put"}),
        ("AdministratorAccess", "v1", {"get", "put", "users"}),
    ],
)
def test_aws_managed_policy_gives_the_rights_that_it_has_on_aws(
    iam, connect, new_user, bucket, known, version, allowed
):
    pair = new_user()
    iam.attach_user_policy(UserName=pair.user, PolicyArn=MANAGED + known)
    calls = {
        "get": lambda: connect("s3", pair).get_object(Bucket=bucket, Key="a"),
        "put": lambda: connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b""),
        "users": lambda: connect("iam", pair).list_users(),
    }
    for name, call in calls.items():
        if name in allowed:
            call()
        else:
            with refused("AccessDenied", 403):
                call()
    shown = iam.get_policy(PolicyArn=MANAGED + known)["Policy"]
    assert shown["DefaultVersionId"] == version
    assert shown["Arn"] == MANAGED + known
    document = iam.get_policy_version(PolicyArn=MANAGED + known, VersionId=version)["PolicyVersion"]
    assert document["Document"]["Statement"][0]["Resource"] == "*"


def test_built_in_policy_cannot_be_changed(iam):
    for call in (
        lambda: iam.create_policy_version(
            PolicyArn=f"{MANAGED}read-only", PolicyDocument=policy(allow("s3:*"))
        ),
        lambda: iam.delete_policy(PolicyArn=f"{MANAGED}AmazonS3FullAccess"),
    ):
        with refused("AccessDenied", 403):
            call()


def test_twenty_first_attached_policy_is_refused(iam, new_user, name):
    pair = new_user()
    for number in range(21):
        made = iam.create_policy(PolicyName=f"{name}-{number}", PolicyDocument=policy(allow("s3:GetObject")))
        attachment = {"UserName": pair.user, "PolicyArn": made["Policy"]["Arn"]}
        if number < 20:
            iam.attach_user_policy(**attachment)
    with refused("LimitExceeded", 409):
        iam.attach_user_policy(**attachment)
