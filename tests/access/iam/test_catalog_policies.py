"""The policies that table catalogs write: Polaris, Lakekeeper, Gravitino and Unity Catalog."""

import json
from datetime import UTC, datetime, timedelta

import pytest
from bleepstore.metadata.commands.store_commands import KEY_LEVEL
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import add_access_key, outcome
from tests.support.releases.archives import feature_level_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

DENIED = "403 AccessDenied"
FOLDER = "t*?$/"
ESCAPED = "t${*}${?}${$}/"
NEIGHBOURS = ("tab$/", "t*b$/", "ta?$/", "t*?/", ESCAPED)
KMS = {
    "Effect": "Allow",
    "Action": ["kms:Decrypt", "kms:GenerateDataKey", "kms:DescribeKey"],
    "Resource": "arn:aws:kms:us-east-1:123456789012:key/*",
    "Condition": {
        "StringEquals": {"kms:ViaService": "s3.us-east-1.amazonaws.com"},
        "StringLike": {"kms:EncryptionContext:aws:s3:arn": ["arn:aws:s3:::lake", "arn:aws:s3:::lake/t/*"]},
    },
}


def listing(bucket, prefixes, operator="StringLike"):
    return allow("s3:ListBucket", bucket) | {"Condition": {operator: {"s3:prefix": prefixes}}}


def table(bucket, folder):
    """The statements for one table."""
    actions = ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject", "s3:DeleteObject"]
    location = allow("s3:GetBucketLocation", bucket)
    return [allow(actions, f"{bucket}/{folder}*"), listing(bucket, f"{folder}*"), location]


def outcomes(s3, bucket, folder):
    """The distinct results of writing, reading, listing and deleting in a folder."""
    key = {"Bucket": bucket, "Key": f"{folder}data"}
    return {
        outcome(s3.put_object, **key),
        outcome(s3.get_object, **key),
        outcome(s3.list_objects_v2, Bucket=bucket, Prefix=folder),
        outcome(s3.delete_object, **key),
    }


@pytest.fixture
def vend(connect, new_session):
    """An S3 client with a session of the first account, narrowed to these statements."""
    return lambda *statements, **parameters: connect("s3", new_session(FIRST, *statements, **parameters))


def store(place, statements, connect, url, name, bucket):
    """Create the user ``name`` with rights from a policy in this place, and return its key pair."""
    iam = connect("iam", endpoint_url=url)
    document = policy(*statements)
    arn = iam.create_user(UserName=name)["User"]["Arn"]
    everything = policy(allow("s3:*"))
    if place in ("user", "key"):
        inline = document if place == "user" else everything
        iam.put_user_policy(UserName=name, PolicyName="table", PolicyDocument=inline)
    elif place == "group":
        iam.create_group(GroupName=name)
        iam.add_user_to_group(GroupName=name, UserName=name)
        iam.put_group_policy(GroupName=name, PolicyName="table", PolicyDocument=document)
    elif place == "bucket":
        named = policy(*(statement | {"Principal": {"AWS": arn}} for statement in statements))
        connect("s3", endpoint_url=url).put_bucket_policy(Bucket=bucket, Policy=named)
    else:
        first = document if place == "managed" else everything
        managed = iam.create_policy(PolicyName=name, PolicyDocument=first)["Policy"]["Arn"]
        iam.attach_user_policy(UserName=name, PolicyArn=managed)
        if place == "version":
            iam.create_policy_version(PolicyArn=managed, PolicyDocument=document, SetAsDefault=True)
    return add_access_key(
        url, FIRST, UserName=name, **({"PolicyDocument": document} if place == "key" else {})
    )


# --- special characters -------------------------------------------------------------------------------------


@pytest.mark.parametrize("place", ["session", "key", "user", "group", "managed", "bucket"])
def test_special_characters_match_only_themselves(server, connect, new_session, name, bucket, place):
    statements = table(bucket, ESCAPED)
    if place == "session":
        session = new_session(FIRST, *statements)
    else:
        session = new_session(store(place, statements, connect, server.url, name, bucket))
    s3 = connect("s3", session)
    assert outcomes(s3, bucket, FOLDER) == {""}
    for folder in NEIGHBOURS:
        assert outcomes(s3, bucket, folder) == {DENIED}, folder


@pytest.mark.parametrize("operator", ["StringEquals", "StringEqualsIgnoreCase", "ArnEquals", "ArnLike"])
def test_special_characters_work_with_each_operator(vend, bucket, operator):
    s3 = vend(listing(bucket, ESCAPED, operator))
    results = [outcome(s3.list_objects_v2, Bucket=bucket, Prefix=prefix) for prefix in (FOLDER, *NEIGHBOURS)]
    assert results == ["", *[DENIED] * len(NEIGHBOURS)]


def test_deny_with_special_characters_covers_only_its_folder(vend, bucket):
    s3 = vend(allow("s3:*"), deny("s3:PutObject", f"{bucket}/{ESCAPED}*"))
    assert [outcome(s3.put_object, Bucket=bucket, Key=f"{f}k") for f in (FOLDER, "tab$/")] == [DENIED, ""]


