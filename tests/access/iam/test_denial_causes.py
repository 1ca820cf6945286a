"""The cause of AccessDenied names the missing right, the nearest right, and a remedy that helps."""

import re

import httpx
import pytest
from bleepstore.auth.users.built_in_policies import statements

from tests.access.iam.refusal_causes import Causes, run_remedy
from tests.support.accounts import SECOND
from tests.support.iam_policies import allow, deny, policy
from tests.support.query_calls import KeyPair
from tests.support.server import ServerProcess
from tests.support.wire.signed_wire import Wire


@pytest.fixture
def causes(server):
    return Causes(server)


def test_listing_without_slash_names_the_folder_and_a_command_that_runs(causes, connect, new_user, bucket):
    pair = new_user(
        *statements("read-only", f"{bucket}/other/"), *statements("read-write", f"{bucket}/uploads/")
    )
    cause = causes.of(connect("s3", pair).list_objects_v2, Bucket=bucket, Prefix="uploads")
    assert cause.startswith(
        f"The user {pair.user} lacks s3:ListBucket on `arn:aws:s3:::{bucket}`, with the prefix `uploads`. "
        f"The user {pair.user} may list `uploads/`, but requested `uploads`. Send the prefix `uploads/`. "
        "Check it with "
    )
    assert run_remedy(cause, status=1).startswith("denied: no policy")


def test_grant_is_as_narrow_as_the_request_and_only_for_another_folder(causes, connect, new_user, bucket):
    client = connect("s3", new_user(*statements("read-write", f"{bucket}/raw/")))
    for prefix, right in (("", "raw/"), ("/raw/a", "raw/a"), ("Raw", "raw/")):
        cause = causes.of(client.list_objects_v2, Bucket=bucket, Prefix=prefix)
        assert f"Send the prefix `{right}`." in cause
        assert "Allow" not in cause
    assert "Use the key `raw/A`." in causes.of(client.put_object, Bucket=bucket, Key="RAW/A")
    cause = causes.of(client.list_objects_v2, Bucket=bucket, Prefix="ra")
    assert f"Allow s3:ListBucket on `arn:aws:s3:::{bucket}`" in cause
    assert "StringEquals on s3:prefix `ra`" in cause


def test_right_that_a_deny_or_a_session_removes_is_not_claimed(
    causes, connect, new_user, new_session, bucket
):
    places = [f"{bucket}/{folder}/*" for folder in ("in1", "in2", "other")]
    pair = new_user(allow("s3:PutObject", *places), deny("s3:PutObject", f"{bucket}/in1/secret/*"))
    session = new_session(pair, allow("s3:PutObject", places[0], places[2], f"{bucket}/in3/*"))
    cause = causes.of(connect("s3", session).put_object, Bucket=bucket, Key="in2/a")
    assert f"session of user {pair.user}" in cause
    assert "may write `other/`," in cause
    assert "requested `in2/a`" in cause
    assert f"Allow s3:PutObject on `arn:aws:s3:::{bucket}/in2/a`" in cause
    assert cause.endswith("session policy.")


