"""The admin call AgeBucket, as boto3 sees its effects."""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from typing import Any

import boto3
import pytest
from bleepstore.metadata.lifecycle_rules import ParsedLifecycleRule, Rules, Version
from bleepstore.testing import Server
from botocore.exceptions import ClientError

DAY = timedelta(days=1)
LARGE = b"x" * 200_000
SECOND_ACCOUNT = {"access_key": "second", "secret_key": "secret-of-second"}


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with Server({"server": {"for_tests": True}, "auth": {"users": [SECOND_ACCOUNT]}}) as running:
        yield running


def client_of(server: Server, access_key: str = "test", secret_key: str = "test") -> Any:
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", endpoint_url=server.endpoint, region_name=server.region, **keys)


@pytest.fixture(scope="module")
def s3(server: Server) -> Iterator[Any]:
    client = client_of(server)
    yield client
    client.close()


def new_bucket(s3: Any, **options: Any) -> str:
    name = f"aged-{uuid.uuid4().hex}"
    s3.create_bucket(Bucket=name, **options)
    return name


@pytest.fixture
def bucket(s3: Any) -> str:
    return new_bucket(s3)


@pytest.fixture
def locked(s3: Any) -> str:
    return new_bucket(s3, ObjectLockEnabledForBucket=True)


def age(server: Server, bucket: str, **amount: Any) -> Any:
    """Returns what was done."""
    return server._admin("POST", "buckets", bucket, "age", content=amount)["done"]


def set_versioning(s3: Any, bucket: str, status: str = "Enabled") -> None:
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": status})


def set_rule(s3: Any, bucket: str, **rule: Any) -> None:
    rules = [{"Status": "Enabled", "Filter": {}, **rule}]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})


def keys_of(s3: Any, bucket: str) -> list[str]:
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def versions_of(s3: Any, bucket: str) -> list[tuple[str, bool, datetime]]:
    page = s3.list_object_versions(Bucket=bucket)
    entries = page.get("Versions", []) + page.get("DeleteMarkers", [])
    return [(entry["VersionId"], entry["IsLatest"], entry["LastModified"]) for entry in entries]


def modified(s3: Any, bucket: str, key: str = "k") -> datetime:
    return s3.head_object(Bucket=bucket, Key=key)["LastModified"]


def created(s3: Any, bucket: str) -> datetime:
    return s3.list_buckets(Prefix=bucket)["Buckets"][0]["CreationDate"]


def begin_upload(s3: Any, bucket: str, **options: Any) -> dict[str, str]:
    upload = s3.create_multipart_upload(Bucket=bucket, Key="k", **options)["UploadId"]
    return {"Bucket": bucket, "Key": "k", "UploadId": upload}


# --- times ------------------------------------------------------------------------------------------------


def test_ageings_add_up(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    before = modified(s3, bucket), created(s3, bucket)
    reply = server._admin("POST", "buckets", bucket, "age", content={"days": 1.5, "seconds": 4})
    assert reply == {"bucket": bucket, "milliseconds": 129_604_000, "done": {}}
    age(server, bucket, hours=2, minutes=3)
    total = timedelta(days=1.5, hours=2, minutes=3, seconds=4)
    assert (modified(s3, bucket) + total, created(s3, bucket) + total) == before


def test_if_modified_since_uses_aged_date(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    request = {"Bucket": bucket, "Key": "k", "IfModifiedSince": modified(s3, bucket) - DAY}
    s3.head_object(**request)
    age(server, bucket, days=2)
    with pytest.raises(ClientError, match="304"):
        s3.head_object(**request)


@pytest.mark.parametrize("status", ["Enabled", "Suspended"])
def test_versions_keep_ids_and_order(server: Server, s3: Any, bucket: str, status: str) -> None:
    set_versioning(s3, bucket)
    for body in (b"1", b"2"):
        s3.put_object(Bucket=bucket, Key="k", Body=body)
    set_versioning(s3, bucket, status)
    s3.delete_object(Bucket=bucket, Key="k")
    before = versions_of(s3, bucket)
    age(server, bucket, days=1)
    assert versions_of(s3, bucket) == [(id, is_latest, time - DAY) for id, is_latest, time in before]
    s3.put_object(Bucket=bucket, Key="k")
    assert versions_of(s3, bucket)[0][2] >= before[-1][2]


def test_copy_in_other_bucket_is_untouched(server: Server, s3: Any, bucket: str) -> None:
    other = new_bucket(s3)
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE)
    s3.copy_object(Bucket=other, Key="k", CopySource=f"{bucket}/k")
    upload = begin_upload(s3, other)
    s3.upload_part_copy(**upload, PartNumber=1, CopySource=f"{bucket}/k")
    before = modified(s3, other), created(s3, other), s3.list_parts(**upload)["Parts"]
    for name in (bucket, other):
        set_rule(s3, name, Expiration={"Days": 3})
    assert age(server, bucket, days=400) == {"lifecycle": {"expire": 1}}
    assert (modified(s3, other), created(s3, other), s3.list_parts(**upload)["Parts"]) == before
    assert s3.get_object(Bucket=other, Key="k")["Body"].read() == LARGE


def test_encrypted_object_of_second_account_stays_readable(server: Server) -> None:
    s3 = client_of(server, **SECOND_ACCOUNT)
    bucket = new_bucket(s3)
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE, ServerSideEncryption="AES256")
    before = modified(s3, bucket)
    age(server, bucket, days=1)
    reply = s3.get_object(Bucket=bucket, Key="k")
    assert reply["Body"].read() == LARGE
    assert reply["LastModified"] == before - DAY
    s3.close()


