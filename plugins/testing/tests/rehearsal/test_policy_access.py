"""Which requests ``policy()`` restricts, and how it decides."""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from bleepstore.testing import Server
from botocore import UNSIGNED

from plugins.testing.tests.rehearsal import role_server
from plugins.testing.tests.rehearsal.role_server import (
    EVERYTHING,
    READ_ONLY,
    SECOND,
    allow,
    client,
    deny,
    policy,
    status,
)

running_server = role_server.running_server
server = role_server.server
s3 = role_server.s3


def session_client(server):
    role = "arn:aws:iam::123456789012:role/job"
    keys = client(server, "sts").assume_role(RoleArn=role, RoleSessionName="job")["Credentials"]
    return client(server, "s3", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])


@pytest.mark.parametrize("key", ["test", "invented"])
@pytest.mark.parametrize("signature", ["s3v4", "s3"])
def test_existing_client_is_restricted_only_inside_the_block(server, key, signature):
    s3 = client(server, key=key, secret=key, signature_version=signature)
    s3.put_object(Bucket="data", Key="a")
    with server.policy(READ_ONLY):
        assert status(s3.get_object, Bucket="data", Key="a") == 200
        assert status(s3.put_object, Bucket="data", Key="a") == 403
    assert status(s3.put_object, Bucket="data", Key="a") == 200


@pytest.mark.parametrize("signature", ["s3v4", "s3"])
@pytest.mark.parametrize(("document", "is_allowed"), [(READ_ONLY, False), (EVERYTHING, True)])
def test_presigned_url_and_form_follow_the_policy(server, signature, document, is_allowed):
    s3 = client(server, signature_version=signature)
    url = s3.generate_presigned_url("put_object", {"Bucket": "data", "Key": "a"})
    form = s3.generate_presigned_post("data", "a")
    with server.policy(document):
        put = httpx.put(url)
        post = httpx.post(form["url"], data=form["fields"], files={"file": b"x"})
    assert put.is_success is is_allowed
    assert post.is_success is is_allowed


def test_child_process_is_restricted(server):
    program = "import boto3; boto3.client('s3').put_object(Bucket='data', Key='a')"
    with server.policy(READ_ONLY):
        child = subprocess.run(
            [sys.executable, "-c", program], env=os.environ | server.environment(), capture_output=True
        )
    assert b"no statement of the policy allows s3:PutObject" in child.stderr


def test_sessions_of_root_are_restricted(server):
    earlier = session_client(server)
    with server.policy(READ_ONLY):
        later = session_client(server)
        assert status(earlier.put_object, Bucket="data", Key="a") == 403
        assert status(later.put_object, Bucket="data", Key="a") == 403
    assert status(later.put_object, Bucket="data", Key="a") == 200


def test_session_stays_restricted_when_it_is_authorized_again(server, s3):
    s3.put_object(Bucket="data", Key="a")
    session = session_client(server)
    tagging = {"TagSet": [{"Key": "team", "Value": "other"}]}
    condition = {"StringEquals": {"s3:RequestObjectTag/team": "data"}}
    with (
        server.policy(policy(allow("s3:PutObjectTagging", Condition=condition))),
        ThreadPoolExecutor() as pool,
        server.hold("PutObjectTagging") as hold,
    ):
        result = pool.submit(status, session.put_object_tagging, Bucket="data", Key="a", Tagging=tagging)
        hold.wait()
        server.create_bucket("other")  # after any change of a bucket, a session is loaded again
        hold.release()
        assert result.result() == 403


def test_missing_key_is_403_without_list_bucket(server, s3):
    with server.policy(READ_ONLY):
        assert status(s3.head_object, Bucket="data", Key="missing") == 403
    with server.policy(policy(allow(["s3:GetObject", "s3:ListBucket"]))):
        assert status(s3.head_object, Bucket="data", Key="missing") == 404


def test_extension_for_max_keys_does_not_reveal_a_missing_key(server, s3):
    listing = allow("s3:ListBucket", Condition={"Null": {"s3:max-keys": "false"}})
    with server.policy(policy(allow("s3:GetObject"), listing)):
        assert status(s3.head_object, Bucket="data", Key="missing") == 403


def test_missing_bucket_is_404_without_any_permission(server, s3):
    with server.policy(READ_ONLY):
        assert status(s3.list_objects_v2, Bucket="missing") == 404


def test_bucket_operations_need_their_permissions(server, s3):
    with server.policy(READ_ONLY):
        assert status(s3.list_buckets) == 403
        assert status(s3.create_bucket, Bucket="new") == 403
        assert status(s3.create_bucket, Bucket="data") == 403
        assert status(s3.head_bucket, Bucket="data") == 403
        assert status(s3.delete_bucket_policy, Bucket="data") == 403
        assert status(s3.delete_bucket, Bucket="data") == 403