def test_escaped_dollar_does_not_begin_the_name_of_the_user(connect, new_user, new_session, bucket):
    user = new_user(allow("s3:*"))
    s3 = connect("s3", new_session(user, *table(bucket, "${$}{aws:username}/")))
    assert outcomes(s3, bucket, "${aws:username}/") == {""}
    assert outcomes(s3, bucket, f"{user.user}/") == outcomes(s3, bucket, f"${user.user}/") == {DENIED}


def test_other_variable_is_refused_by_name(vend, s3, bucket):
    statement = allow("s3:GetObject", f"{bucket}/${{aws:userid}}/*")
    with pytest.raises(ClientError, match=r"MalformedPolicyDocument.*variable \$\{aws:userid\} is not"):
        vend(statement)
    with pytest.raises(ClientError, match=r"MalformedPolicy.*variable \$\{aws:userid\} is not"):
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement | {"Principal": "*"}))


@pytest.mark.full
@pytest.mark.parametrize("place", ["user", "group", "managed", "version", "bucket"])
def test_only_a_stored_special_character_raises_the_feature_level(tmp_path, connect, place):
    server = ServerProcess(tmp_path)
    database = tmp_path / "data" / "metadata.db"
    try:
        url = server.start().url
        s3 = connect("s3", endpoint_url=url)
        s3.create_bucket(Bucket="lake")
        revoke = deny("s3:*", "lake/*") | {
            "Condition": {"DateLessThan": {"aws:TokenIssueTime": "2020-01-01"}}
        }
        store(place, [*table("lake", "t/"), revoke], connect, url, "plain", "lake")
        escaped = table("lake", ESCAPED)
        connect("sts", endpoint_url=url).get_federation_token(Name="job", Policy=policy(*escaped, KMS))
        of_no_user = policy(escaped[0] | {"Principal": {"AWS": "arn:aws:iam::123456789012:user/missing"}})
        assert outcome(s3.put_bucket_policy, Bucket="lake", Policy=of_no_user) == "400 MalformedPolicy"
        assert feature_level_of(database) < KEY_LEVEL
        store(place, escaped, connect, url, "escaped", "lake")
        assert feature_level_of(database) == KEY_LEVEL
    finally:
        server.kill()


@pytest.mark.parametrize("section", ["groups", "policies"])
def test_configured_special_character_raises_the_feature_level(tmp_path, section):
    document = json.loads(policy(*table("lake", ESCAPED)))
    entry = document if section == "policies" else {"policy": document}
    server = ServerProcess(tmp_path, settings={section: {"table": entry}})
    try:
        assert server.start().stop() == 0
    finally:
        server.kill()
    assert feature_level_of(tmp_path / "data" / "metadata.db") == KEY_LEVEL


# --- shapes -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "statements",
    [
        [deny("*")],
        [deny("s3:DeleteObject", "other/*")],
        [KMS],
        [
            {"Effect": "Allow", "Action": "s3:ListBucket"},
            {"Effect": "Allow", "Action": ["s3:GetObject", "s3:GetObjectVersion"]},
        ],
    ],
    ids=["deny of everything", "deny of another bucket", "only KMS", "no resources"],
)
def test_policy_that_allows_no_resource_gives_no_rights(vend, bucket, statements):
    s3 = vend(*statements)
    assert outcomes(s3, bucket, "t/") | {outcome(s3.list_buckets)} == {DENIED}


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
def test_other_statement_without_a_resource_is_refused(vend, effect):
    with pytest.raises(ClientError, match=r"MalformedPolicyDocument.*Missing required field Resource"):
        vend({"Effect": effect, "Action": "s3:ListBucket" if effect == "Deny" else "s3:PutObject"})


