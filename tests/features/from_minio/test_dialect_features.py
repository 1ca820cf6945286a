"""Keys and ACLs in a store that got the dialect later, with the features that MinIO does not have."""

import json
import re
import secrets

import httpx
import pytest
from botocore.exceptions import ClientError

from tests.access.iam.guarded_scene import admin_call
from tests.features.from_minio.mc_program import Mc
from tests.features.from_minio.raw_bucket import RawBucket, keys_in
from tests.support.accounts import FIRST, SECOND, Account
from tests.support.emulators import aws
from tests.support.jobs import REPORTS, arn, generated
from tests.support.replication import put_rules, rule, target, versioned_bucket
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

ROOT = Account("root/with/slashes", "root-secret")
EVERYONE = {"Type": "Group", "URI": "http://acs.amazonaws.com/groups/global/AllUsers"}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """The bucket ``old`` got its grants and keys with AWS's rules."""
    settings = {"bucket_logging": {"interval": "200ms"}}
    server = ServerProcess(tmp_path_factory.mktemp("dialect"), settings=settings, buckets=[REPORTS]).start()
    try:
        s3 = server.s3
        versioned_bucket(s3, "old", ACL="public-read-write")
        s3.put_object(Bucket="old", Key="public", Body=b"old", ACL="public-read")
        s3.put_object(Bucket="old", Key="a//b", Body=b"old")
        server.client(SECOND).put_object(Bucket="old", Key="foreign", Body=b"old")
        s3.create_bucket(Bucket="logged")
        grants = [{"Grantee": EVERYONE, "Permission": "READ"}]
        log = {"TargetBucket": REPORTS, "TargetPrefix": "/log/", "TargetGrants": grants}
        s3.put_bucket_logging(Bucket="logged", BucketLoggingStatus={"LoggingEnabled": log})
        server.settings = {**settings, "server": {"dialect": "minio"}}
        yield server.restart()
    finally:
        server.kill()


@pytest.fixture
def bucket(server):
    return RawBucket(f"127.0.0.1:{server.port}")


@pytest.fixture
def other(tmp_path):
    """A server with AWS's rules, whose bucket ``source`` has the keys ``/a`` and ``b``."""
    other = ServerProcess(tmp_path, keeps_port=True).start()
    try:
        versioned_bucket(other.s3, "source")
        for key in ("/a", "b"):
            other.s3.put_object(Bucket="source", Key=key, Body=b"data")
        yield other
    finally:
        other.kill()


def console_of(server, account=FIRST):
    url = server.console
    console = httpx.Client(base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False)
    keys = {"access_key": account.access_key, "secret_key": account.secret_key}
    assert console.post("/sign-in", data=keys).status_code == 303
    return console


def test_older_grants_give_no_access_and_are_not_shown(server, bucket):
    for method, path in (("GET", "/old"), ("GET", "/old/public"), ("PUT", "/old/new")):
        assert bucket.send(method, path).status == 403
    with pytest.raises(ClientError, match="AccessDenied"):
        server.client(SECOND).get_object(Bucket="old", Key="foreign")
    assert server.read("old", "foreign") == b"old"
    assert len(server.s3.get_bucket_acl(Bucket="old")["Grants"]) == 1
    assert len(server.s3.get_object_acl(Bucket="old", Key="public")["Grants"]) == 1


def test_older_key_with_two_slashes_can_be_read_and_deleted(server):
    assert server.read("old", "a//b") == b"old"
    server.s3.delete_object(Bucket="old", Key="a//b")
    assert "a//b" not in server.keys("old")


def test_upload_with_acl_passes_ownership_and_public_access_block(server):
    s3 = server.s3
    name = server.bucket(ACL="public-read", ObjectOwnership="BucketOwnerEnforced")
    s3.put_public_access_block(Bucket=name, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    s3.put_object(Bucket=name, Key="unique-key", ACL="public-read")
    assert server.rows("SELECT acl FROM current WHERE CAST(key AS TEXT) = 'unique-key'") == [(None,)]
    with pytest.raises(ClientError, match="NotImplemented"):
        s3.put_bucket_ownership_controls(
            Bucket=name, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]}
        )


