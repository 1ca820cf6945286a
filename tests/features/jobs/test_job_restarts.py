"""Jobs of a server that is killed, and of a gateway."""

import re
from collections import Counter

import pytest

from tests.support.emulators.aws import BUCKET, KEYS, bleepstore, settings
from tests.support.jobs import ENDED, arn, generated, job_server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

KILLS = 10
SLOW = """
from bleepstore_features.jobs import preparation as job_preparation
from bleepstore_features.jobs import runner as job_runner
from bleepstore_features.jobs import state as job_state
job_state.PAGE = job_preparation.PAGE = 5
job_runner.BATCH = 20
"""
"""Small steps, so that the kills hit all phases of a small job."""


@pytest.mark.parametrize("listed", ["manifest", "generated"])
def test_job_that_is_killed_ten_times_copies_each_object_once(tmp_path, listed):
    """In a bucket with versioning, each repeated copy would be another version."""
    server = job_server(tmp_path)
    server.prelude = SLOW
    try:
        keys = [f"{number:03}" for number in range(300)]
        source = server.start().bucket(*keys)
        target = server.bucket(versions=True)
        missing = ["gone"] if listed == "manifest" else []
        objects = (
            server.jobs.manifest([(source, key) for key in missing + keys]) if missing else generated(source)
        )
        job = server.jobs.create({"S3PutObjectCopy": {"TargetResource": arn(target)}}, objects)
        steps = [f"SELECT total >= {total} FROM jobs" for total in (5, 150)]
        steps += [f"SELECT count(status) >= {5 + 37 * n} FROM job_tasks" for n in range(KILLS - 3)]
        steps += ["SELECT done >= total FROM jobs"]
        for step in steps:
            while server.rows(step) != [(1,)] and server.rows("SELECT status FROM jobs")[0][0] not in ENDED:
                assert server.process.poll() is None
            server.kill()
            server.start()
        described = server.jobs.wait(job)
        progress = described["ProgressSummary"]
        counts = progress["NumberOfTasksSucceeded"], progress["NumberOfTasksFailed"]
        assert described["Status"] == "Complete"
        assert counts == (len(keys), len(missing))
        outcomes = [(row["Key"], row["TaskStatus"]) for row in server.jobs.report(job)]
        assert outcomes == [(key, "succeeded") for key in keys] + [(key, "failed") for key in missing]
        versions = server.s3.list_object_versions(Bucket=target)["Versions"]
        assert Counter(version["Key"] for version in versions) == Counter(keys)
        assert all(re.fullmatch("[0-9a-f]{32}", version["VersionId"]) for version in versions)
    finally:
        server.kill()


def test_gateway_copies_objects_in_the_cloud(tmp_path):
    with bleepstore(tmp_path / "cloud") as cloud:
        cloud.client().create_bucket(Bucket=BUCKET)
        storage = {"backend": "aws", "aws": settings(cloud, "bleepstore", bucket=BUCKET, region="us-east-1")}
        server = job_server(tmp_path / "gateway", storage=storage)
        server.environ = KEYS
        try:
            source = server.start().bucket("a", "b")
            target = server.bucket()
            copy = {"S3PutObjectCopy": {"TargetResource": arn(target)}}
            assert server.jobs.outcomes(copy, generated(source)) == {"a": "", "b": ""}
            assert cloud.client().get_object(Bucket=BUCKET, Key=f"{target}/b")["Body"].read() == b"b"
            wait_for(lambda: not server.rows("SELECT * FROM intents"))
        finally:
            server.kill()
