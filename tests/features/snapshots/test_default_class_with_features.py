"""The default storage class of a bucket with forms, policies, forks, restores, replicas, jobs and reports."""

import json

import httpx
import pytest

from tests.access.iam.guarded_scene import admin_call
from tests.features.snapshots.snapshot_scene import KEYS, fork, take
from tests.support.commands import run
from tests.support.default_classes import TIERING, classes, default_of, put_parts, set_default
from tests.support.encryption import refused
from tests.support.jobs import arn, generated
from tests.support.replication import put_rules, rule, wait_until_sent
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.full


def tiering_bucket(server, *keys, **more):
    """A bucket whose objects are older than its default class."""
    bucket = server.bucket(*keys, **more)
    set_default(server.s3, bucket)
    return bucket


def require_tiering(s3, bucket):
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": arn(f"{bucket}/*")}
    deny["Condition"] = {"StringNotEquals": {"s3:x-amz-storage-class": TIERING}}
    s3.put_bucket_policy(Bucket=bucket, Policy=json.dumps({"Statement": [deny]}))


def test_form_gets_the_default(server):
    bucket = tiering_bucket(server)
    form = server.s3.generate_presigned_post(bucket, "key")
    httpx.post(form["url"], data=form["fields"], files={"file": b"1"}, timeout=PATIENCE, trust_env=False)
    assert classes(server.s3, bucket) == {"key": TIERING}


def test_condition_key_has_the_header_and_not_the_default(server):
    s3 = server.s3
    bucket = tiering_bucket(server)
    require_tiering(s3, bucket)
    with refused(403, "AccessDenied"):
        s3.put_object(Bucket=bucket, Key="key")
    s3.put_object(Bucket=bucket, Key="key", StorageClass=TIERING)


def test_fork_inherits_the_default_and_its_objects_keep_their_class(server):
    name = fork(server, tiering_bucket(server, "old"))
    server.s3.put_object(Bucket=name, Key="new")
    assert default_of(server.s3, name) == TIERING
    assert classes(server.s3, name) == {"old": "STANDARD", "new": TIERING}


def test_restored_object_keeps_the_class_of_its_snapshot(server):
    bucket = tiering_bucket(server, "key")
    take(server, bucket)
    server.s3.put_object(Bucket=bucket, Key="key", Body=b"new")
    run("undo", bucket, "--snapshot", "monday", "--endpoint", server.url, environ=KEYS)
    assert classes(server.s3, bucket) == {"key": "STANDARD"}


def test_replica_has_the_class_of_its_source(server):
    s3 = server.s3
    source = server.bucket(versions=True)
    target = tiering_bucket(server, versions=True)
    put_rules(s3, source, rule(target))
    s3.put_object(Bucket=source, Key="put")
    put_parts(s3, source, "parts")
    set_default(s3, source)
    s3.put_object(Bucket=source, Key="later")
    wait_until_sent(server, source)
    assert classes(s3, target) == {"put": "STANDARD", "parts": "STANDARD", "later": TIERING}


def test_copy_of_a_job_gets_the_default(server):
    source = server.bucket("key")
    target = tiering_bucket(server)
    server.jobs.outcomes({"S3PutObjectCopy": {"TargetResource": arn(target)}}, generated(source))
    assert classes(server.s3, target) == {"key": TIERING}


def test_inventory_gets_the_default_and_policies_see_this_class(server):
    s3 = server.s3
    source = server.bucket("key")
    target = tiering_bucket(server)
    require_tiering(s3, target)
    inventory = {"Id": "all", "IsEnabled": False, "IncludedObjectVersions": "All"}
    inventory["Schedule"] = {"Frequency": "Daily"}
    inventory["Destination"] = {"S3BucketDestination": {"Bucket": arn(target), "Format": "CSV"}}
    s3.put_bucket_inventory_configuration(Bucket=source, Id="all", InventoryConfiguration=inventory)
    assert admin_call(server, "POST", f"/buckets/{source}/inventories/all")[0] == 200
    assert set(classes(s3, target).values()) == {TIERING}
