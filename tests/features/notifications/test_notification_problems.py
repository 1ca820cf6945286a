"""Notification targets in ``bleepstore status``: each problem appears, and ends with its remedy."""

import re
import sqlite3
from contextlib import closing

import pytest

from tests.support.accounts import SECOND
from tests.support.cluster.cluster_nodes import client, running
from tests.support.notifications import follow, set_webhook, waiting_events
from tests.support.replication import versioned_bucket
from tests.support.short_patience import IMPATIENT, PATIENT
from tests.support.status_client import acknowledge, problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

FAILING = "notification-target-failing"
ORPHANED = "notification-rule-without-target"
STORED = "SELECT 1 FROM iam WHERE name = 'problems/failing'"


@pytest.fixture
def start(server):
    def start(**sections):
        server.prelude = IMPATIENT
        server.settings = {**server.settings, **sections}
        follow(server.start().s3, "photos")
        assert problems(server) == []

    return start


def test_failing_target_is_a_problem_across_a_restart_until_it_works(server, webhook, start):
    start()
    webhook.answer = lambda bucket, key: 503
    server.s3.put_object(Bucket="photos", Key="cat")
    problem = wait_for_problem(server, FAILING)
    assert problem["subject"] == "jobs"
    assert problem["is_loss"] is False
    assert "503" in problem["text"]
    wait_for(lambda: server.rows(STORED))
    server.prelude = PATIENT
    assert [(one["id"], one["since"]) for one in problems(server.restart())] == [
        (problem["id"], problem["since"])
    ]
    webhook.answer = lambda bucket, key: 200
    wait_until_resolved(server)
    assert webhook.keys("photos") == ["cat"]
    wait_for(lambda: not server.rows(STORED))


@pytest.mark.ci
def test_short_failure_is_no_problem(server, webhook):
    server.prelude = PATIENT
    follow(server.start().s3, "photos")
    webhook.answer = lambda bucket, key: 503
    server.s3.put_object(Bucket="photos", Key="cat")
    wait_for(lambda: webhook.tried.count(("photos", "cat")) > 2)
    assert problems(server) == []


def test_skipped_event_stays_until_acknowledged_and_appears_again(server, webhook, start):
    start()
    webhook.answer = lambda bucket, key: 400
    for key in ("first", "second"):
        server.s3.put_object(Bucket="photos", Key=key)
        assert wait_for_problem(server, "events-skipped")["is_loss"]
        wait_for(lambda: not waiting_events(server))
        assert [problem["id"] for problem in problems(server.restart())] == ["events-skipped:jobs"]
        assert acknowledge(server, "events-skipped")
        assert problems(server) == []


@pytest.mark.parametrize("accounts", [1, 2])
def test_dropped_events_are_a_loss(server, webhook, start, accounts):
    """With two accounts, events are dropped by shares."""
    start(events={"backlog": 4}, upkeep={"interval": 1})
    second = server.client(SECOND)
    follow(second, versioned_bucket(second, "noisy"))
    webhook.answer = lambda bucket, key: 503
    if accounts == 2:
        server.s3.put_object(Bucket="photos", Key="cat")
    second.delete_objects(Bucket="noisy", Delete={"Objects": [{"Key": f"{n}"} for n in range(20)]})
    assert wait_for_problem(server, "events-dropped")["subject"] == "notifications.jobs"
    webhook.answer = lambda bucket, key: 200
    wait_for(lambda: not waiting_events(server))
    assert [problem["kind"] for problem in problems(server)] == ["events-dropped"]
    acknowledge(server, "events-dropped")
    assert problems(server) == []


def test_rules_of_a_removed_target_are_one_problem_for_each_account(server, webhook, start):
    start()
    second = server.client(SECOND)
    configured = server.settings["notifications"]
    for number in range(5):
        follow(second, f"noisy-{number}")
    webhook.answer = lambda bucket, key: 503
    server.s3.put_object(Bucket="photos", Key="cat")
    wait_for(lambda: server.rows(STORED))
    listed = problems(server.restart(notifications={}))
    assert len(orphaned := [problem for problem in listed if problem["kind"] == ORPHANED]) == 2
    assert sum("and 2 more" in problem["text"] for problem in orphaned) == 1
    wait_until_resolved(server, FAILING)
    server.s3.put_bucket_notification_configuration(Bucket="photos", NotificationConfiguration={})
    assert len(problems(server)) == 1
    webhook.answer = lambda bucket, key: 200
    wait_until_resolved(server.restart(notifications=configured))
    wait_for(lambda: webhook.keys("photos") == ["cat"])


def test_rule_of_a_bucket_that_is_not_a_source_is_a_problem(server, webhook, start):
    start()
    set_webhook(server, webhook, sources=["other"])
    (problem,) = problems(server.restart())
    assert problem["kind"] == ORPHANED
    assert re.search("photos is not .*sources", problem["text"])


@pytest.mark.system
def test_problem_moves_with_the_delivery_to_another_node(tmp_path, webhook):
    webhook.answer = lambda bucket, key: 503
    targets = {"jobs": {"type": "webhook", "url": f"http://127.0.0.1:{webhook.server_port}/"}}
    rule = {"QueueArn": "arn:bleepstore:sqs::jobs:webhook", "Events": ["s3:ObjectCreated:*"]}
    with running(tmp_path, None, prelude=IMPATIENT, notifications={"targets": targets}) as nodes:

        def reported(nodes):
            return {(one["node"], one["since"]) for node in nodes for one in problems(node, FAILING)}

        s3 = client(nodes[0])
        s3.put_bucket_notification_configuration(
            Bucket=versioned_bucket(s3, "photos"),
            NotificationConfiguration={"QueueConfigurations": [rule]},
            SkipDestinationValidation=True,
        )
        s3.put_object(Bucket="photos", Key="cat")
        wait_for(lambda: all(map(has_stored_problem, nodes)), "stored problem")
        wait_for(lambda: len(reported(nodes)) == 1, "problem on one node")
        ((name, since),) = reported(nodes)
        first = next(node for node in nodes if "is failing, will retry" in node.log.read_text())
        others = [node for node in nodes if node is not first]
        first.stop()
        wait_for(
            lambda: [(other != name, at) for other, at in reported(others)] == [(True, since)],
            "problem on another node",
        )
        first.start()
        wait_for(lambda: reported(nodes) == {(name, since)}, "problem on the first node only")
        webhook.answer = lambda bucket, key: 200
        wait_for(lambda: not reported(nodes), "end of the problem")
        assert [problem for node in nodes for problem in problems(node, "task-failing")] == []


def has_stored_problem(node):
    with closing(sqlite3.connect(f"file:{node.directory}/data/metadata.db?mode=ro", uri=True)) as database:
        return database.execute(STORED).fetchall()
