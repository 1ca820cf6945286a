"""The policy of a session or a key limits every call, and neither can manage users or start lasting work."""

import json
from datetime import UTC, datetime, timedelta
from urllib.parse import quote

import httpx
import pytest
from bleepstore_iam.query_service import ACTIONS
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import KeyPair, add_access_key, outcome

DENIED = "403 AccessDenied"
EVERYTHING = allow("*")
ROLE = {"RoleArn": "arn:aws:iam::123456789012:role/any", "RoleSessionName": "job-1"}
TOMORROW = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
RULES = {"Rules": [{"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}]}


@pytest.fixture
def new_key(server):
    def new_key(user, *statements, **parameters):
        if statements:
            parameters["PolicyDocument"] = policy(*statements)
        return add_access_key(server.url, FIRST, UserName=user.user, **parameters)

    return new_key


@pytest.fixture(params=["session of the first account", "session of a user", "key", "session of a key"])
def limited(request, new_user, new_session, new_key):
    """Gives keys of a caller with all rights, narrowed by these statements."""

    def limited(*statements):
        if request.param == "session of the first account":
            return new_session(FIRST, *statements)
        user = new_user(EVERYTHING)
        if request.param == "session of a user":
            return new_session(user, *statements)
        key = new_key(user, *statements)
        return key if request.param == "key" else new_session(key, EVERYTHING)

    return limited


def admin_status(server, keys, path, method="GET", content=None):
    url = f"{server.url}/_bleepstore/v1{path}"
    body = json.dumps(content) if content else ""
    request = AWSRequest(method, url, data=body)
    S3SigV4Auth(Credentials(keys.access_key, keys.secret_key, keys.token), "s3", "us-east-1").add_auth(
        request
    )
    return httpx.request(
        method, url, content=body, headers=dict(request.headers), trust_env=False
    ).status_code


def bucket_policy(s3, bucket, statement, principal):
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement | {"Principal": principal}))


def test_limit_applies_to_s3_iam_and_the_admin_api(server, connect, limited, bucket, name):
    keys = limited(allow("s3:GetObject", f"{bucket}/a"), allow(["iam:ListGroups", "bleepstore:GetServer"]))
    s3 = connect("s3", keys)
    iam = connect("iam", keys)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"
    with pytest.raises(ClientError, match=r"policy.* does not allow s3:GetObject"):
        s3.get_object(Bucket=bucket, Key="private/b")
    assert outcome(s3.get_object, Bucket=bucket, Key="missing") == DENIED
    assert outcome(s3.list_buckets) == outcome(s3.create_bucket, Bucket=name) == DENIED
    assert outcome(s3.put_bucket_policy, Bucket=bucket, Policy=policy(EVERYTHING)) == DENIED
    assert outcome(iam.list_groups) == ""
    assert outcome(iam.list_users) == DENIED
    paths = ("/server", "/configuration", f"/buckets/{bucket}/rights")
    assert [admin_status(server, keys, path) for path in paths] == [200, 403, 403]


def test_bucket_policy_and_acl_do_not_allow_past_a_limit(connect, s3, limited, bucket):
    keys = limited(allow("s3:ListBucket", bucket))
    client = connect("s3", keys)
    s3.put_object_acl(Bucket=bucket, Key="a", ACL="public-read")
    assert outcome(client.get_object, Bucket=bucket, Key="a") == DENIED
    caller = connect("sts", keys).get_caller_identity()["Account"]
    for principal in (
        "*",
        {"AWS": f"arn:aws:iam::{caller}:" + (f"user/{keys.user}" if keys.user else "root")},
    ):
        bucket_policy(s3, bucket, allow("s3:*", f"{bucket}/*"), principal)
        assert outcome(client.get_object, Bucket=bucket, Key="private/b") == DENIED
        reply = client.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}]})
        assert [error["Code"] for error in reply["Errors"]] == ["AccessDenied"]


def test_limit_adds_no_right(connect, new_user, new_session, new_key, bucket):
    user = new_user(allow("s3:GetObject", f"{bucket}/a"))
    for keys in (new_session(user, EVERYTHING), new_key(user, EVERYTHING), new_session(SECOND, EVERYTHING)):
        assert outcome(connect("s3", keys).get_object, Bucket=bucket, Key="private/b") == DENIED
        assert outcome(connect("iam", keys).list_users) == DENIED


def test_bucket_policy_that_names_a_user_applies_to_its_sessions(
    connect, iam, s3, new_user, new_session, bucket
):
    for own, statement, expected in (
        ([], allow("s3:GetObject", f"{bucket}/*"), ""),
        ([EVERYTHING], deny("s3:GetObject", f"{bucket}/*"), DENIED),
    ):
        user = new_user(*own)
        bucket_policy(s3, bucket, statement, {"AWS": iam.get_user(UserName=user.user)["User"]["Arn"]})
        for session in (new_session(user), new_session(user, EVERYTHING)):
            assert outcome(connect("s3", session).get_object, Bucket=bucket, Key="a") == expected


def test_federated_user_without_a_policy_has_no_permissions(server, connect, s3, bucket):
    keys = connect("sts").get_federation_token(Name="visitor")["Credentials"]
    session = KeyPair("", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])
    bucket_policy(s3, bucket, allow("s3:GetObject", f"{bucket}/*"), "*")
    assert outcome(connect("s3", session).get_object, Bucket=bucket, Key="a") == DENIED
    assert admin_status(server, session, "/server") == 403
    assert connect("sts", session).get_caller_identity()["Arn"].endswith(":federated-user/visitor")


