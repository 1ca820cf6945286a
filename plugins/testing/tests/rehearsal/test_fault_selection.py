"""Which requests a fault selects, and which faults the server refuses."""

from __future__ import annotations

import json
from contextlib import suppress
from typing import Any

import httpx
import pytest
from bleepstore.testing import Server
from botocore.exceptions import ClientError

from plugins.testing.tests.rehearsal.faulty_server import bucket, client_of, keys_in, refusal, s3, server

__all__ = ["bucket", "s3", "server"]

INTERNAL = (500, "InternalError")
ALLOW_ALL = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}


def outcomes(s3: Any, bucket: str, count: int) -> str:
    """``x`` for each HeadBucket that failed, ``.`` for the others."""
    marks = ["x"] * count
    for number in range(count):
        with suppress(ClientError):
            s3.head_bucket(Bucket=bucket)
            marks[number] = "."
    return "".join(marks)


def test_fault_selects_by_operation_bucket_and_key(server: Server, s3: Any, bucket: str) -> None:
    server.fail("PutObject", bucket="other-*")
    with server.fail(["PutObject", "GetObject"], bucket="fault?", key="reports/*.csv") as fault:
        assert refusal(s3.put_object, Bucket=bucket, Key="reports/ä/1.csv") == INTERNAL
        assert refusal(s3.get_object, Bucket=bucket, Key="reports/2.csv") == INTERNAL
        s3.put_object(Bucket=bucket, Key="reports/1.txt")
        s3.delete_object(Bucket=bucket, Key="reports/1.csv")
    assert fault.hits == 2
    assert keys_in(s3, bucket) == ["reports/1.txt"]
    s3.put_object(Bucket=bucket, Key="reports/1.csv")


def test_key_is_prefix_of_listing_and_destination_of_copy(server: Server, s3: Any, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="a/1")
    with server.fail(key="a/*"):
        assert refusal(s3.list_objects_v2, Bucket=bucket, Prefix="a/") == INTERNAL
        s3.copy_object(Bucket=bucket, Key="b/1", CopySource=f"{bucket}/a/1")
        assert refusal(s3.copy_object, Bucket=bucket, Key="a/2", CopySource=f"{bucket}/b/1") == INTERNAL
        s3.head_bucket(Bucket=bucket)
        assert keys_in(s3, bucket) == ["a/1", "b/1"]


def test_alias_selects_its_operation(server: Server, s3: Any, bucket: str) -> None:
    with server.fail("GetBucketNotification"):
        assert refusal(s3.get_bucket_notification_configuration, Bucket=bucket) == INTERNAL


def test_user_selects_its_keys_and_sessions(server: Server, s3: Any, bucket: str) -> None:
    iam = client_of(server, "iam")
    iam.create_user(UserName="ann")
    iam.put_user_policy(UserName="ann", PolicyName="all", PolicyDocument=json.dumps(ALLOW_ALL))
    key = iam.create_access_key(UserName="ann")["AccessKey"]
    keys = key["AccessKeyId"], key["SecretAccessKey"]
    session = client_of(server, "sts", keys=keys).get_session_token()["Credentials"]
    temporary = session["AccessKeyId"], session["SecretAccessKey"], session["SessionToken"]
    with server.fail(user="ann", error="ExpiredToken"):
        for signer in (keys, temporary):
            assert refusal(client_of(server, keys=signer).list_buckets) == (400, "ExpiredToken")
        s3.list_buckets()


def test_skip_and_times_count_requests(server: Server, s3: Any, bucket: str) -> None:
    server.fail("HeadBucket", skip=2, times=3)
    assert outcomes(s3, bucket, 7) == "..xxx.."
    (fault,) = server._admin("GET", "rehearsal", "faults")["faults"]
    assert fault["matched"] == 7
    assert fault["hits"] == 3


def test_share_repeats_with_the_same_seed(server: Server, s3: Any, bucket: str) -> None:
    def sequence(seed: int) -> str:
        with server.fail(share=0.5, seed=seed):
            return outcomes(s3, bucket, 10)

    assert sequence(0) == sequence(0) == "..xx.x.xx."
    assert sequence(1) == "x..xxx..xx"


@pytest.mark.parametrize("when", ["before", "after"])
def test_oldest_fault_acts_first(server: Server, s3: Any, bucket: str, when: Any) -> None:
    with server.fail(error="SlowDown", times=1, when=when), server.fail(times=1, when=when):
        assert refusal(s3.list_buckets) == (503, "SlowDown")
        assert refusal(s3.list_buckets) == INTERNAL
        s3.list_buckets()


def test_requests_of_fixtures_and_console_are_not_counted(server: Server, bucket: str) -> None:
    with server.fail(required=False) as fault:
        server.create_bucket("second")
        server.delete_bucket("second")
        assert httpx.get(server.endpoint, headers={"user-agent": "BleepStore-Console"}).status_code == 403
    assert fault.hits == 0


