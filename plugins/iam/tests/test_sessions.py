"""STS gives temporary credentials, which work wherever a signature does."""

import json
import re
import string
from dataclasses import replace
from datetime import UTC, datetime
from random import Random
from urllib.parse import urlencode

import httpx
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST, SECOND
from tests.support.iam_policies import allow, policy
from tests.support.query_calls import KeyPair, outcome

ROLE = {"RoleArn": "arn:aws:iam::123456789012:role/team/loader", "RoleSessionName": "job-1"}
CHINESE = [chr(code) for code in range(0x4E00, 0x9FA5)]
CALLS = {
    "assume_role": ROLE,
    "get_session_token": {},
    "get_federation_token": {"Name": "visitor", "Policy": policy(allow("s3:*"))},
}


def pair_of(reply):
    keys = reply["Credentials"]
    return KeyPair("", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])


def policy_of_length(length, alphabet=string.ascii_letters + string.digits):
    """It has a random key, which cannot be compressed."""

    def text(padding):
        document = json.loads(policy(allow("s3:GetObject"), allow("s3:PutObject", f"b/{padding}")))
        return json.dumps(document, separators=(",", ":"), ensure_ascii=False)

    return text("".join(Random(1).choices(alphabet, k=length - len(text("")))))


@pytest.mark.parametrize("call", CALLS)
@pytest.mark.parametrize("caller", ["first account", "second account", "user"])
def test_session_has_the_rights_of_its_caller(connect, new_user, name, bucket, call, caller):
    parent = {"first account": FIRST, "second account": SECOND}.get(caller)
    parent = parent or new_user(allow("s3:*", name, f"{name}/*"))
    session = pair_of(getattr(connect("sts", parent), call)(**CALLS[call]))
    assert re.fullmatch("ASIA[A-Z2-7]{16}", session.access_key)
    s3 = connect("s3", session)
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="k", Body=b"text")
    assert connect("s3", parent).get_object(Bucket=name, Key="k")["Body"].read() == b"text"
    assert outcome(s3.get_object, Bucket=bucket, Key="a") == ("" if parent is FIRST else "403 AccessDenied")


def test_caller_identity_is_the_session_of_the_reply(connect, new_user):
    sts = connect("sts", new_user())
    user = sts.get_caller_identity()
    prefix = f"arn:aws:sts::{user['Account']}:"
    role, token, federated = (getattr(sts, call)(**parameters) for call, parameters in CALLS.items())
    expected = [
        (role, f"{user['UserId']}:job-1", f"{prefix}assumed-role/loader/job-1"),
        (token, user["UserId"], user["Arn"]),
        (federated, f"{user['Account']}:visitor", f"{prefix}federated-user/visitor"),
    ]
    for reply, id, arn in expected:
        identity = connect("sts", pair_of(reply)).get_caller_identity()
        assert identity["UserId"] == id
        assert identity["Arn"] == arn
        assert identity["Account"] == user["Account"]
    assert tuple(role["AssumedRoleUser"].values()) == expected[0][1:]
    assert tuple(federated["FederatedUser"].values()) == expected[2][1:]


@pytest.mark.parametrize(
    ("call", "default", "maximum"),
    [
        ("assume_role", 3600, 604_800),
        ("get_session_token", 43_200, 129_600),
        ("get_federation_token", 43_200, 129_600),
    ],
)
def test_duration_has_a_default_and_a_range(connect, call, default, maximum):
    request = getattr(connect("sts", parameter_validation=False), call)
    for seconds in (None, 900, maximum):
        before = datetime.now(UTC).replace(microsecond=0)
        reply = request(**CALLS[call], **({"DurationSeconds": seconds} if seconds else {}))
        issued = reply["Credentials"]["Expiration"].timestamp() - (seconds or default)
        assert before.timestamp() <= issued <= datetime.now(UTC).timestamp()
    for seconds in (899, maximum + 1, -1, "soon"):
        with pytest.raises(ClientError, match=f"ValidationError.*must be between 900 and {maximum}"):
            request(**CALLS[call], DurationSeconds=seconds)


