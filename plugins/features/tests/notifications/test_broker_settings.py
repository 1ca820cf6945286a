"""Settings of targets for brokers, and client libraries that are missing."""

import json
import subprocess
import sys
from typing import Any

import pytest
from bleepstore.app.plugins.discovery import discover
from bleepstore.config.loader import Choices, load
from bleepstore.secret import Secret, SecretUrl
from bleepstore.settings import ConfigError, Duration
from bleepstore_features.notifications.settings import AMQP, NATS, SQS
from bleepstore_features.notifications.sqs import client_options

VALID: dict[str, dict[str, Any]] = {
    "amqp": {"url": SecretUrl("amqp://127.0.0.1:1/"), "routing_key": "jobs"},
    "nats": {"url": SecretUrl("nats://127.0.0.1:1"), "subject": "jobs"},
    "sqs": {"queue_url": "http://127.0.0.1:1/000000000000/jobs"},
}
SPECS = {spec.name: spec for spec in (AMQP, NATS, SQS)}
LIBRARIES = {"amqp": "aio_pika", "nats": "nats", "sqs": "boto3"}


@pytest.mark.parametrize("name", SPECS)
def test_missing_library_is_reported_with_the_command_that_installs_it(name, tmp_path, monkeypatch):
    path = tmp_path / "bleepstore.yaml"
    options = {
        key: value.reveal() if isinstance(value, Secret) else value for key, value in VALID[name].items()
    }
    path.write_text(json.dumps({"notifications": {"targets": {"jobs": {"type": name, **options}}}}))
    choices = Choices.of(discover().manager.hook)
    assert "jobs" in load(path, environ={}, choices=choices).settings.notifications.targets
    monkeypatch.setitem(sys.modules, LIBRARIES[name], None)
    with pytest.raises(ConfigError, match=r"jobs: .*?([\w-]+) is not installed: pip install \1$"):
        load(path, environ={}, choices=choices)


@pytest.mark.parametrize(
    ("name", "options", "text"),
    [
        ("amqp", {"url": SecretUrl("http://bob:geheim@host/")}, "url: expected .* amqp"),
        ("amqp", {"url": SecretUrl("amqp://bob:geheim@host:port/")}, "url: expected .* amqp"),
        ("amqp", {"routing_key": ""}, "routing_key: .* queue.* exchange"),
        ("amqp", {"exchange": "ä" * 128}, "exchange: .* 255 bytes"),
        ("amqp", {"timeout": Duration(0)}, "timeout: must be longer than 0s"),
        ("nats", {"url": SecretUrl("127.0.0.1:4222")}, "url: expected .* nats"),
        ("nats", {"url": SecretUrl("nats://bob:geheim@")}, "url: expected .* nats"),
        ("nats", {"subject": "a..b"}, "subject: expected words"),
        ("nats", {"subject": "jobs.*"}, "subject: expected words"),
        ("nats", {"subject": "jobs.>"}, "subject: expected words"),
        ("nats", {"subject": "two words"}, "subject: expected words"),
        ("nats", {"timeout": Duration(0)}, "timeout: must be longer than 0s"),
        ("sqs", {"queue_url": "jobs"}, "queue_url: expected an http:// or https:// address"),
        ("sqs", {"queue_url": "https://bob:geheim@host/1/jobs"}, "queue_url: expected .* without a password"),
        ("sqs", {"endpoint": "host:9324"}, "endpoint: expected an http:// or https:// address"),
        ("sqs", {"access_key": "key"}, "set access_key and secret_key together"),
        ("sqs", {"secret_key": Secret("geheim")}, "set access_key and secret_key together"),
        ("sqs", {"timeout": Duration(0)}, "timeout: must be longer than 0s"),
    ],
)
def test_invalid_setting_is_refused_without_showing_a_password(name, options, text):
    with pytest.raises(ValueError, match=f"^{text}") as caught:
        SPECS[name].section(**{**VALID[name], **options})
    assert "geheim" not in str(caught.value)


@pytest.mark.parametrize(
    ("queue_url", "endpoint", "region"),
    [
        ("https://sqs.eu-west-1.amazonaws.com/1/jobs", "https://sqs.eu-west-1.amazonaws.com", "eu-west-1"),
        (
            "https://sqs.cn-north-1.amazonaws.com.cn/1/j",
            "https://sqs.cn-north-1.amazonaws.com.cn",
            "cn-north-1",
        ),
        ("http://127.0.0.1:9324/1/jobs", "http://127.0.0.1:9324", None),
        ("http://sqs.us-west-2.localhost.localstack.cloud:4566/1/j", None, "us-west-2"),
    ],
)
def test_endpoint_and_region_come_from_the_url_of_the_queue(queue_url, endpoint, region):
    options = client_options(SQS.section(queue_url=queue_url))
    assert options["region_name"] == region
    assert endpoint in (None, options["endpoint_url"])


ENDING = """
import asyncio, sys
from bleepstore_features.notifications.settings import {upper}
from bleepstore.secret import SecretUrl
from bleepstore.settings import Duration
from bleepstore.testing.notifications import new_notification

async def main():
    connected = asyncio.Event()

    async def silent(reader, writer):
        connected.set()
        await asyncio.Event().wait()

    server = await asyncio.start_server(silent, "127.0.0.1", 0)
    port = server.sockets[0].getsockname()[1]
    target = {upper}.build({upper}.section({options}, timeout=Duration(600_000)))
    delivery = asyncio.create_task(target.deliver(new_notification()))
    await connected.wait()
    delivery.cancel()
    await asyncio.wait([delivery])
    await target.close()

asyncio.run(main())
"""


@pytest.mark.full
@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("amqp", 'url=SecretUrl(f"amqp://127.0.0.1:{port}"), routing_key="jobs"'),
        ("nats", 'url=SecretUrl(f"nats://127.0.0.1:{port}"), subject="jobs"'),
        ("sqs", 'queue_url=f"http://127.0.0.1:{port}/1/jobs", access_key="key", secret_key=SecretUrl("key")'),
    ],
)
def test_process_ends_while_a_broker_does_not_answer(name, options):
    program = ENDING.format(name=name, upper=name.upper(), options=options)
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
