"""Access logs in ``bleepstore status``: refused lines wait, and dropped lines are a loss."""

import json

import pytest

from tests.support.replication import replicating_server
from tests.support.status_client import acknowledge, problems, wait_for_problem, wait_until_resolved

pytestmark = pytest.mark.full

DENY = {
    "Effect": "Deny",
    "Principal": {"Service": "logging.s3.amazonaws.com"},
    "Action": "s3:PutObject",
    "Resource": "arn:aws:s3:::logs/*",
}


@pytest.fixture
def start(tmp_path):
    server = replicating_server(tmp_path)

    def start(**settings):
        server.settings = {**server.settings, "bucket_logging": {"interval": "1s", **settings}}
        server.start()
        for bucket in ("photos", "logs"):
            server.s3.create_bucket(Bucket=bucket)
        enabled = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}
        server.s3.put_bucket_logging(Bucket="photos", BucketLoggingStatus=enabled)
        return server

    yield start
    server.kill()


def refuse(server):
    server.s3.put_bucket_policy(
        Bucket="logs", Policy=json.dumps({"Version": "2012-10-17", "Statement": [DENY]})
    )
    server.s3.put_object(Bucket="photos", Key="cat")
    problem = wait_for_problem(server, "access-log-refused")
    assert "log of photos" in problem["text"]
    assert "delayed" in problem["text"]


def test_refused_log_is_a_problem_across_a_restart_until_the_policy_allows_it(start):
    refuse(server := start())
    wait_for_problem(server.restart(), "access-log-refused")
    server.s3.delete_bucket_policy(Bucket="logs")
    wait_until_resolved(server)
    assert server.s3.list_objects_v2(Bucket="logs")["KeyCount"]


def test_refused_log_is_no_problem_after_its_files_are_deleted(start):
    refuse(server := start())
    while problems(server):
        for path in (server.directory / "data" / "access-log" / "refused").glob("*"):
            path.unlink(missing_ok=True)


def test_lines_for_a_deleted_target_are_a_loss(start):
    server = start(interval="1h")
    server.s3.delete_bucket(Bucket="logs")
    server.s3.put_object(Bucket="photos", Key="cat")
    assert wait_for_problem(server.restart(), "access-log-dropped")["is_loss"]  # a start delivers all lines
    acknowledge(server, "access-log-dropped")
    assert problems(server) == []
