"""Configurations with an id: inventory, analytics, metrics and Intelligent-Tiering.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketInventoryConfiguration.html and its
relatives.
"""

import pytest

from bleepstore_testing.kits.s3.expectations import refused

TIERING = {"Status": "Enabled", "Tierings": [{"Days": 90, "AccessTier": "ARCHIVE_ACCESS"}]}
FILTERS = [
    {"Prefix": "photos/"},
    {"Tag": {"Key": "team", "Value": "a+b"}},
    {"And": {"Prefix": "photos/", "Tags": [{"Key": "team", "Value": "a"}, {"Key": "year", "Value": "2026"}]}},
]


def inventory(bucket, **more):
    """A configuration with its destination in the same bucket."""
    destination = {"Bucket": f"arn:aws:s3:::{bucket}", "Format": "CSV", "Prefix": "reports"}
    return {
        "Destination": {"S3BucketDestination": destination},
        "IsEnabled": False,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        **more,
    }


def minimal(kind, bucket):
    """The smallest configuration of a kind, without its id."""
    return {
        "Analytics": {"StorageClassAnalysis": {}},
        "IntelligentTiering": TIERING,
        "Inventory": inventory(bucket),
        "Metrics": {},
    }[kind]


def call(s3, verb, kind, bucket, **arguments):
    name = kind.replace("lligentT", "lligent_t").lower()
    ending = "s" if verb == "list" else ""
    return getattr(s3, f"{verb}_bucket_{name}_configuration{ending}")(Bucket=bucket, **arguments)


def put(s3, kind, bucket, id, configuration):
    call(s3, "put", kind, bucket, Id=id, **{f"{kind}Configuration": {"Id": id, **configuration}})


def read(s3, kind, bucket, id):
    return call(s3, "get", kind, bucket, Id=id)[f"{kind}Configuration"]


@pytest.fixture(params=["Analytics", "IntelligentTiering", "Inventory", "Metrics"])
def kind(request):
    return request.param


def test_configuration_is_stored_listed_replaced_and_deleted(s3, bucket, kind):
    one = minimal(kind, bucket)
    two = minimal(kind, bucket)
    for id in ("two", "one"):
        put(s3, kind, bucket, id, one)
    assert read(s3, kind, bucket, "one") == {"Id": "one", **one}
    if kind != "Inventory":
        two = {**two, "Filter": {"Prefix": "photos/"}}
        put(s3, kind, bucket, "two", two)
    listed = call(s3, "list", kind, bucket)
    assert listed["IsTruncated"] is False
    assert listed[f"{kind}ConfigurationList"] == [{"Id": "one", **one}, {"Id": "two", **two}]
    assert call(s3, "delete", kind, bucket, Id="one")["ResponseMetadata"]["HTTPStatusCode"] == 204
    with refused("NoSuchConfiguration", 404):
        read(s3, kind, bucket, "one")
    assert read(s3, kind, bucket, "two") == {"Id": "two", **two}


def test_delete_of_an_unknown_id_is_not_found(s3, bucket, kind):
    """Wire trap 131"""
    with refused("NoSuchConfiguration", 404) as reply:
        call(s3, "delete", kind, bucket, Id="none")
    assert reply["Error"]["Message"] == "The specified configuration does not exist."


def test_configurations_are_listed_in_pages_of_100(s3, bucket):
    """Wire trap 132"""
    ids = [f"id-{number:03}" for number in range(101)]
    for id in ids:
        put(s3, "Metrics", bucket, id, {})
    first = s3.list_bucket_metrics_configurations(Bucket=bucket)
    assert first["IsTruncated"] is True
    token = first["NextContinuationToken"]
    second = s3.list_bucket_metrics_configurations(Bucket=bucket, ContinuationToken=token)
    assert second["IsTruncated"] is False
    assert second["ContinuationToken"] == token
    pages = [[one["Id"] for one in page["MetricsConfigurationList"]] for page in (first, second)]
    assert pages == [ids[:100], ids[100:]]


@pytest.mark.parametrize("filter", FILTERS)
@pytest.mark.parametrize("kind", ["Analytics", "IntelligentTiering", "Metrics"])
def test_filter_is_returned_unchanged(s3, bucket, kind, filter):
    configuration = {**minimal(kind, bucket), "Filter": filter}
    put(s3, kind, bucket, "one", configuration)
    assert read(s3, kind, bucket, "one") == {"Id": "one", **configuration}


def test_id_of_url_and_document_must_agree(s3, bucket, kind):
    """Wire trap 133"""
    configuration = {"Id": "other", **minimal(kind, bucket)}
    with refused("MalformedXML", 400):
        call(s3, "put", kind, bucket, Id="one", **{f"{kind}Configuration": configuration})


@pytest.mark.parametrize("id", ["a b", "x" * 65, "ü"])
def test_invalid_id_is_refused(s3, bucket, id):
    with refused("InvalidArgument", 400):
        put(s3, "Metrics", bucket, id, {})


def test_destination_of_another_owner_or_without_bucket_is_refused(s3, bucket, new_name):
    """Wire trap 134"""
    for arn in (bucket, f"arn:aws:s3:::{new_name()}", f"arn:aws:s3::123456789012:{bucket}"):
        configuration = inventory(bucket)
        configuration["Destination"]["S3BucketDestination"]["Bucket"] = arn
        with refused("InvalidS3DestinationBucket", 400):
            put(s3, "Inventory", bucket, "one", configuration)


@pytest.mark.parametrize(
    "wrong",
    [
        {"IncludedObjectVersions": "Latest"},
        {"Schedule": {"Frequency": "Hourly"}},
        {"OptionalFields": ["Sise"]},
    ],
)
def test_inventory_with_an_unknown_value_is_refused(s3, bucket, wrong):
    with refused("MalformedXML", 400):
        put(s3, "Inventory", bucket, "one", inventory(bucket, **wrong))


@pytest.mark.parametrize(
    ("tier", "days"), [("ARCHIVE_ACCESS", 89), ("DEEP_ARCHIVE_ACCESS", 179), ("ARCHIVE_ACCESS", 731)]
)
def test_tiering_with_too_few_or_many_days_is_refused(s3, bucket, tier, days):
    with refused("InvalidArgument", 400):
        tierings = [{"Days": days, "AccessTier": tier}]
        put(s3, "IntelligentTiering", bucket, "one", {"Status": "Enabled", "Tierings": tierings})
