"""The commands ``snapshot`` and ``fork``, and their admin calls."""

import json
import re

from bleepstore.terminal import format_time

from tests.access.iam.guarded_scene import admin_call
from tests.features.snapshots.snapshot_scene import (
    command,
    error_of,
    fork,
    new_name,
    snapshot_names,
    take,
    try_fork,
)
from tests.support.accounts import THIRD
from tests.support.iam_policies import deny, policy
from tests.support.wire.signed_wire import Wire


def test_commands_take_list_fork_and_remove_a_snapshot(server):
    bucket = server.bucket("a", "bc")
    trial = new_name()
    added = json.loads(command(server, "snapshot", "add", f"s3://{bucket}", "monday", "--json"))
    expected = {"name": "monday", "label": "", "state": "ready", "objects": 2, "bytes": 3, "remaining": 0}
    assert added == expected | {"version": added["version"], "created": added["created"]}
    server.s3.delete_object(Bucket=bucket, Key="a")
    row = command(server, "snapshot", "list", bucket).splitlines()[1].split()
    assert row == ["monday", *format_time(added["created"]).split(), "2", "3", "B", added["version"]]

    statement = deny("s3:DeleteObject", f"{bucket}/*") | {"Principal": "*"}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    printed = command(server, "fork", f"{bucket}@monday", trial)
    assert f"forked {bucket}@monday to {trial}: 2 objects, 3 B" in printed
    assert re.search(f"warning: .*policy of {bucket} .*Deny", printed)
    assert "removed" in command(server, "snapshot", "remove", bucket, "monday", "--yes")
    assert snapshot_names(server, bucket) == []
    assert server.keys(trial) == ["a", "bc"]


def test_commands_refuse_an_empty_snapshot_name_and_an_unconfirmed_removal(server):
    bucket = server.bucket()
    assert "has no snapshots" in command(server, "snapshot", "list", bucket)
    assert f"took the snapshot {bucket}@" in command(server, "snapshot", "add", bucket)
    (name,) = snapshot_names(server, bucket)
    assert "NoSuchSnapshot" in command(server, "fork", f"{bucket}@", new_name(), status=2)
    assert "--yes" in command(server, "snapshot", "remove", bucket, name, status=2)
    assert "only a whole bucket" in command(server, "snapshot", "add", f"{bucket}/folder", status=2)
    forked = json.loads(command(server, "fork", f"{bucket}@{name}", new_name(), "--json"))
    assert forked["source"] == bucket
    assert forked["snapshot"] == name
    assert forked["warnings"] == []


def test_invalid_and_taken_names_are_refused(server):
    bucket = server.bucket()
    path = f"/buckets/{bucket}/snapshots"
    take(server, bucket)
    for name in ("", "a b", "a@b", "a/b", ".", "-a", "ü", "a\n", "x" * 64, "1" * 19, 7, "\ud800"):
        assert error_of(admin_call(server, "POST", path, {"name": name})) == (400, "InvalidArgument")
    assert error_of(admin_call(server, "POST", path, {"name": "monday"})) == (409, "SnapshotAlreadyExists")
    for name in ("A", "a@b", f"{bucket}@other"):
        assert error_of(try_fork(server, bucket, name=name)) == (400, "InvalidBucketName")
    assert error_of(try_fork(server, bucket, snapshot=7)) == (400, "InvalidArgument")
    assert error_of(try_fork(server, bucket, name=bucket)) == (409, "BucketAlreadyOwnedByYou")
    assert error_of(try_fork(server, bucket, name="a-123456789012-us-east-1-an"))[0] == 400
    assert snapshot_names(server, bucket) == ["monday"]


def test_calls_find_no_snapshot_or_fork_of_another_bucket(server):
    bucket = server.bucket()
    other = server.bucket()
    version = take(server, bucket)["version"]
    trial = fork(server, bucket)
    for method in ("GET", "DELETE"):
        result = admin_call(server, method, f"/buckets/{other}/snapshots/{version}")
        assert error_of(result) == (404, "NoSuchSnapshot")
    for name in (trial, bucket):
        assert error_of(admin_call(server, "GET", f"/buckets/{other}/forks/{name}")) == (404, "NoSuchBucket")


def test_quota_refuses_the_copy_and_nothing_remains(server):
    s3 = server.client(THIRD)
    bucket = new_name()
    trial = new_name()
    s3.create_bucket(Bucket=bucket)
    for key in "ab":
        s3.put_object(Bucket=bucket, Key=key)
    quota = {"max_bytes": None, "max_objects": 5}
    assert admin_call(server, "PUT", f"/accounts/{THIRD.access_key}/quota", quota)[0] == 200
    take(server, bucket, account=THIRD)
    path = f"/buckets/{bucket}/snapshots"
    assert admin_call(server, "POST", path, {"name": "more"}, THIRD)[1]["code"] == "QuotaExceeded"
    assert try_fork(server, bucket, account=THIRD, name=trial)[1]["code"] == "QuotaExceeded"
    reply = Wire(server, THIRD).ask("PUT", f"/{trial}", b"", x_tigris_fork_source_bucket=bucket)
    assert reply.error()[1] == "QuotaExceeded"
    assert snapshot_names(server, bucket) == ["monday"]
    assert Wire(server).ask("HEAD", f"/{trial}").status == 404
