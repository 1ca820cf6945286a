"""Lifecycle rules wait for replication, and their deletions stay in their bucket."""

import pytest

from tests.features.replication.replication_load import QUICK, listed
from tests.support.emulators.faulty_http import faulty, refused
from tests.support.replication import put_rules, rule, status, target, versioned_bucket, wait_until_sent
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

EXPIRE = {"ID": "expire", "Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
REMOVE = {**EXPIRE, "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}


def put_lifecycle(s3, bucket, rule):
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})


def has_objects(server, bucket, prefix):
    return any(entry.key.startswith(prefix) and entry.etag != "marker" for entry in listed(server, bucket))


def test_lifecycle_waits_for_pending_and_failed_versions_and_its_deletions_are_not_replicated(start, server):
    """Wire trap 184. No rule copies the key ``witness``: its removal shows that the others were due."""
    bucket = versioned_bucket(server.s3)
    with faulty(server.url) as proxy:
        to = {"far": target(proxy.endpoint, bucket)}
        source = start(to, prelude=QUICK, retry_interval="100ms", lifecycle={"day": "1s"})
        versioned_bucket(source.s3, bucket)
        put_rules(source.s3, bucket, rule("far", Filter={"Prefix": "kept"}))
        proxy.arm(refused(503, "SlowDown"), times=10**9, target="kept-pending")
        proxy.arm(refused(400, "InvalidRequest"), times=10**9, target="kept-failed")
        keys = ("kept-failed", "kept-pending")
        for key in (*keys, *keys, "witness"):
            source.s3.put_object(Bucket=bucket, Key=key)
        written = listed(source, bucket)[:-1]
        wait_for(lambda: [status(source.s3, bucket, key) for key in keys] == ["FAILED", "PENDING"])
        put_lifecycle(source.s3, bucket, REMOVE)
        wait_for(lambda: not has_objects(source, bucket, "witness"))
        assert listed(source, bucket)[:4] == written
        proxy.disarm()
        wait_for(lambda: not has_objects(source, bucket, "kept"))
    assert listed(server, bucket) == written


def test_marker_of_a_lifecycle_rule_is_not_replicated_by_a_later_walk(start):
    """Wire trap 184."""
    server = start(prelude=QUICK, lifecycle={"day": "1s"})
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    server.s3.put_object(Bucket=source, Key="a")
    written = listed(server, source)
    put_lifecycle(server.s3, source, EXPIRE)
    wait_for(lambda: listed(server, source)[0].etag == "marker")
    server.s3.delete_bucket_replication(Bucket=source)
    put_rules(server.s3, source, rule(copy, priority=2))
    wait_until_sent(server, source)
    assert listed(server, copy) == written
