"""What a replica has of its source, and which versions the rules select. Both buckets are on one server."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.support.accounts import SECOND
from tests.support.encryption import ARN, KIB, MIB, MODES, content, refused, upload_in_parts
from tests.support.replication import (
    exact_histories,
    histories,
    put_rules,
    queued,
    rule,
    status,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import wait_for

ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers"


@pytest.fixture
def source(s3):
    return versioned_bucket(s3)


@pytest.fixture
def copy(s3):
    return versioned_bucket(s3)


def tags_of(s3, bucket, key, **more):
    return {
        tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket=bucket, Key=key, **more)["TagSet"]
    }


def put_tags(s3, bucket, key, tags, **more):
    tag_set = [{"Key": name, "Value": value} for name, value in tags.items()]
    s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": tag_set}, **more)


def described(s3, bucket, key):
    """The reply to HeadObject without the status."""
    reply = s3.head_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")
    return {name: reply[name] for name in reply.keys() - {"ResponseMetadata", "ReplicationStatus"}}


@pytest.mark.parametrize("size", [0, 5, 100 * KIB, 2 * MIB])
def test_replica_has_bytes_id_date_headers_and_checksum_of_its_source(server, s3, source, copy, size):
    """Wire trap 176."""
    put_rules(s3, source, rule(copy))
    key = "a b//ü+%/../?.txt"
    s3.put_object(
        Bucket=source,
        Key=key,
        Body=content(size),
        ContentType="text/x-test",
        ContentEncoding="br",
        CacheControl="max-age=7",
        ContentDisposition='attachment; filename="ü.txt"',
        Metadata={"plain": "a  b", "word": "=?UTF-8?B?w7w=?="},
        Tagging="a=1&b%20c=%2B",
        StorageClass="STANDARD_IA",
        ChecksumAlgorithm="SHA256",
    )
    wait_until_sent(server, source)
    assert status(s3, source, key) == "COMPLETED"
    assert status(s3, copy, key) == "REPLICA"
    assert described(s3, copy, key) == described(s3, source, key)
    assert server.read(copy, key) == content(size)
    assert tags_of(s3, copy, key) == {"a": "1", "b c": "+"}


@pytest.mark.full
@pytest.mark.parametrize("algorithm", [None, "SHA256"])
def test_multipart_replica_has_the_same_parts(server, s3, source, copy, algorithm):
    put_rules(s3, source, rule(copy))
    at = {"Bucket": source, "Key": "large"}
    summed = {"ChecksumAlgorithm": algorithm} if algorithm else {}
    at["UploadId"] = s3.create_multipart_upload(**at, **summed)["UploadId"]
    parts = []
    for number, size in ((1, 5 * MIB + 1), (2, 7)):
        reply = s3.upload_part(**at, PartNumber=number, Body=content(size), **summed)
        sums = {"ChecksumSHA256": reply["ChecksumSHA256"]} if algorithm else {}
        parts.append({"PartNumber": number, "ETag": reply["ETag"], **sums})
    s3.complete_multipart_upload(**at, MultipartUpload={"Parts": parts})
    s3.copy_object(Bucket=source, Key="copied", CopySource=f"{source}/large")
    wait_until_sent(server, source)
    for key in ("large", "copied"):
        assert described(s3, copy, key) == described(s3, source, key)
        assert server.read(copy, key) == content(5 * MIB + 1) + content(7)
    assert server.read(copy, "large", PartNumber=2) == content(7)


def test_existing_versions_and_markers_are_copied_in_their_order(server, s3, copy):
    s3.create_bucket(Bucket="older")
    s3.put_object(Bucket="older", Key="a", Body=b"before versioning")
    s3.put_bucket_versioning(Bucket="older", VersioningConfiguration={"Status": "Enabled"})
    for number in range(3):
        s3.put_object(Bucket="older", Key="a", Body=b"%d" % number)
        s3.delete_object(Bucket="older", Key="ab"[number % 2])
    assert status(s3, "older", "a", "null") is None
    put_rules(s3, "older", rule(copy))
    assert status(s3, "older", "a", "null") in ("PENDING", "COMPLETED")
    wait_until_sent(server, "older")
    assert histories(s3, copy, "LastModified", "IsLatest") == histories(
        s3, "older", "LastModified", "IsLatest"
    )
    assert status(s3, "older", "a", "null") == "COMPLETED"


def test_existing_objects_are_left_out_if_the_rule_says_so(server, s3, source, copy):
    s3.put_object(Bucket=source, Key="old")
    put_rules(s3, source, rule(copy, ExistingObjectReplication={"Status": "Disabled"}))
    assert status(s3, source, "old") is None
    s3.put_object(Bucket=source, Key="new")
    wait_until_sent(server, source)
    assert list(histories(s3, copy)) == ["new"]


def test_deletion_by_id_is_not_replicated(server, s3, source, copy):
    """Wire trap 175."""
    put_rules(s3, source, rule(copy))
    version = s3.put_object(Bucket=source, Key="a")["VersionId"]
    marker = s3.delete_object(Bucket=source, Key="a")["VersionId"]
    wait_until_sent(server, source)
    before = exact_histories(s3, source)
    for one in (version, marker):
        s3.delete_object(Bucket=source, Key="a", VersionId=one)
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == before
    with refused(405, "405"):
        s3.head_object(Bucket=copy, Key="a", VersionId=marker)
    s3.delete_object(Bucket=copy, Key="a", VersionId=marker)
    assert s3.head_object(Bucket=copy, Key="a")["VersionId"] == version
    s3.delete_object(Bucket=copy, Key="a", VersionId=version)
    for bucket in (source, copy):
        s3.delete_bucket(Bucket=bucket)
    for table in ("replicas", "replication_ledger", "replication_targets"):
        assert not server.rows(f"SELECT * FROM {table} WHERE bucket_id NOT IN (SELECT id FROM buckets)")


def test_highest_priority_decides_for_one_destination_and_all_destinations_get_copies(
    server, s3, source, copy
):
    other = versioned_bucket(s3)
    put_rules(
        s3,
        source,
        rule(copy, priority=1, Filter={"Prefix": "a"}),
        rule(copy, priority=2, Filter={"Prefix": "ab"}, markers=False, to={"StorageClass": "ONEZONE_IA"}),
        rule(copy, priority=3, Filter={"Prefix": "c"}, Status="Disabled"),
        rule(other, priority=0, Filter={"Prefix": "ab"}),
    )
    for key in ("a", "ab", "c"):
        s3.put_object(Bucket=source, Key=key)
    assert status(s3, source, "c") is None
    s3.delete_objects(Bucket=source, Delete={"Objects": [{"Key": key} for key in ("a", "ab", "c")]})
    wait_until_sent(server, source)
    classes = {
        key: [entry[1] for entry in entries] for key, entries in histories(s3, copy, "StorageClass").items()
    }
    assert classes == {"a": [None, "STANDARD"], "ab": ["ONEZONE_IA"]}
    assert exact_histories(s3, other) == {"ab": exact_histories(s3, source)["ab"]}


def test_rule_without_filter_copies_delete_markers(server, s3, source, copy):
    """Wire trap 174."""
    put_rules(s3, source, {"Status": "Enabled", "Prefix": "in/", "Destination": rule(copy)["Destination"]})
    for key in ("in/a", "out/a"):
        s3.delete_object(Bucket=source, Key=key)
    wait_until_sent(server, source)
    assert histories(s3, copy) == {"in/a": ["marker"]}


def test_tag_rule_needs_all_tags_also_if_they_are_added_later(server, s3, source, copy):
    wanted = [{"Key": "a", "Value": "1"}, {"Key": "b", "Value": "x y"}]
    put_rules(s3, source, rule(copy, markers=False, Filter={"And": {"Prefix": "k", "Tags": wanted}}))
    early = s3.put_object(Bucket=source, Key="k", Body=b"early", Tagging="a=1")["VersionId"]
    s3.put_object(Bucket=source, Key="k", Body=b"late", Tagging="a=1&b=x%20y&c=3")
    s3.put_object(Bucket=source, Key="other", Tagging="a=1&b=x%20y")
    wait_until_sent(server, source)
    assert [len(entries) for entries in histories(s3, copy).values()] == [1]
    put_tags(s3, source, "k", {"a": "1", "b": "x y"}, VersionId=early)
    s3.delete_object_tagging(Bucket=source, Key="k")
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == {"k": exact_histories(s3, source)["k"]}
    assert server.read(copy, "k") == b"late"
    assert tags_of(s3, copy, "k") == {}
    assert server.read(copy, "k", VersionId=early) == b"early"


def test_tags_acl_retention_and_legal_hold_follow_their_changes(server, s3):
    """Wire trap 178."""
    source, copy = (versioned_bucket(s3, ObjectLockEnabledForBucket=True) for _ in range(2))
    put_rules(s3, source, rule(copy))
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(days=2)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": until}
    version = s3.put_object(Bucket=source, Key="a", ACL="public-read", **lock)["VersionId"]
    s3.put_object(Bucket=source, Key="a")

    def state(bucket):
        at = {"Bucket": bucket, "Key": "a", "VersionId": version}
        head = s3.head_object(**at)
        grants = s3.get_object_acl(**at)["Grants"]
        return (
            tags_of(s3, bucket, "a", VersionId=version),
            [grant["Grantee"].get("URI") or grant["Grantee"]["DisplayName"] for grant in grants],
            head.get("ObjectLockRetainUntilDate"),
            head.get("ObjectLockLegalHoldStatus"),
        )

    wait_until_sent(server, source)
    assert state(copy) == ({}, ["bleepstore", ALL_USERS], until, None)
    at = {"Bucket": source, "Key": "a", "VersionId": version}
    put_tags(s3, source, "a", {"new": "tag"}, VersionId=version)
    s3.put_object_acl(**at, GrantRead=f"id={server.client(SECOND).list_buckets()['Owner']['ID']}")
    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": until - timedelta(days=1)}
    s3.put_object_retention(**at, Retention=shorter, BypassGovernanceRetention=True)
    s3.put_object_legal_hold(**at, LegalHold={"Status": "ON"})
    wait_until_sent(server, source)
    assert state(copy) == ({"new": "tag"}, [SECOND.access_key], shorter["RetainUntilDate"], "ON")
    s3.put_object_retention(**at, Retention={}, BypassGovernanceRetention=True)
    s3.put_object_acl(**at, ACL="private")
    wait_until_sent(server, source)
    assert state(copy) == ({"new": "tag"}, ["bleepstore"], None, "ON")
    assert len(histories(s3, copy)["a"]) == 2


def test_bucket_without_acls_gets_private_replicas(server, s3, source):
    copy = versioned_bucket(s3, ObjectOwnership="BucketOwnerEnforced")
    put_rules(s3, source, rule(copy))
    s3.put_object(Bucket=source, Key="a", ACL="public-read")
    wait_until_sent(server, source)
    assert status(s3, source, "a") == "COMPLETED"
    assert len(s3.get_object_acl(Bucket=copy, Key="a")["Grants"]) == 1


def test_replica_is_not_replicated_further(server, s3, source, copy):
    """Wire trap 177."""
    third = versioned_bucket(s3)
    put_rules(s3, source, rule(copy))
    s3.put_object(Bucket=source, Key="before")
    wait_until_sent(server, source)
    put_rules(s3, copy, rule(third))
    s3.put_object(Bucket=source, Key="after")
    s3.delete_object(Bucket=source, Key="before")
    s3.copy_object(Bucket=copy, Key="own", CopySource=f"{source}/after")
    wait_until_sent(server, source)
    wait_until_sent(server, copy)
    assert list(histories(s3, third)) == ["own"]


@pytest.mark.parametrize("modifications", ["Enabled", "Disabled"])
def test_change_of_a_replica_goes_back_only_with_replica_modifications(
    server, s3, source, copy, modifications
):
    criteria = {"ReplicaModifications": {"Status": modifications}}
    put_rules(s3, source, rule(copy, SourceSelectionCriteria=criteria))
    put_rules(s3, copy, rule(source, SourceSelectionCriteria=criteria))
    s3.put_object(Bucket=source, Key="a")
    wait_until_sent(server, source)
    put_tags(s3, copy, "a", {"seen": "yes"})
    wait_until_sent(server, copy)
    assert tags_of(s3, source, "a") == ({"seen": "yes"} if modifications == "Enabled" else {})
    assert queued(server, source) == []
    assert status(s3, copy, "a") == "REPLICA"


def test_encrypted_objects_stay_encrypted_and_kms_needs_its_criteria(server, s3, source, copy):
    """Wire trap 182."""
    plain = versioned_bucket(s3)
    kms = {
        "SourceSelectionCriteria": {"SseKmsEncryptedObjects": {"Status": "Enabled"}},
        "to": {"EncryptionConfiguration": {"ReplicaKmsKeyID": "two"}},
    }
    put_rules(s3, source, rule(copy, **kms), rule(plain))
    for mode in ("s3", "kms", "customer"):
        s3.put_object(Bucket=source, Key=mode, Body=content(MIB), **MODES[mode])
    upload_in_parts(server, source, "parts", [content(5 * MIB), b"end"], "kms")
    wait_for(lambda: queued(server, source) == ["UNSUPPORTED"] * 2)
    assert s3.head_object(Bucket=source, Key="customer", **MODES["customer"])["ReplicationStatus"] == "FAILED"
    assert sorted(histories(s3, copy)) == ["kms", "parts", "s3"]
    assert list(histories(s3, plain)) == ["s3"]
    assert s3.head_object(Bucket=copy, Key="s3")["ServerSideEncryption"] == "AES256"
    for key, data in (("kms", content(MIB)), ("parts", content(5 * MIB) + b"end")):
        assert s3.head_object(Bucket=copy, Key=key)["SSEKMSKeyId"] == f"{ARN}two"
        assert server.read(copy, key) == data


def test_rule_that_is_deleted_and_added_again_copies_only_the_missing_versions(server, s3, source, copy):
    put_rules(s3, source, rule(copy))
    first = s3.put_object(Bucket=source, Key="first")["VersionId"]
    wait_until_sent(server, source)
    s3.delete_object(Bucket=copy, Key="first", VersionId=first)
    s3.delete_bucket_replication(Bucket=source)
    s3.put_object(Bucket=source, Key="second")
    assert status(s3, source, "first") is None
    assert status(s3, source, "second") is None
    put_rules(s3, source, rule(copy))
    wait_until_sent(server, source)
    assert list(histories(s3, copy)) == ["second"]


def test_destination_that_is_created_again_gets_all_versions_again(server, s3, source, copy):
    put_rules(s3, source, rule(copy))
    first = s3.put_object(Bucket=source, Key="first")["VersionId"]
    wait_until_sent(server, source)
    s3.delete_object(Bucket=copy, Key="first", VersionId=first)
    s3.delete_bucket(Bucket=copy)
    s3.put_object(Bucket=source, Key="second")
    wait_for(lambda: status(s3, source, "second") == "FAILED")
    versioned_bucket(s3, copy)
    wait_until_sent(server, source)
    assert exact_histories(s3, copy) == exact_histories(s3, source)


def test_listing_continues_after_a_replica_that_was_deleted(server, s3, source, copy):
    put_rules(s3, source, rule(copy))
    versions = [s3.put_object(Bucket=source, Key="a")["VersionId"] for _ in range(4)][::-1]
    wait_until_sent(server, source)
    after_id = s3.list_object_versions(Bucket=copy, KeyMarker="a", VersionIdMarker=versions[1])
    assert [entry["VersionId"] for entry in after_id["Versions"]] == versions[2:]
    seen = []
    for page in s3.get_paginator("list_object_versions").paginate(Bucket=copy, MaxKeys=1):
        seen += [entry["VersionId"] for entry in page["Versions"]]
        s3.delete_object(Bucket=copy, Key="a", VersionId=seen[-1])
    assert seen == versions


def test_rename_replicates_the_new_version_and_the_marker(s3, source, copy):
    put_rules(s3, source, rule(copy))
    etag = s3.put_object(Bucket=source, Key="old", Body=b"data")["ETag"]
    s3.rename_object(Bucket=source, Key="new", RenameSource="old")
    wait_for(lambda: histories(s3, copy) == {"new": [etag], "old": ["marker", etag]})
    assert exact_histories(s3, copy) == exact_histories(s3, source)