def assume_role(server, place="body", **parameters):
    form = urlencode({"Action": "AssumeRole", "Version": "2011-06-15", **parameters})
    url, body = (f"{server.url}/?{form}", "") if place == "query" else (server.url, form)
    request = AWSRequest(
        "POST", url, data=body, headers={"content-type": "application/x-www-form-urlencoded"}
    )
    SigV4Auth(Credentials(FIRST.access_key, FIRST.secret_key), "sts", "us-east-1").add_auth(request)
    return httpx.post(url, content=body, headers=dict(request.headers), trust_env=False)


@pytest.mark.parametrize("place", ["body", "query"])
def test_assume_role_needs_no_parameters(server, place):
    assert ":assumed-role/role/session</Arn>" in assume_role(server, place).text


@pytest.mark.parametrize(
    "name", ["PolicyArns", "PolicyArns.member.1", "PolicyArns.member.0.arn", "PolicyArn"]
)
def test_managed_policy_in_another_form_is_refused_and_not_ignored(server, name):
    reply = assume_role(server, **{name: "arn:aws:iam::aws:policy/read-only"})
    assert reply.status_code == 400
    assert "must be PolicyArns.member.1.arn" in reply.text
    assert assume_role(server, **{name: ""}).status_code == 200  # SDKs send this for an empty list


def test_session_tags_do_not_meet_conditions(connect, new_user, new_session, bucket):
    condition = {"Condition": {"StringEquals": {"aws:PrincipalTag/team": "data"}}}
    user = new_user(allow("s3:GetObject") | condition)
    session = new_session(user, Tags=[{"Key": "team", "Value": "data"}], ExternalId="any")
    assert outcome(connect("s3", session).get_object, Bucket=bucket, Key="a") == "403 AccessDenied"


@pytest.mark.parametrize("version", ["s3v4", "s3"])
def test_session_signs_urls_and_forms(connect, new_session, bucket, version):
    session = new_session(FIRST, allow("s3:*", f"{bucket}/up/*"))
    s3 = connect("s3", session, signature_version=version)
    for key, written, read in (("up/k", 200, 200), ("private/b", 403, 403)):
        at = {"Bucket": bucket, "Key": key}
        url = s3.generate_presigned_url("put_object", at)
        assert httpx.put(url, content=b"by URL", trust_env=False).status_code == written
        form = s3.generate_presigned_post(**at)
        posted = httpx.post(form["url"], data=form["fields"], files={"file": b"by form"}, trust_env=False)
        assert posted.status_code == (204 if written == 200 else 403)
        reply = httpx.get(s3.generate_presigned_url("get_object", at), trust_env=False)
        assert reply.status_code == read
        assert (reply.content == b"by form") == (read == 200)


def test_largest_policy_fits_a_header_and_a_url(connect, s3, bucket):
    names = {"RoleArn": "arn:aws:iam::123456789012:role/" + "r" * 64, "RoleSessionName": "s" * 64}
    session = pair_of(connect("sts").assume_role(**names, Policy=policy_of_length(2048)))
    at = {"Bucket": bucket, "Key": "ä" * 512}
    s3.put_object(**at, Body=b"1")
    client = connect("s3", session, signature_version="s3v4")
    assert client.get_object(**at)["Body"].read() == b"1"
    url = client.generate_presigned_url("get_object", at)
    assert len(url) < 8000  # the default limit of nginx
    assert httpx.get(url, trust_env=False).content == b"1"


def test_white_space_of_a_policy_does_not_count(connect, bucket):
    indented = "\ufeff" + json.dumps(json.loads(policy_of_length(2048)), indent=4).replace("\n", "\r\n")
    session = pair_of(connect("sts").assume_role(**ROLE, Policy=indented))
    assert outcome(connect("s3", session).get_object, Bucket=bucket, Key="a") == ""


