"""The tests of a project on Windows: spawned children, a frozen clock, and aiobotocore."""

import os
import subprocess
import sys

from tests.features.rehearsal.test_mock_with_libraries import AIOBOTOCORE
from tests.support.waiting import PATIENCE

TESTS = """
import asyncio, multiprocessing, os

import boto3
from bleepstore.testing import mock_s3
from freezegun import freeze_time

@freeze_time("2001-02-03")
@mock_s3
def test_hold_is_awaited_with_a_frozen_clock():
    async def main():
        async with mock_s3.hold("CreateBucket") as hold:
            creating = asyncio.create_task(asyncio.to_thread(s3.create_bucket, Bucket="photos"))
            await hold
        await creating

    s3 = boto3.client("s3")
    asyncio.run(main(), debug=True)

@mock_s3
def test_spawned_child_gets_the_endpoint():
    with multiprocessing.Pool(1) as pool:
        assert pool.apply(os.getenv, ["AWS_ENDPOINT_URL_S3"]) == mock_s3.endpoint

def test_failure(s3_client, s3_bucket):
    s3_client.get_object(Bucket=s3_bucket, Key="k\\u0105t")
"""


def test_project_runs_and_leaves_no_folder(tmp_path):
    (temporary := tmp_path / "temporary").mkdir()
    (tmp_path / "test_it.py").write_text(TESTS)
    variables = {"TMPDIR": str(temporary), "PYTHONIOENCODING": "cp1252", "AWS_EC2_METADATA_DISABLED": "true"}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "-W", "error", "--tb=short"],
        cwd=tmp_path,
        env=os.environ | variables | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"},
        capture_output=True,
        encoding="cp1252",
        timeout=2 * PATIENCE,
        check=False,
    )
    assert "1 failed, 2 passed" in done.stdout, done.stdout + done.stderr
    assert "k\\u0105t" in done.stdout.partition("Requests to S3 at")[2]
    assert list(temporary.glob("bleepstore-*")) == []


def test_aiobotocore_and_s3fs_use_the_mock():
    variables = {"PRODUCTION": "http://127.0.0.1:0", "AWS_EC2_METADATA_DISABLED": "true"}
    command = [sys.executable, "-c", AIOBOTOCORE]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0
    assert done.stderr == ""
