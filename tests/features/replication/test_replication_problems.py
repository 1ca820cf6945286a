"""Replication in ``bleepstore status``: each problem appears, and ends with its remedy."""

import json

import pytest

from tests.features.replication.checked_buckets import Checked, put
from tests.support.encryption import MODES
from tests.support.replication import put_rules, rule, set_targets, status, target, versioned_bucket
from tests.support.short_patience import IMPATIENT, PATIENT
from tests.support.status_client import acknowledge, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

FAILING = "replication-target-failing"


def deny(s3, bucket, keys):
    statement = {
        "Effect": "Deny",
        "Principal": {"Service": "s3.amazonaws.com"},
        "Action": "s3:ReplicateObject",
        "Resource": f"arn:aws:s3:::{bucket}/{keys}",
    }
    s3.put_bucket_policy(
        Bucket=bucket, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    )


def test_target_that_is_down_is_one_problem_for_all_buckets_until_it_works(start):
    far = start()
    versioned_bucket(far.s3, "copy")
    server = start({"far": target(far.url, "copy")}, prelude=IMPATIENT)
    buckets = [versioned_bucket(server.s3) for _ in range(5)]
    for bucket in buckets:
        put_rules(server.s3, bucket, rule("far"))
    assert problems(server) == []
    far.stop()
    for bucket in buckets:
        put(server.s3, bucket, bucket)
    wait_for(lambda: ["and 2 more" in problem["text"] for problem in problems(server)] == [True])
    wait_for(lambda: server.rows("SELECT 1 FROM iam WHERE name = 'problems/failing'"))
    server.prelude = PATIENT
    assert [problem["id"] for problem in problems(server.restart())] == [f"{FAILING}:far"]
    far.start()
    wait_until_resolved(server)


def test_local_target_without_versioning_is_a_problem_of_its_account(start):
    server = start(prelude=IMPATIENT, retry_interval="200ms")
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    server.s3.put_bucket_versioning(Bucket=copy, VersioningConfiguration={"Status": "Suspended"})
    put(server.s3, source, "key")
    problem = wait_for_problem(server, FAILING)
    assert problem["subject"][-2:] == "/*"
    assert "versioning enabled" in problem["text"]
    server.s3.put_bucket_versioning(Bucket=copy, VersioningConfiguration={"Status": "Enabled"})
    wait_until_resolved(server)


def test_rule_of_a_removed_target_is_a_problem_until_it_is_deleted(start, server):
    copy = versioned_bucket(server.s3)
    near = start({"far": target(server.url, copy)})
    put_rules(near.s3, versioned_bucket(near.s3, "photos"), rule("far"))
    (problem,) = problems(set_targets(near))
    assert problem["kind"] == "replication-rule-without-target"
    assert "photos to far" in problem["text"]
    near.s3.delete_bucket_replication(Bucket="photos")
    assert problems(near) == []


def test_failed_version_is_a_problem_until_it_is_repaired(start):
    server = start(retry_interval="1h")
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    deny(server.s3, copy, "secret*")
    put(server.s3, source, "secret\nkey")
    text = wait_for_problem(server, "replication-failed")["text"]
    assert f"{source} to {copy}, such as 'secret\\nkey': AccessDenied" in text
    server.s3.delete_bucket_policy(Bucket=copy)
    Checked(server, source, repair=True)
    wait_until_resolved(server)
    wait_for(lambda: status(server.s3, source, "secret\nkey") == "COMPLETED")


def test_object_with_customer_key_is_a_loss(start):
    server = start()
    source = versioned_bucket(server.s3)
    copy = versioned_bucket(server.s3)
    put_rules(server.s3, source, rule(copy))
    put(server.s3, source, "key", **MODES["customer"])
    assert wait_for_problem(server, "replication-skipped")["is_loss"]
    acknowledge(server, "replication-skipped")
    assert problems(server) == []
