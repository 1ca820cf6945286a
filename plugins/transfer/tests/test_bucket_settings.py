"""An import from an S3 server lists the settings that it leaves behind, and ``--settings`` copies them."""

import json
import re
import secrets
from dataclasses import replace

import boto3
import pytest
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.secret import Secret
from bleepstore.settings import EncryptionSettings
from bleepstore_transfer.bucket_settings import SETTINGS, Setting, meaning

from tests.support import default_classes

LIFECYCLE = {
    "Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}}]
}
CORS = {"CORSRules": [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.com"]}]}
LOCK = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}


def policy(bucket, **more):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", **more}
    return json.dumps(
        {"Version": "2012-10-17", "Statement": [statement | {"Resource": f"arn:aws:s3:::{bucket}/*"}]}
    )


@pytest.fixture
def s3(shared_server, monkeypatch):
    for name, value in (("ACCESS_KEY_ID", "bleepstore"), ("SECRET_ACCESS_KEY", "bleepstore-secret")):
        monkeypatch.setenv(f"AWS_{name}", value)
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    # Not the default session, which keeps the keys that an earlier test has found.
    client = boto3.Session().client(
        "s3", endpoint_url=f"http://127.0.0.1:{shared_server.port}", region_name="us-east-1"
    )
    yield client
    client.close()


@pytest.fixture
def bucket(s3):
    """It has one object, and a policy, versioning, lifecycle rules and CORS rules."""
    name = f"settings-{secrets.token_hex(4)}"
    s3.create_bucket(Bucket=name)
    s3.put_object(Bucket=name, Key="key", Body=b"data")
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    s3.put_bucket_lifecycle_configuration(Bucket=name, LifecycleConfiguration=LIFECYCLE)
    s3.put_bucket_cors(Bucket=name, CORSConfiguration=CORS)
    s3.put_bucket_policy(Bucket=name, Policy=policy(name))
    return name


@pytest.fixture
def place(make_place):
    return make_place("store", "local")


@pytest.fixture
def run(place, s3, bucket):
    return lambda *options: place.run(
        "import", f"s3://{bucket}", "--endpoint", s3.meta.endpoint_url, *options
    )


def documents(place, name):
    async def read(services):
        bucket = await services.metadata.bucket(name)
        return {one: await services.metadata.bucket_document(bucket.id, one) for one in bucket.documents}

    return place.do(read)


def test_import_lists_what_it_leaves_behind_and_is_not_clean(run, place, s3, bucket):
    s3.put_bucket_acl(Bucket=bucket, ACL="public-read")
    ran = run()
    assert ran.code == 0
    versions, settings, acl, users, summary = ran.out.splitlines()
    assert users.startswith("not copied *: users, ")
    assert versions.startswith(f"not copied {bucket}: older versions: ")
    assert "--replica" in versions
    assert settings.startswith(f"not copied {bucket}: versioning, CORS, lifecycle, policy: ")
    assert "--settings" in settings
    assert acl.startswith(f"not copied {bucket}: ACL: ")
    assert "set them again" in acl
    assert summary == "1 object, 0.0 MiB read, 1 imported: 6 not copied"
    assert documents(place, bucket) == {}


@pytest.mark.full
def test_settings_are_copied_once_and_the_policy_gets_the_new_name(run, place):
    ran = run("--settings", "--replica", "--into", "renamed")
    assert ran.code == 0
    assert ran.out.splitlines()[-1] == "1 object, 0.0 MiB read, 1 imported, 3 set: clean"
    stored = documents(place, "renamed")
    assert json.loads(stored["policy"]) == json.loads(policy("renamed"))
    assert stored["versioning"] == b"Enabled"
    assert b"tmp/" in stored["lifecycle"]
    assert b"https://example.com" in stored["cors"]
    assert run("--replica", "--into", "renamed").out == "1 object, 1 here already: clean\n"


def test_different_setting_is_replaced_only_with_overwrite(run, place, s3, bucket):
    run("--settings")
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, Sid="New"))
    assert re.search("policy: .*its own.* --settings --overwrite", run("--settings").out)
    assert b"New" not in documents(place, bucket)["policy"]
    assert f"set {bucket}: policy" in run("--settings", "--overwrite").out
    assert b"New" in documents(place, bucket)["policy"]


