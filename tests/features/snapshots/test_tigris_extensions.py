"""Each other function of Tigris's extension of boto3 has its result, or gets 501 and changes nothing."""

import pytest
import tigris_boto3_ext as tigris
from botocore.exceptions import ClientError

from tests.features.snapshots.snapshot_scene import new_name, take

NEW = new_name()
DETAILS = ("regions", "type", "visibility", "fork_info", "owner", "stats")


def inside(context, call):
    with context:
        return call()


REFUSED = {
    "bundle_objects": [lambda s3, b: tigris.bundle_objects(s3, b, ["k"])],
    "create_bucket": [
        lambda s3, b: tigris.create_bucket(s3, NEW, default_storage_class="STANDARD_IA"),
        lambda s3, b: tigris.create_bucket(s3, NEW, access="public", public_list_objects=False),
    ],
    "create_soft_delete_bucket": [
        lambda s3, b: tigris.create_soft_delete_bucket(s3, NEW),
        lambda s3, b: tigris.create_soft_delete_bucket(s3, NEW, 30),
        lambda s3, b: inside(tigris.TigrisSoftDeleteEnabled(s3), lambda: tigris.create_fork(s3, NEW, b)),
        lambda s3, b: inside(
            tigris.TigrisSoftDeleteEnabled(s3), lambda: tigris.create_snapshot_bucket(s3, NEW)
        ),
    ],
    "get_bucket_metadata": [lambda s3, b: tigris.get_bucket_metadata(s3, b, with_size=True)],
    "get_stats": [lambda s3, b: tigris.get_stats(s3)],
    "list_buckets": [
        lambda s3, b: tigris.list_buckets(s3),
        lambda s3, b: tigris.list_buckets(s3, only_forks=True, owned_by="ann"),
        *(lambda s3, b, name=name: tigris.list_buckets(s3, **{f"include_{name}": True}) for name in DETAILS),
    ],
    "list_deleted_buckets": [lambda s3, b: tigris.list_deleted_buckets(s3)],
    "list_deleted_object_versions": [tigris.list_deleted_object_versions],
    "list_deleted_objects": [
        tigris.list_deleted_objects,
        lambda s3, b: inside(
            tigris.TigrisSnapshot(s3, b, "monday"), lambda: tigris.list_deleted_objects(s3, b)
        ),
    ],
    "list_objects_from_source": [lambda s3, b: tigris.list_objects_from_source(s3, b, "shadow")],
    "presign": [lambda s3, b: tigris.presign(s3, b, "k")],
    "purge_deleted_object": [lambda s3, b: tigris.purge_deleted_object(s3, b, "k", "null")],
    "rename_object": [lambda s3, b: tigris.rename_object(s3, b, "k", "other")],
    "restore_bucket": [tigris.restore_bucket],
    "restore_deleted_object": [lambda s3, b: tigris.restore_deleted_object(s3, b, "gone", "1")],
    "restore_object": [lambda s3, b: tigris.restore_object(s3, b, "k")],
    "set_bucket_migration": [lambda s3, b: tigris.set_bucket_migration(s3, b, None)],
    "set_bucket_notifications": [lambda s3, b: tigris.set_bucket_notifications(s3, b, None)],
    "set_bucket_soft_delete": [lambda s3, b: tigris.set_bucket_soft_delete(s3, b, True)],
    "update_bucket": [lambda s3, b: tigris.update_bucket(s3, b, access="public")],
}
HARMLESS = {"get_restore_info", "is_object_migrated", "migrate_object"}
OF_SNAPSHOTS = """
create_fork create_snapshot create_snapshot_bucket delete_snapshot force_delete_bucket get_bucket_info
get_object_from_snapshot get_snapshot_version has_snapshot_enabled head_object_from_snapshot list_forks
list_objects_from_snapshot list_snapshots
"""
DECORATORS = ("with_", "forked_from", "snapshot_enabled", "soft_delete_enabled")


def test_each_function_of_the_package_has_a_test():
    functions = {name for name in tigris.__all__ if name.islower() and not name.startswith(DECORATORS)}
    assert functions == {*REFUSED, *HARMLESS, *OF_SNAPSHOTS.split()}


def test_function_without_its_result_gets_501_and_changes_nothing(server):
    s3 = server.s3
    bucket = server.bucket("k")
    take(server, bucket)
    for name, calls in REFUSED.items():
        for call in calls:
            with pytest.raises((ClientError, tigris.TigrisAPIError)) as refusal:
                call(s3, bucket)
            error = refusal.value
            code = error.response["Error"]["Code"] if isinstance(error, ClientError) else error.code
            assert code == "NotImplemented", name
    assert server.keys(bucket) == ["k"]
    assert NEW not in [one["Name"] for one in s3.list_buckets()["Buckets"]]


def test_options_that_ask_for_no_more_than_s3_does_work(server):
    s3 = server.s3
    bucket = new_name()
    tigris.create_bucket(s3, bucket, default_storage_class="STANDARD", regions=["fra"])
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    assert tigris.migrate_object(s3, bucket, "k")["ContentLength"] == 1
    assert tigris.is_object_migrated(s3, bucket, "k") is True
    assert tigris.get_restore_info(s3, bucket, "k") is None
    assert tigris.list_objects_from_source(s3, bucket, "tigris")["KeyCount"] == 1
