"""The first account administers the server, and has access to the buckets of all accounts."""

import pytest

from tests.support.accounts import SECOND, THIRD
from tests.support.expectations import refused
from tests.support.iam_policies import deny, policy


@pytest.fixture
def theirs(connect, name):
    """A bucket of another account, with a private object."""
    other = connect("s3", SECOND)
    other.create_bucket(Bucket=name)
    other.put_object(Bucket=name, Key="private", Body=b"theirs")
    return name


def test_administrator_lists_reads_and_deletes_in_every_bucket(s3, connect, theirs):
    assert theirs in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    assert [bucket["Name"] for bucket in s3.list_buckets(Prefix=theirs)["Buckets"]] == [theirs]
    assert [found["Key"] for found in s3.list_objects_v2(Bucket=theirs)["Contents"]] == ["private"]
    assert s3.get_object(Bucket=theirs, Key="private")["Body"].read() == b"theirs"
    s3.delete_object(Bucket=theirs, Key="private")
    s3.delete_bucket(Bucket=theirs)
    assert theirs not in [bucket["Name"] for bucket in connect("s3", SECOND).list_buckets()["Buckets"]]


def test_other_accounts_have_no_access_to_buckets_of_each_other(connect, theirs):
    stranger = connect("s3", THIRD)
    assert theirs not in [bucket["Name"] for bucket in stranger.list_buckets()["Buckets"]]
    with refused("AccessDenied", 403):
        stranger.get_object(Bucket=theirs, Key="private")


def test_object_of_the_administrator_belongs_to_the_bucket_owner(s3, connect, theirs):
    s3.put_object(Bucket=theirs, Key="new", Body=b"for you")
    other = connect("s3", SECOND)
    assert other.get_object(Bucket=theirs, Key="new")["Body"].read() == b"for you"


def test_administrator_can_delete_a_policy_that_denies_everything(s3, connect, theirs):
    other = connect("s3", SECOND)
    statement = {**deny("s3:*", theirs, f"{theirs}/*"), "Principal": "*"}
    other.put_bucket_policy(Bucket=theirs, Policy=policy(statement))
    for client in (s3, other):
        with refused("AccessDenied", 403):
            client.get_object(Bucket=theirs, Key="private")
    s3.delete_bucket_policy(Bucket=theirs)
    assert other.get_object(Bucket=theirs, Key="private")["Body"].read() == b"theirs"