def test_values_of_a_referer_condition_are_not_shown(server, causes, s3, bucket):
    statement = {**allow("s3:GetObject", f"{bucket}/*"), "Principal": "*"}
    statement["Condition"] = {"StringLike": {"aws:Referer": "the-password"}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    cause = causes.of_reply(httpx.get(f"{server.url}/{bucket}/a", headers={"referer": "a-wrong-password"}))
    assert "the condition StringLike on `aws:referer`." in cause
    assert "password" not in cause


@pytest.mark.full
def test_listing_without_prefix_says_so(causes, connect, new_user, bucket):
    home = {"StringLike": {"s3:prefix": "home/${aws:username}/*"}}
    pair = new_user({**allow("s3:ListBucket", bucket), "Condition": home})
    cause = causes.of(connect("s3", pair).list_objects_v2, Bucket=bucket)
    assert ", with no prefix." in cause
    assert f"may list `home/{pair.user}/`," in cause
    assert "requested the whole bucket" in cause


@pytest.mark.full
def test_put_with_tags_names_the_action_for_tags(causes, connect, new_user, new_session, bucket):
    writer = new_user(allow("s3:PutObject", f"{bucket}/*"))
    session = new_session(new_user(allow("s3:*")), allow("s3:PutObject"))
    for pair in (writer, session):
        cause = causes.of(connect("s3", pair).put_object, Bucket=bucket, Key="k", Tagging="a=b")
        assert f"lacks s3:PutObjectTagging on `arn:aws:s3:::{bucket}/k`." in cause
        assert "may write this object (s3:PutObject)." in cause
        assert "Allow s3:PutObjectTagging on " in cause


@pytest.mark.full
def test_copy_names_its_source(causes, connect, new_user, bucket):
    pair = new_user(*statements("read-write", f"{bucket}/public/"))
    copy = connect("s3", pair).copy_object
    for key in ("private/b", "private/absent"):
        cause = causes.of(copy, Bucket=bucket, Key="public/b", CopySource=f"{bucket}/{key}")
        assert f"lacks s3:GetObject on `arn:aws:s3:::{bucket}/{key}`" in cause
        assert "source of the copy" in cause
        assert f"may read `public/`, but requested `{key}`." in cause
    cause = causes.of(copy, Bucket=bucket, Key="private/c", CopySource=f"{bucket}/private/b")
    for action, key in (("s3:PutObject", "private/c"), ("s3:GetObject", "private/b")):
        assert f"lacks {action} on `arn:aws:s3:::{bucket}/{key}`" in cause
        assert f"Allow {action} on `arn:aws:s3:::{bucket}/{key}`" in cause
    assert "s3:GetObject on" not in causes.of(copy, Bucket=bucket, Key="c", CopySource=f"{bucket}/public/b")


@pytest.mark.full
def test_missing_key_names_the_right_to_list(causes, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    cause = causes.of(connect("s3", pair).head_object, Bucket=bucket, Key="absent")
    assert "lacks s3:ListBucket" in cause
    assert "The object does not exist." in cause


@pytest.mark.full
def test_right_of_a_group_in_another_bucket_is_the_nearest(causes, connect, iam, s3, new_user, bucket, name):
    pair = new_user()
    s3.create_bucket(Bucket=name)
    iam.create_group(GroupName=name)
    rights = policy(allow("s3:GetObject", f"{name}/*", f"{bucket}-absent/*"))
    iam.put_group_policy(GroupName=name, PolicyName="rights", PolicyDocument=rights)
    iam.add_user_to_group(GroupName=name, UserName=pair.user)
    cause = causes.of(connect("s3", pair).get_object, Bucket=bucket, Key="a")
    assert re.search(f"may read all [^`]*`{name}`", cause)
    assert f"requested the bucket `{bucket}`" in cause


@pytest.mark.full
def test_reader_that_writes_may_read(causes, connect, new_user, bucket):
    client = connect("s3", new_user(*statements("read-only", bucket)))
    assert "may read this object (s3:GetObject)." in causes.of(client.put_object, Bucket=bucket, Key="a")
    assert "may read all objects" in causes.of(client.delete_bucket_cors, Bucket=bucket)


@pytest.mark.full
def test_user_of_a_folder_that_lists_or_creates_buckets_may_read_the_folder(
    causes, connect, new_user, bucket
):
    client = connect("s3", new_user(*statements("read-write", f"{bucket}/raw/")))
    for cause in (causes.of(client.list_buckets), causes.of(client.create_bucket, Bucket=bucket)):
        assert "may read `raw/`" in cause


@pytest.mark.full
def test_failed_condition_is_named_with_its_values(causes, connect, new_user, bucket):
    office = {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}
    pair = new_user({**allow("s3:GetObject", f"{bucket}/*"), "Condition": office})
    cause = causes.of(connect("s3", pair).get_object, Bucket=bucket, Key="a")
    assert "`aws:sourceip`" in cause
    assert "policy has `192.0.2.0/24`" in cause
    assert "request has `127.0.0.1`" in cause
    assert " may " not in cause


@pytest.mark.full
def test_costly_policy_is_not_searched_for_a_right(causes, connect, iam, new_user, bucket, name):
    pair = new_user(allow("s3:PutObject", f"{bucket}/in/*"))
    for number in range(2):
        costly = policy(allow("s3:PutObject", *(f"{bucket}/{'*a?' * 40}{each}" for each in range(35))))
        arn = iam.create_policy(PolicyName=f"{name}-{number}", PolicyDocument=costly)["Policy"]["Arn"]
        iam.attach_user_policy(UserName=pair.user, PolicyArn=arn)
    cause = causes.of(connect("s3", pair).put_object, Bucket=bucket, Key="a" * 1000)
    assert "lacks s3:PutObject" in cause
    assert " may " not in cause


@pytest.mark.full
def test_explicit_deny_gets_no_grant(causes, connect, new_user, bucket):
    pair = new_user(allow("s3:*"), deny("s3:GetObject", f"{bucket}/private/*"))
    cause = causes.of(connect("s3", pair).get_object, Bucket=bucket, Key="private/b")
    assert "statement 2 of policy rights" in cause
    assert f"user {pair.user} denies s3:GetObject" in cause
    assert "cannot override" in cause
    assert "may read" not in cause
    assert "Allow " not in cause


@pytest.mark.full
def test_other_account_and_anonymous_client_get_rights_of_the_bucket_policy(
    server, causes, connect, s3, bucket
):
    public = {**allow("s3:GetObject", f"{bucket}/public/*"), "Principal": "*"}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(public))
    of_account = causes.of(connect("s3", SECOND).get_object, Bucket=bucket, Key="a")
    assert f"allow s3:GetObject on `arn:aws:s3:::{bucket}/a`" in of_account
    assert "its owner" in of_account
    assert "in the bucket policy" in of_account
    anonymous = causes.of_reply(httpx.get(f"{server.url}/{bucket}/a"))
    assert "The request has no signature" in anonymous
    for cause in (of_account, anonymous):
        assert "may read `public/`, but requested `a`." in cause
        assert run_remedy(cause, status=1).startswith("denied: neither a policy")
    assert "can allow" not in causes.of(connect("s3", SECOND).get_bucket_policy, Bucket=bucket)


@pytest.mark.full
def test_actions_of_iam_and_sts_are_named(causes, connect, new_user, new_session, name):
    pair = new_user(deny("sts:GetSessionToken"))
    cause = causes.of(connect("iam", pair).create_user, UserName=name)
    assert "lacks iam:CreateUser on `arn:aws:iam::" in cause
    assert "denied" in run_remedy(cause, status=1)
    assert "lacks sts:GetSessionToken" in causes.of(connect("sts", pair).get_session_token)
    assert "Allow" not in causes.of(connect("iam", new_session(pair)).create_user, UserName=name)
    assert "lacks s3:ListAllMyBuckets" in causes.of(connect("s3", pair).list_buckets)


@pytest.mark.full
@pytest.mark.parametrize(
    "key", ["a'; touch x; $(id) \"b", "a`bleepstore user remove x`", "a\x1b[2J\n", "ä" * 500]
)
def test_key_of_a_client_stays_text(causes, connect, new_user, bucket, key):
    cause = causes.of(connect("s3", new_user()).put_object, Bucket=bucket, Key=key)
    assert "`bleepstore user" not in cause
    if "admin explain" in cause:
        assert run_remedy(cause, status=1).startswith("denied: no policy")


@pytest.mark.full
def test_refusals_without_a_policy_name_their_own_cause(causes, connect, new_user, s3, name):
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    version = s3.put_object(Bucket=name, Key="k", ObjectLockLegalHoldStatus="ON")["VersionId"]
    client = connect("s3", new_user(allow("s3:DeleteObjectVersion")))
    locked = causes.of(
        client.delete_object, Bucket=name, Key="k", VersionId=version, BypassGovernanceRetention=True
    )
    assert locked.startswith("A legal hold")
    link = connect("s3", signature_version="s3v4").generate_presigned_url(
        "get_object", {"Bucket": name, "Key": "k"}
    )
    assert "these headers: `x-amz-meta-a`." in causes.of_reply(httpx.get(link, headers={"x-amz-meta-a": "b"}))
    link = s3.generate_presigned_url("get_object", {"Bucket": name, "Key": "k"}, ExpiresIn=-60)
    assert causes.of_reply(httpx.get(link)).startswith("The link expired at ")
    form = s3.generate_presigned_post(name, "k")
    reply = httpx.post(form["url"], data={**form["fields"], "acl": "private"}, files={"file": b""})
    assert "policy does not list" in causes.of_reply(reply)


@pytest.mark.full
def test_retention_names_the_remedy_of_its_mode(causes, connect, new_user, s3, name):
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    delete = connect("s3", new_user(allow("s3:DeleteObjectVersion"))).delete_object
    for mode, bypass, remedy in (
        ("COMPLIANCE", True, "No permission bypasses it"),
        ("GOVERNANCE", False, "send x-amz-bypass-governance-retention: true"),
        ("GOVERNANCE", True, f"Allow s3:BypassGovernanceRetention on `arn:aws:s3:::{name}/k`"),
    ):
        stored = s3.put_object(
            Bucket=name, Key="k", ObjectLockMode=mode, ObjectLockRetainUntilDate="2090-01-01"
        )
        version = stored["VersionId"]
        cause = causes.of(delete, Bucket=name, Key="k", VersionId=version, BypassGovernanceRetention=bypass)
        assert mode in cause, cause
        assert remedy in cause, cause
        assert "legal hold" not in cause, cause


@pytest.mark.full
@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_damaged_link_names_the_damage_and_no_secret(causes, connect, bucket, version):
    client = connect("s3", signature_version=version)
    link = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "k"})
    for old, new in (("&", "&amp;"), ("&", "\\u0026"), ("&", "%26"), ("?", "%3F"), ("=", "%3D")):
        cause = causes.of_reply(httpx.get(link.replace(old, new)))
        assert "link is damaged" in cause
        assert f"`{new}` in place of `{old}`" in cause
        assert link.partition("Signature=")[2][:8] not in cause
    assert "ends before its first `&`" in causes.of_reply(httpx.get(link.partition("&")[0]))
    assert "Signature`" in causes.of_reply(httpx.get(link.replace("Signature=", "x=")))


