"""The allow that a cause proposes permits the refused request, and no request for another name."""

import re
from functools import partial

import httpx
import pytest

from tests.access.iam.refusal_causes import Causes
from tests.support import query_calls
from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.server import ServerProcess

NAMES = ("*", "?", "a", "a*", "$", "${*}", "${aws:username}", "${aws:userid}", "${jwt:sub}", "${", "$*")


@pytest.fixture(scope="module", params=["aws", "minio"])
def server(request, tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("advice"), settings={"server": {"dialect": request.param}})
    try:
        yield server.start()
    finally:
        server.kill()


@pytest.fixture(scope="module")
def connect(server):
    return partial(query_calls.connect, server.url)


@pytest.fixture(scope="module")
def iam(connect):
    return connect("iam", FIRST)


@pytest.fixture(scope="module")
def s3(connect):
    return connect("s3", FIRST)


@pytest.fixture
def causes(server):
    return Causes(server)


def follow(cause, iam, user):
    """Replace the user's policy with the proposed allow."""
    action, resource = re.search(r"Allow (\S+) on `([^`]+)`", cause).groups()
    statement = {"Effect": "Allow", "Action": action, "Resource": resource}
    for operator, values in re.findall(r"(StringEquals|Null) on (s3:[^,]+),", cause):
        statement.setdefault("Condition", {})[operator] = dict(re.findall(r"(\S+) `([^`]*)`", values))
    iam.put_user_policy(UserName=user, PolicyName="advice", PolicyDocument=policy(statement))


@pytest.mark.parametrize("parameter", ["Key", "Prefix", "Delimiter"])
def test_advice_allows_only_the_refused_name(causes, connect, iam, new_user, bucket, parameter):
    pair = new_user()
    client = connect("s3", pair)
    call = partial(client.list_objects_v2, Bucket=bucket, Prefix="p")
    if parameter == "Key":
        call = partial(client.delete_object, Bucket=bucket)
    advice = {name: causes.of(call, **{parameter: name}) for name in NAMES}
    for name, cause in advice.items():
        follow(cause, iam, pair.user)
        call(**{parameter: name})
        for other in {"*", "a", pair.user} - {name}:
            with pytest.raises(client.exceptions.ClientError, match="AccessDenied"):
                call(**{parameter: other})


def test_advice_for_a_whole_folder_has_only_the_last_wildcard(causes, connect, s3, new_user, bucket, name):
    s3.create_bucket(Bucket=name)
    for versioned in (bucket, name):
        s3.put_bucket_versioning(Bucket=versioned, VersioningConfiguration={"Status": "Enabled"})
    client = connect("s3", new_user(allow("s3:PutReplicationConfiguration")))
    rule = {"Status": "Enabled", "Prefix": "*/", "Destination": {"Bucket": f"arn:aws:s3:::{name}"}}
    replication = {"Role": "arn:aws:iam::123456789012:role/any", "Rules": [rule]}
    cause = causes.of(client.put_bucket_replication, Bucket=bucket, ReplicationConfiguration=replication)
    assert f"Allow s3:GetObject on `arn:aws:s3:::{bucket}/${{*}}/*`" in cause


def test_advice_for_a_missing_key_allows_no_listing(causes, connect, iam, new_user, bucket):
    pair = new_user(allow("s3:GetObject"))
    client = connect("s3", pair)
    with pytest.raises(client.exceptions.ClientError) as raised:
        client.get_object(Bucket=bucket, Key="private")
    if raised.value.response["Error"]["Code"] == "AccessDenied":  # MinIO's rules answer 404 at once
        follow(causes.of(client.get_object, Bucket=bucket, Key="private"), iam, pair.user)
    with pytest.raises(client.exceptions.NoSuchKey):
        client.get_object(Bucket=bucket, Key="private")
    assert "lacks s3:ListBucket" in causes.of(client.list_objects_v2, Bucket=bucket, Prefix="private")


def test_advice_for_a_request_that_lists_little_shows_no_further_keys(causes, connect, iam, new_user, bucket):
    pair = new_user()
    client = connect("s3", pair)
    listing = partial(client.list_objects_v2, Bucket=bucket)
    for call in (partial(client.head_bucket, Bucket=bucket), partial(listing, Delimiter="/")):
        follow(causes.of(call), iam, pair.user)
        call()
        assert "which shows all its keys" in causes.of(listing)
        assert "lacks s3:ListBucket" in causes.of(listing, Prefix="private/", Delimiter="/")


def test_advice_for_iam_allows_only_the_refused_path(causes, connect, iam, new_user, name):
    pair = new_user()
    create = partial(connect("iam", pair).create_group, GroupName=name)
    follow(causes.of(create, Path="/*/"), iam, pair.user)
    assert "lacks iam:CreateGroup" in causes.of(create, Path="/other/")
    create(Path="/*/")


def test_advice_has_no_name_that_was_changed_for_display(causes, connect, new_user, bucket):
    client = connect("s3", new_user())
    for name in ("*" * 100, "a" * 300, "a`b", "a\tb", "a?token=hidden"):
        of_key = causes.of(client.delete_object, Bucket=bucket, Key=name)
        of_prefix = causes.of(client.list_objects_v2, Bucket=bucket, Prefix=name)
        assert "Allow s3:DeleteObject on the requested resource (" in of_key
        assert "on s3:prefix with the requested value (" in of_prefix
        assert "hidden" not in of_key + of_prefix


def test_advice_warns_of_a_name_that_json_would_read_as_a_wildcard(causes, connect, new_user, bucket):
    cause = causes.of(connect("s3", new_user()).delete_object, Bucket=bucket, Key=r"\u002a")
    assert r"/\u002a`" in cause
    assert "escape its backslashes" in cause


def test_preflight_with_a_star_gets_no_advice_to_add_it(server, causes, s3, bucket):
    def check(origin, names):
        headers = {"origin": origin, "access-control-request-method": "PUT"}
        headers["access-control-request-headers"] = names
        cause = causes.of_reply(httpx.options(f"{server.url}/{bucket}/a", headers=headers))
        assert "wildcard" in cause
        assert "Add " not in cause

    rule = {"AllowedOrigins": ["https://app.example"], "AllowedMethods": ["PUT"]}
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [rule]})
    check("https://*", "range")
    check("https://app.example", "x-*")


def test_action_without_a_single_resource_keeps_its_wildcard(causes, connect, new_user):
    assert re.search(r"Allow iam:ListUsers on `[\w:]+:\*`", causes.of(connect("iam", new_user()).list_users))
