"""One large ageing has the result of that much real time, also with restores and replication."""

import json
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

import boto3
import pytest
from bleepstore.testing import Server
from bleepstore_testing.rehearsal.age_call import MAX_STEPS
from bleepstore_testing.server.events import Events

DAY = timedelta(days=1)
LARGE = bytes(200_000)
CHAIN = {"Expiration": {"Days": 30}, "NoncurrentVersionExpiration": {"NoncurrentDays": 7}}
REMOVED = {"expire": 1, "remove-version": 1, "remove-marker": 1}


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with Server({"storage": {"cold_classes": "archive"}}) as running:
        yield running


def client_of(server: Server) -> Any:
    session = boto3.Session(server.access_key, server.secret_key, region_name=server.region)
    return closing(session.client("s3", endpoint_url=server.endpoint))


@pytest.fixture(scope="module")
def s3(server: Server) -> Iterator[Any]:
    with client_of(server) as client:
        yield client


def new_bucket(s3: Any, **options: Any) -> str:
    name = uuid4().hex
    s3.create_bucket(Bucket=name, **options)
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    return name


@pytest.fixture
def bucket(s3: Any) -> str:
    return new_bucket(s3)


def age(server: Server, bucket: str, **amount: int) -> Any:
    """Returns what was done."""
    return server._admin("POST", "buckets", bucket, "age", content=amount)["done"]


def set_rules(s3: Any, bucket: str, *rules: Any) -> None:
    enabled = [{"Status": "Enabled", "Filter": {}, **rule} for rule in rules]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": enabled})


def entries_of(s3: Any, bucket: str) -> list[Any]:
    page = s3.list_object_versions(Bucket=bucket)
    return [*page.get("Versions", []), *page.get("DeleteMarkers", [])]


