"""Account-regional names of buckets, and access control by their tags.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/gpbucketnamespaces.html
"""

import pytest

from tests.support.expectations import refused

REGIONAL = {"BucketNamespace": "account-regional"}


@pytest.fixture
def ending(connect):
    return f"-{connect('sts').get_caller_identity()['Account']}-us-east-1-an"


def test_account_regional_name_needs_its_ending(s3, ending):
    """Wire trap 119"""
    s3.create_bucket(Bucket=f"lake{ending}", **REGIONAL)
    s3.head_bucket(Bucket=f"lake{ending}")
    for wrong in (
        "lake",
        f"lake{ending}".replace("us-east-1", "eu-west-1"),
        "lake-123456789012-us-east-1-an",
    ):
        with refused("InvalidBucketName", 400) as reply:
            s3.create_bucket(Bucket=wrong, **REGIONAL)
        assert reply["Error"]["Message"].endswith(ending)


def test_account_regional_name_needs_the_header(s3, ending):
    """Wire trap 119"""
    for namespace in ({}, {"BucketNamespace": "global"}):
        with refused("MissingNamespaceHeader", 400):
            s3.create_bucket(Bucket=f"sea{ending}", **namespace)
    with refused("InvalidArgument", 400):
        s3.create_bucket(Bucket=f"sea{ending}", BucketNamespace="other")


def test_access_control_by_tags_cannot_be_enabled(s3, bucket):
    """Wire trap 118"""
    with refused("NotImplemented", 501):
        s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Enabled"})
    assert s3.get_bucket_abac(Bucket=bucket)["AbacStatus"] == {"Status": "Disabled"}
