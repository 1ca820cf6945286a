"""A batch job continues on another node if its node is killed, and repeats nothing."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import pytest
from bleepstore.cli.main import main
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.jobs import ACCOUNT, ROLE, arn, control_client, generated
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

ANNOUNCING = """
from bleepstore_features.jobs import runner as job_runner
job_runner.BATCH = 2
run = job_runner._run_tasks
job_runner._run_tasks = lambda *args, **more: print("this node runs tasks", flush=True) or run(*args, **more)
"""


def runs_tasks(node: Node) -> bool:
    return "this node runs tasks" in node.log.read_text()


@pytest.mark.full
def test_job_continues_on_another_node_and_copies_each_object_once(tmp_path: Path) -> None:
    with running(tmp_path, None, prelude=ANNOUNCING) as nodes:
        s3 = client(nodes[0])
        keys = [f"{number:02}" for number in range(80)]
        jobs = []
        for bucket in ("source", "target"):
            s3.create_bucket(Bucket=bucket)
        s3.put_bucket_versioning(Bucket="target", VersioningConfiguration={"Status": "Enabled"})
        for key in keys:
            s3.put_object(Bucket="source", Key=key, Body=b"data")

        def create() -> bool:
            """It is refused until the nodes know of each other that all of them support jobs."""
            try:
                created = control_client(nodes[0]).create_job(
                    AccountId=ACCOUNT,
                    RoleArn=ROLE,
                    Priority=1,
                    ClientRequestToken="once",
                    Report={"Enabled": False},
                    Operation={"S3PutObjectCopy": {"TargetResource": arn("target")}},
                    **generated("source"),
                )
            except ClientError:
                return False
            jobs.append(created["JobId"])
            return True

        wait_for(create, "job")
        wait_for(lambda: any(map(runs_tasks, nodes)), "tasks")
        runner = next(filter(runs_tasks, nodes))
        runner.kill()
        other = next(node for node in nodes if node is not runner)
        control = control_client(other)

        def is_complete() -> bool:
            try:
                return control.describe_job(AccountId=ACCOUNT, JobId=jobs[0])["Job"]["Status"] == "Complete"
            except ClientError:  # the nodes choose a new leader
                return False

        wait_for(is_complete, "end of the job")
        versions = client(other).list_object_versions(Bucket="target")["Versions"]
        assert Counter(version["Key"] for version in versions) == Counter(keys)


def test_job_that_adds_tags_is_refused_until_the_last_node_is_upgraded(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", FIRST.secret_key)
    with running(tmp_path, None, known_levels=[10]) as nodes:
        old, new = nodes[:2]
        s3 = client(new)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="a", Tagging="kept=1")
        command = ["batch", "tag", "s3://photos", "--add", "added=2", "--endpoint", new.url]
        assert main(command) == 2
        assert "has an older release" in capsys.readouterr().err
        assert not control_client(old).list_jobs(AccountId=ACCOUNT).get("Jobs")
        old.stop()
        old.known_level = None
        old.start()
        wait_for(lambda: main(command) == 0, "job")
        tags = client(old).get_object_tagging(Bucket="photos", Key="a")["TagSet"]
        assert [tag["Key"] for tag in tags] == ["kept", "added"]
