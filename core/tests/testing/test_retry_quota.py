"""Tests that make the shared boto3 client give up do not change the retries of later tests."""

import subprocess
import sys

import pytest

TESTS = """
import pytest
from botocore.exceptions import ClientError

@pytest.mark.parametrize("number", range(2))
def test_quota_runs_out(s3_server, s3_client, s3_bucket, monkeypatch, number):
    monkeypatch.setattr("botocore.endpoint.time.sleep", lambda seconds: None)
    attempts = []
    with s3_server.fail("PutObject"):
        while 1 not in attempts and len(attempts) < 100:
            with pytest.raises(ClientError) as caught:
                s3_client.put_object(Bucket=s3_bucket, Key="k")
            attempts.append(caught.value.response["ResponseMetadata"]["RetryAttempts"] + 1)
    assert (attempts[0], attempts[-1]) == (3, 1)
"""


@pytest.mark.full
def test_retry_quota_of_s3_client_is_refilled_before_each_test(tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_RETRY_MODE", "standard")
    (tmp_path / "test_quota.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "bleepstore.pytest_plugin"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert "2 passed" in done.stdout, done.stdout + done.stderr