def test_noncurrent_days_begin_when_the_object_expires(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    (before,) = entries_of(s3, bucket)
    set_rules(s3, bucket, CHAIN)
    assert age(server, bucket, days=37) == {"lifecycle": {"expire": 1}}
    version, marker = entries_of(s3, bucket)
    assert version["LastModified"] == before["LastModified"] - 37 * DAY
    assert (marker["LastModified"] - version["LastModified"]).days in (30, 31)  # 30 if midnight has passed
    assert age(server, bucket, days=2) == {"lifecycle": {"remove-version": 1}}
    assert age(server, bucket, days=23) == {"lifecycle": {"remove-marker": 1}}  # it is 30 days old


@pytest.mark.parametrize("days", [62, 10_000])
def test_one_ageing_removes_object_version_and_marker(
    server: Server, s3: Any, bucket: str, days: int
) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    set_rules(
        s3, bucket, CHAIN, {"Expiration": {"Date": f"{datetime.now(UTC) + 3 * DAY:%Y-%m-%d}T00:00:00Z"}}
    )
    assert age(server, bucket, days=days) == {"lifecycle": REMOVED}
    s3.delete_bucket(Bucket=bucket)


def test_new_rule_acts_on_old_object_at_the_start_of_an_ageing(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k")
    age(server, bucket, days=100)
    set_rules(s3, bucket, CHAIN)
    age(server, bucket, days=8)
    assert "Versions" not in s3.list_object_versions(Bucket=bucket)


def test_transitions_and_expiry_have_events_in_order(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE)
    transitions = [{"Days": 30, "StorageClass": "STANDARD_IA"}, {"Days": 90, "StorageClass": "GLACIER"}]
    set_rules(s3, bucket, {"Transitions": transitions, "Expiration": {"Days": 365}})
    events = Events(server, bucket)
    assert age(server, bucket, days=400) == {"lifecycle": {"change-class": 2, "expire": 1}}
    names = [record["eventName"] for record in events]
    assert names == [*["LifecycleTransition"] * 2, "LifecycleExpiration:DeleteMarkerCreated"]
    assert entries_of(s3, bucket)[0]["StorageClass"] == "GLACIER"


def test_restore_has_its_events_before_its_version_is_removed(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", StorageClass="GLACIER")
    s3.restore_object(Bucket=bucket, Key="k", RestoreRequest={"Days": 1})
    s3.delete_object(Bucket=bucket, Key="k")
    set_rules(s3, bucket, CHAIN)
    assert age(server, bucket, days=365)["restores"] == {"completed": 1, "expired": 1}
    assert entries_of(s3, bucket) == []


def test_held_version_is_counted_once(server: Server, s3: Any) -> None:
    bucket = new_bucket(s3, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=bucket, Key="k", ObjectLockLegalHoldStatus="ON")
    set_rules(s3, bucket, CHAIN)
    assert age(server, bucket, days=365) == {"lifecycle": {"expire": 1, "skipped": 1}}


@pytest.mark.full
def test_last_step_takes_the_remaining_time(server: Server, s3: Any, bucket: str) -> None:
    """Each rule leads to a step, so the last objects expire at the end."""
    days = range(1, MAX_STEPS + 3)
    rules = ({"Filter": {"Tag": {"Key": "n", "Value": str(n)}}, "Expiration": {"Days": n}} for n in days)
    set_rules(s3, bucket, *rules)
    for n in days:
        s3.put_object(Bucket=bucket, Key=str(n), Tagging=f"n={n}")
    assert age(server, bucket, days=200) == {"lifecycle": {"expire": len(days)}}
    times = [marker["LastModified"] for marker in s3.list_object_versions(Bucket=bucket)["DeleteMarkers"]]
    assert max(times) > datetime.now(UTC) - DAY


def test_ageing_before_1970_does_no_step(server: Server, s3: Any, bucket: str) -> None:
    age(server, bucket, days=15_000)
    s3.put_object(Bucket=bucket, Key="k")
    set_rules(s3, bucket, CHAIN)
    before = entries_of(s3, bucket)
    with pytest.raises(ValueError, match="1970"):
        age(server, bucket, days=15_000)
    assert entries_of(s3, bucket) == before


def test_rules_act_on_versions_that_were_still_queued(server: Server, s3: Any, bucket: str) -> None:
    destination = new_bucket(s3)
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": f"arn:aws:s3:::{destination}"}}
    configuration = {"Role": "arn:aws:iam::1:role/r", "Rules": [rule]}
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration=configuration)
    set_rules(s3, bucket, CHAIN)
    s3.put_object(Bucket=bucket, Key="k", Body=LARGE)
    (original,) = entries_of(s3, bucket)
    assert age(server, bucket, days=365) == {"lifecycle": REMOVED}
    (replica,) = entries_of(s3, destination)
    assert replica["LastModified"] >= original["LastModified"]
    assert s3.get_object(Bucket=destination, Key="k")["Body"].read() == LARGE


@pytest.mark.full
def test_weekly_inventory_is_written_once_after_the_steps(server: Server, s3: Any, bucket: str) -> None:
    arn = f"arn:aws:s3:::{(destination := new_bucket(s3))}"
    principal = {"Service": "s3.amazonaws.com"}
    statement = {"Effect": "Allow", "Principal": principal, "Action": "s3:PutObject", "Resource": f"{arn}/*"}
    s3.put_bucket_policy(Bucket=destination, Policy=json.dumps({"Statement": [statement]}))
    configuration = {
        "Id": "weekly",
        "IsEnabled": True,
        "IncludedObjectVersions": "All",
        "Schedule": {"Frequency": "Weekly"},
        "Destination": {"S3BucketDestination": {"Bucket": arn, "Format": "CSV"}},
    }
    s3.put_bucket_inventory_configuration(Bucket=bucket, Id="weekly", InventoryConfiguration=configuration)
    s3.put_object(Bucket=bucket, Key="k")
    set_rules(s3, bucket, CHAIN)
    assert age(server, bucket, days=7) == {"inventory": {"write-report": 1}}
    assert age(server, bucket, days=365) == {"lifecycle": REMOVED, "inventory": {"write-report": 1}}


@pytest.mark.full
def test_steps_use_the_length_of_lifecycle_day() -> None:
    with Server({"lifecycle": {"day": "1h"}}) as server, client_of(server) as s3:
        bucket = new_bucket(s3)
        s3.put_object(Bucket=bucket, Key="k")
        set_rules(s3, bucket, CHAIN)
        assert age(server, bucket, hours=29) == {}
        assert age(server, bucket, hours=33) == {"lifecycle": REMOVED}
