"""Users get rights from groups and managed policies, and lose them again."""

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, policy

MANAGED = "arn:aws:iam::aws:policy/"


def test_member_has_the_rights_of_a_group_until_it_is_removed(iam, connect, new_user, bucket, name):
    pair = new_user()
    user = connect("s3", pair)
    iam.create_group(GroupName=name)
    iam.put_group_policy(
        GroupName=name, PolicyName="read", PolicyDocument=policy(allow("s3:GetObject", f"{bucket}/*"))
    )
    iam.add_user_to_group(GroupName=name, UserName=pair.user)
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    iam.update_group(GroupName=name, NewGroupName=f"{name}-2")
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    iam.remove_user_from_group(GroupName=f"{name}-2", UserName=pair.user)
    with refused("AccessDenied", 403):
        user.get_object(Bucket=bucket, Key="a")


def test_group_with_users_is_not_deleted(iam, new_user, name):
    pair = new_user()
    iam.create_group(GroupName=name)
    iam.add_user_to_group(GroupName=name, UserName=pair.user)
    with refused("DeleteConflict", 409):
        iam.delete_group(GroupName=name)
    iam.remove_user_from_group(GroupName=name, UserName=pair.user)
    iam.delete_group(GroupName=name)
    with refused("NoSuchEntity", 404):
        iam.get_group(GroupName=name)


def test_users_of_a_group_are_listed_in_pages(iam, name):
    users = [f"{name}-{letter}" for letter in "cab"]
    iam.create_group(GroupName=name)
    for user in users:
        iam.create_user(UserName=user)
        iam.add_user_to_group(GroupName=name, UserName=user)
    pages = list(iam.get_paginator("get_group").paginate(GroupName=name, PaginationConfig={"PageSize": 2}))
    assert [[user["UserName"] for user in page["Users"]] for page in pages] == [
        [f"{name}-a", f"{name}-b"],
        [f"{name}-c"],
    ]


@pytest.mark.parametrize(
    ("rights", "allowed"),
    [
        ("read-only", {"get", "list"}),
        ("read-write", {"get", "list", "put", "delete"}),
        ("write-only", {"put"}),
        ("admin", {"get", "list", "put", "delete", "users"}),
    ],
)
def test_built_in_policy_gives_the_rights_of_its_name(iam, connect, new_user, bucket, rights, allowed):
    pair = new_user()
    user = connect("s3", pair)
    iam.attach_user_policy(UserName=pair.user, PolicyArn=MANAGED + rights)
    calls = {
        "get": lambda: user.get_object(Bucket=bucket, Key="a"),
        "list": lambda: user.list_objects_v2(Bucket=bucket),
        "put": lambda: user.put_object(Bucket=bucket, Key="new", Body=b""),
        "delete": lambda: user.delete_object(Bucket=bucket, Key="new"),
        "users": lambda: connect("iam", pair).list_users(),
    }
    for name, call in calls.items():
        if name in allowed:
            call()
        else:
            with refused("AccessDenied", 403):
                call()
    iam.detach_user_policy(UserName=pair.user, PolicyArn=MANAGED + rights)
    for call in calls.values():
        with refused("AccessDenied", 403):
            call()
