"""A restored store becomes a cluster, and its nodes become single servers again."""

import re
import shlex
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.accounts import FIRST
from tests.support.cluster.cluster_commands import cluster, wait_for_kind, wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run
from tests.support.jobs import ACCOUNT, DELETION, control_client, deleting, generated, job_server
from tests.support.query_calls import connect, outcome, request_session
from tests.support.status_client import status

pytestmark = [pytest.mark.system, pytest.mark.full]

NO_TASKS = "from bleepstore_features.jobs import runner; runner.Runner.statuses = ('none',)"


def state(data: Path) -> tuple[int, str]:
    """The sequence number, and the status of the only job."""
    with closing(sqlite3.connect(f"{(data / 'metadata.db').as_uri()}?mode=ro", uri=True)) as database:
        return database.execute("SELECT state.seq, status FROM state, jobs").fetchone()


def test_jobs_wait_and_numbers_rise_after_restore_export_and_leave(tmp_path: Path) -> None:
    old = job_server(tmp_path / "old")
    old.prelude = NO_TASKS
    try:
        bucket = old.start().bucket("a")
        job = old.jobs.create(DELETION, generated(bucket), control=deleting(old.jobs.control_client()))
        assert old.jobs.wait(job, "Ready")["Status"] == "Ready"
        ended = request_session(old.url, FIRST)
        old.run("backup", then=[tmp_path / "backup"])
    finally:
        old.kill()
    run("restore", tmp_path / "node-1" / "data", tmp_path / "backup")
    with running(tmp_path, None, prelude=NO_TASKS) as nodes:
        node = nodes[0]
        data = nodes[0].directory / "data"
        for each in nodes:
            wait_for_kind(each, "restored-jobs")
        session = request_session(node.url, FIRST)
        for each in nodes:
            outcomes = [outcome(connect(each.url, "s3", keys).list_buckets) for keys in (ended, session)]
            assert outcomes == ["400 InvalidToken", ""]
        assert job in wait_for_kind(node, "restored-jobs")["text"]
        control_client(node).update_job_status(AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Ready")
        wait_until_green(node)
        run("backup", data, tmp_path / "second", "--config", node.configure())
        assert status(nodes[2])["last_backup"] is not None
        protection = status(nodes[2])["protection"]
        assert protection["copies"] == 2
        assert protection["backup"]["place"] == str(tmp_path / "second")
        run("backup", data, "nas:/backups", "--config", node.configure(), status=2)
        assert [problem["kind"] for problem in status(nodes[2])["problems"]] == ["backup-failed"]
        code, text = cluster(nodes[2], "status")
        assert code == 1, text
        assert "nas:/backups" in text, text
        run("backup", data, "nas:/backups", "--ended", "--config", node.configure())
        wait_until_green(nodes[2])

        client(node).delete_object(Bucket=bucket, Key="a")
        output = run("backup", data, tmp_path / "second", "--config", node.configure())
        _, *words = shlex.split(re.search("To get it back: (.*)", output)[1])
        output = run(*(tmp_path / "before" if word == "NEW" else word for word in words))
        assert "1 object" in output
        assert "Start this node" in output

        code, text = cluster(node, "export", str(tmp_path / "exported"))
        assert code == 0, text
        assert f"{job}: S3DeleteObject" in text, text
        assert node.stop() == 0
        in_cluster = state(data)
        code, text = cluster(node, "leave", str(data))
        assert code == 0, text
        assert f"{job}: S3DeleteObject" in text, text
    states = [in_cluster, state(tmp_path / "exported"), state(data)]
    assert [status for _, status in states] == ["Ready", "Suspended", "Suspended"]
    assert states[0][0] < states[1][0] < states[2][0]