@pytest.mark.parametrize(
    "selection", [{}, {"key": "up/*"}, {"key": "up/a.txt", "when": "after"}], ids=["any", "key", "after"]
)
def test_post_form_is_selected_once(server: Server, s3: Any, bucket: str, selection: Any) -> None:
    form = s3.generate_presigned_post(bucket, "up/${filename}")

    def post() -> int:
        return httpx.post(form["url"], data=form["fields"], files={"file": ("a.txt", b"text")}).status_code

    server.fail("PostObject", key="down/*")
    with server.fail("PostObject", error="SlowDown", times=1, **selection):
        assert post() == 503
    assert keys_in(s3, bucket) == (["up/a.txt"] if "when" in selection else [])
    with server.fail("PostObject", error="SlowDown", skip=1, **selection):
        assert post() == 204
        assert post() == 503


def test_sts_and_iam_fail_only_if_named(server: Server, bucket: str) -> None:
    sts = client_of(server, "sts")
    iam = client_of(server, "iam")
    server.fail()
    sts.get_caller_identity()
    with server.fail("GetCallerIdentity", error="Throttling"), server.fail("CreateGroup", when="after"):
        assert refusal(sts.get_caller_identity) == (400, "Throttling")
        assert refusal(iam.create_group, GroupName="staff") == INTERNAL
    iam.delete_group(GroupName="staff")


REFUSED: list[tuple[dict[str, Any], str]] = [
    ({"operation": "PutObjekt"}, r"'PutObjekt', did you mean PutObject\?"),
    ({"operation": "put_object"}, r"did you mean PutObject\?"),
    ({"operation": "AssumeRol"}, r"did you mean AssumeRole\?"),
    ({"operation": []}, "operation must be"),
    ({"operation": [["PutObject"]]}, "operation must be"),
    ({"operation": "TagResource"}, "TagResource is an S3 Control operation"),
    ({"error": "Slowdown"}, r"'Slowdown', did you mean SlowDown\?"),
    ({"error": 503}, "error must be a code"),
    ({"error": "Throttling"}, "Throttling is not .* S3"),
    ({"operation": "AssumeRole", "error": "NoSuchKey"}, "NoSuchKey is not .* IAM and STS"),
    ({"error": "NotModified", "when": "body"}, "NotModified has no error document"),
    ({"times": 0}, "times must be an integer from 1"),
    ({"times": True}, "times must be an integer"),
    ({"skip": 1.5}, "skip must be an integer"),
    ({"truncate": -1}, "truncate must be an integer from 0"),
    ({"seed": 10**30, "share": 1}, "seed must be an integer"),
    ({"seed": 1}, "seed needs a share"),
    ({"share": 50}, r"share .*than 0 .*most 1\."),
    ({"delay": "1s"}, "delay must be a number"),
    ({"delay": 10**400}, "delay must be a number"),
    ({"delay": float("nan")}, "JSON"),
    ({"bandwidth": 0.5}, "bandwidth must be at least 1"),
    ({"key": ""}, "key must .* 1 to 1024"),
    ({"bucket": ["a"]}, "bucket must be a string"),
    ({"message": "a\nb"}, "message must not contain control characters"),
    ({"message": "late", "delay": 1}, "message needs an error"),
    ({"when": ["after"]}, "when must be 'before' or 'after' or 'body'"),
    ({"disconnect": True}, "disconnect must be 'before' or 'after'"),
    ({"hold": 1}, "hold must be true or false"),
    ({"disconnect": "before", "when": "after"}, "contradicts when='after'"),
    ({"disconnect": "after", "error": "SlowDown"}, "both error and disconnect"),
    ({"error": "SlowDown", "truncate": 1}, "both error and truncate"),
    ({"page_size": 1, "when": "after"}, "when='after' needs"),
    ({"operation": "PutObject", "page_size": 1}, "page_size does not apply to PutObject"),
    ({"operation": "GetObject", "when": "body"}, "when='body' does not apply to GetObject"),
    ({"operation": "HeadObject", "corrupt": 0}, "corrupt does not apply to HeadObject"),
    ({"operation": "AssumeRole", "bandwidth": 9}, "bandwidth does not apply to AssumeRole"),
    ({"operation": "ListBuckets", "bucket": "a"}, "bucket does not apply to ListBuckets"),
    ({"operation": "HeadBucket", "key": "a"}, "key does not apply to HeadBucket"),
    ({"operation": "PutObject", "truncate": 1}, "PutObject has none. Use disconnect"),
    ({"hold": True, "when": "body"}, "hold, when must be 'before' or 'after'"),
    ({"error": "404"}, "'NoSuchKey'.* status 404"),
    ({"required": True}, "CreateFault has no field 'required'"),
]


def test_invalid_faults_are_refused_with_the_reason(server: Server, bucket: str) -> None:
    for members, pattern in REFUSED:
        with pytest.raises((RuntimeError, ValueError), match=pattern):
            server._admin("POST", "rehearsal", "faults", content=members)
    assert server._admin("GET", "rehearsal", "faults") == {"faults": []}


def test_server_has_at_most_100_faults_until_reset(server: Server, s3: Any, bucket: str) -> None:
    faults = [server.fail() for _ in range(100)]
    with pytest.raises(ValueError, match="at most 100 faults"):
        server.fail()
    removed = server._admin("POST", "rehearsal", "reset")["faults"]
    assert [fault["id"] for fault in removed] == [fault.id for fault in faults]
    s3.list_buckets()
    with pytest.raises((RuntimeError, ValueError), match="No fault has this id"):
        server._admin("DELETE", "rehearsal", "faults", faults[0].id)
