"""Servers for the tests of replication, their rules, and a comparison of two buckets by their clients."""

import secrets

from tests.support.accounts import FIRST
from tests.support.encryption import encrypting_server
from tests.support.waiting import wait_for

ROLE = "arn:aws:iam::000000000000:role/replication"
WATCH_INTERVAL = "from bleepstore_features.replication import task\ntask.WATCH_INTERVAL = {}\n"
"""A prelude. By default no probe of an idle target disturbs a test that counts requests or deletes copies."""


def rule(target, *, markers=True, priority=1, **more):
    """A rule for all keys. ``more`` replaces its elements; ``to`` adds elements to its destination."""
    return {
        "ID": f"to-{target}-{priority}",
        "Status": "Enabled",
        "Priority": priority,
        "Filter": {},
        "DeleteMarkerReplication": {"Status": "Enabled" if markers else "Disabled"},
        "Destination": {"Bucket": f"arn:aws:s3:::{target}", **more.pop("to", {})},
        **more,
    }


def target(url, bucket="", account=FIRST, **more):
    """An entry of ``replication.targets``."""
    keys = {"access_key": account.access_key, "secret_key": account.secret_key}
    return {"endpoint": url, "bucket": bucket, **keys, **more}


def versioned_bucket(s3, name=None, **more):
    name = name or f"bucket-{secrets.token_hex(4)}"
    s3.create_bucket(Bucket=name, **more)
    s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    return name


def put_rules(s3, bucket, *rules):
    s3.put_bucket_replication(Bucket=bucket, ReplicationConfiguration={"Role": ROLE, "Rules": list(rules)})


def status(s3, bucket, key, version=None):
    """``x-amz-replication-status``, or ``None``."""
    which = {"VersionId": version} if version else {}
    return s3.head_object(Bucket=bucket, Key=key, **which).get("ReplicationStatus")


def histories(s3, bucket, *fields):
    """The versions of each key, the latest first: ETag or ``marker``, and these fields of the listing."""
    entries = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=bucket):
        entries += [*page.get("Versions", ()), *page.get("DeleteMarkers", ())]
    # boto3 lists versions and markers apart. The sort is stable, and keeps the order within both lists.
    entries.sort(key=lambda entry: (entry["IsLatest"], entry["LastModified"]), reverse=True)
    by_key = {}
    for entry in entries:
        content = entry.get("ETag", "marker")
        by_key.setdefault(entry["Key"], []).append((content, *map(entry.get, fields)) if fields else content)
    return by_key


def exact_histories(s3, bucket):
    """All that a BleepStore keeps of the versions of its source."""
    return histories(s3, bucket, "VersionId", "IsLatest", "LastModified", "Size")


def replicating_server(directory, targets=None, *, retry_interval="1m", workers=1, prelude="", **sections):
    """A server that keeps its port when it is started again, so that others still reach it."""
    replication = {"targets": targets or {}, "retry_interval": retry_interval}
    server = encrypting_server(directory, workers, replication=replication, **sections)
    server.prelude = WATCH_INTERVAL.format(3600) + prelude
    server.keeps_port = True
    return server


def set_targets(server, **targets):
    """Restart with these targets."""
    return server.restart(replication={**server.settings["replication"], "targets": targets})


def queued(server, bucket):
    """The states of the queued versions of a bucket; ``walk`` for each walk that is not complete."""
    of_bucket = f"bucket_id = (SELECT id FROM buckets WHERE name = '{bucket}')"
    query = (
        f"SELECT state FROM replication_queue WHERE {of_bucket} UNION ALL "
        f"SELECT 'walk' FROM replication_targets WHERE {of_bucket} AND enabled AND walked IS NOT NULL"
    )
    return [state for (state,) in server.rows(query)]


def wait_until_sent(server, bucket):
    """Wait until the queue of a bucket is empty."""
    wait_for(
        lambda: not queued(server, bucket),
        lambda: (
            f"an empty queue: {server.rows('SELECT * FROM replication_queue LIMIT 5')}\n{server.log_tail()}"
        ),
    )