def test_root_key_does_not_count_as_default_encryption_of_the_bucket(run, place, s3, bucket):
    def set_default(**default):
        rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
        s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)

    root_key = Secret(f"key:{'k' * 43}=")
    place.settings = replace(place.settings, encryption=EncryptionSettings(root_key=root_key))
    set_default(SSEAlgorithm="aws:kms", KMSMasterKeyID="arn:aws:kms:key")
    assert f"set {bucket}: encryption" in run("--settings").out
    assert b"aws:kms" in documents(place, bucket)["encryption"]
    assert place.row(bucket, "key").properties.attributes.encryption.algorithm == "aws:kms"
    set_default(SSEAlgorithm="AES256")
    assert re.search("encryption: .*its own", run("--settings").out)


@pytest.mark.full
def test_refused_setting_is_a_finding_and_the_others_are_copied(run, place, s3, bucket):
    owner = s3.get_bucket_acl(Bucket=bucket)["Owner"]["ID"]
    iam = boto3.Session().client("iam", endpoint_url=s3.meta.endpoint_url, region_name="us-east-1")
    user = iam.create_user(UserName=f"{bucket}-{owner[:4]}")["User"]["Arn"]
    iam.close()
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(bucket, Principal={"AWS": user}))
    ran = run("--settings")
    assert ran.code == 1
    assert f"refused {bucket}: policy: MalformedPolicy: Invalid principal" in ran.out
    assert documents(place, bucket).keys() == {"versioning", "lifecycle", "cors"}


def test_default_retention_does_not_lock_the_imported_objects(run, place, s3, bucket):
    s3.put_object_lock_configuration(Bucket=bucket, ObjectLockConfiguration=LOCK)
    assert run("--settings").code == 0
    assert b"GOVERNANCE" in documents(place, bucket)[OBJECT_LOCK]
    row = place.row(bucket, "key")
    assert place.do(lambda services: services.metadata.lock(row)) is None


@pytest.mark.full
def test_settings_that_the_keys_may_not_read_are_named(run, s3, bucket):
    denial = {
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:GetBucketCORS",
        "Resource": f"arn:aws:s3:::{bucket}",
    }
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": denial}))
    assert f"not copied {bucket}: CORS: cannot tell" in run().out
    ran = run("--settings")
    assert ran.code == 1
    assert re.search(f"unreadable {bucket}: CORS: .*not allowed", ran.out)


@pytest.mark.full
def test_keys_without_the_right_for_the_default_class_still_import(run, s3, bucket):
    action = "s3:GetBucketDefaultStorageClass"
    resource = f"arn:aws:s3:::{bucket}"
    denial = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resource}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": denial}))
    ran = run("--settings")
    assert ran.code == 0
    assert f"not copied {bucket}: default storage class: cannot tell" in ran.out


def test_dry_run_needs_no_store_and_creates_none(run, place, bucket):
    ran = run("--dry-run", "--settings", "--replica")
    assert ran.code == 0
    assert ran.out.splitlines()[-1] == "1 object, 3 to set, 1 to import: clean"
    assert "has no store yet" in ran.err
    assert not place.folder.exists()


@pytest.mark.parametrize("source", ["s3://photos/prefix", "."])
def test_settings_need_whole_buckets_of_a_server(place, source):
    ran = place.run("import", source, "--settings")
    assert ran.code == 2
    assert "--settings needs whole buckets" in ran.err


@pytest.mark.parametrize("document", [b"", b"<ListBucketResult><Name>a</Name></ListBucketResult>", b"<html"])
def test_reply_of_a_server_that_ignores_the_query_is_no_setting(document):
    assert {meaning(setting, document) for setting in SETTINGS} == {None}


@pytest.mark.full
def test_default_storage_class_is_copied_and_applies_only_to_ordinary_files(run, place, s3, bucket, tmp_path):
    default_classes.set_default(s3, bucket)
    assert f"set {bucket}: default storage class" in run("--settings").out
    s3.put_object(Bucket=bucket, Key="later", StorageClass="STANDARD")
    run()
    (tmp_path / "files").mkdir()
    (tmp_path / "files" / "file").write_bytes(b"1")
    place.run("import", tmp_path / "files", "--into", bucket)
    classes = [place.row(bucket, key).properties.attributes.storage_class for key in ("key", "later", "file")]
    assert classes == ["STANDARD", "STANDARD", default_classes.TIERING]


@pytest.mark.full
def test_setting_that_an_older_boto3_lacks_is_left_out(run, monkeypatch):
    later = Setting("later", "get_bucket_later", "later")
    monkeypatch.setattr("bleepstore_transfer.bucket_settings.SETTINGS", (*SETTINGS, later))
    assert run("--settings").code == 0
