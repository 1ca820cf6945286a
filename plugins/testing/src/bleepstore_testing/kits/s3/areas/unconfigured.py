"""Requests of provisioning and backup tools for configurations that a bucket does not have.

Authority: the pages of these operations in https://docs.aws.amazon.com/AmazonS3/latest/API/ and the error
codes at https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html. New AWS buckets come with
default encryption, owner-enforced objects and blocked public access, so those three are not asked here.
"""

import pytest

from bleepstore_testing.kits.s3.expectations import refused


@pytest.mark.parametrize(
    "operation",
    [
        "get_bucket_versioning",
        "get_bucket_accelerate_configuration",
        "get_bucket_logging",
        "get_bucket_notification_configuration",
    ],
)
def test_unconfigured_sub_resource_reads_as_an_empty_document(s3, bucket, operation):
    """Wire trap 58"""
    reply = getattr(s3, operation)(Bucket=bucket)
    del reply["ResponseMetadata"]
    assert reply == {}


@pytest.mark.parametrize(
    ("operation", "members"),
    [
        ("list_bucket_analytics_configurations", "AnalyticsConfigurationList"),
        ("list_bucket_inventory_configurations", "InventoryConfigurationList"),
        ("list_bucket_metrics_configurations", "MetricsConfigurationList"),
        ("list_bucket_intelligent_tiering_configurations", "IntelligentTieringConfigurationList"),
    ],
)
def test_unconfigured_sub_resource_lists_nothing(s3, bucket, operation, members):
    """Wire trap 58"""
    reply = getattr(s3, operation)(Bucket=bucket)
    assert reply["IsTruncated"] is False
    assert members not in reply


def test_the_bucket_owner_pays_for_requests(s3, bucket):
    """Wire trap 58"""
    assert s3.get_bucket_request_payment(Bucket=bucket)["Payer"] == "BucketOwner"


def test_access_control_by_tags_is_disabled(s3, bucket):
    """Wire trap 118"""
    assert s3.get_bucket_abac(Bucket=bucket)["AbacStatus"] == {"Status": "Disabled"}
    s3.put_bucket_abac(Bucket=bucket, AbacStatus={"Status": "Disabled"})


@pytest.mark.parametrize(
    ("operation", "code"),
    [
        ("get_bucket_policy", "NoSuchBucketPolicy"),
        ("get_bucket_policy_status", "NoSuchBucketPolicy"),
        ("get_bucket_lifecycle_configuration", "NoSuchLifecycleConfiguration"),
        ("get_bucket_replication", "ReplicationConfigurationNotFoundError"),
        ("get_object_lock_configuration", "ObjectLockConfigurationNotFoundError"),
        ("get_bucket_website", "NoSuchWebsiteConfiguration"),
        ("get_bucket_cors", "NoSuchCORSConfiguration"),
        ("get_bucket_tagging", "NoSuchTagSet"),
        ("get_bucket_metadata_configuration", "MetadataConfigurationNotFound"),
    ],
)
def test_unconfigured_sub_resource_is_not_found(s3, bucket, operation, code):
    """Wire trap 58"""
    with refused(code, 404):
        getattr(s3, operation)(Bucket=bucket)


@pytest.mark.parametrize("kind", ["analytics", "inventory", "metrics", "intelligent_tiering"])
def test_unknown_id_of_a_configuration_is_not_found(s3, bucket, kind):
    """Wire trap 58"""
    with refused("NoSuchConfiguration", 404):
        getattr(s3, f"get_bucket_{kind}_configuration")(Bucket=bucket, Id="none")


@pytest.mark.parametrize(
    ("operation", "document"),
    [
        ("logging", {"BucketLoggingStatus": {}}),
        ("accelerate_configuration", {"AccelerateConfiguration": {"Status": "Suspended"}}),
        (
            "encryption",
            {
                "ServerSideEncryptionConfiguration": {
                    "Rules": [{"BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]}}]
                }
            },
        ),
    ],
)
def test_document_that_switches_a_feature_off_is_taken(s3, bucket, operation, document):
    """Wire trap 58"""
    reply = getattr(s3, f"put_bucket_{operation}")(Bucket=bucket, **document)
    assert reply["ResponseMetadata"]["HTTPStatusCode"] == 200


@pytest.mark.parametrize("operation", ["get_object_retention", "get_object_legal_hold"])
def test_locks_of_objects_need_a_bucket_with_object_lock(s3, bucket, operation):
    """Wire trap 58"""
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    with refused("InvalidRequest", 400):
        getattr(s3, operation)(Bucket=bucket, Key="k")


@pytest.mark.parametrize(
    "operation",
    [
        "delete_bucket_cors",
        "delete_bucket_lifecycle",
        "delete_bucket_policy",
        "delete_bucket_replication",
        "delete_bucket_website",
        "delete_bucket_tagging",
        "delete_public_access_block",
    ],
)
def test_deleting_what_is_absent_is_no_content(s3, bucket, operation):
    """Wire trap 58"""
    reply = getattr(s3, operation)(Bucket=bucket)
    assert reply["ResponseMetadata"]["HTTPStatusCode"] == 204


@pytest.mark.parametrize("operation", ["get_bucket_versioning", "get_bucket_policy", "get_bucket_cors"])
def test_asked_of_a_missing_bucket_is_no_such_bucket(s3, new_name, operation):
    with refused("NoSuchBucket", 404):
        getattr(s3, operation)(Bucket=new_name())


def test_an_unknown_query_name_is_ignored(s3, bucket):
    """Wire trap 24"""
    s3.put_object(Bucket=bucket, Key="k", Body=b"")

    def add(request, **_):
        request.url += "&unknown-name=1"

    s3.meta.events.register("before-sign.s3.ListObjectsV2", add)
    try:
        assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 1
    finally:
        s3.meta.events.unregister("before-sign.s3.ListObjectsV2", add)


LOCK = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": "2099-01-01T00:00:00Z"}


def test_bypass_in_a_bucket_without_lock_is_an_invalid_argument(s3, bucket):
    """Wire trap 103."""
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    with refused("InvalidArgument", 400):
        s3.delete_object(Bucket=bucket, Key="k", BypassGovernanceRetention=True)
    assert s3.head_object(Bucket=bucket, Key="k")["ContentLength"] == 1


def test_lock_in_a_bucket_without_lock_is_an_invalid_request(s3, bucket):
    """Wire trap 108: nothing is stored in this case."""
    with refused("InvalidRequest", 400) as reply:
        s3.put_object(Bucket=bucket, Key="k", Body=b"x", **LOCK)
    assert reply["Error"]["Message"] == "Bucket is missing ObjectLockConfiguration"
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    named = {"Bucket": bucket, "Key": "k"}
    calls = [
        lambda: s3.get_object_retention(**named),
        lambda: s3.get_object_legal_hold(**named),
        lambda: s3.put_object_legal_hold(LegalHold={"Status": "ON"}, **named),
        lambda: s3.put_object_retention(
            Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2099-01-01T00:00:00Z"}, **named
        ),
    ]
    for call in calls:
        with refused("InvalidRequest", 400) as reply:
            call()
        assert reply["Error"]["Message"] == "Bucket is missing Object Lock Configuration"
