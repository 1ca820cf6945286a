"""A server without a root key confirms no encryption that a copy of its data directory would undo."""

import json

import boto3
import httpx
import pytest
from bleepstore.testing import Server
from botocore.exceptions import ClientError

from tests.faults.backups.served_backups import ServedBackups
from tests.support.accounts import FIRST, Account
from tests.support.commands import run
from tests.support.encryption import MODES, encrypting_server, key_file, mode_of, refused
from tests.support.jobs import NO_REPORT, TAGGING, arn, generated
from tests.support.replication import put_rules, replicating_server, rule, status, target, versioned_bucket
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

OPERATOR = Account("operator", "secret-of-the-operator")
"""A root account that does not have the default credentials."""
EXPOSED = "no-root-key"
SOURCE_KEYS = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}


def set_default(s3, bucket, algorithm="AES256"):
    rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}]
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})


def needs_root_key():
    return refused(501, "NotImplemented", "bleepstore key create")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = encrypting_server(tmp_path_factory.mktemp("keyless"))
    server.accounts = [OPERATOR]
    try:
        yield server.start()
        assert server.rows("SELECT * FROM keys") == []
    finally:
        server.kill()


def restart_as_operator(server, **sections):
    server.accounts = [OPERATOR]
    server.restart(**sections)


@pytest.mark.parametrize("mode", ["s3", "kms"])
def test_writes_that_request_encryption_are_refused(server, mode):
    bucket = server.bucket("plain")
    at = {"Bucket": bucket, "Key": "secret", **MODES[mode]}
    with needs_root_key():
        server.s3.put_object(**at, Body=b"secret")
    with needs_root_key():
        server.s3.copy_object(**at, CopySource=f"{bucket}/plain")
    with needs_root_key():
        server.s3.create_multipart_upload(**at)
    assert server.keys(bucket) == ["plain"]


def test_form_that_requests_encryption_is_refused(server):
    bucket = server.bucket()
    field = {"x-amz-server-side-encryption": "AES256"}
    form = server.s3.generate_presigned_post(bucket, "secret", Fields=field, Conditions=[field])
    reply = httpx.post(form["url"], data=form["fields"], files={"file": b"secret"})
    assert reply.status_code == 501
    assert "bleepstore key create" in reply.text
    assert server.keys(bucket) == []


@pytest.mark.parametrize("algorithm", ["AES256", "aws:kms"])
def test_default_encryption_is_refused(s3, bucket, algorithm):
    with needs_root_key():
        set_default(s3, bucket, algorithm)
    with refused(404, "ServerSideEncryptionConfigurationNotFoundError"):
        s3.get_bucket_encryption(Bucket=bucket)


def test_customer_keys_and_rules_about_them_need_no_root_key(s3, bucket):
    reply = s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **MODES["customer"])
    assert mode_of(reply) == "customer"

    rules = [{"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}]
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={"Rules": rules})
    with needs_root_key():
        s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **MODES["s3"])


def test_inventory_with_encrypted_reports_is_refused(s3, bucket):
    destination = {"Bucket": arn(bucket), "Format": "CSV", "Encryption": {"SSES3": {}}}
    inventory = {
        "Id": "daily",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": destination},
    }
    with needs_root_key():
        s3.put_bucket_inventory_configuration(Bucket=bucket, Id="daily", InventoryConfiguration=inventory)


def test_jobs_that_would_write_encrypted_objects_are_refused(server, bucket):
    control = server.jobs.control_client(OPERATOR)
    copy = {"TargetResource": arn(bucket), "NewObjectMetadata": {"SSEAlgorithm": "AES256"}}
    with pytest.raises(ClientError, match="bleepstore key create"):
        server.jobs.create({"S3PutObjectCopy": copy}, generated(bucket), control=control, Report=NO_REPORT)

    objects = generated(bucket)
    location = {
        "Bucket": arn(bucket),
        "ManifestFormat": "S3InventoryReport_CSV_20211130",
        "ManifestEncryption": {"SSES3": {}},
    }
    generator = objects["ManifestGenerator"]["S3JobManifestGenerator"]
    generator |= {"EnableManifestOutput": True, "ManifestOutputLocation": location}
    with pytest.raises(ClientError, match="bleepstore key create"):
        server.jobs.create(TAGGING, objects, control=control, Report=NO_REPORT)


def test_replica_of_an_encrypted_object_fails(server, tmp_path):
    copies = versioned_bucket(server.s3)
    source = replicating_server(tmp_path, {"office": target(server.url, copies, OPERATOR)})
    try:
        bucket = versioned_bucket(source.start().s3)
        put_rules(source.s3, bucket, rule("office"))
        source.s3.put_object(Bucket=bucket, Key="secret", Body=b"secret", **MODES["s3"])
        wait_for(lambda: status(source.s3, bucket, "secret") != "PENDING")
        assert status(source.s3, bucket, "secret") == "FAILED"
    finally:
        source.kill()
    assert server.keys(copies) == []


def test_import_without_the_servers_configuration_sets_no_default_encryption(server, start):
    source = start()
    set_default(source.s3, "vault")
    output = run(
        *("import", server.data, "s3://vault", "--endpoint", source.url, "--settings"),
        status=1,
        environ=SOURCE_KEYS,
    )
    assert "bleepstore key create" in output
    with refused(404, "ServerSideEncryptionConfigurationNotFoundError"):
        server.s3.get_bucket_encryption(Bucket="vault")


