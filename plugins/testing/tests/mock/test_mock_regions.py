"""Under ``mock_s3``, CreateBucket answers as AWS's endpoint for the region of the client."""

from urllib.error import HTTPError
from urllib.request import Request, urlopen

import boto3
import pytest
from bleepstore.testing import Server, mock_s3
from botocore.config import Config
from botocore.exceptions import ClientError

pytestmark = pytest.mark.usefixtures("mock_server")

ILLEGAL = "IllegalLocationConstraintException"
INVALID = "InvalidLocationConstraint"
GLOBAL = {None: "", "eu-west-1": "", "EU": "", "xx-new-1": "", "us-east-1": INVALID, "": INVALID}
ANSWERS = {
    "us-east-1": GLOBAL,
    "aws-global": GLOBAL,
    "auto": GLOBAL,
    "eu-west-1": {"eu-west-1": "", "EU": ""} | dict.fromkeys((None, "", "us-east-1", "us-west-2"), ILLEGAL),
    "us-gov-west-1": {"us-gov-west-1": ""} | dict.fromkeys((None, "EU", "nowhere"), ILLEGAL),
}
"""The error for each constraint, by the region of the client."""


def client(region, signature="s3v4"):
    return boto3.client(
        "s3", region, endpoint_url="http://127.0.0.1:0", config=Config(signature_version=signature)
    )


def error_of_creation(s3, constraint) -> str:
    more = {} if constraint is None else {"CreateBucketConfiguration": {"LocationConstraint": constraint}}
    try:
        s3.create_bucket(Bucket="photos", **more)
    except ClientError as error:
        code = error.response["Error"]["Code"]
    else:
        s3.delete_bucket(Bucket="photos")
        code = ""
    assert s3.list_buckets()["Buckets"] == []
    return code


@pytest.mark.parametrize("strict", [False, True])
def test_constraint_is_checked_against_the_region_of_the_client(strict):
    with mock_s3(strict=strict):
        for region, answers in ANSWERS.items():
            s3 = client(region)
            assert {constraint: error_of_creation(s3, constraint) for constraint in answers} == answers


@mock_s3
def test_signature_of_version_2_counts_as_us_east_1():
    s3 = client("eu-west-1", "s3")
    assert {constraint: error_of_creation(s3, constraint) for constraint in GLOBAL} == GLOBAL


@mock_s3
def test_presigned_creation_is_checked_against_its_region():
    url = client("eu-west-1").generate_presigned_url("create_bucket", {"Bucket": "photos"})
    with pytest.raises(HTTPError) as caught:
        urlopen(Request(url, method="PUT"))
    with caught.value as reply:
        assert ILLEGAL in reply.read().decode()


@mock_s3
def test_bucket_of_the_mock_serves_a_client_of_any_region():
    mock_s3.create_bucket("photos")
    client("eu-west-1").put_object(Bucket="photos", Key="cat")


def test_server_outside_of_the_mock_accepts_any_constraint():
    with Server() as server, server.redirect():
        s3 = client("eu-west-1")
        assert [error_of_creation(s3, constraint) for constraint in (None, "us-east-1")] == ["", ""]
