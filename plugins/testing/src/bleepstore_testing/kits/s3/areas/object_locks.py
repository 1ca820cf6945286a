"""Object lock: retention, legal hold, and the default retention of a bucket.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html
What the kit locks in mode COMPLIANCE it locks for a few seconds, and waits for them when it cleans up.
"""

import json
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from bleepstore_testing.kits.s3.buckets import create
from bleepstore_testing.kits.s3.common_requests import allow_on_objects, expect_denied, one_part_upload
from bleepstore_testing.kits.s3.expectations import PART, refused, says_missing

PROTECTED = "Access Denied because object protected by object lock"
SHORT = timedelta(seconds=4)


@pytest.fixture
def locked(make_bucket):
    """The name of a new bucket with object lock."""
    try:
        return make_bucket(ObjectLockEnabledForBucket=True)
    except ClientError as error:
        if says_missing(error):
            pytest.skip("object lock is not implemented")
        raise


def after(**time):
    """A time in the near future, in whole seconds."""
    return datetime.now(UTC).replace(microsecond=0) + timedelta(**time)


def put(s3, bucket, key="k", **parameters):
    """The version id of a new object."""
    return s3.put_object(Bucket=bucket, Key=key, Body=b"x", **parameters)["VersionId"]


def governed(**time):
    """Parameters for a lock that a client with the permission to bypass it can remove."""
    return {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": after(**time or {"hours": 1})}


def set_default(s3, bucket, **retention):
    """Set the default retention of a bucket."""
    rule = {"Rule": {"DefaultRetention": retention}} if retention else {}
    s3.put_object_lock_configuration(
        Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", **rule}
    )


# --- the bucket -------------------------------------------------------------------------------------


def test_lock_at_creation_turns_versioning_on(s3, locked):
    """Wire trap 97."""
    assert s3.get_bucket_versioning(Bucket=locked)["Status"] == "Enabled"
    found = s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"]
    assert found == {"ObjectLockEnabled": "Enabled"}


def test_lock_is_turned_on_later_where_versioning_is_on(s3, bucket):
    """Wire trap 97."""
    with refused("ObjectLockConfigurationNotFoundError", 404):
        s3.get_object_lock_configuration(Bucket=bucket)
    with refused("InvalidBucketState", 409):
        set_default(s3, bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    set_default(s3, bucket)
    version = put(s3, bucket, **governed())
    expect_denied(s3.delete_object, Bucket=bucket, Key="k", VersionId=version)


def test_bucket_without_lock_is_not_made_again_with_lock(s3, bucket, target):
    """A repeated CreateBucket can succeed, but not if it requests object lock for a bucket without it."""
    with refused("BucketAlreadyOwnedByYou", 409):
        create(s3, bucket, target.region, ObjectLockEnabledForBucket=True)


def test_lock_and_versioning_are_never_turned_off(s3, locked):
    """Wire trap 98: setting ``Enabled`` again succeeds, because provisioning tools do this."""
    with refused("InvalidBucketState", 409):
        s3.put_bucket_versioning(Bucket=locked, VersioningConfiguration={"Status": "Suspended"})
    with refused("MalformedXML", 400):
        s3.put_object_lock_configuration(Bucket=locked, ObjectLockConfiguration={})
    s3.put_bucket_versioning(Bucket=locked, VersioningConfiguration={"Status": "Enabled"})
    set_default(s3, locked)


@pytest.mark.parametrize(
    ("retention", "code"),
    [
        ({"Mode": "GOVERNANCE", "Days": 0}, "InvalidArgument"),
        ({"Mode": "GOVERNANCE", "Years": -1}, "InvalidArgument"),
        ({"Mode": "GOVERNANCE", "Days": 1, "Years": 1}, "MalformedXML"),
        ({"Mode": "GOVERNANCE"}, "MalformedXML"),
        ({"Mode": "ELSE", "Days": 1}, "MalformedXML"),
    ],
)
def test_default_retention_has_one_positive_period(s3, locked, retention, code):
    """Wire trap 109."""
    with refused(code, 400):
        set_default(s3, locked, **retention)


def test_default_is_reckoned_once_when_a_version_is_made(s3, locked):
    """Wire trap 106: a new default does not affect existing versions, and a retention in the request wins."""
    set_default(s3, locked, Mode="GOVERNANCE", Days=10)
    found = s3.get_object_lock_configuration(Bucket=locked)["ObjectLockConfiguration"]
    assert found["Rule"] == {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 10}}
    first = put(s3, locked)
    own = governed(hours=1)
    second = put(s3, locked, **own)
    set_default(s3, locked)
    third = put(s3, locked)
    until = s3.head_object(Bucket=locked, Key="k", VersionId=first)["ObjectLockRetainUntilDate"]
    assert timedelta(days=9, hours=23) < until - after() <= timedelta(days=10, seconds=1)
    until = s3.head_object(Bucket=locked, Key="k", VersionId=second)["ObjectLockRetainUntilDate"]
    assert until == own["ObjectLockRetainUntilDate"]
    assert "ObjectLockMode" not in s3.head_object(Bucket=locked, Key="k", VersionId=third)


def test_default_counts_from_the_completion_of_an_upload(s3, locked):
    """Wire trap 106."""
    upload = one_part_upload(s3, locked, body=b"x" * PART)
    set_default(s3, locked, Mode="GOVERNANCE", Days=10)
    s3.complete_multipart_upload(**upload)
    assert s3.head_object(Bucket=locked, Key="k")["ObjectLockMode"] == "GOVERNANCE"


# --- versions ---------------------------------------------------------------------------------------


def test_locked_object_is_overwritten_and_deleted_by_new_versions(s3, locked):
    """Wire trap 99: only versions are protected."""
    version = put(s3, locked, **governed())
    put(s3, locked)
    marker = s3.delete_object(Bucket=locked, Key="k")
    assert marker["DeleteMarker"] is True
    assert s3.get_object(Bucket=locked, Key="k", VersionId=version)["Body"].read() == b"x"


def test_removing_a_locked_version_is_denied(s3, locked):
    """Wire trap 100: in DeleteObjects, only this key fails."""
    version = put(s3, locked, **governed())
    free = put(s3, locked, key="free")
    with refused("AccessDenied", 403) as reply:
        s3.delete_object(Bucket=locked, Key="k", VersionId=version)
    assert reply["Error"]["Message"] == PROTECTED
    objects = [{"Key": "k", "VersionId": version}, {"Key": "free", "VersionId": free}]
    reply = s3.delete_objects(Bucket=locked, Delete={"Objects": objects})
    assert [found["Key"] for found in reply["Deleted"]] == ["free"]
    assert reply["Errors"] == [
        {"Key": "k", "VersionId": version, "Code": "AccessDenied", "Message": PROTECTED}
    ]


def test_delete_markers_are_never_locked(s3, locked):
    """Wire trap 101."""
    set_default(s3, locked, Mode="GOVERNANCE", Days=1)
    version = put(s3, locked)
    marker = s3.delete_object(Bucket=locked, Key="k")["VersionId"]
    s3.delete_object(Bucket=locked, Key="k", VersionId=marker)
    assert s3.head_object(Bucket=locked, Key="k")["VersionId"] == version


def test_compliance_is_only_ever_made_longer(s3, locked):
    """Wire trap 102: this also applies to the first account."""
    until = after() + SHORT
    version = put(s3, locked, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    until += SHORT
    named = {"Bucket": locked, "Key": "k", "VersionId": version, "BypassGovernanceRetention": True}
    s3.put_object_retention(Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until}, **named)
    codes = set()
    attempts = [
        lambda: s3.delete_object(**named),
        lambda: s3.put_object_retention(
            Retention={"Mode": "COMPLIANCE", "RetainUntilDate": until - SHORT / 2}, **named
        ),
        lambda: s3.put_object_retention(
            Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until + timedelta(days=1)}, **named
        ),
        lambda: s3.put_object_retention(Retention={}, **named),
    ]
    for attempt in attempts:
        try:
            attempt()
        except ClientError as error:
            codes.add(error.response["Error"]["Code"])
        else:
            codes.add("done")
    # On a slow machine, the date can already be in the past.
    assert codes == {"AccessDenied"} or datetime.now(UTC) > until - SHORT


