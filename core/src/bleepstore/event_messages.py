"""The JSON messages about events, which targets and listeners receive.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-content-structure.html
The format ``minio`` is for programs that were written for MinIO:
https://min.io/docs/minio/linux/administration/monitoring/bucket-notifications.html

A message contains only the fields below. Headers of the request are never copied, because they can contain
credentials. The format ``minio`` has the user agent, and the headers that are stored with the object.
"""

from __future__ import annotations

import json
from functools import cache
from typing import Any, Literal, TypeAlias
from urllib.parse import quote_plus

from bleepstore.events import SERVER, Event, Origin, ReplicationFailure
from bleepstore.http.dates import iso_time
from bleepstore.http.identifiers import host_id
from bleepstore.http.object_headers import DEFAULT_CONTENT_TYPE
from bleepstore.metadata import BucketRecord

Format: TypeAlias = Literal["aws", "minio"]
"""The formats of messages."""

TEST_EVENT = "s3:TestEvent"
"""The name of the event that tests a target."""
_WITHOUT_DATA = ("s3:ObjectRemoved:", "s3:LifecycleExpiration:", "s3:Bucket")
"""Events of these families contain neither size nor ETag."""


def body(event: Event, rule_id: str, bucket: BucketRecord, region: str, format: Format) -> bytes:
    """The message about ``event`` for the target of the rule ``rule_id``.

    It is the same each time that the event is delivered.
    """
    records = {"Records": [record(event, rule_id, bucket, region, format)]}
    if format == "aws":
        return _json(records)
    return _json({"EventName": event.name, "Key": f"{event.bucket}/{event.key}", **records})


def record(event: Event, rule_id: str, bucket: BucketRecord, region: str, format: Format) -> dict[str, Any]:
    """The item of ``Records`` in the message about ``event``."""
    origin = event.origin
    number = f"{event.seq:016X}"
    # Consumers compare sequencers as text or as numbers. In both ways, one with an epoch is greater than all
    # without, because no seq has the highest bit.
    sequencer = f"{event.epoch | 1 << 63:016X}{number}" if event.epoch > 0 else number
    item: dict[str, Any] = {"key": quote_plus(event.key, safe="/" if format == "aws" else "")}
    if not event.name.startswith(_WITHOUT_DATA):
        item |= {"size": event.size, "eTag": event.etag}
    if event.version is not None:
        item["versionId"] = event.version
    elif "versioning" in bucket.documents:
        item["versionId"] = "null"  # versioning is suspended, or the object is older
    item["sequencer"] = sequencer
    fields = {
        "eventVersion": "2.5",
        "eventSource": "aws:s3",
        "awsRegion": region,
        "eventTime": _time(event.at),
        "eventName": event.name.removeprefix("s3:"),
        "userIdentity": {"principalId": origin.requester if origin else SERVER},
        "requestParameters": {"sourceIPAddress": origin.address if origin else SERVER},
        "responseElements": {
            "x-amz-request-id": origin.request_id if origin else number,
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
        fields["lifecycleEventData"] = {"transitionEventData": transition}
    if event.restored is not None:
        restore = {
            "lifecycleRestorationExpiryTime": _time(event.restored.expiry),
            "lifecycleRestoreStorageClass": event.restored.storage_class,
        }
        fields["glacierEventData"] = {"restoreEventData": restore}
    if event.replication is not None:
        fields["replicationEventData"] = _replication_data(event.replication)
    if format == "aws":
        return fields
    fields |= _minio_fields(event, region)
    if event.headers is not None:
        metadata = {
            "content-type": DEFAULT_CONTENT_TYPE,
            **{_minio_name(name): _text(value) for name, value in event.headers},
        }
        item |= {"contentType": metadata["content-type"], "userMetadata": metadata}
    return fields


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


def _minio_fields(event: Event, region: str) -> dict[str, Any]:
    """The fields of a record that differ from those of AWS."""
    origin = event.origin or Origin(requester=SERVER, address=SERVER, request_id="")
    principal = origin.requester if origin.access_key is None else origin.access_key
    return {
        "eventVersion": "2.0",
        "eventSource": "minio:s3",
        "eventName": event.name,
        "userIdentity": {"principalId": principal},
        "requestParameters": {"principalId": principal, "region": region, "sourceIPAddress": origin.address},
        "source": {"host": origin.address, "port": "", "userAgent": _text(origin.user_agent)},
    }


def _minio_name(header: str) -> str:
    """MinIO writes ``X-Amz-Meta-My-Note``, but ``content-type``."""
    return "-".join(map(str.capitalize, header.split("-"))) if header.startswith("x-amz-meta-") else header


def _text(value: str) -> str:
    """The value of a header has a character for each byte. Clients send UTF-8."""
    try:
        return value.encode("latin-1").decode()
    except UnicodeError:
        return value.encode(errors="replace").decode()


def _replication_data(failure: ReplicationFailure) -> dict[str, str]:
    # https://docs.aws.amazon.com/AmazonS3/latest/userguide/replication-metrics-events.html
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
