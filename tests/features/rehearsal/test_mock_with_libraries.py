"""``mock_s3`` with the real aiobotocore, s3fs and moto, from the environments of other suites."""

import os
import subprocess
import sys

import pytest
from bleepstore.testing import Server

from tests.support.repository import ROOT

pytestmark = [pytest.mark.system, pytest.mark.full]

WITHOUT_PYTEST = """
import sys
sys.modules["pytest"] = None
"""
AIOBOTOCORE = """
import asyncio, os, urllib.request
import s3fs
from aiobotocore.session import get_session
from bleepstore.testing import mock_s3

production = os.environ["PRODUCTION"]
keys = {"aws_access_key_id": "test", "aws_secret_access_key": "test"}

@mock_s3
async def test(client):
    await client.create_bucket(Bucket="photos")
    async with mock_s3.hold("PutObject") as hold:
        put = asyncio.create_task(client.put_object(Bucket="photos", Key="cat", Body=b"meow"))
        await hold
    await put
    url = await client.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "cat"})
    assert url.startswith(mock_s3.endpoint) and urllib.request.urlopen(url).read() == b"meow"

def change(request, **_):
    request.url = production + "/photos"

async def main():
    for options in ({}, keys):
        async with get_session().create_client("s3", endpoint_url=production, **options) as earlier:
            await test(earlier)
    with mock_s3(strict=True):
        async with get_session().create_client("s3", endpoint_url=production) as later:
            await test(later)
            later.meta.events.register("before-send.s3", change)
            (error,) = await asyncio.gather(later.list_buckets(), return_exceptions=True)
            assert "refused to send" in str(error)
        async with get_session().create_client("s3", "eu-west-1", endpoint_url=production) as regional:
            (error,) = await asyncio.gather(regional.create_bucket(Bucket="paris"), return_exceptions=True)
            assert "IllegalLocationConstraintException" in str(error)

asyncio.run(main())
files = s3fs.S3FileSystem(endpoint_url=production, key="invented", secret="invented")
with mock_s3():
    files.mkdir("photos")
    files.pipe("photos/dog", b"woof")
    assert files.cat("photos/dog") == b"woof"
"""
MOTO = """
import boto3, os
from bleepstore.testing import mock_s3
from moto import mock_aws

def test():
    s3, sqs = boto3.client("s3", endpoint_url=os.environ["PRODUCTION"]), boto3.client("sqs", "us-east-1")
    queue = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    sqs.send_message(QueueUrl=queue, MessageBody="cat")
    s3.create_bucket(Bucket="photos")
    (message,) = sqs.receive_message(QueueUrl=queue)["Messages"]
    boto3.client("s3").put_object(Bucket="photos", Key=message["Body"])
    assert [request.key for request in mock_s3.requests("PutObject")] == ["cat"]

mock_s3(mock_aws(test))()
mock_aws(mock_s3(test))()
assert "AWS_ENDPOINT_URL_S3" not in os.environ
"""


@pytest.fixture
def production():
    with Server() as server:
        yield server
        assert server.requests() == []


@pytest.mark.parametrize(
    ("environment", "program"), [("clients/aio", AIOBOTOCORE), ("emulators/moto", MOTO)], ids=["aio", "moto"]
)
def test_library_uses_the_mock_without_pytest(production, environment, program):
    (packages,) = (ROOT / ".tools" / environment).glob("lib/python*/site-packages")
    variables = {
        "PYTHONPATH": str(packages),
        "PRODUCTION": production.endpoint,
        "AWS_EC2_METADATA_DISABLED": "true",
    }
    command = [sys.executable, "-c", WITHOUT_PYTEST + program]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0
    assert done.stderr == ""
