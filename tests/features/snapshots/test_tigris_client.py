"""Tigris's extension of boto3 works unchanged for snapshots and forks."""

import pytest
import tigris_boto3_ext as tigris

from tests.features.snapshots.snapshot_scene import new_name, snapshot_names, take
from tests.support.encryption import MIB, MODES, content, refused, to_read, upload_in_parts


def snapshot(s3, bucket, name=None):
    return tigris.get_snapshot_version(tigris.create_snapshot(s3, bucket, name))


def read(s3, bucket, key, version, **more):
    return tigris.get_object_from_snapshot(s3, bucket, key, version, **more)["Body"].read()


def listed(s3, bucket):
    return [entry["Name"] for entry in tigris.list_snapshots(s3, bucket)["Buckets"]]


def test_client_takes_reads_forks_and_deletes_a_snapshot(server):
    s3 = server.s3
    bucket = new_name()
    trial = new_name()
    tigris.create_snapshot_bucket(s3, bucket)
    assert tigris.has_snapshot_enabled(s3, bucket)
    for key in ("changed", "deleted"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"old")
    version = snapshot(s3, bucket, "monday")
    s3.put_object(Bucket=bucket, Key="changed", Body=b"newer")
    s3.put_object(Bucket=bucket, Key="added", Body=b"new")
    s3.delete_object(Bucket=bucket, Key="deleted")

    assert listed(s3, bucket) == [f"{version}; name=monday"]
    assert [read(s3, bucket, "deleted", one) for one in (version, "monday")] == [b"old", b"old"]
    assert tigris.head_object_from_snapshot(s3, bucket, "changed", version)["ContentLength"] == 3
    with refused(404, "NoSuchKey"):
        read(s3, bucket, "added", version)
    with tigris.TigrisSnapshot(s3, bucket, version):
        for page in (s3.list_objects(Bucket=bucket), s3.list_objects_v2(Bucket=bucket)):
            assert page["Name"] == bucket
            assert [one["Key"] for one in page["Contents"]] == ["changed", "deleted"]

    tigris.create_fork(s3, trial, bucket, version)
    info = tigris.get_bucket_info(s3, trial)
    assert info["fork_source_bucket"] == bucket
    assert info["fork_source_snapshot"] == version
    tigris.delete_snapshot(s3, bucket, version)
    assert listed(s3, bucket) == []
    assert server.read(trial, "changed") == b"old"
    tigris.force_delete_bucket(s3, trial)
    with refused(404, "NoSuchBucket"):
        server.keys(trial)
    assert server.keys(bucket) == ["added", "changed"]


def test_fork_and_source_change_independently(server):
    s3 = server.s3
    bucket = server.bucket("a", "b")
    trial = new_name()
    tigris.create_fork(s3, trial, bucket)
    s3.delete_object(Bucket=bucket, Key="a")
    s3.put_object(Bucket=trial, Key="b", Body=b"changed")
    assert server.read(trial, "a") == b"a"
    assert server.read(bucket, "b") == b"b"
    assert tigris.get_bucket_info(s3, trial)["fork_source_snapshot"] is None
    with refused(409, "BucketAlreadyOwnedByYou"):
        tigris.create_fork(s3, trial, bucket)


def test_invalid_or_taken_name_becomes_the_label(server):
    s3 = server.s3
    bucket = server.bucket()
    names = ["daily", "daily", "before <the> import; ü", "1" * 19]
    versions = [snapshot(s3, bucket, name) for name in (*names, None)]
    assert snapshot_names(server, bucket) == ["daily", *versions[1:]]
    assert listed(s3, bucket) == [*map("{}; name={}".format, versions, names), versions[-1]]
    with refused(400, "InvalidArgument", "at most 256 characters"):
        snapshot(s3, bucket, "x" * 257)


def test_list_forks_has_pages_with_only_the_forks_of_the_bucket(server):
    s3 = server.s3
    bucket = server.bucket()
    names = sorted(new_name() for _ in range(3))
    version = take(server, bucket)["version"]
    for name in names:
        tigris.create_fork(s3, name, bucket, version)
    tigris.create_fork(s3, new_name(), names[0])
    first = tigris.list_forks(s3, bucket, max_buckets=2)
    second = tigris.list_forks(s3, bucket, continuation_token=first["continuation_token"])
    assert [[one["name"] for one in page["buckets"]] for page in (first, second)] == [names[:2], names[2:]]
    assert second["continuation_token"] is None
    assert second["buckets"][0]["fork_parents"][0].items() >= {"bucket": bucket, "snapshot": version}.items()

    tigris.delete_snapshot(s3, bucket, version)
    s3.delete_bucket(Bucket=bucket)
    s3.create_bucket(Bucket=bucket)
    assert tigris.list_forks(s3, bucket)["buckets"] == []


@pytest.mark.parametrize("mode", [pytest.param("plain", marks=pytest.mark.full), "s3", "customer"])
def test_snapshot_and_fork_keep_large_and_encrypted_objects_after_their_deletion(server, mode):
    s3 = server.s3
    bucket = server.bucket()
    trial = new_name()
    data = content(MIB // 8)
    key = to_read(mode)
    s3.put_object(Bucket=bucket, Key="whole", Body=data, **MODES[mode])
    upload_in_parts(server, bucket, "parts", [data], mode)
    version = snapshot(s3, bucket)
    tigris.create_fork(s3, trial, bucket)
    for name in ("whole", "parts"):
        s3.delete_object(Bucket=bucket, Key=name)
        assert read(s3, bucket, name, version, **key) == server.read(trial, name, **key) == data
    assert read(s3, bucket, "whole", version, Range="bytes=70000-70009", **key) == data[70000:70010]
    assert read(s3, bucket, "parts", version, PartNumber=1, **key) == data
    if key:
        with refused(400, "InvalidRequest"):
            read(s3, bucket, "whole", version)


def test_snapshot_has_the_latest_versions_and_no_headers_of_the_live_object(server):
    s3 = server.s3
    bucket = server.bucket("kept", "hidden", versions=True)
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Days": 9}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    s3.put_object(Bucket=bucket, Key="kept", Body=b"second")
    s3.delete_object(Bucket=bucket, Key="hidden")
    version = snapshot(s3, bucket)
    s3.delete_object(Bucket=bucket, Key="kept")
    reply = tigris.get_object_from_snapshot(s3, bucket, "kept", version)
    assert reply["Body"].read() == b"second"
    assert reply.keys() & {"VersionId", "Expiration"} == set()
    with refused(404, "NoSuchKey") as caught:
        read(s3, bucket, "hidden", version)
    assert "x-amz-delete-marker" not in caught.value.response["ResponseMetadata"]["HTTPHeaders"]


def test_force_delete_keeps_other_buckets_and_forks_with_snapshots(server):
    s3 = server.s3
    bucket = server.bucket("a")
    trial = new_name()
    with refused(409, "BucketNotEmpty", "Only a fork"):
        tigris.force_delete_bucket(s3, bucket)
    tigris.create_fork(s3, trial, bucket)
    snapshot(s3, trial)
    with refused(409, "BucketNotEmpty", "has snapshots"):
        tigris.force_delete_bucket(s3, trial)
    assert server.keys(bucket) == server.keys(trial) == ["a"]
    tigris.force_delete_bucket(s3, server.bucket())