def public_bucket_with_a_secret(source, versions=False):
    bucket = source.bucket("public", versions=versions)
    source.s3.put_object(Bucket=bucket, Key="secret", Body=b"secret", **MODES["kms"])
    allow = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/*",
    }
    source.s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [allow]}))
    return bucket


@pytest.mark.parametrize("has_root_key", [True, False])
@pytest.mark.parametrize("options", [[], ["--replica"]])
def test_imported_public_policy_does_not_publish_sse_kms_objects(start, tmp_path, has_root_key, options):
    source = start()
    bucket = public_bucket_with_a_secret(source, versions=bool(options))
    encryption = {"root_key_file": str(key_file(tmp_path / "root.key"))} if has_root_key else {}
    store = encrypting_server(tmp_path / "store", encryption=encryption)
    store.accounts = [OPERATOR]
    command = (
        "import",
        store.data,
        f"s3://{bucket}",
        "--endpoint",
        source.url,
        "--settings",
        "--verify",
        *options,
    )

    for _ in range(2):
        output = run(
            *command, "--config", store.configure(), status=0 if has_root_key else 1, environ=SOURCE_KEYS
        )

    try:
        store.start()
        assert httpx.get(f"{store.url}/{bucket}/public").status_code == 200
        assert httpx.get(f"{store.url}/{bucket}/secret").status_code >= 400
        if has_root_key:
            assert store.read(bucket, "secret") == b"secret"
        else:
            assert "bleepstore key create" in output
    finally:
        store.kill()


def test_public_policy_waits_until_plain_copies_of_sse_kms_objects_are_deleted(start, tmp_path):
    source = start()
    bucket = public_bucket_with_a_secret(source, versions=True)
    store = encrypting_server(tmp_path / "store")
    command = (
        "import",
        store.data,
        f"s3://{bucket}",
        "--endpoint",
        source.url,
        "--config",
        store.configure(),
    )
    run(*command, environ=SOURCE_KEYS)

    assert "its copy is plain" in run(*command, "--settings", status=1, environ=SOURCE_KEYS)

    try:
        store.start()
        assert httpx.get(f"{store.url}/{bucket}/secret").status_code == 403
        store.s3.delete_object(Bucket=bucket, Key="secret")
        run(*command, "--settings", status=1, environ=SOURCE_KEYS)
        store.s3.delete_object(Bucket=bucket, Key="secret", VersionId="null")
        run(*command, "--settings", environ=SOURCE_KEYS)
        assert httpx.get(f"{store.url}/{bucket}/secret").status_code == 400
        assert httpx.get(f"{store.url}/{bucket}/public").status_code == 200

        source.s3.put_object(Bucket=bucket, Key="later", Body=b"secret", **MODES["kms"])
        run(*command, environ=SOURCE_KEYS)
        assert httpx.get(f"{store.url}/{bucket}/later").status_code == 400
    finally:
        store.kill()


def test_bucket_from_a_backup_gets_no_default_encryption(start, tmp_path):
    server = start()
    served = ServedBackups(server, tmp_path)
    served.put({"a": b"secret"})
    set_default(server.s3, served.bucket)
    served.back_up()
    served.delete("a")
    server.s3.delete_bucket(Bucket=served.bucket)
    restart_as_operator(server)
    assert "bleepstore key create" in served.get("a", status=2)
    assert [bucket["Name"] for bucket in server.s3.list_buckets()["Buckets"]] == ["vault"]


@pytest.mark.parametrize("mode", ["s3", "kms"])
def test_default_credentials_and_encrypted_disk_need_no_root_key(start, mode):
    server = start()
    assert mode_of(server.s3.put_object(Bucket="vault", Key="k", **MODES[mode])) == mode
    assert problems(server, EXPOSED) == []

    server = encrypting_server(server.directory / "disk", storage={"encrypted_at_rest": True})
    server.accounts = [OPERATOR]
    try:
        bucket = server.start().bucket()
        set_default(server.s3, bucket)
        assert mode_of(server.s3.put_object(Bucket=bucket, Key="k", **MODES[mode])) == mode
        assert problems(server, EXPOSED) == []
    finally:
        server.kill()


@pytest.mark.parametrize("for_tests", [True, False])
def test_test_server_needs_no_root_key(for_tests):
    with Server({"server": {"for_tests": for_tests}}) as server, server.redirect():
        s3 = boto3.client("s3")
        s3.create_bucket(Bucket="vault")
        set_default(s3, "vault")
        assert mode_of(s3.put_object(Bucket="vault", Key="k")) == "s3"


@pytest.mark.parametrize("use", ["object", "rule"])
def test_store_that_already_encrypts_continues_with_a_critical_problem(start, tmp_path, use):
    server = start()
    if use == "object":
        server.s3.put_object(Bucket="vault", Key="old", Body=b"old", **MODES["s3"])
    else:
        set_default(server.s3, "vault")
    restart_as_operator(server)

    problem = wait_for_problem(server, EXPOSED)
    assert problem["severity"] == "critical"
    assert "bleepstore key create" in problem["remedy"]
    bucket = server.bucket()
    assert mode_of(server.s3.put_object(Bucket=bucket, Key="new", Body=b"new", **MODES["kms"])) == "kms"
    set_default(server.s3, bucket)

    server.restart(encryption={"root_key_file": str(key_file(tmp_path / "root.key"))})
    wait_until_resolved(server, EXPOSED)
    assert server.read(bucket, "new") == b"new"
