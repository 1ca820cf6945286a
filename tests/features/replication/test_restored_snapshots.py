"""A restore of a snapshot is replicated. Snapshots and forks themselves are not."""

import pytest

from tests.features.snapshots.snapshot_scene import command, fork, take
from tests.support.encryption import content, upload_in_parts
from tests.support.replication import (
    exact_histories,
    put_rules,
    rule,
    status,
    versioned_bucket,
    wait_until_sent,
)


@pytest.mark.full
def test_target_follows_the_restore_of_a_snapshot(server, s3):
    source = versioned_bucket(s3)
    copy = versioned_bucket(s3)
    large = content(70_000, 1)
    put_rules(s3, source, rule(copy))
    s3.put_object(Bucket=source, Key="replaced", Body=b"old", Tagging="day=monday")
    version = upload_in_parts(server, source, "deleted", [large])["VersionId"]
    wait_until_sent(server, source)
    before = exact_histories(s3, copy)
    take(server, source)
    assert status(s3, fork(server, source, "monday"), "replaced") is None
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == before

    for bucket in (source, copy):
        s3.delete_object(Bucket=bucket, Key="deleted", VersionId=version)
    for key in ("replaced", "added"):
        s3.put_object(Bucket=source, Key=key, Body=b"new")
    command(server, "undo", source, "--snapshot", "monday")
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == exact_histories(s3, source)
    assert {key: server.read(copy, key) for key in server.keys(copy)} == {
        "deleted": large,
        "replaced": b"old",
    }
    assert server.tags(copy, "replaced") == {"day": "monday"}
    assert [status(s3, bucket, "deleted") for bucket in (source, copy)] == ["COMPLETED", "REPLICA"]