def test_annotation_is_aged(server: Server, s3: Any, bucket: str) -> None:
    names = {"Bucket": bucket, "Key": "k"}
    s3.put_object(**names)
    s3.put_object_annotation(**names, AnnotationName="note", AnnotationPayload=b"text")
    before = s3.list_object_annotations(**names)["Annotations"][0]["LastModified"]
    age(server, bucket, days=1)
    assert s3.list_object_annotations(**names)["Annotations"][0]["LastModified"] == before - DAY


def test_upload_is_aged_with_parts_and_lock(server: Server, s3: Any, locked: str) -> None:
    until = datetime.now(UTC).replace(microsecond=0) + 5 * DAY
    upload = begin_upload(s3, locked, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    etag = s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]

    def times() -> list[datetime]:
        initiated = s3.list_multipart_uploads(Bucket=locked)["Uploads"][0]["Initiated"]
        return [initiated, s3.list_parts(**upload)["Parts"][0]["LastModified"]]

    before = times()
    age(server, locked, days=1)
    assert times() == [time - DAY for time in before]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    version = s3.complete_multipart_upload(**upload, MultipartUpload=parts)["VersionId"]
    age(server, locked, days=1)
    assert s3.head_object(Bucket=locked, Key="k")["ObjectLockRetainUntilDate"] == until - 2 * DAY
    assert s3.complete_multipart_upload(**upload, MultipartUpload=parts)["VersionId"] == version


def test_default_compliance_retention_ends_and_legal_hold_stays(server: Server, s3: Any, locked: str) -> None:
    rule = {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 10}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration=configuration)

    def put(**options: Any) -> dict[str, str]:
        version = s3.put_object(Bucket=locked, Key="k", **options)["VersionId"]
        return {"Bucket": locked, "Key": "k", "VersionId": version}

    retained = put()
    held = put(ObjectLockLegalHoldStatus="ON")
    age(server, locked, days=9)
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.delete_object(**retained)
    later = put()
    age(server, locked, days=1)
    s3.delete_object(**retained)
    for version in (held, later):
        with pytest.raises(ClientError, match="AccessDenied"):
            s3.delete_object(**version)


@pytest.mark.parametrize("encryption", [{}, {"ServerSideEncryption": "AES256"}], ids=["plain", "encrypted"])
@pytest.mark.parametrize("body", [b"old", LARGE], ids=["inline", "file"])
def test_undo_finds_aged_versions(server: Server, s3: Any, bucket: str, body: bytes, encryption: Any) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=body, **encryption)
    age(server, bucket, days=2)
    set_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="k", Body=body + b"2", **encryption)
    age(server, bucket, days=2)
    s3.put_object(Bucket=bucket, Key="k", Body=b"3")
    for days, expected in ((1, body + b"2"), (3, body)):
        content = {"to": (datetime.now(UTC) - days * DAY).isoformat(), "prefix": "", "dry_run": False}
        server._admin("POST", "buckets", bucket, "undo", content=content)
        assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == expected


# --- due work ---------------------------------------------------------------------------------------------


