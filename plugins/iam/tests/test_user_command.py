"""``bleepstore user`` on a running server."""

import json
from collections import Counter

import pytest
from bleepstore.client.signed_client import Client

from tests.support.emulators.faulty_http import closed_port
from tests.support.expectations import refused
from tests.support.iam_policies import allow, policy
from tests.support.printed_keys import pair_in


@pytest.mark.full
def test_added_user_has_rights_only_in_the_named_buckets(run, s3, connect, bucket, name):
    s3.create_bucket(Bucket=name)
    code, output, _ = run("add", name, "--rights", f"read-write:{name},read-only:{bucket}")
    assert code == 0
    user = connect("s3", pair_in(output))
    user.put_object(Bucket=name, Key="k", Body=b"")
    assert user.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with refused("AccessDenied", 403):
        user.put_object(Bucket=bucket, Key="a", Body=b"")
    users = json.loads(run("list", "--json")[1])
    assert next(user for user in users if user["name"] == name) == {
        "name": name,
        "rights": [f"read-only:{bucket}", f"read-write:{name}"],
        "keys": {pair_in(output).access_key: "Active"},
    }


@pytest.mark.full
def test_added_user_has_managed_policies_by_name_and_arn(run, iam, connect, name, bucket):
    document = policy(allow("s3:ListBucket", bucket))
    arn = iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    copy = iam.create_policy(PolicyName="read-only", PolicyDocument=document)["Policy"]["Arn"]
    code, output, _ = run("add", name, "--rights", f"AmazonS3ReadOnlyAccess,{name},{copy}")
    assert code == 0
    connect("s3", pair_in(output)).get_object(Bucket=bucket, Key="a")
    boundary = "arn:aws:iam::aws:policy/AmazonS3FullAccess"
    iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=boundary)
    found = next(user for user in json.loads(run("list", "--json")[1]) if user["name"] == name)
    # A policy with the name of a built-in policy is shown by its ARN.
    assert sorted(found["rights"]) == sorted(["AmazonS3ReadOnlyAccess", name, copy])
    assert found["boundary"] == boundary
    assert "(limited by AmazonS3FullAccess)" in run("list")[1]
    assert run("remove", name)[0] == 0
    iam.delete_policy(PolicyArn=arn)
    iam.delete_policy(PolicyArn=copy)


@pytest.mark.full
def test_list_has_equal_output_with_one_call_for_each_user_and_with_fewer_rights(
    run, iam, new_user, name, monkeypatch
):
    assert run("add", name, "--rights", "read-write:lake/a b/,read-only:lake,admin,read-only")[0] == 0
    for group in f"{name}-B", f"{name}-a":
        iam.create_group(GroupName=group)
        iam.add_user_to_group(GroupName=group, UserName=name)
    lister = new_user({"Effect": "Allow", "Action": ["iam:List*", "iam:GetUserPolicy"], "Resource": "*"})
    calls = Counter()
    call = Client.iam

    async def counted(client, action, **parameters):
        calls[action] += 1
        return await call(client, action, **parameters, MaxItems="5")

    monkeypatch.setattr(Client, "iam", counted)
    users = json.loads(run("list", "--json")[1])
    assert calls.keys() == {"GetAccountAuthorizationDetails", "ListAccessKeys"}
    assert "read-write:lake/a b/" in next(user["rights"] for user in users if user["name"] == name)
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", lister.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", lister.secret_key)
    assert json.loads(run("list", "--json")[1]) == users
    assert calls["ListUsers"]


def test_removed_user_is_deleted_with_keys_and_policies(run, iam, connect, name):
    user = connect("s3", pair_in(run("add", name, "--rights", "admin")[1]))
    user.list_buckets()
    iam.create_group(GroupName=name)
    iam.add_user_to_group(GroupName=name, UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=policy(allow("s3:GetObject")))
    assert run("remove", name) == (0, "", "")
    with refused("InvalidAccessKeyId", 403):
        user.list_buckets()
    with refused("NoSuchEntity", 404):
        iam.get_user(UserName=name)


@pytest.mark.full
def test_key_is_replaced_by_another_one(run, connect, name):
    old = pair_in(run("add", name, "--rights", "read-only")[1])
    new = pair_in(run("key", name)[1])
    assert run("key", name, "--disable", old.access_key)[0] == 0
    assert f"{old.access_key} (disabled)" in run("list")[1]
    with refused("InvalidAccessKeyId", 403):
        connect("s3", old).list_buckets()
    connect("s3", new).list_buckets()
    assert run("key", name, "--remove", old.access_key)[0] == 0
    assert old.access_key not in run("list")[1]


@pytest.mark.parametrize("rights", ["read-most", "read-only:", "read-only:Not a bucket"])
def test_user_with_unknown_rights_is_not_created(run, iam, name, rights):
    code, output, error = run("add", name, "--rights", rights)
    assert code == 2
    assert output == ""
    assert error.startswith(f"bleepstore: --rights {rights}: expected one of read-only,")
    with refused("NoSuchEntity", 404):
        iam.get_user(UserName=name)


def test_error_names_the_server_that_does_not_answer(run):
    with closed_port() as port:
        code, _, error = run("list", "--endpoint", f"http://127.0.0.1:{port}")
    assert code == 2
    assert error.startswith(f"bleepstore: http://127.0.0.1:{port} does not answer: ")


def test_error_names_the_unknown_access_key(run, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", "of-another-server")
    code, _, error = run("list")
    assert code == 2
    assert error.startswith("bleepstore: InvalidClientTokenId: ")
    assert "signed with the access key 'of-another-server'" in error