@pytest.mark.parametrize(
    ("parameters", "error"),
    [
        ({"Policy": policy_of_length(2049)}, "PackedPolicyTooLarge.*has 2049 characters.*the limit is 2048"),
        ({"Policy": policy_of_length(100_000)}, "PackedPolicyTooLarge.*has 100000 characters"),
        (
            {"Policy": policy_of_length(2048, CHINESE)},
            r"PackedPolicyTooLarge.*consumes \d+% .*4096 characters",
        ),
        ({"Policy": '{\n"Statement": [],}'}, "MalformedPolicyDocument.*line 2, column 16"),
        ({"Policy": ""}, "MalformedPolicyDocument"),
        ({"Policy": policy()}, "MalformedPolicyDocument.*Statement"),
        ({"Policy": policy(allow("s3:*") | {"Principal": "*"})}, "MalformedPolicyDocument.*Principal"),
        ({"Policy": policy(allow("s3:*", "b/\ud800"))}, "MalformedPolicyDocument"),
        ({"PolicyArns": [{"arn": "arn:aws:iam::aws:policy/none"}]}, "MalformedPolicyDocument.*policy/none"),
        ({"PolicyArns": [{"arn": "arn:aws:iam::aws:policy/admin"}] * 11}, "ValidationError.*at most 10"),
        ({"RoleSessionName": "two words"}, "ValidationError.*RoleSessionName"),
        ({"RoleSessionName": "n" * 65}, "ValidationError.*RoleSessionName"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_session_is_refused_with_the_cause(connect, parameters, error):
    with pytest.raises(ClientError, match=error):
        connect("sts", parameter_validation=False).assume_role(**ROLE | parameters)


def test_damaged_or_missing_token_is_refused(connect, new_session, bucket):
    session = new_session(FIRST)
    other = new_session(FIRST)

    def outcomes(pair):
        s3 = connect("s3", pair)
        sts = connect("sts", pair)
        return outcome(s3.list_objects_v2, Bucket=bucket), outcome(sts.get_caller_identity)

    token = session.token
    invalid = ("400 InvalidToken", "403 InvalidClientTokenId")
    for damaged in (other.token, token[:-1], token[1:], token + "A", token.partition(".")[0], "x", "ä"):
        assert outcomes(session) == ("", "")  # the signer is in the cache
        assert outcomes(replace(session, token=damaged)) == invalid
    assert outcomes(replace(session, token=None)) == ("403 InvalidAccessKeyId", invalid[1])
    assert outcomes(KeyPair("", FIRST.access_key, FIRST.secret_key, token)) == invalid
    assert outcomes(replace(session, secret_key=FIRST.secret_key)) == ("403 SignatureDoesNotMatch",) * 2


@pytest.mark.parametrize("change", ["disable", "disable and enable", "delete", "rename"])
def test_change_of_the_parent_ends_its_sessions(connect, iam, new_user, new_session, bucket, name, change):
    user = new_user(allow("s3:*"))
    session = new_session(user)
    clients = [connect("s3", session) for _ in range(8)]  # for both workers
    assert {outcome(s3.list_objects_v2, Bucket=bucket) for s3 in clients} == {""}
    key = {"UserName": user.user, "AccessKeyId": user.access_key}
    if change == "rename":
        iam.update_user(UserName=user.user, NewUserName=name)
    elif change == "delete":
        iam.delete_access_key(**key)
    else:
        iam.update_access_key(**key, Status="Inactive")
    if change == "disable and enable":
        iam.update_access_key(**key, Status="Active")
    has_parent = change in ("rename", "disable and enable")
    error = "400 InvalidToken" if has_parent else "403 InvalidAccessKeyId"
    assert {outcome(s3.list_objects_v2, Bucket=bucket) for s3 in clients} == {error}
    if has_parent:
        assert outcome(connect("s3", new_session(user)).list_objects_v2, Bucket=bucket) == ""


def test_session_follows_the_current_policies_of_its_user(connect, iam, new_user, new_session, bucket):
    user = new_user(allow("s3:*"))
    s3 = connect("s3", new_session(user))
    s3.list_objects_v2(Bucket=bucket)
    iam.put_user_policy(UserName=user.user, PolicyName="rights", PolicyDocument=policy(allow("s3:GetObject")))
    assert outcome(s3.list_objects_v2, Bucket=bucket) == "403 AccessDenied"
    assert outcome(s3.get_object, Bucket=bucket, Key="a") == ""
