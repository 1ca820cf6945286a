"""``mock_aws`` with boto3 alone. ``tests/features/data_stack`` has the other libraries, without a network."""

import os
import subprocess
import sys
from types import ModuleType
from unittest.mock import MagicMock, patch

import boto3
import pytest
from bleepstore.testing import Server, mock_aws

pytestmark = pytest.mark.usefixtures("mock_server")

REFUSED = "refused to send a request for sts"


@pytest.fixture(scope="module")
def emulator():
    """It stands in for another service. ``for_tests: false`` keeps it from counting as a test server."""
    with Server({"server": {"for_tests": False}}) as server:
        yield server


def identity_at(server):
    keys = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}
    return boto3.client("sts", "us-east-1", endpoint_url=server.endpoint, **keys).get_caller_identity()


def passing(**passthrough):
    return {"core": {"passthrough": passthrough}}


def test_other_service_is_refused_until_the_mock_ends(emulator):
    with mock_aws(), pytest.raises(RuntimeError, match=REFUSED):
        identity_at(emulator)
    assert identity_at(emulator)["Arn"]


@pytest.mark.parametrize("config", [passing(services=["sts"]), passing(urls=[r"http://127\.0\.0\.1:\d+/"])])
def test_passthrough_allows_another_service(emulator, config):
    with mock_aws(config=config):
        assert identity_at(emulator)["Arn"]
    assert mock_aws(lambda: identity_at(emulator), config=config)()["Arn"]


@pytest.mark.parametrize("config", [passing(services=["sqs"]), passing(urls=["https://"]), {}])
def test_passthrough_allows_only_what_it_names(emulator, config):
    with mock_aws(config=config), pytest.raises(RuntimeError, match=REFUSED):
        identity_at(emulator)


def test_other_services_of_test_servers_are_not_refused():
    with Server() as second, mock_aws() as server:
        assert identity_at(server)["Arn"]
        assert identity_at(second)["Arn"]


@pytest.mark.parametrize(
    ("config", "error", "name"),
    [
        ({"core": {"mock_credentials": False}}, ValueError, "mock_credentials"),
        (passing(services=["s3"]), ValueError, "passthrough.services"),
        (passing(services="sts"), TypeError, "passthrough.services"),
        (passing(urls=["("]), ValueError, "passthrough.urls"),
    ],
)
def test_config_that_cannot_be_honored_is_refused(config, error, name):
    with pytest.raises(error, match=name):
        mock_aws(config=config)


def test_variables_are_restored_after_an_error(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIAREAL")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "real-token")
    with pytest.raises(ZeroDivisionError), mock_aws():
        _ = 1 / 0
    assert os.environ["AWS_ACCESS_KEY_ID"] == "AKIAREAL"
    assert os.environ["AWS_SESSION_TOKEN"] == "real-token"
    assert "AWS_SECRET_ACCESS_KEY" not in os.environ


def test_nested_use_keeps_the_keys_that_the_test_has_set():
    with mock_aws():
        os.environ["AWS_ACCESS_KEY_ID"] = "of-a-user"
        with mock_aws():
            assert boto3.Session().get_credentials().access_key == "of-a-user"
    assert "AWS_ACCESS_KEY_ID" not in os.environ


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_profile_with_a_space_and_windows_line_ends_is_replaced(tmp_path, monkeypatch, encoding):
    text = '[profile "my team"]\r\nregion = eu-west-3\r\naws_access_key_id = AKIAREAL\r\n'
    (tmp_path / "config").write_bytes(text.encode(encoding))
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    with mock_aws():
        session = boto3.Session(profile_name="my team")
        assert session.region_name == "eu-west-3"
        assert session._session.get_scoped_config()["aws_access_key_id"] == "test"


@pytest.mark.parametrize("stub", [MagicMock(), ModuleType("stub"), None])
def test_stubs_of_libraries_are_left_alone(monkeypatch, stub):
    for name in ("duckdb", "polars", "s3fs", "aiobotocore.session"):
        monkeypatch.setitem(sys.modules, name, stub)
    with mock_aws():
        assert boto3.client("s3").list_buckets()["Buckets"] == []


@mock_aws
def test_mock_has_policy_and_permissions():
    client = boto3.client("s3")
    with mock_aws.permissions() as used:
        client.list_buckets()
    with mock_aws.policy(used.policy()), pytest.raises(client.exceptions.ClientError, match="AccessDenied"):
        client.create_bucket(Bucket="reports")


def test_cleared_variables_do_not_reveal_the_keys_of_a_profile(tmp_path, monkeypatch):
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws" / "credentials").write_text(
        "[default]\naws_access_key_id=AKIAREAL\naws_secret_access_key=x"
    )
    monkeypatch.setenv("HOME", str(tmp_path))
    with mock_aws(), patch.dict(os.environ, {"HOME": str(tmp_path)}, clear=True):
        assert boto3.Session().get_credentials().access_key == "test"


PROJECT = """
import os
import boto3
from bleepstore.testing import mock_aws

@mock_aws
def test_sets_keys(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "testing")
    monkeypatch.setenv("AWS_SESSION_TOKEN", "testing")
    monkeypatch.delenv("AWS_CONFIG_FILE")

def test_has_the_shell_again():
    assert os.environ["AWS_ACCESS_KEY_ID"] == "AKIAREAL"
    assert os.environ["AWS_SESSION_TOKEN"] == "real-token"
    assert "AWS_CONFIG_FILE" not in os.environ

@mock_aws
def test_mixes_mock_and_fixture(s3_bucket):
    boto3.client("s3").head_bucket(Bucket=s3_bucket)
"""


@pytest.fixture(scope="module")
def output(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    (folder / "test_project.py").write_text(PROJECT)
    shell = {
        "AWS_ACCESS_KEY_ID": "AKIAREAL",
        "AWS_SESSION_TOKEN": "real-token",
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    }
    command = [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "--tb=short", "-rA"]
    return subprocess.run(command, cwd=folder, env=os.environ | shell, capture_output=True, text=True).stdout


def test_monkeypatch_inside_the_mock_leaves_no_variable_behind(output):
    assert "PASSED test_project.py::test_has_the_shell_again" in output


def test_report_explains_that_s3_bucket_is_on_another_server(output):
    assert "bleepstore_mock_aws = true" in output
