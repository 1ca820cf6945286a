"""``plugins.disabled: [replication]``, on a server that has rules and a target."""

import urllib.request

import pytest
from bleepstore.terminal import CommandFailed

from tests.support.encryption import refused
from tests.support.replication import (
    exact_histories,
    put_rules,
    replicating_server,
    rule,
    status,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.short_patience import IMPATIENT
from tests.support.status_client import call, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

DISABLED = {"disabled": ["replication"]}
ENABLED = {"disabled": []}
REFUSAL = "replication is disabled"


@pytest.fixture
def far(tmp_path):
    """The target. It has the feature disabled, too."""
    far = replicating_server(tmp_path / "far", plugins=DISABLED)
    try:
        versioned_bucket(far.start().s3, "copy")
        yield far
    finally:
        far.kill()


@pytest.fixture
def server(tmp_path, far):
    server = replicating_server(tmp_path / "server", {"far": target(far.url, "copy")}, prelude=IMPATIENT)
    try:
        put_rules(server.start().s3, versioned_bucket(server.s3, "source"), rule("far"))
        yield server
    finally:
        server.kill()
    assert not server.log_lines("Traceback")


def test_versions_stay_queued_and_are_copied_after_enabling(server, far):
    s3 = server.restart(plugins=DISABLED).s3
    s3.put_object(Bucket="source", Key="key", Body=b"data")
    s3.delete_object(Bucket="source", Key="other")
    problem = wait_for_problem(server, "disabled-feature")
    assert problem["subject"] == "replication"
    assert ": source." in problem["text"]
    assert "are queued" in problem["text"]
    [state] = call(server, "GET", "buckets", "source", "replication")["rules"]
    assert state["pending"] == 2
    assert status(s3, "source", "key") == "PENDING"
    with urllib.request.urlopen(f"{server.url}/_bleepstore/metrics") as page:
        assert b'_pending_versions{bucket="source",rule="to-far-1",target="far"} 2.0' in page.read()
    assert call(server, "GET", "buckets", "source", "replication", "check")["error"] is None
    assert exact_histories(far.s3, "copy") == {}

    wait_until_sent(server.restart(plugins=ENABLED), "source")
    assert exact_histories(far.s3, "copy") == exact_histories(server.s3, "source")
    assert status(far.s3, "copy", "key") == "REPLICA"
    assert problems(server) == problems(far) == []


def test_rules_are_refused_but_can_be_read_and_deleted_and_old_problems_end(server, far):
    far.stop()
    server.s3.put_object(Bucket="source", Key="key", Body=b"data")
    wait_for(lambda: server.rows("SELECT 1 FROM iam WHERE name = 'problems/failing'"))
    s3 = server.restart(plugins=DISABLED).s3
    wait_for(lambda: [problem["kind"] for problem in problems(server)] == ["disabled-feature"])
    with refused(501, "NotImplemented", REFUSAL):
        put_rules(s3, "source", rule("far", priority=2))
    with pytest.raises(CommandFailed, match=REFUSAL):
        call(server, "POST", "buckets", "source", "replication", "repair")
    [stored] = s3.get_bucket_replication(Bucket="source")["ReplicationConfiguration"]["Rules"]
    assert stored["ID"] == "to-far-1"
    s3.delete_bucket_replication(Bucket="source")
    wait_until_resolved(server)
