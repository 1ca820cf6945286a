"""The mocks with the real data libraries.

Each test runs a part of ``project/`` as a user would run their own tests. The project is in a network
namespace with only loopback, and its tests fail if anything tries another address.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.repository import OLDEST_PYTHON, ROOT

pytestmark = [pytest.mark.system, pytest.mark.timeout(900)]

HERE = Path(__file__).parent
CLIENTS = ROOT / ".tools" / "clients"
VERSIONS = {"newest": "data-stack", "older": "data-stack-old"}
PYTHONS = {"newest": sys.executable, "older": OLDEST_PYTHON}

# The addresses are reserved for documentation.
PROFILES = """
[default]
region = eu-west-1
credential_process = /bin/false

[profile live]
region = eu-central-1
role_arn = arn:aws:iam::123456789012:role/live
source_profile = developer
endpoint_url = https://192.0.2.1
ignore_configured_endpoint_urls = true
s3 =
  addressing_style = virtual
  use_accelerate_endpoint = true
"""
CREDENTIALS = """
[developer]
aws_access_key_id = AKIAREAL
aws_secret_access_key = real-secret
"""
KEYS = {
    "AWS_ACCESS_KEY_ID": "AKIAREAL",
    "AWS_SECRET_ACCESS_KEY": "real-secret",
    "AWS_SESSION_TOKEN": "real-token",
}
SHELLS = {
    "empty": {},
    "keys": {**KEYS, "AWS_REGION": "eu-west-1", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"},
    "minio": {**KEYS, "AWS_ENDPOINT": "https://192.0.2.1", "AWS_ENDPOINT_URL": "https://192.0.2.1"},
    "company": {
        **KEYS,
        "AWS_PROFILE": "live",
        "AWS_ENDPOINT": "https://192.0.2.1",
        "AWS_ENDPOINT_URL": "https://192.0.2.1",
        "AWS_ALLOW_HTTP": "false",
        "AWS_USE_FIPS_ENDPOINT": "true",
        "AWS_VIRTUAL_HOSTED_STYLE_REQUEST": "true",
        "AWS_S3_LOCKING_PROVIDER": "dynamodb",
        "HTTP_PROXY": "http://192.0.2.2:3128",
        "HTTPS_PROXY": "http://192.0.2.2:3128",
    },
}


@pytest.fixture
def run_project(tmp_path):
    def run(*arguments, versions="newest", shell="empty"):
        if shell == "company":
            (tmp_path / ".aws").mkdir()
            (tmp_path / ".aws" / "config").write_text(PROFILES)
            (tmp_path / ".aws" / "credentials").write_text(CREDENTIALS)
        (packages,) = (CLIENTS / VERSIONS[versions]).glob("lib/python*/site-packages")
        variables = {
            "HOME": str(tmp_path),
            "PATH": os.environ["PATH"],
            "PYTHONPATH": str(packages),
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
            "CLI_V1": str(CLIENTS / "boto" / "bin" / "aws"),
            "CLI_V2": str(CLIENTS / "programs" / "bin" / "aws"),
            **SHELLS[shell],
        }
        command = [
            *("unshare", "--map-root-user", "--net", sys.executable, HERE / "loopback_only.py"),
            *(PYTHONS[versions], "-m", "pytest", "-p", "bleepstore.pytest_plugin"),
            f"--basetemp={tmp_path}/t",
            *arguments,
        ]
        done = subprocess.run(
            command, cwd=HERE / "project", env=variables, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr

    return run


@pytest.mark.parametrize("versions", VERSIONS)
@pytest.mark.parametrize("shell", ["empty", "company"])
def test_libraries_use_mock_aws(run_project, versions, shell):
    run_project("check_libraries.py", "-k", "mock_aws", versions=versions, shell=shell)


@pytest.mark.parametrize(("versions", "shell"), [("newest", "empty"), ("newest", "keys"), ("older", "minio")])
def test_libraries_use_mock_s3(run_project, versions, shell):
    run_project("check_libraries.py", "-k", "mock_s3", versions=versions, shell=shell)


@pytest.mark.parametrize("versions", VERSIONS)
def test_clients_and_caches_follow_the_mock(run_project, versions):
    run_project("check_clients.py", "check_duckdb.py", "check_test_tools.py", versions=versions, shell="keys")


@pytest.mark.parametrize("versions", ["newest", pytest.param("older", marks=pytest.mark.full)])
def test_libraries_run_under_a_policy(run_project, versions):
    run_project("check_policies.py", versions=versions, shell="keys")


def test_mock_aws_protects_credentials_and_other_services(run_project):
    run_project("check_protection.py", shell="company")


def test_libraries_are_patched_only_while_they_are_needed(run_project):
    run_project("check_imports.py", shell="keys")


@pytest.mark.parametrize("settings", [(), ("-p", "own_settings")], ids=["default", "own settings"])
def test_pytest_option_protects_the_fixtures(run_project, settings):
    run_project("check_option.py", "-o", "bleepstore_mock_aws=true", *settings, shell="company")
