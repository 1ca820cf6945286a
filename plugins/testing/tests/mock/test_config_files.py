"""The mock and the fixtures apply the declarations in an application's configuration file."""

import json
import os
import select
import socket
import subprocess
import sys
import unittest

import boto3
import pytest
from bleepstore.testing import mock_aws
from botocore.exceptions import ClientError

pytestmark = pytest.mark.usefixtures("mock_server")

FILE = """\
data_dir: /missing/data
auth: {access_key: admin, secret_key: "${UNSET_ROOT_SECRET}"}
server: {tls: {certificate: missing.pem, key: missing.key}}
buckets:
  - admin/uploads:
      versioning: true
      notifications: [{target: thumbnails, events: [created], suffix: .jpg}]
      policy: deploy/policy.json
users:
  - {access_key: shop, secret_key: "${SHOP_SECRET}", rights: ["read-write:uploads"]}
  - {name: audit, access_key: "${UNSET_KEY}", secret_key_file: missing/secret, groups: [readers]}
groups:
  readers: {rights: ["read-only:uploads"]}
notifications:
  targets:
    thumbnails:
      type: webhook
      url: "${HOOK_URL}"
      token: "${UNSET_TOKEN}"
      arn: arn:aws:sqs:us-east-1:1:jobs
      sources: [admin/*]
"""
DENY = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::uploads/no/*"}


@pytest.fixture
def config(tmp_path):
    (tmp_path / "deploy").mkdir()
    (tmp_path / "deploy/policy.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": [DENY]}))
    path = tmp_path / "app.yaml"
    path.write_text(FILE)
    return path


def put(key):
    boto3.client("s3").put_object(Bucket="uploads", Key=key, Body=b"x")


def bucket_names():
    return [bucket["Name"] for bucket in boto3.client("s3").list_buckets()["Buckets"]]


def test_users_without_secrets_have_their_permissions(config):
    with mock_aws(config=config) as server:
        with server.environment(user="shop"):
            put("cat.jpg")
            with pytest.raises(ClientError, match="AccessDenied"):
                put("no/cat.jpg")
        with server.environment(user="audit"):
            boto3.client("s3").head_object(Bucket="uploads", Key="cat.jpg")
            with pytest.raises(ClientError, match="AccessDenied"):
                put("dog.jpg")
        with pytest.raises(ValueError, match="shop, audit"):
            server.environment(user="other")


def test_variables_are_read_for_each_use_but_override_nothing(config, monkeypatch):
    monkeypatch.setenv("BLEEPSTORE_BUCKETS", "leaked")
    config.write_text(FILE + "# ${BLEEPSTORE_BUCKETS}\n")
    for secret in ("first-secret", "second-secret"):
        monkeypatch.setenv("SHOP_SECRET", secret)
        with mock_aws(config=config):
            client = boto3.client("s3", aws_access_key_id="shop", aws_secret_access_key=secret)
            client.head_bucket(Bucket="uploads")
            assert bucket_names() == ["uploads"]


def test_notifications_are_recorded_and_not_sent(config, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as hook:
        monkeypatch.setenv("HOOK_URL", f"http://127.0.0.1:{hook.getsockname()[1]}")
        with mock_aws(config=config) as server:
            put("cat.jpg")
            put("cat.txt")
            client = boto3.client("s3")
            rules = client.get_bucket_notification_configuration(Bucket="uploads")["QueueConfigurations"]
            # This operation returns only after the target has accepted a test event.
            client.put_bucket_notification_configuration(
                Bucket="uploads", NotificationConfiguration={"QueueConfigurations": rules}
            )
            for target in ("thumbnails", rules[0]["QueueArn"], "arn:aws:sqs:us-east-1:1:jobs"):
                keys = [event["s3"]["object"]["key"] for event in server.events("uploads", target)]
                assert keys == ["cat.jpg"]
        assert not select.select([hook], [], [], 0)[0]


def test_reset_to_initial_state_applies_the_file_again(config):
    with mock_aws(config=config) as server:
        put("old.jpg")
        server.reset(initial=True)
        with server.environment(user="shop"):
            put("new.jpg")
        assert [event["s3"]["object"]["key"] for event in server.events("uploads")] == ["new.jpg"]


def test_each_use_has_only_its_own_file(config, tmp_path):
    other = tmp_path / "other.toml"
    other.write_text('buckets = ["logs"]\n')
    with mock_aws(config=config), pytest.raises(ValueError, match=r"other\.toml cannot be applied"):
        mock_aws(config=other).start()
    with mock_aws(config=str(other)):
        assert bucket_names() == ["logs"]
    with mock_aws() as server:
        assert bucket_names() == []
        iam = boto3.client("iam", server.region, endpoint_url=server.endpoint)
        assert iam.list_users()["Users"] == []


def test_tests_of_a_class_do_not_share_declared_buckets(config):
    @mock_aws(config=config)
    class Uploads(unittest.TestCase):
        def test_first(self):
            assert boto3.client("s3").list_objects_v2(Bucket="uploads")["KeyCount"] == 0
            put("cat.jpg")

        test_second = test_first

    result = unittest.defaultTestLoader.loadTestsFromTestCase(Uploads).run(unittest.TestResult())
    assert result.testsRun == 2
    assert result.wasSuccessful(), result.failures + result.errors


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("admin/uploads", "partner/uploads", r"app\.yaml:5: .*'partner' cannot own"),
        ("target: thumbnails", "target: thumbs", r"app\.yaml:7: .*no target 'thumbs'"),
        ("[admin/*]", "[partner/*]", r"app\.yaml:7: .*sources"),
        ("deploy/policy.json", "missing.json", r"app\.yaml:8: .*missing\.json"),
        ("groups:\n", "group:\n", r"app\.yaml:12: .*did you mean groups"),
        ("      type: webhook\n", "", r"app\.yaml:16: .*type: must be set"),
    ],
)
def test_mistake_names_its_line_and_leaves_the_mock_usable(config, old, new, message):
    config.write_text(FILE.replace(old, new))
    with pytest.raises(ValueError, match=message):
        mock_aws(config=config).start()
    with mock_aws():
        assert bucket_names() == []


PROJECT = """
import pytest

@pytest.fixture(scope="session")
def golden(s3_server):
    s3_server.create_bucket("golden")
    s3_server.keep_bucket("golden")

@pytest.fixture(autouse=True)
def early(s3_client):
    return [bucket["Name"] for bucket in s3_client.list_buckets()["Buckets"]]

@pytest.mark.parametrize("run", [1, 2])
def test_option(s3_server, s3_client, s3_bucket, golden, early, run):
    assert early == ["golden", "uploads"]
    s3_client.head_bucket(Bucket=s3_bucket)
    assert s3_client.list_objects_v2(Bucket="uploads")["KeyCount"] == 0
    s3_client.put_object(Bucket="uploads", Key="cat.jpg")
    assert len(list(s3_server.events("uploads", "thumbnails"))) == 1

@pytest.mark.bleepstore_config("deploy/other.yaml")
def test_marker(early):
    assert early == ["golden", "logs"]

@pytest.mark.bleepstore_config(None)
def test_no_file(early):
    assert early == ["golden"]
"""


@pytest.mark.parametrize("protects", ["true", "false"])
def test_fixtures_apply_the_file_of_the_option_or_marker(config, tmp_path, protects):
    options = f"[pytest]\nbleepstore_config = app.yaml\nbleepstore_mock_aws = {protects}\n"
    (tmp_path / "pytest.ini").write_text(options)
    (tmp_path / "deploy/other.yaml").write_text("buckets: [logs]\n")
    (tmp_path / "test_it.py").write_text(PROJECT)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "--strict-markers", tmp_path],
        cwd=tmp_path / "deploy",
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "4 passed" in done.stdout, done.stdout + done.stderr