def test_bucket_policy_can_lock_out_the_role(server, s3):
    locked = policy(deny("s3:*", "arn:aws:s3:::data", Principal="*"))
    s3.put_bucket_policy(Bucket="data", Policy=json.dumps(locked))
    with server.policy(EVERYTHING):
        assert status(s3.delete_bucket_policy, Bucket="data") == 403
        server.delete_bucket("data")


def test_bucket_of_another_account_needs_its_grant(server, s3):
    owner = client(server, key=SECOND["access_key"], secret=SECOND["secret_key"])
    owner.create_bucket(Bucket="foreign")
    with server.policy(EVERYTHING):
        assert status(s3.list_objects_v2, Bucket="foreign") == 403
        assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["data"]
        owner.put_bucket_acl(Bucket="foreign", ACL="authenticated-read")
        assert status(s3.list_objects_v2, Bucket="foreign") == 200


def test_iam_calls_follow_the_policy(server):
    iam = client(server, "iam")
    with server.policy(policy(allow("iam:CreateUser"))):
        assert status(iam.create_user, UserName="anna") == 200
        assert status(iam.list_users) == 403


def test_session_still_cannot_manage_users(server):
    keys = client(server, "sts").get_session_token()["Credentials"]
    iam = client(server, "iam", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])
    with server.policy(EVERYTHING):
        assert status(iam.create_user, UserName="anna") == 403


def test_sts_call_can_be_denied(server):
    sts = client(server, "sts")
    with server.policy(policy(deny("sts:*"))):
        assert (
            status(sts.assume_role, RoleArn="arn:aws:iam::123456789012:role/a", RoleSessionName="ab") == 403
        )
        assert status(sts.get_caller_identity) == 200


@pytest.mark.parametrize(("action", "expected"), [("s3:ListTagsForResource", 200), ("s3:GetBucket*", 403)])
def test_s3_control_needs_its_own_action(server, action, expected):
    control = client(server, "s3control")

    def without_account_in_host(request, **_):
        request.url = request.url.replace("//123456789012.", "//")

    control.meta.events.register("before-sign", without_account_in_host)
    with server.policy(policy(allow(action))):
        arguments = {"AccountId": "123456789012", "ResourceArn": "arn:aws:s3:::data"}
        assert status(control.list_tags_for_resource, **arguments) == expected


def test_inventory_needs_no_permission_for_objects(server, s3):
    inventory = {
        "Id": "daily",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": {"Bucket": "arn:aws:s3:::data", "Format": "CSV"}},
    }
    arguments = {"Bucket": "data", "Id": "daily", "InventoryConfiguration": inventory}
    with server.policy(policy(allow("s3:PutInventoryConfiguration"))):
        assert status(s3.put_bucket_inventory_configuration, **arguments) == 200


def test_user_keeps_its_own_policy(server):
    iam = client(server, "iam")
    iam.create_user(UserName="anna")
    iam.put_user_policy(UserName="anna", PolicyName="a", PolicyDocument=json.dumps(policy(allow("s3:Put*"))))
    key = iam.create_access_key(UserName="anna")["AccessKey"]
    anna = client(server, key=key["AccessKeyId"], secret=key["SecretAccessKey"])
    with server.policy(READ_ONLY):
        assert status(anna.put_object, Bucket="data", Key="a") == 200
        assert status(anna.get_object, Bucket="data", Key="a") == 403


def test_anonymous_client_stays_anonymous(server, s3):
    s3.put_object(Bucket="data", Key="public", ACL="public-read")
    s3.put_object(Bucket="data", Key="private")
    anonymous = client(server, signature_version=UNSIGNED)
    with server.policy(policy(allow("s3:GetObject", "arn:aws:s3:::data/private"))):
        assert status(anonymous.get_object, Bucket="data", Key="public") == 200
        assert status(anonymous.get_object, Bucket="data", Key="private") == 403


def test_helpers_are_unrestricted(server):
    with server.policy(policy(deny("*"))):
        server.create_bucket("new")
        server.fork_bucket("new", "fork")
        server.age("new", days=1)
        assert list(server.events("new")) == []
        assert server.requests() == []
        server.delete_bucket("fork")
        server.reset()


@pytest.mark.parametrize("initial", [False, True])
def test_reset_keeps_the_policy(server, s3, initial):
    with server.policy(READ_ONLY):
        server.reset(initial=initial)
        assert status(s3.list_buckets) == 403


def test_inner_block_replaces_the_policy(server, s3):
    with server.policy(READ_ONLY):
        with server.policy(EVERYTHING):
            assert status(s3.list_buckets) == 200
        assert status(s3.list_buckets) == 403


def test_server_that_is_not_for_tests_has_neither_method():
    with Server({"server": {"for_tests": False}}) as ordinary:
        with pytest.raises(RuntimeError, match="need a test server"), ordinary.policy(READ_ONLY):
            pass
        with pytest.raises(RuntimeError, match="need a test server"), ordinary.permissions():
            pass