@pytest.mark.full
def test_website_names_the_bucket_policy(server, causes, s3, bucket):
    s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    cause = causes.of_reply(httpx.get(server.url, headers={"host": f"{bucket}.s3-website.localhost"}))
    assert "in the bucket policy" in cause
    assert "sign it" not in cause


@pytest.mark.full
def test_write_to_a_read_only_folder_gets_no_grant(tmp_path):
    (tmp_path / "files/box").mkdir(parents=True)
    files = {"path": str(tmp_path / "files"), "read_only": True}
    server = ServerProcess(tmp_path / "server", settings={"storage": {"backend": "files", "files": files}})
    try:
        causes = Causes(server.start())
        server.iam.create_user(UserName="app")
        key = server.iam.create_access_key(UserName="app")["AccessKey"]
        client = server.client(KeyPair("app", key["AccessKeyId"], key["SecretAccessKey"]))
        cause = causes.of(client.put_object, Bucket="box", Key="a")
        assert "is read-only" in cause
        assert "Allow" not in cause
    finally:
        server.kill()


@pytest.mark.full
def test_denied_key_of_a_batch_delete_is_named(causes, connect, new_user, bucket):
    client = connect("s3", new_user(allow("s3:DeleteObject", f"{bucket}/private/*")))
    reply = client.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a"}, {"Key": "private/b"}]})
    cause = causes.record(reply["ResponseMetadata"]["RequestId"])["cause"]
    assert f"lacks s3:DeleteObject on `arn:aws:s3:::{bucket}/a`." in cause
    assert "may delete `private/`, but requested `a`." in cause


