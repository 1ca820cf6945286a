"""Replication to another BleepStore, with the keys of a session."""

import pytest

from tests.support.encryption import upload_in_parts
from tests.support.iam_policies import allow
from tests.support.kinds_of_keys import create_user, files_with, set_status
from tests.support.query_calls import request_session
from tests.support.replication import (
    exact_histories,
    put_rules,
    rule,
    set_targets,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.status_client import call
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full


@pytest.mark.parametrize("statuses", [["Inactive"], ["Inactive", "Active"]], ids=" and ".join)
def test_versions_fail_after_the_end_of_the_session_and_are_sent_with_a_new_one(server, start, statuses):
    bucket = versioned_bucket(server.s3)
    user = create_user(server.url)

    def new_target():
        session = request_session(server.url, user, allow("s3:*", bucket, f"{bucket}/*"))
        return target(server.url, bucket, session, session_token=session.token)

    first = new_target()
    source = start({"copy": first}, retry_interval="100ms")
    put_rules(source.s3, versioned_bucket(source.s3, bucket), rule("copy"))
    source.s3.put_object(Bucket=bucket, Key="a", Body=bytes(100_000), Tagging="team=data")
    upload_in_parts(source, bucket, "parts", [b"part"])
    source.s3.delete_object(Bucket=bucket, Key="a")
    wait_until_sent(source, bucket)
    assert exact_histories(server.s3, bucket) == exact_histories(source.s3, bucket)

    for key_status in statuses:
        set_status(server.url, user, key_status)
    source.s3.put_object(Bucket=bucket, Key="later", Body=b"1")
    code = "InvalidToken" if "Active" in statuses else "InvalidAccessKeyId"
    wait_for(lambda: status(source.s3, bucket, "later") == "FAILED")
    wait_for(lambda: code in str(call(source, "GET", "buckets", bucket, "replication")))
    assert [path.name for path in files_with(source.directory, first["session_token"])] == ["bleepstore.yaml"]

    set_status(server.url, user, "Active")
    wait_until_sent(set_targets(source, copy=new_target()), bucket)
    assert exact_histories(server.s3, bucket) == exact_histories(source.s3, bucket)
