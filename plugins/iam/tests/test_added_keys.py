"""AddAccessKey: chosen key pairs, and more keys than AWS allows."""

import base64
import csv
import io
from functools import partial

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, outcome

SECRET = "correct horse/+=&ü"


@pytest.fixture
def user(new_user):
    return new_user(allow("s3:*"))


@pytest.fixture
def add(server, user):
    return partial(add_access_key, server.url, FIRST, UserName=user.user)


def access_keys(iam, user):
    return {key["AccessKeyId"] for key in iam.list_access_keys(UserName=user.user)["AccessKeyMetadata"]}


@pytest.mark.parametrize("pattern", ["{}", "ASIA{}", "{}!\"#$%&'()*+-.:;<=>?@[\\]^_`|~"])
def test_chosen_pair_signs_headers_urls_and_sessions(connect, iam, add, new_session, bucket, name, pattern):
    keys = add(AccessKeyId=pattern.format(name), SecretAccessKey=SECRET)
    at = {"Bucket": bucket, "Key": "a"}
    for signer in (keys, new_session(keys)):
        assert connect("s3", signer).get_object(**at)["Body"].read() == b"a"
        for version in ("s3", "s3v4"):
            url = connect("s3", signer, signature_version=version).generate_presigned_url("get_object", at)
            assert httpx.get(url, trust_env=False).content == b"a"
    connect("iam", parameter_validation=False).delete_access_key(
        UserName=keys.user, AccessKeyId=keys.access_key
    )
    assert outcome(connect("s3", keys).get_object, **at) == "403 InvalidAccessKeyId"


def test_no_file_contains_a_chosen_secret(server, add, name):
    secret = f"secret-of-{name}".encode()
    add(AccessKeyId=name, SecretAccessKey=secret.decode())
    content = b"".join(path.read_bytes() for path in (server.directory / "data").iterdir() if path.is_file())
    assert f"key/{name}".encode() in content
    for form in (secret, secret.hex().encode(), base64.b64encode(secret)[:-4]):
        assert form not in content + server.log.read_bytes()


def test_session_does_not_outlive_a_pair_that_is_added_again(connect, add, new_session, bucket, name):
    pair = {"AccessKeyId": name, "SecretAccessKey": SECRET}
    keys = add(**pair, PolicyDocument=policy(allow("s3:ListBucket")))
    session = new_session(keys)
    connect("iam", parameter_validation=False).delete_access_key(UserName=keys.user, AccessKeyId=name)
    add(**pair)
    assert outcome(connect("s3", session).get_object, Bucket=bucket, Key="a") == "400 InvalidToken"


def test_user_can_have_more_keys_than_create_access_key_allows(connect, iam, add, user, bucket):
    added = [add() for _ in range(4)]
    assert access_keys(iam, user) == {keys.access_key for keys in (user, *added)}
    assert {outcome(connect("s3", keys).head_bucket, Bucket=bucket) for keys in added} == {""}
    assert outcome(iam.create_access_key, UserName=user.user) == "409 LimitExceeded"
    header, *rows = csv.reader(io.StringIO(iam.get_credential_report()["Content"].decode()))
    assert {len(row) for row in rows} == {len(header)}


@pytest.mark.parametrize(
    ("parameters", "error"),
    [
        ({"SecretAccessKey": "7-chars"}, "ValidationError.*secret key must have 8 to 256 characters"),
        ({"SecretAccessKey": ""}, "ValidationError.*secret key must have 8 to 256 characters"),
        ({"SecretAccessKey": "s" * 257}, "ValidationError.*secret key must have 8 to 256 characters"),
        ({"SecretAccessKey": "with a line feed\n"}, "ValidationError.*secret key must be one line"),
        ({"AccessKeyId": ""}, "ValidationError.*access key must have 1 to 128 characters"),
        ({"AccessKeyId": "k" * 129}, "ValidationError.*access key must have 1 to 128 characters"),
        (
            {"AccessKeyId": "a/b"},
            "ValidationError.*'/' at position 2.*Signature Version 4",
        ),
        ({"AccessKeyId": "a,b"}, "ValidationError.*contains ',' at position 2"),
        ({"AccessKeyId": "a b"}, "ValidationError.*contains ' ' at position 2"),
        ({"AccessKeyId": "aä"}, "ValidationError.*xe4' at position 2"),
        ({"AccessKeyId": FIRST.access_key}, "EntityAlreadyExists.*access key bleepstore already exists"),
        ({"AccessKeyId": SECOND.access_key}, "EntityAlreadyExists"),
        ({"Expiration": "tomorrow"}, "ValidationError.*Expiration must be a time such as"),
        ({"Expiration": "2020-01-01T00:00:00Z"}, "ValidationError.*Expiration must be in the future"),
        ({"PolicyDocument": ""}, "MalformedPolicyDocument"),
        ({"PolicyDocument": policy(allow("s3:*", "b/" + "k" * 6144))}, "LimitExceeded.*6144"),
        ({"UserName": "nobody"}, "NoSuchEntity"),
        ({"UserName": SECOND.access_key}, "UnmodifiableEntity"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_key_is_refused_with_the_cause_and_changes_nothing(iam, add, user, parameters, error):
    with pytest.raises(ClientError, match=error) as raised:
        add(**{"SecretAccessKey": SECRET} | parameters)
    assert (parameters.get("SecretAccessKey") or SECRET) not in str(raised.value)
    assert access_keys(iam, user) == {user.access_key}


def test_key_of_another_user_is_refused_and_keeps_working(connect, add, new_user):
    other = new_user()
    assert outcome(add, AccessKeyId=other.access_key, SecretAccessKey=SECRET) == "409 EntityAlreadyExists"
    assert connect("sts", other).get_caller_identity()["Arn"].endswith(f"/{other.user}")


@pytest.mark.parametrize(
    ("statements", "expected"),
    [
        ([allow(["iam:AddAccessKey", "iam:CreateAccessKey"])], ""),
        ([allow("iam:CreateAccessKey")], "403 AccessDenied"),
        ([allow("iam:*"), deny("iam:CreateAccessKey")], "403 AccessDenied"),
    ],
)
def test_add_access_key_needs_both_permissions(server, new_user, statements, expected):
    assert outcome(add_access_key, server.url, new_user(*statements)) == expected
