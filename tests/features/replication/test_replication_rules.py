"""The operations on the replication configuration, their rights, and the rights of replicas."""

import csv
import gzip
import io
import json
import re
import secrets
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import boto3
import pytest

from tests.support.accounts import FIRST, SECOND, THIRD, Account
from tests.support.commands import run
from tests.support.encryption import refused, upload_in_parts
from tests.support.replication import (
    ROLE,
    histories,
    put_rules,
    queued,
    rule,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.repository import ROOT
from tests.support.waiting import wait_for

MANUAL = ROOT / "docs/use/replication.md"
TAG = {"Key": "a", "Value": "1"}
ENABLED = {"Status": "Enabled"}
REPLICA = "x-amz-bleepstore-replica"


@pytest.fixture(scope="module")
def copy(server):
    return versioned_bucket(server.s3)


@pytest.fixture
def source(s3):
    return versioned_bucket(s3)


def without(rule, *names):
    return {name: value for name, value in rule.items() if name not in names}


def legacy(copy, **more):
    return without(rule(copy), "Filter", "Priority", "DeleteMarkerReplication", "ID") | more


def user_with(server, *statements):
    """The keys of a new user with these statements."""
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.client("iam", endpoint_url=server.url, region_name=server.region, **keys)
    user = {"UserName": f"user-{secrets.token_hex(4)}"}
    iam.create_user(**user)
    document = json.dumps({"Version": "2012-10-17", "Statement": statements})
    iam.put_user_policy(**user, PolicyName="rights", PolicyDocument=document)
    key = iam.create_access_key(**user)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def allow(actions, resource):
    names = [f"s3:{action}" for action in actions.split()]
    return {"Effect": "Allow", "Action": names, "Resource": f"arn:aws:s3:::{resource}"}


def of_manual(index, **names):
    """A JSON block of the section "Permissions", with the bucket names replaced."""
    section = MANUAL.read_text().partition("\n## Permissions")[2]
    text = re.findall(r"```json\n(.*?)```", section, re.DOTALL)[index]
    return json.loads(re.sub(r"photos(-copy)?", lambda match: names["copy" if match[1] else "photos"], text))


def test_configuration_is_returned_in_the_form_in_which_it_was_sent(s3, source, copy):
    minutes = {"Minutes": 15}
    everything = {
        "Account": "123456789012",
        "StorageClass": "STANDARD_IA",
        "AccessControlTranslation": {"Owner": "Destination"},
        "EncryptionConfiguration": {"ReplicaKmsKeyID": "alias/far"},
        "ReplicationTime": {**ENABLED, "Time": minutes},
        "Metrics": {**ENABLED, "EventThreshold": minutes},
    }
    criteria = {"SseKmsEncryptedObjects": ENABLED, "ReplicaModifications": ENABLED}
    rules = [
        rule(
            copy,
            priority=0,
            to=everything,
            SourceSelectionCriteria=criteria,
            ExistingObjectReplication=ENABLED,
        ),
        rule(copy, priority=1, Filter={"Prefix": ""}),
        rule(copy, priority=2, Filter={"Tag": TAG}, markers=False),
        rule(copy, priority=3, Filter={"And": {"Prefix": "a", "Tags": [TAG]}}, markers=False),
        rule("unknown-and-disabled", Status="Disabled"),
    ]
    put_rules(s3, source, *rules)
    assert s3.get_bucket_replication(Bucket=source)["ReplicationConfiguration"] == {
        "Role": ROLE,
        "Rules": rules,
    }
    put_rules(s3, source, legacy(copy, Prefix="a"))
    (stored,) = s3.get_bucket_replication(Bucket=source)["ReplicationConfiguration"]["Rules"]
    assert stored.pop("ID")
    assert stored == legacy(copy, Prefix="a")
    s3.delete_bucket_replication(Bucket=source)
    with refused(404, "ReplicationConfigurationNotFoundError"):
        s3.get_bucket_replication(Bucket=source)


@pytest.mark.full
def test_thousand_long_rules_are_accepted(s3, source, copy):
    rules = [rule(copy, priority=n, Filter={"Prefix": f"{n:0900}"}) for n in range(1001)]
    put_rules(s3, source, *rules[:1000])
    with refused(400, "MalformedXML"):
        put_rules(s3, source, *rules)


INVALID = {
    "MalformedXML:": [
        lambda to: [],
        lambda to: [rule(to, Status="enabled")],
        lambda to: [rule(to, Prefix="a")],
        lambda to: [rule(to, Filter={"Prefix": "a", "Tag": TAG}, markers=False)],
        lambda to: [rule(to, DeleteMarkerReplication={"Status": "On"})],
    ],
    "InvalidRequest:DeleteMarkerReplication must be": [
        lambda to: [without(rule(to), "DeleteMarkerReplication")]
    ],
    "InvalidRequest:Priority must be": [
        lambda to: [without(rule(to), "Priority")],
        lambda to: [rule(to, priority=-1)],
    ],
    "InvalidRequest:any Tag filter": [
        lambda to: [rule(to, Filter={"Tag": TAG})],
        lambda to: [rule(to, Filter={"And": {"Prefix": "a", "Tags": [TAG]}})],
    ],
    "InvalidRequest:duplicate priority": [lambda to: [rule(to), rule(to, ID="other")]],
    "InvalidRequest:overlapping prefixes": [lambda to: [legacy(to, Prefix="a"), legacy(to, Prefix="ab")]],
    "InvalidRequest:or none of them": [lambda to: [rule(to), legacy(to)]],
    "InvalidRequest:ReplicaModifications": [
        lambda to: [legacy(to, SourceSelectionCriteria={"ReplicaModifications": ENABLED})]
    ],
    "InvalidRequest:ReplicaKmsKeyID": [
        lambda to: [rule(to, SourceSelectionCriteria={"SseKmsEncryptedObjects": ENABLED})]
    ],
    "InvalidRequest:Metrics": [
        lambda to: [rule(to, to={"ReplicationTime": {**ENABLED, "Time": {"Minutes": 15}}})]
    ],
    "InvalidRequest:neither in this server's replication.targets": [lambda to: [rule("unknown")]],
    "InvalidArgument:unique": [lambda to: [rule(to, ID="a"), rule(to, ID="a", priority=2)]],
    "InvalidArgument:255": [lambda to: [rule(to, ID="a" * 256)]],
    "InvalidArgument:ARN": [lambda to: [rule(to, Destination={"Bucket": to})]],
    "InvalidArgument:Minutes": [
        lambda to: [rule(to, to={"Metrics": {**ENABLED, "EventThreshold": {"Minutes": 5}}})]
    ],
    "InvalidStorageClass:": [lambda to: [rule(to, to={"StorageClass": "TAPE"})]],
    "InvalidTag:": [lambda to: [rule(to, Filter={"And": {"Tags": [TAG, TAG]}}, markers=False)]],
}


@pytest.mark.parametrize(("error", "rules"), [(error, one) for error in INVALID for one in INVALID[error]])
def test_invalid_rules_are_refused_and_the_old_ones_stay(s3, source, copy, error, rules):
    """Wire trap 174."""
    put_rules(s3, source, rule(copy))
    with refused(400, *error.split(":")):
        put_rules(s3, source, *rules(copy))
    assert s3.get_bucket_replication(Bucket=source)["ReplicationConfiguration"]["Rules"] == [rule(copy)]


def test_both_buckets_need_versioning(s3, source, copy):
    """Wire trap 173."""
    s3.create_bucket(Bucket="unversioned")
    with refused(400, "InvalidRequest", "Versioning must be 'Enabled'"):
        put_rules(s3, "unversioned", rule(copy))
    with refused(400, "InvalidRequest", "Destination bucket must have versioning enabled."):
        put_rules(s3, source, rule("unversioned"))
    put_rules(s3, source, rule(copy))
    suspended = {"Bucket": source, "VersioningConfiguration": {"Status": "Suspended"}}
    with refused(409, "InvalidBucketState", "delete the replication configuration"):
        s3.put_bucket_versioning(**suspended)
    s3.delete_bucket_replication(Bucket=source)
    s3.put_bucket_versioning(**suspended)


def test_source_itself_and_destination_without_object_lock_are_refused(s3, source, copy):
    with refused(400, "InvalidRequest", "cannot be the same"):
        put_rules(s3, source, rule(source))
    with refused(400, "InvalidRequest", "must have Object Lock"):
        put_rules(s3, versioned_bucket(s3, ObjectLockEnabledForBucket=True), rule(copy))


@pytest.mark.full
def test_user_cannot_have_objects_copied_that_it_may_not_read_or_write(server, source, copy):
    rights = [
        allow("PutReplicationConfiguration", source),
        *(
            allow(f"GetObject{part}", f"{source}/in/*")
            for part in ("", "Version", "Tagging", "VersionTagging", "Acl", "VersionAcl", "Annotation")
        ),
        allow("ReplicateObject", f"{copy}/*"),
        allow("ReplicateDelete", f"{copy}/*"),
    ]
    inside = rule(copy, Filter={"Prefix": "in/"})
    for missing in rights:
        with refused(403, "AccessDenied"):
            put_rules(
                server.client(user_with(server, *(one for one in rights if one != missing))), source, inside
            )
    user = server.client(user_with(server, *rights))
    with refused(403, "AccessDenied"):
        put_rules(user, source, rule(copy))
    put_rules(user, source, inside)


def test_bucket_of_another_account_needs_the_policy_of_the_manual(server):
    second = server.client(SECOND)
    third = server.client(THIRD)
    source = versioned_bucket(second)
    other = versioned_bucket(second)
    copy = versioned_bucket(third)
    with refused(400, "InvalidRequest", "Destination bucket must exist"):
        put_rules(second, source, rule(copy))
    policy = {"Version": "2012-10-17", "Statement": [of_manual(1, photos=source, copy=copy)]}
    third.put_bucket_policy(Bucket=copy, Policy=json.dumps(policy))
    with refused(400, "InvalidRequest", "Destination bucket must exist"):
        put_rules(second, other, rule(copy))
    put_rules(second, source, rule(copy))
    second.put_object(Bucket=source, Key="a", Body=b"data")
    wait_until_sent(server, source)
    assert third.get_object(Bucket=copy, Key="a")["Body"].read() == b"data"
    with refused(403, "AccessDenied"):
        second.get_object(Bucket=copy, Key="a")


def test_name_of_a_deleted_destination_gives_another_account_nothing(server, s3, source):
    copy = versioned_bucket(s3)
    third = server.client(THIRD)
    put_rules(s3, source, rule(copy))
    version = s3.put_object(Bucket=source, Key="first")["VersionId"]
    wait_until_sent(server, source)
    s3.delete_object(Bucket=copy, Key="first", VersionId=version)
    s3.delete_bucket(Bucket=copy)
    versioned_bucket(third, copy)
    s3.put_object(Bucket=source, Key="secret")
    wait_for(lambda: status(s3, source, "secret") == "FAILED")
    assert histories(third, copy) == {}


@pytest.mark.full
def test_target_is_checked_and_works_with_the_policy_of_the_manual(server, s3, start):
    copy = versioned_bucket(s3, ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="far-unversioned")
    keys = user_with(server, *of_manual(0, photos=copy)["Statement"])
    near = start(
        {
            "far": target(server.url, copy, keys),
            "shared": target(server.url, copy, sources=[f"{SECOND.access_key}/of-second"]),
            "missing": target(server.url),
            "far-unversioned": target(server.url),
        }
    )
    source = versioned_bucket(near.s3, ObjectLockEnabledForBucket=True)
    second = near.client(SECOND)
    for name, message in (
        ("missing", "must exist"),
        ("far-unversioned", "versioning"),
        ("shared", "sources"),
    ):
        with refused(400, "InvalidRequest", message):
            put_rules(near.s3, source, rule(name))
    with refused(400, "InvalidRequest", "sources"):
        put_rules(second, versioned_bucket(second, "of-second"), rule("far"))
    put_rules(second, "of-second", rule("shared"))
    put_rules(near.s3, source, rule("far", Destination={"Bucket": "arn:minio:replication::b22d-653b:far"}))
    at = {"Bucket": source, "Key": "a"}
    near.s3.put_object(**at, Tagging="a=1", ACL="public-read", ObjectLockLegalHoldStatus="ON")
    upload_in_parts(near, source, "parts", [b"one"])
    wait_until_sent(near, source)
    near.s3.delete_object_tagging(**at)
    near.s3.put_object_legal_hold(**at, LegalHold={"Status": "OFF"})
    near.s3.delete_object(**at)
    wait_until_sent(near, source)
    assert histories(s3, copy, "VersionId") == histories(near.s3, source, "VersionId")
    with refused(403, "AccessDenied"):
        server.client(keys).delete_object(
            Bucket=copy, Key="a", VersionId=histories(s3, copy, "VersionId")["a"][0][1]
        )


def with_header(client, value):
    client.meta.events.register(
        "before-sign.s3", lambda request, **_: request.headers.add_header(REPLICA, value)
    )
    return client


def test_replica_needs_its_own_right_a_signed_header_and_versioning(server, s3, source):
    value = f"{'a' * 32} 1000"
    at = {"Bucket": source, "Key": "a"}
    s3.put_object(**at)
    writer = user_with(server, allow("PutObject* DeleteObject", f"{source}/*"))
    for write in ("put_object", "delete_object", "create_multipart_upload"):
        with refused(403, "AccessDenied", "s3:Replicate"):
            getattr(with_header(server.client(writer), value), write)(**at)
    with refused(403, "AccessDenied", "s3:ReplicateTags"):
        with_header(server.client(writer), "change").put_object_tagging(**at, Tagging={"TagSet": [TAG]})
    with pytest.raises(HTTPError) as caught:
        urlopen(Request(s3.generate_presigned_url("put_object", at), b"", {REPLICA: value}, method="PUT"))
    with caught.value as reply:
        assert b"not signed" in reply.read()
    for wrong in ("change", f"{'A' * 32} 1", f"{value}000000000000", f"{value} {'b' * 32}"):
        with refused(400, "InvalidArgument"):
            with_header(server.client(), wrong).put_object(**at)
    assert len(histories(s3, source)["a"]) == 1
    s3.put_bucket_versioning(Bucket=source, VersioningConfiguration={"Status": "Suspended"})
    with refused(409, "InvalidBucketState"):
        with_header(server.client(), value).put_object(**at)


@pytest.mark.full
def test_inventory_has_the_replication_status(server, s3, source):
    other = versioned_bucket(s3)
    reports = versioned_bucket(s3)
    put_rules(s3, source, rule(other, Filter={"Prefix": "in/"}))
    put_rules(s3, other, rule(source))
    s3.put_object(Bucket=source, Key="in/copied")
    s3.put_object(Bucket=source, Key="in/secret", SSECustomerAlgorithm="AES256", SSECustomerKey=b"k" * 32)
    s3.put_object(Bucket=source, Key="out")
    s3.put_object(Bucket=other, Key="replica")
    wait_for(lambda: (queued(server, source), queued(server, other)) == (["UNSUPPORTED"], []))
    configuration = {
        "Id": "all",
        "IsEnabled": False,
        "Destination": {"S3BucketDestination": {"Bucket": f"arn:aws:s3:::{reports}", "Format": "CSV"}},
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "OptionalFields": ["ReplicationStatus"],
    }
    s3.put_bucket_inventory_configuration(Bucket=source, Id="all", InventoryConfiguration=configuration)
    run("admin", "inventory", "run", source, "all", "--endpoint", server.url)
    (key,) = [key for key in histories(s3, reports) if key.endswith(".csv.gz")]
    rows = csv.reader(io.StringIO(gzip.decompress(server.read(reports, key)).decode()))
    assert [row[2] for row in rows] == ["COMPLETED", "FAILED", "", "REPLICA"]
