"""A server with a live and a dead webhook: real requests by boto3, the commands, and the metrics."""

import json
import os
import re
import socket
import subprocess
from collections.abc import Iterator
from urllib.request import urlopen

import pytest

from tests.support.accounts import FIRST
from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

PASSWORD = "geheim"
NO_RETRY = "from bleepstore_features.notifications import delivery; delivery.DELAYS = 3600.0, 3600.0"
"""A message that waits for the next attempt at the dead target never arrives."""


@pytest.fixture
def server(consumer, tmp_path) -> Iterator[ServerProcess]:
    with socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))  # nothing listens there, and no other program gets the port
        urls = {
            "jobs": f"http://{consumer.address}/events",
            "dead": f"http://bob:{PASSWORD}@127.0.0.1:{dead.getsockname()[1]}/{PASSWORD}",
        }
        targets = {name: {"type": "webhook", "url": url} for name, url in urls.items()}
        server = ServerProcess(tmp_path, settings={"notifications": {"targets": targets}}, prelude=NO_RETRY)
        try:
            yield server.start()
        finally:
            server.kill()


def follow(client, bucket: str) -> None:
    """Have both targets follow the same kind of events, for different prefixes."""
    rules = [
        {
            "QueueArn": f"arn:bleepstore:sqs::{name}:webhook",
            "Events": ["s3:ObjectCreated:*"],
            "Filter": {"Key": {"FilterRules": [{"Name": "prefix", "Value": name}]}},
        }
        for name in ("jobs", "dead")
    ]
    client.create_bucket(Bucket=bucket)
    client.put_bucket_notification_configuration(
        Bucket=bucket,
        NotificationConfiguration={"QueueConfigurations": rules},
        SkipDestinationValidation=True,
    )


def events(server: ServerProcess, *arguments: str) -> subprocess.CompletedProcess[str]:
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    return run_command("events", *arguments, "--endpoint", server.url, env={**os.environ, **keys})


@pytest.mark.full
def test_dead_target_delays_only_itself_and_the_commands_show_it(server, consumer):
    """Wire trap 149"""
    client = server.s3
    follow(client, "photos")
    for n in range(10):
        client.put_object(Bucket="photos", Key=f"dead-{n}", Body=b"x")
        client.put_object(Bucket="photos", Key=f"jobs-{n}", Body=b"x")
        wait_for(lambda n=n: len(consumer.requests) == n + 1)
    keys = [json.loads(body)["Records"][0]["s3"]["object"]["key"] for _, _, body in consumer.requests]
    assert keys == [f"jobs-{n}" for n in range(10)]

    wait_for(lambda: "Connection refused" in events(server, "status").stdout)
    shown = events(server, "status", "--json").stdout
    jobs, dead = json.loads(shown)["targets"]
    assert jobs["delivered"] == 10
    assert jobs["answer"] == "accepted"
    assert jobs["failing_since"] is None
    assert dead["delivered"] == 0
    assert dead["waiting_events"] >= 10
    assert dead["failing_since"] is not None

    page = urlopen(f"{server.url}/_bleepstore/metrics").read().decode()
    assert 'bleepstore_target_messages_total{result="delivered",target="jobs"} 10.0' in page
    assert float(re.search(r'target_waiting_events{target="dead"} (.*)', page)[1]) >= 10
    assert PASSWORD not in page + shown


def test_message_contains_no_header_of_the_request(server, consumer):
    """Wire trap 153"""
    client = server.s3
    follow(client, "photos")
    client.put_object(Bucket="photos", Key="jobs", Metadata={"note": "private"}, ContentType="text/private")
    wait_for(lambda: consumer.requests)
    ((_, headers, body),) = consumer.requests
    sent = f"{dict(headers)} {body!r}"
    assert [text for text in ("private", "AWS4-HMAC-SHA256", "Boto3") if text in sent] == []


@pytest.mark.full
def test_test_command_delivers_one_event_or_says_why_not(server, consumer):
    done = events(server, "test", "jobs")
    assert done.returncode == 0
    assert done.stderr == ""
    assert done.stdout.startswith("jobs: accepted the test event after ")
    ((_, _, body),) = consumer.requests
    assert json.loads(body)["Event"] == "s3:TestEvent"

    done = events(server, "test", "dead")
    assert done.returncode == 1
    assert done.stdout == ""
    (line,) = done.stderr.splitlines()
    assert line.startswith("bleepstore: dead: ")
    assert line.endswith("Connection refused")

    done = events(server, "test", "jbos")
    assert done.returncode == 2
    assert "No notification target has this name" in done.stderr


@pytest.mark.full
def test_test_command_uses_the_connection_of_the_events(server, consumer):
    client = server.s3
    follow(client, "photos")
    client.put_object(Bucket="photos", Key="jobs")
    wait_for(lambda: json.loads(events(server, "status", "--json").stdout)["targets"][0]["delivered"])
    assert events(server, "test", "jobs").returncode == 0
    assert len(consumer.requests) == 2
    assert consumer.connections == 1


@pytest.mark.full
def test_changes_of_annotations_are_delivered(server, consumer):
    client = server.s3
    note = {"Bucket": "photos", "Key": "cat", "AnnotationName": "label"}
    client.create_bucket(Bucket="photos")
    rule = {"QueueArn": "arn:bleepstore:sqs::jobs:webhook", "Events": ["s3:ObjectAnnotation:*"]}
    client.put_bucket_notification_configuration(
        Bucket="photos",
        NotificationConfiguration={"QueueConfigurations": [rule]},
        SkipDestinationValidation=True,
    )
    etag = client.put_object(Bucket="photos", Key="cat", Body=b"meow")["ETag"].strip('"')
    client.delete_object_annotation(**note)  # changes nothing, so it has no event
    client.put_object_annotation(**note, AnnotationPayload=b"tabby")
    client.delete_object_annotation(**note)
    wait_for(lambda: len(consumer.requests) >= 2)
    records = [json.loads(body)["Records"][0] for _, _, body in consumer.requests]
    assert [record["eventName"] for record in records] == ["ObjectAnnotation:Put", "ObjectAnnotation:Delete"]
    objects = [record["s3"]["object"] for record in records]
    assert [(entry["key"], entry["eTag"]) for entry in objects] == [("cat", etag)] * 2