def test_rule_of_30_days_expires_after_31_with_event(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    set_rule(s3, bucket, Expiration={"Days": 30})
    server.recorded_events(bucket, "start", 0)
    assert age(server, bucket, days=29) == {}
    s3.put_object(Bucket=bucket, Key="new")
    assert age(server, bucket, days=2) == {"lifecycle": {"expire": 1}}
    assert keys_of(s3, bucket) == ["new"]
    assert "LifecycleExpiration:Delete" in str(server.recorded_events(bucket, 1, 10))


@pytest.mark.parametrize("time_of_day", [0, 1, 43_200_000, 86_399_999])
def test_one_more_day_suffices_at_any_time_of_day(time_of_day: int) -> None:
    rules = Rules([ParsedLifecycleRule("", days=30)])
    day = 86_400_000
    now = 20_000 * day + time_of_day
    assert rules.due(Version("k", modified=now - 30 * day), now) is None
    assert rules.due(Version("k", modified=now - 31 * day), now) is not None


def test_rule_with_future_date_is_not_due(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    set_rule(s3, bucket, Expiration={"Date": f"{datetime.now(UTC) + 3 * DAY:%Y-%m-%d}T00:00:00Z"})
    assert age(server, bucket, days=100) == {}


def test_noncurrent_days_begin_at_expiry(server: Server, s3: Any, bucket: str) -> None:
    set_versioning(s3, bucket)
    s3.put_object(Bucket=bucket, Key="k")
    set_rule(s3, bucket, Expiration={"Days": 30}, NoncurrentVersionExpiration={"NoncurrentDays": 30})
    assert age(server, bucket, days=31) == {"lifecycle": {"expire": 1}}
    assert age(server, bucket, days=31) == {"lifecycle": {"remove-version": 1, "remove-marker": 1}}
    assert versions_of(s3, bucket) == []


def test_transition_changes_class(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE)
    set_rule(s3, bucket, Transitions=[{"Days": 30, "StorageClass": "STANDARD_IA"}])
    assert age(server, bucket, days=31) == {"lifecycle": {"change-class": 1}}
    assert s3.head_object(Bucket=bucket, Key="k")["StorageClass"] == "STANDARD_IA"


def test_locked_version_is_skipped(server: Server, s3: Any, locked: str) -> None:
    lock = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": datetime.now(UTC) + 10 * DAY}
    s3.put_object(Bucket=locked, Key="k", **lock)
    s3.put_object(Bucket=locked, Key="k")
    set_rule(s3, locked, NoncurrentVersionExpiration={"NoncurrentDays": 1})
    assert age(server, locked, days=2) == {"lifecycle": {"skipped": 1}}
    assert age(server, locked, days=9) == {"lifecycle": {"remove-version": 1}}


def test_keep_deleted_ends(server: Server, s3: Any, bucket: str) -> None:
    server._admin("PUT", "buckets", bucket, "keep-deleted", content={"days": 7})
    s3.put_object(Bucket=bucket, Key="k")
    s3.delete_object(Bucket=bucket, Key="k")
    assert age(server, bucket, days=6) == {}
    assert age(server, bucket, days=2) == {"lifecycle": {"remove-version": 1, "remove-marker": 1}}


def test_rule_aborts_upload(server: Server, s3: Any, bucket: str) -> None:
    begin_upload(s3, bucket)
    set_rule(s3, bucket, AbortIncompleteMultipartUpload={"DaysAfterInitiation": 1})
    assert age(server, bucket, days=2) == {"lifecycle": {"abort-upload": 1}}


def test_abandoned_upload_is_aborted(server: Server, s3: Any, bucket: str) -> None:
    upload = begin_upload(s3, bucket)
    s3.upload_part(**upload, PartNumber=1, Body=b"x")
    assert age(server, bucket, days=1) == {}
    assert age(server, bucket, days=365) == {"uploads": {"abort-upload": 1}}
    with pytest.raises(ClientError, match="NoSuchUpload"):
        s3.list_parts(**upload)


def test_concurrent_calls_do_each_action_once(server: Server, s3: Any, bucket: str) -> None:
    for number in range(20):
        s3.put_object(Bucket=bucket, Key=str(number))
    set_rule(s3, bucket, Expiration={"Days": 1})
    with ThreadPoolExecutor() as threads:
        results = list(threads.map(lambda _: age(server, bucket, days=2), range(3)))
    assert sorted(results, key=len) == [{}, {}, {"lifecycle": {"expire": 20}}]


def allow_reports(s3: Any, destination: str) -> None:
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": "s3.amazonaws.com"},
        "Action": "s3:PutObject",
        "Resource": f"arn:aws:s3:::{destination}/*",
    }
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    s3.put_bucket_policy(Bucket=destination, Policy=json.dumps(policy))


def add_inventory(s3: Any, bucket: str, destination: str) -> None:
    configuration = {
        "Id": "daily",
        "IsEnabled": True,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": {"Bucket": f"arn:aws:s3:::{destination}", "Format": "CSV"}},
    }
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id="daily", InventoryConfiguration=configuration)