def test_document_with_a_second_grant_is_refused(server):
    name = server.bucket("a")
    private = server.s3.get_object_acl(Bucket=name, Key="a")
    grants = [*private["Grants"], {"Grantee": EVERYONE, "Permission": "FULL_CONTROL"}]
    with pytest.raises(ClientError, match="bucket policy"):
        server.s3.put_object_acl(
            Bucket=name, Key="a", AccessControlPolicy={"Owner": private["Owner"], "Grants": grants}
        )


def test_condition_about_the_copy_source_sees_the_stored_key(server, bucket):
    bucket.signed("PUT", "/secret/a")
    statement = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:PutObject",
        "Resource": arn(f"{bucket.name}/*"),
    }
    statement["Condition"] = {"StringLike": {"s3:x-amz-copy-source": f"{bucket.name}/secret/*"}}
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": arn(f"{bucket.name}/*")}
    policy = {"Version": "2012-10-17", "Statement": [allow, statement]}
    server.s3.put_bucket_policy(Bucket=bucket.name, Policy=json.dumps(policy))
    source = {"x-amz-copy-source": f"{bucket.name}//secret/a"}
    assert bucket.anonymous("PUT", "/copy", headers=source).status == 403


def test_plus_as_space_and_rename_use_the_stored_keys(bucket):
    bucket.signed("PUT", "/a%20b", b"data")
    bucket.open_except("secret/")
    assert bucket.anonymous("GET", "//a+b").body == b"data"
    source = {"x-amz-rename-source": "//a b"}
    assert bucket.signed("PUT", "//a%20b?renameObject", headers=source).status == 400
    assert bucket.signed("PUT", "//c?renameObject", headers=source).status == 200
    assert bucket.listed() == ["c"]


def test_website_does_not_evade_a_deny(server, bucket):
    for path in ("/index.html", "/secret/a"):
        bucket.signed("PUT", path, b"page")
    bucket.open_except("secret/")
    website = {"IndexDocument": {"Suffix": "index.html"}}
    server.s3.put_bucket_website(Bucket=bucket.name, WebsiteConfiguration=website)
    host = {"Host": f"{bucket.name}.s3-website.localhost"}
    assert bucket.send("GET", "//", headers=host).body == b"page"
    assert bucket.send("GET", "//secret/a", headers=host).status == 403


def test_jobs_use_the_stored_keys_and_set_no_grant(server):
    name = server.bucket("a")
    jobs = server.jobs
    copy = {"S3PutObjectCopy": {"TargetResource": arn(name), "TargetKeyPrefix": "/to"}}
    assert jobs.outcomes(copy, jobs.manifest([(name, "/a")])) == {"/a": ""}
    assert server.keys(name) == ["a", "to/a"]
    publish = {"S3PutObjectAcl": {"AccessControlPolicy": {"CannedAccessControlList": "public-read"}}}
    assert set(jobs.outcomes(publish, generated(name)).values()) == {"NotImplemented"}


def test_logs_and_inventories_are_written_under_stored_keys(server):
    destination = {"Bucket": arn(REPORTS), "Format": "CSV", "Prefix": "/inventory"}
    inventory = {"Id": "all", "IsEnabled": False, "IncludedObjectVersions": "Current"}
    inventory |= {"Schedule": {"Frequency": "Daily"}, "Destination": {"S3BucketDestination": destination}}
    server.s3.put_bucket_inventory_configuration(Bucket="logged", Id="all", InventoryConfiguration=inventory)
    assert admin_call(server, "POST", "/buckets/logged/inventories/all")[1]["manifest"].startswith(
        "inventory/"
    )
    wait_for(lambda: any(key.startswith("log/") for key in server.keys(REPORTS)))
    assert not any(key.startswith("/") for key in server.keys(REPORTS))


@pytest.mark.full
def test_console_does_not_move_a_locked_object_onto_itself(server):
    name = server.bucket(ObjectLockEnabledForBucket=True)
    server.s3.put_object(Bucket=name, Key="a", Body=b"data", ObjectLockLegalHoldStatus="ON")
    console = console_of(server)
    fields = {"action": "move", "to": f"{name}//", "key": "a"}
    page = console.post(f"/buckets/{name}/moves", data=fields, follow_redirects=True).text
    if question := re.search(r'action="(/moves/[^/]+/run)"', page):
        page = console.post(question[1], data={"existing": "replace"}, follow_redirects=True).text
    console.close()
    assert server.keys(name) == ["a"]
    assert "same key" in page


@pytest.mark.full
def test_replica_of_a_key_with_leading_slash_fails(server, other):
    name = versioned_bucket(server.s3)
    other.restart(replication={"targets": {"minio": target(server.url, name)}})
    put_rules(other.s3, "source", rule("minio"))
    for key in ("/c", "d"):
        other.s3.put_object(Bucket="source", Key=key, ACL="public-read")
    for key, status in (("/c", "FAILED"), ("d", "COMPLETED")):
        wait_for(lambda: other.s3.head_object(Bucket="source", Key=key)["ReplicationStatus"] == status)  # noqa: B023 - it is called at once
    assert not {"/c", "c"} & set(server.keys(name))


@pytest.mark.full
@pytest.mark.parametrize("options", [[], ["--replica"]])
def test_import_reports_a_key_with_leading_slash(other, tmp_path_factory, options):
    store = ServerProcess(tmp_path_factory.mktemp("import"), settings={"server": {"dialect": "minio"}})
    store.environ = aws.KEYS
    output = store.run("import", then=["s3://source", "--endpoint", other.url, *options], status=1)
    assert "no request can address" in output
    assert store.rows("SELECT CAST(key AS TEXT) FROM current") == [("b",)]


@pytest.mark.full
@pytest.mark.system
def test_root_user_with_slashes_works_with_all_clients(tmp_path):
    environ = {"MINIO_ROOT_USER": ROOT.access_key, "MINIO_ROOT_PASSWORD": ROOT.secret_key}
    environ |= {"BLEEPSTORE_SERVER_DIALECT": "minio", "BLEEPSTORE_RUN_FILE": str(tmp_path / "run.json")}
    arguments = [
        "server",
        str(tmp_path / "data"),
        "--address",
        "127.0.0.1:0",
        "--console-address",
        "127.0.0.1:0",
    ]
    server = ServerProcess(tmp_path, accounts=[ROOT], arguments=arguments, environ=environ).start()
    try:
        bucket = RawBucket(f"127.0.0.1:{server.port}", account=ROOT)
        assert bucket.form("v2", prefix="").status == 204
        form = server.s3.generate_presigned_post(bucket.name, "v4")
        assert httpx.post(form["url"], data=form["fields"], files={"file": b""}, trust_env=False).is_success
        link = bucket.signer.presign("GET", bucket.host, f"/{bucket.name}")
        assert keys_in(bucket.send("GET", link)) == ["v2", "v4"]
        keys = server.client(service="sts").assume_role(
            RoleArn="arn:x:ignored:by:minio:", RoleSessionName="ab"
        )
        session = Account(keys["Credentials"]["AccessKeyId"], keys["Credentials"]["SecretAccessKey"])
        session.token = keys["Credentials"]["SessionToken"]
        assert server.client(session).head_object(Bucket=bucket.name, Key="v4")
        console = console_of(server, ROOT)
        assert all(console.get(path).is_success for path in (f"/buckets/{bucket.name}", "/users"))
        console.close()
        mc = Mc(tmp_path / "mc", server.url, ROOT.access_key, ROOT.secret_key)
        secret = secrets.token_hex(8)
        mc("admin", "info", "s3")
        mc("admin", "user", "add", "s3", "anna", secret)
        mc(
            "admin",
            "user",
            "svcacct",
            "add",
            "s3",
            ROOT.access_key,
            "--access-key",
            "app",
            "--secret-key",
            secret,
        )
        assert "app" in mc("admin", "user", "svcacct", "list", "s3", ROOT.access_key)
        assert mc.json("admin", "user", "svcacct", "info", "s3", "app")[0]["parentUser"] == ROOT.access_key
        assert server.client(Account("app", secret)).head_object(Bucket=bucket.name, Key="v4")
    finally:
        server.kill()
