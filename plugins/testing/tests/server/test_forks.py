"""The fixture ``s3_fork``, and the deletion of buckets that have snapshots or are forks."""

import pytest
from bleepstore import pytest_plugin
from bleepstore.testing import mock_s3

s3_server = pytest_plugin.s3_server
s3_client = pytest_plugin.s3_client
s3_fork = pytest_plugin.s3_fork
bleepstore_settings = pytest_plugin.bleepstore_settings


def names(client):
    return [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]


def keys(client, bucket):
    return [item["Key"] for item in client.list_objects_v2(Bucket=bucket).get("Contents", ())]


def take_snapshot(server, bucket):
    server._admin("POST", "buckets", bucket, "snapshots", content={"name": "monday"})


@pytest.fixture
def golden(s3_server, s3_client):
    """It ends after ``s3_fork``, if a test names it first."""
    s3_server.create_bucket("golden")
    s3_client.put_object(Bucket="golden", Key="a", Body=b"golden")
    yield "golden"
    assert set(names(s3_client)) <= {"golden"}
    s3_server.delete_bucket("golden")


def test_forks_are_independent_and_are_deleted_after_the_test(golden, s3_server, s3_client, s3_fork):
    first = s3_fork(golden)
    second = s3_fork(golden)
    s3_client.delete_object(Bucket=first, Key="a")
    s3_client.put_object(Bucket=second, Key="b")
    s3_client.create_multipart_upload(Bucket=second, Key="unfinished")
    take_snapshot(s3_server, second)
    assert [keys(s3_client, name) for name in (golden, first, second)] == [["a"], [], ["a", "b"]]
    assert s3_client.get_object(Bucket=s3_fork(second), Key="a")["Body"].read() == b"golden"


def test_fork_with_object_lock_is_deleted_after_the_test(golden, s3_client, s3_fork):
    fork = s3_fork(golden)
    s3_client.put_bucket_versioning(Bucket=fork, VersioningConfiguration={"Status": "Enabled"})
    s3_client.put_object_lock_configuration(
        Bucket=fork, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}
    )
    s3_client.put_object(Bucket=fork, Key="held", ObjectLockLegalHoldStatus="ON")


def test_fork_is_neither_failed_nor_listed(golden, s3_server, s3_fork):
    before = s3_server.requests()
    with s3_server.fail(required=False):
        s3_fork(golden)
    assert s3_server.requests() == before


def test_fork_of_a_missing_bucket_names_it(s3_fork):
    with pytest.raises(ValueError, match=r"fork .* missing: .*does not exist"):
        s3_fork("missing")


def test_fork_waits_until_the_copy_is_finished(s3_server, monkeypatch):
    states = ["ready", "copying"]
    monkeypatch.setattr(s3_server, "_admin", lambda *path, **content: {"state": states.pop()})
    s3_server.fork_bucket("golden", "trial")
    assert states == []


def test_reset_deletes_buckets_with_snapshots_except_kept_ones(golden, s3_server, s3_client):
    s3_server.keep_bucket(golden)
    s3_server.create_bucket("other")
    s3_server.fork_bucket(golden, "trial")
    for bucket in (golden, "other", "trial"):
        take_snapshot(s3_server, bucket)
    s3_server.reset()
    assert names(s3_client) == [golden]
    assert keys(s3_client, golden) == ["a"]


@pytest.mark.parametrize("initial", [False, True])
def test_new_bucket_with_the_name_of_a_kept_one_is_not_kept(golden, s3_server, s3_client, initial):
    s3_server.keep_bucket(golden)
    take_snapshot(s3_server, golden)
    if initial:
        s3_server.reset(initial=True)
    else:
        s3_server.delete_bucket(golden)
    s3_server.create_bucket(golden)
    assert s3_server._admin("GET", "buckets", golden, "snapshots")["snapshots"] == []
    s3_server.reset()
    assert names(s3_client) == []


@pytest.fixture
def mocked(mock_server):
    with mock_s3():
        yield


def test_fork_is_on_the_server_of_an_active_mock(mocked, s3_client, s3_fork):
    s3_client.create_bucket(Bucket="mocked")
    s3_client.put_object(Bucket="mocked", Key="a")
    assert keys(s3_client, s3_fork("mocked")) == ["a"]