def test_managed_session_policies_add_up_and_stay_current(connect, iam, new_session, bucket, name):
    arn = iam.create_policy(PolicyName=name, PolicyDocument=policy(allow("s3:GetObject")))["Policy"]["Arn"]
    s3 = connect("s3", new_session(FIRST, allow("s3:ListBucket"), PolicyArns=[{"arn": arn}]))

    def outcomes():
        return outcome(s3.list_objects_v2, Bucket=bucket), outcome(s3.get_object, Bucket=bucket, Key="a")

    assert outcomes() == ("", "")
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=policy(deny("s3:GetObject")), SetAsDefault=True)
    assert outcomes() == ("", DENIED)
    assert outcome(new_session, SECOND, PolicyArns=[{"arn": arn}]) == "400 MalformedPolicyDocument"
    iam.delete_policy_version(PolicyArn=arn, VersionId="v1")
    iam.delete_policy(PolicyArn=arn)
    iam.create_policy(PolicyName=name, PolicyDocument=policy(EVERYTHING))
    assert outcomes() == (DENIED, DENIED)


@pytest.mark.parametrize("kind", ["session", "key with a policy", "key with an expiry"])
def test_restricted_keys_change_nothing_in_iam(server, connect, new_user, new_session, new_key, kind):
    user = new_user(EVERYTHING)
    keys = {
        "session": lambda: new_session(FIRST),
        "key with a policy": lambda: new_key(user, EVERYTHING),
        "key with an expiry": lambda: new_key(user, Expiration=TOMORROW.isoformat()),
    }[kind]()
    iam = connect("iam", keys, parameter_validation=False)
    methods = {action: method for method, action in iam.meta.method_to_api_mapping.items()}
    reads = ("Get", "List", "Simulate", "Generate")
    changes = [action for action in ACTIONS["iam"] if action in methods and not action.startswith(reads)]
    assert {"CreateAccessKey", "UpdateAccessKey", "AttachUserPolicy", "AddUserToGroup"} < set(changes)
    for action in changes:
        with pytest.raises(ClientError, match=r"AccessDenied.*cannot manage users or keys"):
            getattr(iam, methods[action])()
    assert outcome(add_access_key, server.url, keys, UserName=user.user) == DENIED
    assert iam.get_user(UserName=user.user)["User"]["UserName"] == user.user


def test_session_cannot_request_another(connect, new_session):
    sts = connect("sts", new_session(FIRST))
    assert outcome(sts.assume_role, **ROLE) == outcome(sts.get_session_token) == DENIED
    assert outcome(sts.get_federation_token, Name="visitor") == DENIED


def test_session_ends_with_its_key_at_the_latest(connect, new_user, new_key):
    sts = connect("sts", new_key(new_user(), Expiration=TOMORROW.isoformat()))
    assert sts.assume_role(**ROLE, DurationSeconds=604_800)["Credentials"]["Expiration"] == TOMORROW


def test_deny_of_sts_refuses_a_session(connect, new_user, new_key):
    rights = EVERYTHING, deny("sts:*")
    for keys in (new_user(*rights), new_key(new_user(EVERYTHING), *rights)):
        sts = connect("sts", keys)
        assert outcome(sts.assume_role, **ROLE) == outcome(sts.get_session_token) == DENIED
        assert outcome(sts.get_caller_identity) == ""


def test_session_can_remove_but_not_put_rules_that_start_work(server, connect, s3, new_session, bucket):
    session = new_session(FIRST)
    client = connect("s3", session)
    at = {"Bucket": bucket}
    queue = {"QueueArn": "arn:aws:sqs:us-east-1:000000000000:any", "Events": ["s3:ObjectCreated:*"]}
    for put, configuration in (
        (client.put_bucket_lifecycle_configuration, {"LifecycleConfiguration": RULES}),
        (
            client.put_bucket_notification_configuration,
            {"NotificationConfiguration": {"QueueConfigurations": [queue]}},
        ),
    ):
        with pytest.raises(ClientError, match=r"AccessDenied.*Sign with a permanent access key"):
            put(**at, **configuration)
    assert admin_status(server, session, f"/buckets/{quote(bucket)}/keep-deleted", "PUT", {"days": 1}) == 403
    assert outcome(s3.get_bucket_lifecycle_configuration, **at) == "404 NoSuchLifecycleConfiguration"
    s3.put_bucket_lifecycle_configuration(**at, LifecycleConfiguration=RULES)
    client.delete_bucket_lifecycle(**at)
    client.put_bucket_notification_configuration(**at, NotificationConfiguration={})
    client.put_bucket_logging(**at, BucketLoggingStatus={})
    client.put_bucket_versioning(**at, VersioningConfiguration={"Status": "Enabled"})


def test_session_of_the_owner_cannot_remove_a_bucket_policy_that_denies_it(connect, s3, new_session, bucket):
    bucket_policy(s3, bucket, deny("s3:*", bucket), "*")
    assert outcome(connect("s3", new_session(FIRST)).delete_bucket_policy, Bucket=bucket) == DENIED
    s3.delete_bucket_policy(Bucket=bucket)
