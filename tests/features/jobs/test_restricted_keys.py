"""A session or a restricted key cannot borrow the rights of a job that another key has created."""

import secrets
from contextlib import suppress
from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.encryption import refused
from tests.support.iam_policies import allow, policy
from tests.support.jobs import ACCOUNT, TAGGING, generated
from tests.support.query_calls import KeyPair, add_access_key, connect, outcome
from tests.support.waiting import wait_for

S3 = policy(allow("s3:*"))
READY = {"RequestedJobStatus": "Ready"}
CANCELLED = {"RequestedJobStatus": "Cancelled"}


@pytest.fixture
def new_key(server):
    """Adds a key to a user who has all rights of S3."""
    iam = connect(server.url, "iam", FIRST)
    name = f"user-{secrets.token_hex(4)}"
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=S3)
    return lambda **limits: add_access_key(server.url, FIRST, UserName=name, **limits)


def session_of(server, parent):
    keys = connect(server.url, "sts", parent).get_session_token()["Credentials"]
    return KeyPair("", keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])


def suspended_job(server, bucket, keys):
    control = server.jobs.control_client(keys)
    job = server.jobs.create(TAGGING, generated(bucket), control=control, ConfirmationRequired=True)
    assert server.jobs.wait(job, "Suspended")["Status"] == "Suspended"
    return {"AccountId": ACCOUNT, "JobId": job}


def test_restricted_key_changes_only_the_jobs_that_it_created(server, new_key):
    bucket = server.bucket("a")
    permanent = new_key()
    restricted = new_key(PolicyDocument=S3), new_key(Expiration="2099-01-01T00:00:00Z")
    job = suspended_job(server, bucket, permanent)
    for keys in (*restricted, session_of(server, permanent)):
        with refused(403, "AccessDenied", "Only the creator"):
            server.jobs.control_client(keys).update_job_status(**job, **READY)
    server.jobs.control_client(new_key()).update_job_status(**job, **CANCELLED)
    for keys in restricted:
        server.jobs.control_client(keys).update_job_status(**suspended_job(server, bucket, keys), **CANCELLED)


def test_session_of_the_first_account_can_cancel_but_not_confirm_a_job(server):
    job = suspended_job(server, server.bucket("a"), FIRST)
    control = server.jobs.control_client(session_of(server, FIRST))
    with refused(403, "AccessDenied", "temporary credentials cannot confirm"):
        control.update_job_status(**job, **READY)
    control.update_job_status(**job, **CANCELLED)


@pytest.mark.full
def test_job_fails_after_its_key_has_expired(server, new_key):
    bucket = server.bucket("a")
    for seconds in (3, 10, 60):  # under load, the key can expire before the job is prepared
        with suppress(ClientError, AssertionError):
            keys = new_key(Expiration=(datetime.now(UTC) + timedelta(seconds=seconds)).isoformat())
            job = suspended_job(server, bucket, keys)
            break
    s3 = server.client(keys)
    wait_for(lambda: outcome(s3.list_buckets) == "403 InvalidAccessKeyId")
    server.jobs.control.update_job_status(**job, **READY)
    assert "has expired" in server.jobs.wait(job["JobId"])["FailureReasons"][0]["FailureReason"]
    assert server.tags(bucket, "a") == {}
