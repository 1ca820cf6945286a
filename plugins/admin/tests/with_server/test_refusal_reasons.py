"""Administrators see why a request was refused, also if the response does not say it."""

import json
from urllib.parse import quote

import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Unsigned, Wire


@pytest.fixture
def recorded(server):
    """``recorded(user="alice")``: the next recorded requests with these properties."""
    wire = Wire(server)
    begin = json.loads(wire.ask("GET", "/_bleepstore/v1/requests", b"").body)["after"]

    def recorded(**wanted: object) -> list[dict[str, object]]:
        query = "&".join(f"{name}={quote(str(value), safe='')}" for name, value in wanted.items())
        reply = wire.ask("GET", f"/_bleepstore/v1/requests?after={begin}&wait=5&{query}", b"")
        assert reply.status == 200, reply
        return json.loads(reply.body)["requests"]

    return recorded


def test_missing_permission_is_the_reason(recorded, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    with refused("AccessDenied", 403):
        connect("s3", pair).put_object(Bucket=bucket, Key="a", Body=b"")
    (one,) = recorded(user=pair.user)
    assert one["status"] == 403
    assert one["operation"] == "PutObject"
    assert one["rule"].startswith("no policy")
    assert pair.user in one["rule"]
    assert "s3:PutObject" in one["rule"]


def test_missing_object_is_the_reason_but_only_administrators_learn_it(recorded, connect, new_user, bucket):
    pair = new_user(allow("s3:GetObject", f"{bucket}/*"))
    with refused("AccessDenied", 403) as reply:
        connect("s3", pair).get_object(Bucket=bucket, Key="absent")
    assert "exist" not in reply["Error"]["Message"]
    (one,) = recorded(user=pair.user)
    assert "does not exist" in one["rule"]
    assert "no policy" in one["rule"]
    assert pair.user in one["rule"]
    assert "s3:ListBucket" in one["rule"]


def test_statement_of_the_bucket_policy_is_the_reason(server, recorded, s3, bucket):
    statements = ({**allow("s3:*", f"{bucket}/*"), "Principal": "*"}, deny("s3:GetObject", f"{bucket}/a"))
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statements[0], {**statements[1], "Principal": "*"}))
    reply = Unsigned(server).ask("GET", f"/{bucket}/a")
    assert reply.status == 403
    assert b"statement" not in reply.body
    (one,) = recorded(bucket=bucket, errors=1)
    assert one["user"] == "-"
    assert one["rule"].startswith("statement 2 ")
    assert "bucket policy" in one["rule"]
    assert "denies s3:GetObject" in one["rule"]


def test_object_lock_is_the_reason(recorded, s3, name):
    s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=True)
    version = s3.put_object(Bucket=name, Key="k", Body=b"", ObjectLockLegalHoldStatus="ON")["VersionId"]
    with refused("AccessDenied", 403):
        s3.delete_object(Bucket=name, Key="k", VersionId=version)
    s3.put_object_legal_hold(Bucket=name, Key="k", VersionId=version, LegalHold={"Status": "OFF"})
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": "2099-01-01T00:00:00Z"}
    s3.put_object_retention(Bucket=name, Key="k", VersionId=version, Retention=retention)
    with refused("AccessDenied", 403):
        s3.delete_object(Bucket=name, Key="k", VersionId=version)
    wait_for(lambda: len(recorded(bucket=name, errors=1)) >= 2)  # they may be from two processes
    seen = recorded(bucket=name, errors=1)
    hold, retention = (one["rule"] for one in seen)
    assert hold.startswith("object lock: ")
    assert "legal hold" in hold
    assert retention.startswith("object lock: ")
    assert "retention" in retention
    assert "GOVERNANCE" in retention


def test_public_access_block_is_the_reason(recorded, s3, bucket):
    block = {"BlockPublicPolicy": True, "BlockPublicAcls": True}
    s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=block)
    with refused("AccessDenied", 403):
        s3.put_bucket_policy(
            Bucket=bucket, Policy=policy({**allow("s3:GetObject", f"{bucket}/*"), "Principal": "*"})
        )
    (one,) = recorded(bucket=bucket, errors=1)
    assert one["rule"].endswith("refuses public policies (BlockPublicPolicy)")


def test_wrong_secret_key_is_the_reason(server, recorded, connect, new_user, bucket):
    pair = new_user(allow("s3:*"))
    wire = Wire(server, type(pair)(pair.user, pair.access_key, "wrong"))
    assert wire.ask("GET", f"/{bucket}/a", b"").status == 403
    (one,) = recorded(bucket=bucket, user="-")
    assert one["error"] == "SignatureDoesNotMatch"
    assert one["rule"].startswith("The request signature we calculated does not match")


def test_iam_request_has_the_missing_permission(recorded, connect, new_user):
    pair = new_user(allow("s3:*"))
    with refused("AccessDenied", 403):
        connect("iam", pair).list_users()
    (one,) = recorded(user=pair.user)
    assert one["rule"].startswith("no policy")
    assert pair.user in one["rule"]
    assert "iam:ListUsers" in one["rule"]


@pytest.mark.full
def test_refused_request_is_kept_longer_than_successful_ones(server, recorded, s3, bucket):
    assert Unsigned(server).ask("GET", f"/{bucket}/a").status == 403
    for _ in range(2 * 160 * 1024 // 300):  # more than the memory of two processes, as all are recorded
        s3.head_object(Bucket=bucket, Key="a")
    (one,) = recorded(bucket=bucket, errors=1)
    assert one["rule"].startswith("neither a policy")
    assert "ACL" in one["rule"]
    assert "s3:GetObject" in one["rule"]


def test_limit_returns_the_last_requests(recorded, s3, bucket):
    for number in range(3):
        s3.put_object(Bucket=bucket, Key=f"k{number}", Body=b"")
    wait_for(lambda: [one["key"] for one in recorded(bucket=bucket, limit=2)] == ["k1", "k2"])