@pytest.mark.full
def test_dialect_of_minio_has_causes(tmp_path):
    server = ServerProcess(tmp_path, settings={"server": {"dialect": "minio"}})
    try:
        causes = Causes(server.start())
        bucket = server.bucket("a")
        server.iam.create_user(UserName="app")
        rights = policy(allow("s3:PutObject", f"{bucket}/in/*"))
        server.iam.put_user_policy(UserName="app", PolicyName="rights", PolicyDocument=rights)
        key = server.iam.create_access_key(UserName="app")["AccessKey"]
        client = server.client(KeyPair("app", key["AccessKeyId"], key["SecretAccessKey"]))
        cause = causes.of(client.put_object, Bucket=bucket, Key="out/a", Tagging="a=b")
        assert "lacks s3:PutObject on" in cause
        assert "may write `in/`, but requested `out/a`." in cause
        assert "lacks s3:ListAllMyBuckets" in causes.of(client.list_buckets)
    finally:
        server.kill()


def test_proposed_value_that_aws_lacks_is_pointed_out(causes, connect, new_user, bucket):
    cause = causes.of(connect("s3", new_user()).head_bucket, Bucket=bucket)
    assert "s3:max-keys `none`" in cause
    assert "AWS does not have the value `none`" in cause


def test_proposed_action_that_aws_lacks_is_pointed_out(server, causes, new_user, bucket):
    reply = Wire(server, new_user()).ask("GET", f"/{bucket}?events=s3%3AObjectCreated%3A%2A", b"")
    cause = causes.record(reply.headers["x-amz-request-id"])["cause"]
    assert "Allow s3:ListenBucketNotification" in cause
    assert "AWS does not list s3:ListenBucketNotification" in cause


def test_proposal_that_works_on_aws_does_not_mention_it(causes, connect, new_user, bucket):
    cause = causes.of(connect("s3", new_user()).list_objects_v2, Bucket=bucket)
    assert "Allow s3:ListBucket" in cause
    assert "AWS" not in cause
