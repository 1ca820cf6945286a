"""Bucket policies after an upgrade from a release that did not store the unique ids of users."""

import sqlite3
from contextlib import closing

import boto3
import pytest
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums

from tests.support.accounts import FIRST
from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy
from tests.support.server import ServerProcess

BUCKETS = ("allowed", "spared", "gone")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("older"))
    try:
        yield server.start()
    finally:
        server.kill()


def connect(server, service, pair):
    return boto3.client(
        service,
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=pair["AccessKeyId"],
        aws_secret_access_key=pair["SecretAccessKey"],
    )


def create(iam, name, *statements):
    arn = iam.create_user(UserName=name)["User"]["Arn"]
    if statements:
        iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=policy(*statements))
    return arn, iam.create_access_key(UserName=name)["AccessKey"]


def delete(iam, key):
    iam.delete_access_key(UserName=key["UserName"], AccessKeyId=key["AccessKeyId"])
    iam.delete_user(UserName=key["UserName"])


def make_older(server):
    """Change the store to the state that an older release leaves: policies without the ids of users."""
    with closing(sqlite3.connect(server.directory / "data" / "metadata.db")) as db, db:
        maintain_checksums(db)
        deleted = db.execute("DELETE FROM bucket_documents WHERE name LIKE 'policy-users.%'")
        assert deleted.rowcount == len(BUCKETS)
        db.execute("UPDATE buckets SET documents = 'policy'")


def test_older_policies_apply_to_the_users_that_exist_at_the_upgrade(server):
    first = {"AccessKeyId": FIRST.access_key, "SecretAccessKey": FIRST.secret_key}
    iam = connect(server, "iam", first)
    s3 = connect(server, "s3", first)
    arn, bob = create(iam, "bob")
    spared_arn, spared = create(iam, "spared", allow("s3:*"))
    _, other = create(iam, "other", allow("s3:*"))
    gone_arn, gone = create(iam, "gone")
    for bucket, statement in (
        ("allowed", {**allow("s3:GetObject", "allowed/*"), "Principal": {"AWS": arn}}),
        ("spared", {**deny("s3:GetObject", "spared/*"), "NotPrincipal": {"AWS": spared_arn}}),
        ("gone", {**allow("s3:GetObject", "gone/*"), "Principal": {"AWS": gone_arn}}),
    ):
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="a", Body=b"a")
        s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    delete(iam, gone)
    assert server.stop() == 0
    make_older(server)
    server.start()
    line = server.log_lines(gone_arn)[-1]
    assert "bucket gone:" in line
    assert "does not exist" in line

    iam = connect(server, "iam", first)
    connect(server, "s3", bob).get_object(Bucket="allowed", Key="a")
    connect(server, "s3", spared).get_object(Bucket="spared", Key="a")  # as the older release did
    with refused("AccessDenied", 403):
        connect(server, "s3", other).get_object(Bucket="spared", Key="a")
    delete(iam, bob)
    for name, bucket in (("bob", "allowed"), ("gone", "gone")):
        _, key = create(iam, name)
        with refused("AccessDenied", 403):
            connect(server, "s3", key).get_object(Bucket=bucket, Key="a")
