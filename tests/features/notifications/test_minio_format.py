"""Messages in the format ``minio``. A running MinIO is the authority for the expected fields."""

import json
import sqlite3
from contextlib import closing

import pytest
from bleepstore.events import CLIENT_LEVEL

from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import client, running
from tests.support.emulators import aws
from tests.support.emulators.faulty_http import Faults, listening
from tests.support.waiting import wait_for

BUCKET = {"Bucket": "photos"}
DEFAULT_OF_MC = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*", "s3:ObjectAccessed:*"]
METADATA = {
    "X-Amz-Meta-A_b": "y",
    "X-Amz-Meta-My-Note": "x",
    "cache-control": "no-cache",
    "content-type": "text/plain",
    "x-amz-storage-class": "REDUCED_REDUNDANCY",
}
EXPECTED = {
    ("s3:ObjectCreated:Put", "a%2Fb+c%2B%C3%BC~.txt"): ("text/plain", METADATA),
    ("s3:ObjectCreated:Put", "plain"): ("binary/octet-stream", {"content-type": "binary/octet-stream"}),
    ("s3:ObjectCreated:Copy", "copy"): ("text/plain", METADATA),
    ("s3:ObjectCreated:CompleteMultipartUpload", "parts"): (
        "a/b",
        {"X-Amz-Meta-M": "1", "content-type": "a/b"},
    ),
    ("s3:ObjectRemoved:Delete", "a%2Fb+c%2B%C3%BC~.txt"): (None, None),
}


@pytest.fixture
def consumer():
    with listening(Faults(lambda _: (200, {}, b""))) as consumer:
        yield consumer


def variables(consumer):
    return {"MINIO_NOTIFY_WEBHOOK_ENABLE_JOBS": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_JOBS": consumer.endpoint}


def records(consumer):
    bodies = [json.loads(request.body) for request in list(consumer.seen) if request.body]
    return [record for body in bodies for record in body["Records"]]


def follow(s3, events):
    s3.create_bucket(**BUCKET)
    rule = {"QueueArn": "arn:minio:sqs::JOBS:webhook", "Events": events}
    s3.put_bucket_notification_configuration(
        **BUCKET, NotificationConfiguration={"QueueConfigurations": [rule]}
    )


def check_messages(s3, consumer):
    follow(s3, DEFAULT_OF_MC)
    first = {**BUCKET, "Key": "a/b c+ü~.txt"}
    parts = {**BUCKET, "Key": "parts"}
    s3.put_object(
        **first,
        Body=b"abc",
        ContentType="text/plain",
        CacheControl="no-cache",
        Metadata={"my-note": "x", "a_b": "y"},
        StorageClass="REDUCED_REDUNDANCY",
    )
    s3.put_object(**BUCKET, Key="plain")
    s3.copy_object(**BUCKET, Key="copy", CopySource=first, StorageClass="REDUCED_REDUNDANCY")
    parts["UploadId"] = s3.create_multipart_upload(**parts, ContentType="a/b", Metadata={"m": "1"})[
        "UploadId"
    ]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**parts, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**parts, MultipartUpload={"Parts": [part]})
    s3.delete_object(**first)

    def changes():
        return [record for record in records(consumer) if "Accessed" not in record["eventName"]]

    wait_for(lambda: len(changes()) >= len(EXPECTED), "messages")
    received = {}
    for record in changes():
        item = record["s3"]["object"]
        received[record["eventName"], item["key"]] = item.get("contentType"), item.get("userMetadata")
        assert record["userIdentity"] == {"principalId": FIRST.access_key}
        assert record["requestParameters"].keys() == {"principalId", "region", "sourceIPAddress"}
        assert record["requestParameters"]["principalId"] == FIRST.access_key
        assert record["source"].pop("userAgent").startswith("Boto3/")
        assert record["source"] == {"host": "127.0.0.1", "port": ""}
    assert received == EXPECTED


@pytest.mark.full
@pytest.mark.system
def test_minio_sends_the_expected_fields(tmp_path, consumer):
    with aws.minio(tmp_path, {**variables(consumer), "MINIO_UPDATE": "off"}) as minio:
        check_messages(minio.client(), consumer)


def test_messages_have_the_fields_of_minio(server, consumer):
    server.environ = variables(consumer)
    check_messages(server.start().s3, consumer)


@pytest.mark.full
def test_waiting_events_keep_the_metadata_of_their_versions(server, consumer):
    server.environ = variables(consumer)
    s3 = server.start().s3
    key = {**BUCKET, "Key": "key"}
    follow(s3, ["s3:ObjectCreated:*", "s3:ObjectTagging:*"])
    consumer.behind = lambda _: (503, {}, b"")
    s3.put_object(**key, ContentType="text/overwritten")
    s3.put_object(**key, ContentType="text/null")
    s3.put_bucket_versioning(**BUCKET, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(**key, ContentType="text/latest")
    s3.put_object_tagging(**key, VersionId="null", Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    # Release 0.3 splits this column into three words.
    assert {len(origin.split()) for (origin,) in server.rows("SELECT origin FROM events")} == {3}
    consumer.behind = lambda _: (200, {}, b"")

    def items():
        return {record["s3"]["object"]["sequencer"]: record["s3"]["object"] for record in records(consumer)}

    wait_for(lambda: len(items()) == 4, "messages")
    types = [item["contentType"] for item in items().values()]
    assert types == ["text/overwritten", "text/null", "text/latest", "text/null"]


@pytest.mark.system
def test_cluster_records_clients_when_the_last_node_is_upgraded(tmp_path, consumer):
    targets = {"JOBS": {"type": "webhook", "url": consumer.endpoint, "format": "minio"}}
    with running(
        tmp_path, None, known_levels=[CLIENT_LEVEL - 1], notifications={"targets": targets}
    ) as nodes:
        old, new = nodes[:2]
        follow(client(new), ["s3:ObjectCreated:*"])

        def record_of(key):
            def matching():
                return [record for record in records(consumer) if record["s3"]["object"]["key"] == key]

            client(new).put_object(**BUCKET, Key=key, ContentType="a/b")
            wait_for(matching, "message")
            return matching()[0]

        def level():
            with closing(sqlite3.connect(f"file:{new.directory}/data/metadata.db?mode=ro", uri=True)) as db:
                return db.execute("SELECT feature_level FROM state").fetchone()[0]

        record = record_of("mixed")
        assert "contentType" not in record["s3"]["object"]
        assert record["userIdentity"] == record["s3"]["bucket"]["ownerIdentity"]
        assert level() < CLIENT_LEVEL
        old.stop()
        old.known_level = None
        old.start()
        wait_for(lambda: client(new).put_object(**BUCKET, Key="use") and level() == CLIENT_LEVEL, "level")
        record = record_of("upgraded")
        assert record["s3"]["object"]["contentType"] == "a/b"
        assert record["userIdentity"] == {"principalId": FIRST.access_key}
        assert [node.tracebacks for node in nodes[1:]] == [[], []]
