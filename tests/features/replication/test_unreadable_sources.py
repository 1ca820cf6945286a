"""Replication copies only what the owner of the source bucket may read."""

import json

import pytest

from tests.support.accounts import SECOND, THIRD
from tests.support.replication import histories, put_rules, queued, rule, status, versioned_bucket
from tests.support.waiting import wait_for

ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"


class Buckets:
    """Two buckets of the second account. The third account may write to the source."""

    def __init__(self, server):
        self.server = server
        self.owner = server.client(SECOND)
        self.writer = server.client(THIRD)
        self.source = versioned_bucket(self.owner, ObjectOwnership="ObjectWriter")
        self.copy = versioned_bucket(self.owner, ObjectOwnership="ObjectWriter")
        self.owner.delete_public_access_block(Bucket=self.source)
        self.owner.delete_public_access_block(Bucket=self.copy)
        self.owner.put_bucket_acl(Bucket=self.source, ACL="public-read-write")

    def replicate(self):
        put_rules(self.owner, self.source, rule(self.copy))

    def deny(self, action, **condition):
        statement = {
            "Effect": "Deny",
            "Principal": "*",
            "Action": action,
            "Resource": f"arn:aws:s3:::{self.source}/secret*",
            **({"Condition": condition} if condition else {}),
        }
        policy = {"Version": "2012-10-17", "Statement": [statement]}
        self.owner.put_bucket_policy(Bucket=self.source, Policy=json.dumps(policy))

    def settle(self):
        """Wait until no version is pending. Returns the states of the versions that remain queued."""
        wait_for(lambda: set(queued(self.server, self.source)) <= {"FAILED"})
        return queued(self.server, self.source)

    def copied_keys(self):
        return sorted(histories(self.owner, self.copy))


@pytest.fixture
def buckets(server):
    buckets = Buckets(server)
    yield buckets
    buckets.owner.delete_bucket_replication(Bucket=buckets.source)


@pytest.mark.parametrize("is_existing", [False, True], ids=["new", "existing"])
def test_private_object_of_another_account_is_not_copied(buckets, is_existing):
    if not is_existing:
        buckets.replicate()
    buckets.writer.put_object(Bucket=buckets.source, Key="private", Body=b"secret")
    buckets.writer.put_object(Bucket=buckets.source, Key="shared", ACL="bucket-owner-full-control")
    if is_existing:
        buckets.replicate()

    assert buckets.settle() == ["FAILED"]
    assert buckets.copied_keys() == ["shared"]
    assert status(buckets.writer, buckets.source, "private") == "FAILED"


def test_object_is_copied_after_its_owner_shares_it(buckets):
    buckets.replicate()
    buckets.writer.put_object(Bucket=buckets.source, Key="key", Body=b"text")
    assert buckets.settle() == ["FAILED"]

    buckets.writer.put_object_acl(Bucket=buckets.source, Key="key", ACL="bucket-owner-read")

    wait_for(lambda: not queued(buckets.server, buckets.source))
    assert buckets.owner.get_object(Bucket=buckets.copy, Key="key")["Body"].read() == b"text"


def test_copy_is_private_if_the_owner_may_not_read_the_acl(buckets):
    buckets.replicate()
    buckets.writer.put_object(Bucket=buckets.source, Key="key", ACL="public-read")

    assert buckets.settle() == []
    grants = buckets.owner.get_object_acl(Bucket=buckets.copy, Key="key")["Grants"]
    assert ALL_USERS not in [grant["Grantee"].get("URI") for grant in grants]


def test_rule_of_the_root_account_copies_objects_of_all_accounts(server):
    source = versioned_bucket(server.s3, ObjectOwnership="ObjectWriter")
    copy = versioned_bucket(server.s3)
    server.s3.delete_public_access_block(Bucket=source)
    server.s3.put_bucket_acl(Bucket=source, ACL="public-read-write")
    put_rules(server.s3, source, rule(copy))

    server.client(THIRD).put_object(Bucket=source, Key="key")

    wait_for(lambda: status(server.s3, source, "key") == "COMPLETED")


@pytest.mark.parametrize(
    "action",
    ["s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectVersionForReplication", "s3:GetObjectTagging"],
)
def test_later_deny_stops_the_copy(buckets, action):
    buckets.replicate()
    buckets.deny(action)
    for key in ("secret", "other"):
        buckets.owner.put_object(Bucket=buckets.source, Key=key, Tagging="pin=1234")

    assert buckets.settle() == ["FAILED"]
    assert buckets.copied_keys() == ["other"]


def test_deny_by_tag_stops_only_objects_with_the_tag(buckets):
    buckets.replicate()
    buckets.deny("s3:GetObject", StringEquals={"s3:ExistingObjectTag/class": "high"})
    buckets.owner.put_object(Bucket=buckets.source, Key="secret-high", Tagging="class=high")
    buckets.owner.put_object(Bucket=buckets.source, Key="secret-low", Tagging="class=low")

    assert buckets.settle() == ["FAILED"]
    assert buckets.copied_keys() == ["secret-low"]


@pytest.mark.parametrize(
    "condition",
    [{"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, {"Bool": {"aws:SecureTransport": "false"}}],
    ids=["address", "tls"],
)
def test_deny_of_certain_requests_does_not_stop_the_copy(buckets, condition):
    buckets.replicate()
    buckets.deny("s3:GetObject*", **condition)
    buckets.owner.put_object(Bucket=buckets.source, Key="secret")

    assert buckets.settle() == []
    assert buckets.copied_keys() == ["secret"]


def test_denied_tags_do_not_reach_an_existing_copy(buckets):
    buckets.replicate()
    buckets.owner.put_object(Bucket=buckets.source, Key="secret")
    buckets.settle()
    buckets.deny("s3:GetObjectTagging")

    tagging = {"TagSet": [{"Key": "pin", "Value": "1234"}]}
    buckets.owner.put_object_tagging(Bucket=buckets.source, Key="secret", Tagging=tagging)

    assert buckets.settle() == ["FAILED"]
    assert buckets.owner.get_object_tagging(Bucket=buckets.copy, Key="secret")["TagSet"] == []


@pytest.mark.parametrize("action", ["s3:GetObjectAnnotation", "s3:GetObjectVersionAnnotationForReplication"])
def test_denied_annotations_do_not_reach_an_existing_copy(buckets, action):
    buckets.replicate()
    buckets.owner.put_object(Bucket=buckets.source, Key="secret")
    buckets.settle()
    buckets.deny(action)

    buckets.owner.put_object_annotation(
        Bucket=buckets.source, Key="secret", AnnotationName="pin", AnnotationPayload=b"1234"
    )

    assert buckets.settle() == ["FAILED"]
    assert not buckets.owner.list_object_annotations(Bucket=buckets.copy, Key="secret").get("Annotations")