def test_governance_gives_way_to_a_request_that_says_so(s3, locked):
    """Wire trap 103."""
    version = put(s3, locked, **governed(hours=2))
    named = {"Bucket": locked, "Key": "k", "VersionId": version}
    shorter = {"Mode": "GOVERNANCE", "RetainUntilDate": after(hours=1)}
    expect_denied(s3.put_object_retention, Retention=shorter, **named)
    s3.put_object_retention(Retention=shorter, BypassGovernanceRetention=True, **named)
    s3.put_object_retention(Retention={**shorter, "RetainUntilDate": after(hours=3)}, **named)
    expect_denied(s3.delete_object, **named)
    s3.delete_object(BypassGovernanceRetention=True, **named)
    with refused("NoSuchVersion", 404):
        s3.get_object(**named)
    version = put(s3, locked, **governed())
    objects = {"Objects": [{"Key": "k", "VersionId": version}]}
    assert "Errors" in s3.delete_objects(Bucket=locked, Delete=objects)
    reply = s3.delete_objects(Bucket=locked, Delete=objects, BypassGovernanceRetention=True)
    assert "Errors" not in reply


def test_asking_for_the_bypass_without_the_permission_removes_nothing(s3, other, locked):
    """Wire trap 103."""
    principal = {"CanonicalUser": other.list_buckets()["Owner"]["ID"]}
    actions = ["s3:DeleteObject", "s3:DeleteObjectVersion"]
    version = put(s3, locked, **governed())
    named = {"Bucket": locked, "Key": "k", "VersionId": version, "BypassGovernanceRetention": True}
    allow_on_objects(s3, locked, actions, principal)
    expect_denied(other.delete_object, **named)
    allow_on_objects(s3, locked, [*actions, "s3:BypassGovernanceRetention"], principal)
    other.delete_object(**named)


