"""``bleepstore replication status`` and ``add``, their calls of the admin API, and the metrics of rules."""

import json
import re
import socket
from contextlib import closing

import boto3
import httpx
import pytest
from bleepstore.client.blocking import BlockingClient
from bleepstore.secret import Secret
from bleepstore.terminal import CommandFailed

from tests.support.accounts import FIRST, SECOND, Account
from tests.support.commands import run
from tests.support.encryption import MODES
from tests.support.replication import (
    put_rules,
    replicating_server,
    rule,
    target,
    versioned_bucket,
    wait_until_sent,
)
from tests.support.waiting import PATIENCE, wait_for

WRONG = Account(FIRST.access_key, "not-the-secret-key")


@pytest.fixture(scope="module")
def source(server, tmp_path_factory):
    """A server with two workers. Its target ``offline`` is down, and ``wrong-keys`` refuses."""
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # it does not listen, so connections are refused
        targets = {
            "offline": target(f"http://127.0.0.1:{unused.getsockname()[1]}"),
            "wrong-keys": target(server.url, versioned_bucket(server.s3), WRONG),
        }
        source = replicating_server(tmp_path_factory.mktemp("status"), targets, workers=2)
        try:
            yield source.start()
        finally:
            source.kill()


@pytest.fixture
def bucket(source):
    return versioned_bucket(source.s3)


def call(server, *path, account=FIRST, **query):
    connection = BlockingClient(server.url, account.access_key, Secret(account.secret_key), server.region)
    with closing(connection) as client:
        return client.call("GET", *path, **query)


def rules(server, bucket, account=FIRST):
    return call(server, "buckets", bucket, "replication", account=account)["rules"]


def settled(server, bucket, **expected):
    """The first rule of a bucket, as soon as it has these values and its walk is complete."""
    wait_for(lambda: rules(server, bucket)[0].items() >= {"walking": False, **expected}.items())
    return rules(server, bucket)[0]


def replication(server, *words, status=0):
    return run("replication", *words, "--endpoint", server.url, status=status)


def put(server, bucket, *keys, **more):
    for key in keys:
        server.s3.put_object(Bucket=bucket, Key=key, Body=b"content", **more)


def user_with(server, name, *actions):
    keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
    iam = boto3.session.Session(**keys, region_name=server.region).client("iam", endpoint_url=server.url)
    iam.create_user(UserName=name)
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]}
    iam.put_user_policy(UserName=name, PolicyName="rights", PolicyDocument=json.dumps(policy))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def test_status_lists_rules_with_an_empty_queue_and_disabled_rules(source, bucket):
    assert rules(source, bucket) == []
    copy = versioned_bucket(source.s3)
    put(source, bucket, "a")
    put_rules(source.s3, bucket, rule(copy, ID="on"), rule(copy, priority=2, ID="off", Status="Disabled"))
    wait_until_sent(source, bucket)
    idle = {"pending": 0, "failed": 0, "lag_seconds": 0, "walking": False, "last_error": None}
    common = {"bucket": bucket, "prefix": "", "target": copy, **idle}
    expected = [{**common, "rule": "on", "state": "working"}, {**common, "rule": "off", "state": "disabled"}]
    assert rules(source, bucket) == expected
    assert [one for one in call(source, "replication")["rules"] if one["bucket"] == bucket] == expected
    assert all(one["bucket"] > bucket for one in call(source, "replication", after=bucket)["rules"])


def test_versions_for_a_target_that_is_down_are_pending_by_rule(source, bucket):
    raw = rule("offline", priority=2, Filter={"Prefix": "raw/"})
    put_rules(source.s3, bucket, rule("offline"), raw)
    put(source, bucket, "a", "raw/b", "raw/c")
    status = settled(source, bucket, state="down")
    assert [(one["pending"], one["failed"]) for one in rules(source, bucket)] == [(1, 0), (2, 0)]
    assert status["last_error"]["message"].startswith("Unreachable: http://127.0.0.1:")
    assert status["last_error"]["key"] is None
    wait_for(lambda: rules(source, bucket)[0]["lag_seconds"] > status["lag_seconds"] > 0)


def test_versions_of_a_replaced_rule_are_still_counted(source, bucket):
    put_rules(source.s3, bucket, rule("offline", ID="old"))
    put(source, bucket, "a")
    put_rules(source.s3, bucket, rule("offline", ID="new", Filter={"Prefix": "other/"}))
    assert [(one["rule"], one["pending"]) for one in rules(source, bucket)] == [("new", 1)]


