"""A plugin of an earlier version cannot replace a built-in feature that the store uses."""

import os
import socket
import sqlite3
from dataclasses import replace
from types import SimpleNamespace

import boto3
import pytest
from bleepstore.app.plugins.built_in_names import ADDED
from bleepstore.app.plugins.earlier_plugins import choose_operations
from bleepstore.app.plugins.features_in_use import DOCUMENTS, refusal
from bleepstore.app.plugins.plugin_manager import Manager, Replacement
from bleepstore.metadata import MetadataBusy
from bleepstore.s3.router import OperationTable
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.testing import Server
from bleepstore_minio_compat.plugin import plugin as minio_compat
from built_in_operations import ROWS

from tests.support.default_classes import set_default

STATELESS = {
    *("GetBucketAbac", "PutBucketAbac", "PutBucketAccelerateConfiguration", "GetBucketMetadataConfiguration"),
    *("GetPart", "RenameObject", "SelectObjectContent", "UpdateObjectEncryption"),
    *("ListenBucketNotification", "ListenNotification"),
}
NEWER = {name for kinds in ADDED.values() for name in kinds.get("operation", "").split()}


def use_all_features(s3):
    """Give the bucket ``used`` every configuration, and an object with an annotation."""
    used = {"Bucket": "used"}
    arn = "arn:aws:s3:::plain"
    s3.create_bucket(**used, ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="copies", ObjectLockEnabledForBucket=True)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    s3.put_bucket_encryption(**used, ServerSideEncryptionConfiguration={"Rules": [rule]})
    s3.put_object(**used, Key="a", Body=b"a")
    s3.put_object_annotation(**used, Key="a", AnnotationName="note", AnnotationPayload=b"text")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}
    s3.put_bucket_lifecycle_configuration(**used, LifecycleConfiguration={"Rules": [rule]})
    logging = {"LoggingEnabled": {"TargetBucket": "plain", "TargetPrefix": ""}}
    s3.put_bucket_logging(**used, BucketLoggingStatus=logging)
    s3.put_bucket_request_payment(**used, RequestPaymentConfiguration={"Payer": "Requester"})
    set_default(s3, "used")
    s3.put_bucket_website(**used, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}})
    queue = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:ObjectRemoved:*"]}
    s3.put_bucket_notification_configuration(
        **used, NotificationConfiguration={"QueueConfigurations": [queue]}, SkipDestinationValidation=True
    )
    rule = {"Status": "Enabled", "Prefix": "", "Destination": {"Bucket": "arn:aws:s3:::copies"}}
    s3.put_bucket_replication(
        **used, ReplicationConfiguration={"Role": "arn:aws:iam::1:role/r", "Rules": [rule]}
    )
    one = {"Id": "one"}
    s3.put_bucket_metrics_configuration(**used, **one, MetricsConfiguration=one)
    s3.put_bucket_analytics_configuration(
        **used, **one, AnalyticsConfiguration={**one, "StorageClassAnalysis": {}}
    )
    tiering = {**one, "Status": "Disabled", "Tierings": [{"Days": 90, "AccessTier": "ARCHIVE_ACCESS"}]}
    s3.put_bucket_intelligent_tiering_configuration(**used, **one, IntelligentTieringConfiguration=tiering)
    inventory = {
        **one,
        "IsEnabled": False,
        "IncludedObjectVersions": "All",
        "Schedule": {"Frequency": "Daily"},
    }
    inventory["Destination"] = {"S3BucketDestination": {"Bucket": arn, "Format": "CSV"}}
    s3.put_bucket_inventory_configuration(**used, **one, InventoryConfiguration=inventory)


async def refused_names(server, copy):
    """The operations and sections that no plugin may replace in a copy of the server's store."""
    source = sqlite3.connect(f"{server._folder}/data/metadata.db")
    target = sqlite3.connect(copy)
    source.backup(target)
    source.close()
    target.close()
    engine = SqliteEngine(copy)
    await engine.start()
    try:
        names = {*NEWER, *DOCUMENTS, "encryption", "lifecycle"}
        return {name for name in names if await refusal(engine, [Replacement("old", "operation", name)])}
    finally:
        await engine.stop()


@pytest.mark.anyio
async def test_each_feature_is_refused_only_after_its_use(tmp_path, request):
    silent = socket.create_server(("127.0.0.1", 0))  # no event is sent to it
    request.addfinalizer(silent.close)
    url = f"http://127.0.0.1:{silent.getsockname()[1]}/events"
    settings = {
        "buckets": ["plain"],
        "encryption": {"root_key": os.urandom(32).hex()},
        "notifications": {"targets": {"hook": {"type": "webhook", "url": url}}},
    }
    with Server() as server:
        server.create_bucket("plain")
        assert await refused_names(server, tmp_path / "unused.db") == set()
    with Server(settings) as server, server.environment():
        use_all_features(boto3.session.Session().client("s3"))
        refused = await refused_names(server, tmp_path / "used.db")
    assert refused == (NEWER - STATELESS) | {"encryption", "notifications", "replication"}


@pytest.mark.anyio
async def test_node_without_contact_starts_with_a_warning(caplog):
    async def all_buckets(**_):
        raise MetadataBusy("no leader")

    metadata = SimpleNamespace(replicated=True, all_buckets=all_buckets)
    assert await refusal(metadata, [Replacement("old", "operation", "PutBucketWebsite")]) is None
    assert "cannot check" in caplog.text
    assert "a plugin replaces" in caplog.text


@pytest.mark.parametrize("prefix", ["", "Other"])
def test_earlier_plugin_gets_every_newer_operation_by_name_or_by_request(prefix):
    manager = Manager()
    manager.register(type("Old", (), {"requires_api": (1, 0)})(), "old")
    manager.built_ins.add("s3")
    built_in = (*ROWS, *minio_compat.bleepstore_operations())
    own = [replace(row, name=prefix + row.name) for row in built_in if row.name in NEWER and row.handler]
    offered = [*(("s3", row) for row in built_in), *(("old", row) for row in own)]
    rows, replacements = choose_operations(manager, offered)
    assert {one.name for one in replacements} == NEWER - {"SelectObjectContent"}
    assert {id(row) for row in own} <= {id(row) for row in OperationTable(rows).rows}
