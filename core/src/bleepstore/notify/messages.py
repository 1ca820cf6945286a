"""The JSON messages that targets receive.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
The format ``minio`` is for programs that were written for MinIO:
https://min.io/docs/minio/linux/administration/monitoring/bucket-notifications.html

A message contains only the fields below. Headers of the request are never copied, because they can contain
credentials.
"""

from __future__ import annotations

import json
from functools import cache
from typing import Any, Literal, TypeAlias
from urllib.parse import quote_plus

from bleepstore.events import SERVER, Event, ReplicationFailure
from bleepstore.http.dates import iso_time
from bleepstore.http.identifiers import host_id
from bleepstore.metadata import BucketRecord

Format: TypeAlias = Literal["aws", "minio"]

TEST_EVENT = "s3:TestEvent"
_WITHOUT_DATA = ("s3:ObjectRemoved:", "s3:LifecycleExpiration:")
"""Events of these families contain neither size nor ETag."""


def body(event: Event, rule_id: str, bucket: BucketRecord, region: str, format: Format) -> bytes:
    """The message about ``event`` for the target of the rule ``rule_id``.

    It is the same each time that the event is delivered.
    """
    origin = event.origin
    sequencer = f"{event.seq:016X}"  # consumers compare it as text
    item: dict[str, Any] = {"key": quote_plus(event.key, safe="/")}
    if not event.name.startswith(_WITHOUT_DATA):
        item |= {"size": event.size, "eTag": event.etag}
    if event.version is not None:
        item["versionId"] = event.version
    elif "versioning" in bucket.documents:
        item["versionId"] = "null"  # versioning is suspended, or the object is older
    item["sequencer"] = sequencer
    record = {
        "eventVersion": "2.5",
        "eventSource": "aws:s3",
        "awsRegion": region,
        "eventTime": _time(event.at),
        "eventName": event.name.removeprefix("s3:"),
        "userIdentity": {"principalId": origin.requester if origin else SERVER},
        "requestParameters": {"sourceIPAddress": origin.address if origin else SERVER},
        "responseElements": {
            "x-amz-request-id": origin.request_id if origin else sequencer,
            "x-amz-id-2": _host_id(),
        },
        "s3": {
            "s3SchemaVersion": "1.0",
            "configurationId": rule_id,
            "bucket": {
                "name": event.bucket,
                "ownerIdentity": {"principalId": bucket.owner},
                "arn": f"arn:aws:s3:::{event.bucket}",
            },
            "object": item,
        },
    }
    if event.storage_class is not None:
        transition = {"destinationStorageClass": event.storage_class}
        record["lifecycleEventData"] = {"transitionEventData": transition}
    if event.replication is not None:
        record["replicationEventData"] = _replication_data(event.replication)
    if format == "aws":
        return _json({"Records": [record]})
    record |= {"eventVersion": "2.0", "eventSource": "minio:s3", "eventName": event.name}
    return _json({"EventName": event.name, "Key": f"{event.bucket}/{event.key}", "Records": [record]})


def test_body(bucket: str, at: int, request_id: str, host_id: str, format: Format) -> bytes:
    """The message that tests a target. ``at``: milliseconds since 1970.

    MinIO has no such message, so its format gets an envelope without records.
    """
    if format == "minio":
        return _json({"EventName": TEST_EVENT, "Key": f"{bucket}/", "Records": []})
    return _json(
        {
            "Service": "Amazon S3",
            "Event": TEST_EVENT,
            "Time": _time(at),
            "Bucket": bucket,
            "RequestId": request_id,
            "HostId": host_id,
        }
    )


def _replication_data(failure: ReplicationFailure) -> dict[str, str]:
    """https://docs.aws.amazon.com/AmazonS3/latest/userguide/replication-metrics-events.html"""
    return {
        "replicationRuleId": failure.rule,
        "destinationBucket": f"arn:aws:s3:::{failure.target}",
        "s3Operation": "OBJECT_DELETE" if failure.is_marker else "OBJECT_PUT",
        "requestTime": _time(failure.queued),
        "failureReason": failure.reason,
    }


def _time(at: int) -> str:
    return f"{iso_time(at)[:-4]}{at % 1000:03}Z"


def _json(value: Any) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


_host_id = cache(host_id)