def test_an_empty_retention_removes_governance(s3, locked):
    """Wire trap 104: a version whose retention was removed answers like one that never had any."""
    put(s3, locked, **governed())
    assert s3.get_object_retention(Bucket=locked, Key="k")["Retention"]["Mode"] == "GOVERNANCE"
    expect_denied(s3.put_object_retention, Bucket=locked, Key="k", Retention={})
    s3.put_object_retention(Bucket=locked, Key="k", Retention={}, BypassGovernanceRetention=True)
    put(s3, locked, key="never")
    for key in ("k", "never"):
        with refused("NoSuchObjectLockConfiguration", 404):
            s3.get_object_retention(Bucket=locked, Key=key)


def test_legal_hold_has_no_bypass_and_no_end(s3, locked):
    """Wire trap 105: it is independent of the retention."""
    version = put(s3, locked, ObjectLockLegalHoldStatus="ON", **governed())
    named = {"Bucket": locked, "Key": "k", "VersionId": version}
    assert s3.get_object_legal_hold(**named)["LegalHold"] == {"Status": "ON"}
    s3.put_object_retention(Retention={}, BypassGovernanceRetention=True, **named)
    expect_denied(s3.delete_object, BypassGovernanceRetention=True, **named)
    s3.put_object_legal_hold(LegalHold={"Status": "OFF"}, **named)
    assert s3.head_object(**named)["ObjectLockLegalHoldStatus"] == "OFF"
    s3.delete_object(**named)


# --- headers ----------------------------------------------------------------------------------------

MODE = "x-amz-object-lock-mode"
UNTIL = "x-amz-object-lock-retain-until-date"


@pytest.mark.parametrize(
    ("lock", "message"),
    [
        ({"ObjectLockMode": "GOVERNANCE"}, f"{UNTIL} and {MODE} must both be supplied"),
        ({"ObjectLockRetainUntilDate": after(days=1)}, f"{UNTIL} and {MODE} must both be supplied"),
        (governed(days=-1), "The retain until date must be in the future!"),
        ({**governed(days=1), "ObjectLockMode": "ELSE"}, "Unknown wormMode directive."),
        ({"ObjectLockLegalHoldStatus": "on"}, "Legal Hold must be either of 'ON' or 'OFF'"),
    ],
    ids=["no-date", "no-mode", "past", "mode", "hold"],
)
def test_wrong_lock_headers_are_invalid_arguments(s3, locked, lock, message):
    """Wire trap 107."""
    with refused("InvalidArgument", 400) as reply:
        s3.put_object(Bucket=locked, Key="k", Body=b"x", **lock)
    assert reply["Error"]["Message"] == message