def test_statement_and_resource_need_not_be_lists(vend, bucket):
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/private/*"}
    s3 = vend(Policy=json.dumps({"Version": "2012-10-17", "Statement": statement}))
    assert [outcome(s3.get_object, Bucket=bucket, Key=key) for key in ("private/b", "a")] == ["", DENIED]


def test_empty_and_repeated_elements_change_nothing(vend, bucket):
    objects = allow(["s3:*Object", "s3:*Object"], f"{bucket}/t/", f"{bucket}/t/*", f"{bucket}/t/*")
    objects |= {"Sid": "", "Condition": {}}
    s3 = vend(objects, objects, listing(bucket, ["t/*", "t/*"]), listing(bucket, "t/*"))
    assert outcomes(s3, bucket, "t/") == {""}
    assert outcomes(s3, bucket, "u/") == {DENIED}


@pytest.mark.parametrize(
    ("prefixes", "allowed"),
    [("t/*", ["t/", "t/data/"]), (["t", "t/*"], ["t", "t/", "t/data/"]), (["", "/*"], [""])],
    ids=["Polaris", "Gravitino", "Gravitino at the root"],
)
def test_listing_needs_a_matching_prefix(vend, bucket, prefixes, allowed):
    s3 = vend(listing(bucket, prefixes))
    for call in (s3.list_objects, s3.list_objects_v2):
        tried = ("", "t", "t/", "t/data/", "t2/", "private/")
        assert [prefix for prefix in tried if not outcome(call, Bucket=bucket, Prefix=prefix)] == allowed
        assert outcome(call, Bucket=bucket) == DENIED


def test_missing_object_is_reported_only_in_the_table(vend, bucket):
    """Writers check with HEAD that a file does not exist yet."""
    s3 = vend(*table(bucket, "t/"))
    assert [outcome(s3.head_object, Bucket=bucket, Key=key) for key in ("t/k", "u/k")] == [
        "404 404",
        "403 403",
    ]


def test_statement_about_kms_changes_nothing(vend, bucket):
    s3 = vend(*table(bucket, "t/"), KMS, KMS | {"Effect": "Deny", "Resource": "*"})
    assert outcomes(s3, bucket, "t/") == {""}
    assert outcomes(s3, bucket, "u/") == {DENIED}


@pytest.mark.parametrize("key", ["kms:ViaService", "kms:EncryptionContext:aws:s3:arn"])
@pytest.mark.parametrize(("operator", "is_met"), [("StringLike", False), ("StringLikeIfExists", True)])
def test_request_to_s3_has_no_keys_of_kms(vend, bucket, key, operator, is_met):
    mixed = allow(["s3:GetObject", "kms:Decrypt"]) | {"Condition": {operator: {key: "*"}}}
    allowing = vend(mixed)
    denying = vend(allow("s3:*"), mixed | {"Effect": "Deny"})
    assert outcome(allowing.get_object, Bucket=bucket, Key="a") == ("" if is_met else DENIED)
    assert outcome(denying.get_object, Bucket=bucket, Key="a") == (DENIED if is_met else "")


@pytest.mark.parametrize("partition", ["aws-cn", "aws-us-gov"])
def test_other_partition_gives_no_more_rights(vend, bucket, partition):
    def moved(*statements):
        return vend(Policy=policy(*statements).replace("arn:aws:", f"arn:{partition}:"))

    assert outcomes(moved(*table(bucket, "t/"), KMS), bucket, "t/") == {DENIED}
    others = {"Effect": "Allow", "Action": "s3:*", "NotResource": f"arn:aws:s3:::{bucket}/private/*"}
    for s3 in (moved(allow("s3:*"), deny("s3:*", f"{bucket}/private/*")), moved(others)):
        assert [outcome(s3.get_object, Bucket=bucket, Key=key) for key in ("a", "private/b")] == ["", DENIED]


def test_deny_of_all_other_resources_in_another_partition_denies_everything(vend, bucket):
    s3 = vend(allow("s3:*"), {"Effect": "Deny", "Action": "s3:*", "NotResource": "arn:aws-cn:s3:::*"})
    assert outcomes(s3, bucket, "t/") == {DENIED}


def test_put_object_covers_all_steps_of_a_multipart_upload(vend, s3, bucket):
    writer = vend(allow("s3:PutObject", f"{bucket}/t/*"))
    key = {"Bucket": bucket, "Key": "t/data"}
    upload = key | {"UploadId": writer.create_multipart_upload(**key)["UploadId"]}
    part = {"PartNumber": 1, "ETag": writer.upload_part(**upload, PartNumber=1, Body=b"rows")["ETag"]}
    writer.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert s3.get_object(**key)["Body"].read() == b"rows"
    assert outcome(writer.create_multipart_upload, Bucket=bucket, Key="u/data") == DENIED


# --- aws:TokenIssueTime -------------------------------------------------------------------------------------


def test_deny_by_issue_time_revokes_only_older_sessions(connect, iam, new_user, new_session, bucket):
    """https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_use_revoke-sessions.html"""
    user = new_user(allow("s3:*"))
    older = connect("s3", new_session(user))
    assert outcome(older.get_object, Bucket=bucket, Key="a") == ""
    cut = datetime.now(UTC)
    revoke = deny("*") | {"Condition": {"DateLessThan": {"aws:TokenIssueTime": cut.isoformat()}}}
    iam.put_user_policy(UserName=user.user, PolicyName="revoke", PolicyDocument=policy(revoke))
    wait_for(lambda: datetime.now(UTC) > cut + timedelta(milliseconds=1), "later millisecond")
    clients = (older, connect("s3", user), connect("s3", new_session(user)))
    assert [outcome(s3.get_object, Bucket=bucket, Key="a") for s3 in clients] == [DENIED, "", ""]


@pytest.mark.parametrize(("is_null", "expected"), [("true", [DENIED, ""]), ("false", ["", DENIED])])
def test_null_issue_time_is_true_only_for_permanent_keys(vend, s3, bucket, is_null, expected):
    condition = {"Principal": "*", "Condition": {"Null": {"aws:TokenIssueTime": is_null}}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(deny("s3:GetObject", f"{bucket}/*") | condition))
    assert [outcome(client.get_object, Bucket=bucket, Key="a") for client in (s3, vend())] == expected