@pytest.mark.full
def test_versions_for_a_refusing_target_are_failed_and_shown_without_secret(source, bucket):
    put_rules(source.s3, bucket, rule("wrong-keys"))
    put(source, bucket, "a", "b")
    settled(source, bucket, state="refusing", pending=0, failed=2)
    head, row = replication(source, "status", bucket).splitlines()
    assert " ".join(head.split()) == "BUCKET RULE TARGET STATE PENDING FAILED LAG LAST ERROR"
    assert row.split()[:6] == [bucket, "to-wrong-keys-1", "wrong-keys", "refusing", "0", "2"]
    assert "SignatureDoesNotMatch: The request signature" in row
    everything = replication(source, "status", "--json")
    assert bucket in {one["bucket"] for one in json.loads(everything)["rules"]}
    assert WRONG.secret_key not in everything


def test_failed_version_is_shown_with_its_key_to_callers_who_may_list_it(source, bucket):
    put_rules(source.s3, bucket, rule(versioned_bucket(source.s3)))
    put(source, bucket, "private", **MODES["customer"])
    error = settled(source, bucket, state="working", pending=0, failed=1)["last_error"]
    assert error["key"] == "private"
    assert "SSE-C" in error["message"]
    lister = user_with(source, "lister", "s3:GetReplicationConfiguration", "s3:ListBucket")
    assert rules(source, bucket, lister)[0]["last_error"]["key"] == "private"
    reader = user_with(source, "reader", "s3:GetReplicationConfiguration")
    assert rules(source, bucket, reader)[0]["last_error"]["key"] is None


def test_url_of_a_target_is_shown_only_to_administrators(source, bucket):
    put_rules(source.s3, bucket, rule("offline"))
    put(source, bucket, "a")
    settled(source, bucket, state="down")
    user = user_with(source, "owner", "s3:*")
    assert rules(source, bucket, user)[0]["last_error"]["message"] == "Unreachable"
    operator = user_with(source, "operator", "s3:*", "bleepstore:ListReplicationRules")
    assert "http://127.0.0.1:" in rules(source, bucket, operator)[0]["last_error"]["message"]
    for account, path in (
        (user, ("replication",)),
        (SECOND, ("replication",)),
        (SECOND, ("buckets", bucket, "replication")),
    ):
        with pytest.raises(CommandFailed, match="AccessDenied"):
            call(source, *path, account=account)


@pytest.mark.full
def test_add_appends_a_rule_and_replaces_the_one_with_the_same_target_and_prefix(source, bucket):
    def stored():
        return source.s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"]

    copy = versioned_bucket(source.s3)
    assert replication(source, "add", bucket, copy) == f"{bucket}: added the rule to-{copy}\n"
    (first,) = stored()
    assert first == rule(copy, ID=f"to-{copy}", Filter={"Prefix": ""}, **existing("Enabled"))
    first["Destination"]["StorageClass"] = "STANDARD_IA"
    put_rules(source.s3, bucket, first)
    replication(source, "add", bucket, copy, "--prefix", "r&d/", "--no-delete-markers")
    second = rule(copy, markers=False, priority=2, ID=f"to-{copy}-2", Filter={"Prefix": "r&d/"})
    assert "replaced" in replication(source, "add", bucket, copy, "--no-existing")
    assert stored() == [first | existing("Disabled"), second | existing("Enabled")]


def existing(status):
    return {"ExistingObjectReplication": {"Status": status}}


def test_add_converts_rules_without_a_filter(source, bucket):
    old = {"ID": "old", "Status": "Enabled", "Prefix": "a/", "Destination": rule("offline")["Destination"]}
    put_rules(source.s3, bucket, old)
    replication(source, "add", bucket, "offline", "--prefix", "b/")
    kept, _ = source.s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"]
    assert kept == rule("offline", ID="old", Filter={"Prefix": "a/"})


def test_add_with_unknown_target_or_bucket_prints_the_refusal(source, bucket):
    assert "Destination bucket must exist" in replication(source, "add", bucket, "unknown", status=2)
    assert "NoSuchBucket" in replication(source, "add", "missing", "offline", status=2)
    assert rules(source, bucket) == []


def test_metrics_have_the_numbers_of_the_status(source, bucket):
    def gauges():
        page = httpx.get(f"{source.url}/_bleepstore/metrics", timeout=PATIENCE, trust_env=False).text
        labels = re.escape(f'{{bucket="{bucket}",rule="to-offline-1",target="offline"}}')
        samples = re.findall(rf"^bleepstore_replication_(\w+){labels} (.+)$", page, re.MULTILINE)
        return {name: float(value) for name, value in samples}

    def are_current():
        values = gauges()
        has_times = values.pop("lag_seconds", 0) > 0 and values.pop("last_error_timestamp_seconds", 0) > 1e9
        return has_times and values == {
            "pending_versions": 2,
            "failed_versions": 0,
            "target_up": 0,
            "walking": 0,
        }

    put_rules(source.s3, bucket, rule("offline"))
    put(source, bucket, "a", "b")
    settled(source, bucket, state="down")
    wait_for(are_current)