def test_lock_needs_no_digest_of_the_body(s3, make_client, locked):
    """Wire trap 110: AWS requires one, but old clients send none, and the data is verified anyway."""
    old = make_client(request_checksum_calculation="when_required")
    try:
        put(old, locked, **governed())
    except ClientError as error:
        if error.response["Error"]["Code"] != "InvalidRequest":
            raise
        pytest.skip("the server requires a digest with every lock, as AWS does")
    assert s3.head_object(Bucket=locked, Key="k")["ObjectLockMode"] == "GOVERNANCE"


def test_lock_is_shown_to_who_may_read_it(s3, other, locked):
    """Wire trap 111: changing it does not change Last-Modified."""
    identity = other.list_buckets()["Owner"]["ID"]
    put(s3, locked, ObjectLockLegalHoldStatus="ON", **governed())
    before = s3.head_object(Bucket=locked, Key="k")
    s3.put_object_legal_hold(Bucket=locked, Key="k", LegalHold={"Status": "OFF"})
    found = s3.head_object(Bucket=locked, Key="k")
    assert found["ObjectLockMode"] == "GOVERNANCE"
    assert found["ObjectLockLegalHoldStatus"] == "OFF"
    assert found["LastModified"] == before["LastModified"]
    allow_on_objects(s3, locked, ["s3:GetObject", "s3:GetObjectLegalHold"], {"CanonicalUser": identity})
    found = other.head_object(Bucket=locked, Key="k")
    assert "ObjectLockMode" not in found
    assert "ObjectLockRetainUntilDate" not in found
    assert found["ObjectLockLegalHoldStatus"] == "OFF"


def test_a_policy_limits_how_long_objects_are_locked(s3, other, locked):
    """The limit applies to the headers of a write, and to the document of PutObjectRetention."""
    identity = other.list_buckets()["Owner"]["ID"]
    who = {"Principal": {"CanonicalUser": identity}, "Resource": f"arn:aws:s3:::{locked}/*"}
    longer = {"NumericGreaterThan": {"s3:object-lock-remaining-retention-days": "10"}}
    statements = [
        {"Effect": "Allow", "Action": ["s3:PutObject", "s3:PutObjectRetention"], **who},
        {"Effect": "Deny", "Action": ["s3:PutObject", "s3:PutObjectRetention"], "Condition": longer, **who},
    ]
    s3.put_bucket_policy(Bucket=locked, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    with refused("AccessDenied", 403):
        put(other, locked, **governed(days=11))
    put(other, locked, **governed(days=9))
    mine = put(s3, locked)
    named = {"Bucket": locked, "Key": "k", "VersionId": mine}
    with refused("AccessDenied", 403):
        other.put_object_retention(
            Retention={"Mode": "GOVERNANCE", "RetainUntilDate": after(days=11)}, **named
        )
    other.put_object_retention(Retention={"Mode": "GOVERNANCE", "RetainUntilDate": after(days=9)}, **named)


def test_a_copy_and_an_upload_are_locked_as_their_requests_say(s3, locked):
    """The copy does not inherit the lock of its source."""
    put(s3, locked, ObjectLockLegalHoldStatus="ON")
    source = {"Bucket": locked, "Key": "k"}
    s3.copy_object(Bucket=locked, Key="plain", CopySource=source)
    assert "ObjectLockLegalHoldStatus" not in s3.head_object(Bucket=locked, Key="plain")
    own = governed()
    s3.copy_object(Bucket=locked, Key="copy", CopySource=source, **own)
    s3.complete_multipart_upload(**one_part_upload(s3, locked, "upload", b"x" * PART, **own))
    for key in ("copy", "upload"):
        found = s3.head_object(Bucket=locked, Key=key)
        assert found["ObjectLockRetainUntilDate"] == own["ObjectLockRetainUntilDate"]