@pytest.mark.full
def test_inventory_is_written_after_each_day(server: Server, s3: Any, bucket: str) -> None:
    destination = new_bucket(s3)
    allow_reports(s3, destination)
    add_inventory(s3, bucket, destination)
    for count in (1, 2):
        assert age(server, bucket, days=1) == {"inventory": {"write-report": 1}}
        assert sum(key.endswith("manifest.json") for key in keys_of(s3, destination)) >= count


@pytest.mark.parametrize("is_own_destination", [False, True])
def test_analysis_is_written_after_each_day(
    server: Server, s3: Any, bucket: str, is_own_destination: bool
) -> None:
    destination = bucket if is_own_destination else new_bucket(s3)
    allow_reports(s3, destination)
    target = {"S3BucketDestination": {"Bucket": f"arn:aws:s3:::{destination}", "Format": "CSV"}}
    export = {"DataExport": {"OutputSchemaVersion": "V_1", "Destination": target}}
    configuration = {"Id": "all", "StorageClassAnalysis": export}
    s3.put_bucket_analytics_configuration(Bucket=bucket, Id="all", AnalyticsConfiguration=configuration)
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE)
    assert age(server, bucket, days=31) == {"analytics": {"write-report": 1}}
    file = s3.get_object(Bucket=destination, Key=f"{bucket}/all/storage-class-analysis.csv")["Body"].read()
    assert b",030-044,1," in file
    assert {"analytics": {"write-report": 1}} in [age(server, bucket, hours=12) for _ in range(2)]


def test_failed_report_is_an_error_and_other_work_is_done(server: Server, s3: Any, bucket: str) -> None:
    destination = new_bucket(s3)
    allow_reports(s3, destination)
    add_inventory(s3, bucket, destination)
    s3.delete_bucket(Bucket=destination)
    s3.put_object(Bucket=bucket, Key="k")
    set_rule(s3, bucket, Expiration={"Days": 1})
    with pytest.raises(RuntimeError, match=r"was aged, but .* inventory: daily: .* does not exist"):
        age(server, bucket, days=2)
    assert keys_of(s3, bucket) == []


@pytest.mark.full
@pytest.mark.parametrize(
    ("settings", "done"),
    [
        ({"lifecycle": {"paused": True}}, {"lifecycle": {"paused": 1}}),
        ({"plugins": {"disabled": ["lifecycle"]}}, {}),
    ],
    ids=["paused", "disabled"],
)
def test_stopped_lifecycle_removes_nothing(settings: dict[str, Any], done: Any) -> None:
    buckets = [{"kept": {"keep_deleted": "1d"}}]
    with Server({"server": {"for_tests": True}, "buckets": buckets, **settings}) as server:
        s3 = client_of(server)
        for _ in range(2):
            s3.put_object(Bucket="kept", Key="k")
        assert age(server, "kept", days=5) == done
        assert len(versions_of(s3, "kept")) == 2
        s3.close()


# --- bad input --------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("amount", "message"),
    [
        ({"days": -1}, "days must be a non-negative number"),
        ({"days": 2, "hours": -1}, "hours must be a non-negative number"),
        ({"days": True}, "days must be a non-negative number"),
        ({"days": "1"}, "days must be a non-negative number"),
        ({"days": float("nan")}, "JSON"),
        ({}, "at least 1 ms"),
        ({"days": 0}, "at least 1 ms"),
        ({"seconds": 0.0001}, "at least 1 ms"),
        ({"days": float("inf")}, "JSON"),
        ({"days": 10**400}, "1970"),
        ({"days": 15_000, "hours": 15_000 * 24}, "1970"),
        ({"weeks": 1}, "days"),
    ],
)
def test_bad_amount_changes_nothing(server: Server, s3: Any, bucket: str, amount: Any, message: str) -> None:
    before = created(s3, bucket)
    with pytest.raises(ValueError, match=message):
        age(server, bucket, **amount)
    assert created(s3, bucket) == before


def test_unknown_bucket_is_refused(server: Server) -> None:
    with pytest.raises(ValueError, match="does not exist"):
        age(server, "unknown", days=1)
