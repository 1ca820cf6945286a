"""The JSON messages about events."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest
from bleepstore import event_messages as messages
from bleepstore.events import Event, Origin
from bleepstore.http.identifiers import host_id
from bleepstore.metadata import BucketRecord

BUCKET = BucketRecord(id=1, name="photos", owner="OWNER1", region="us-east-1", created=0)
AT = 1798101000123
ORIGIN = Origin(requester="AIDAEXAMPLEALICE", address="192.0.2.10", request_id="5F2A9C0011AA22BB")
ETAG = "9b2cf535f27731c974343645a3985328"


def message(name: str = "s3:ObjectCreated:Put", *, format: str = "aws", **more: Any) -> Any:
    values = {"seq": 42, "key": "red flower.jpg", "size": 1024, "etag": ETAG, "version": "v7", **more}
    event = Event(name=name, bucket="photos", at=AT, origin=ORIGIN, **values)
    return json.loads(messages.body(event, "rule-1", BUCKET, "us-east-1", format))  # type: ignore[arg-type]


def test_created_object_has_the_message_of_aws() -> None:
    assert message() == {
        "Records": [
            {
                "eventVersion": "2.5",
                "eventSource": "aws:s3",
                "awsRegion": "us-east-1",
                "eventTime": "2026-12-24T08:30:00.123Z",
                "eventName": "ObjectCreated:Put",
                "userIdentity": {"principalId": "AIDAEXAMPLEALICE"},
                "requestParameters": {"sourceIPAddress": "192.0.2.10"},
                "responseElements": {"x-amz-request-id": "5F2A9C0011AA22BB", "x-amz-id-2": host_id()},
                "s3": {
                    "s3SchemaVersion": "1.0",
                    "configurationId": "rule-1",
                    "bucket": {
                        "name": "photos",
                        "ownerIdentity": {"principalId": "OWNER1"},
                        "arn": "arn:aws:s3:::photos",
                    },
                    "object": {
                        "key": "red+flower.jpg",
                        "size": 1024,
                        "eTag": ETAG,
                        "versionId": "v7",
                        "sequencer": "000000000000002A",
                    },
                },
            }
        ]
    }


def test_version_of_a_bucket_with_suspended_versioning_is_null() -> None:
    """The creation of a version must name the same id as its removal."""
    event = Event(name="s3:ObjectCreated:Put", bucket="photos", key="key", seq=1, size=0, etag=ETAG, at=AT)
    for documents, version in ((frozenset({"versioning"}), "null"), (frozenset[str](), None)):
        bucket = replace(BUCKET, documents=documents)
        (record,) = json.loads(messages.body(event, "rule", bucket, "us-east-1", "aws"))["Records"]
        assert record["s3"]["object"].get("versionId") == version


def test_transition_has_the_new_storage_class() -> None:
    (record,) = message("s3:LifecycleTransition", storage_class="GLACIER")["Records"]
    data = {"transitionEventData": {"destinationStorageClass": "GLACIER"}}
    assert record["eventName"] == "LifecycleTransition"
    assert record["lifecycleEventData"] == data


@pytest.mark.parametrize("name", ["s3:ObjectRemoved:DeleteMarkerCreated", "s3:LifecycleExpiration:Delete"])
def test_removed_object_has_neither_size_nor_etag(name: str) -> None:
    item = message(name)["Records"][0]["s3"]["object"]
    assert item == {"key": "red+flower.jpg", "versionId": "v7", "sequencer": "000000000000002A"}


def test_message_has_no_version_id_without_versioning() -> None:
    assert "versionId" not in message(version=None)["Records"][0]["s3"]["object"]


def test_event_without_request_names_the_service() -> None:
    event = Event(
        seq=7, name="s3:LifecycleExpiration:Delete", bucket="photos", key="k", size=0, etag="", at=AT
    )
    record = json.loads(messages.body(event, "r", BUCKET, "eu-west-1", "aws"))["Records"][0]
    assert record["userIdentity"] == {"principalId": "s3.amazonaws.com"}
    assert record["requestParameters"] == {"sourceIPAddress": "s3.amazonaws.com"}
    assert record["awsRegion"] == "eu-west-1"


@pytest.mark.parametrize(
    ("key", "encoded"),
    [("a/b c", "a/b+c"), ("1+1=2", "1%2B1%3D2"), ("grün.txt", "gr%C3%BCn.txt"), ("100%", "100%25")],
)
def test_key_is_url_encoded_with_plus_for_a_space(key: str, encoded: str) -> None:
    """Wire trap 127"""
    assert message(key=key)["Records"][0]["s3"]["object"]["key"] == encoded


def test_later_event_has_the_greater_sequencer_as_text() -> None:
    """Wire trap 127"""
    numbers = [1, 9, 10, 255, 256, 2**40, 2**63 - 1]
    texts = [message(seq=seq)["Records"][0]["s3"]["object"]["sequencer"] for seq in numbers]
    assert texts == sorted(texts)
    assert {len(text) for text in texts} == {16}


def test_format_minio_has_the_envelope_of_minio() -> None:
    """Wire trap 152"""
    body = message(format="minio", key="in/grün 1.jpg")
    assert body["EventName"] == "s3:ObjectCreated:Put"
    assert body["Key"] == "photos/in/grün 1.jpg"
    (record,) = body["Records"]
    assert record["eventName"] == "s3:ObjectCreated:Put"
    assert record["eventSource"] == "minio:s3"
    assert record["s3"]["object"]["key"] == "in%2Fgr%C3%BCn+1.jpg"
    assert record["userIdentity"] == {"principalId": "AIDAEXAMPLEALICE"}  # an event of an earlier release
    assert record["source"] == {"host": "192.0.2.10", "port": "", "userAgent": ""}


def test_test_event_has_the_message_of_aws() -> None:
    """Wire trap 151"""
    assert json.loads(messages.test_body("photos", AT, "5F2A9C0011AA22BB", "aG9zdC1pZA==", "aws")) == {
        "Service": "Amazon S3",
        "Event": "s3:TestEvent",
        "Time": "2026-12-24T08:30:00.123Z",
        "Bucket": "photos",
        "RequestId": "5F2A9C0011AA22BB",
        "HostId": "aG9zdC1pZA==",
    }


def test_test_event_in_format_minio_has_no_records() -> None:
    body = json.loads(messages.test_body("photos", AT, "1", "2", "minio"))
    assert body == {"EventName": "s3:TestEvent", "Key": "photos/", "Records": []}


def test_headers_are_text_in_format_minio_and_missing_in_format_aws() -> None:
    headers = (("x-amz-meta-a", "grün".encode().decode("latin-1")), ("x-amz-meta-b", "grün"))
    assert message(headers=headers) == message()
    assert message(format="minio", headers=headers)["Records"][0]["s3"]["object"]["userMetadata"] == {
        "content-type": "binary/octet-stream",
        "X-Amz-Meta-A": "grün",
        "X-Amz-Meta-B": "grün",
    }
