"""The configurations on ``docs/use/notifications.md`` for brokers, each with the real program."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import aio_pika
import boto3
import pytest
import yaml
from nats.aio.client import Client

from tests.support.accounts import FIRST
from tests.support.emulators import brokers
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.timeout(300), pytest.mark.full]

PAGE = ROOT / "docs/use/notifications.md"
EXAMPLES = {
    target["type"]: (name, target)
    for text in re.findall(r"^```yaml\n(notifications:.*?)^```", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    for name, target in yaml.safe_load(text)["notifications"]["targets"].items()
}
KEYS = {"region_name": "eu-west-1", "aws_access_key_id": "key", "aws_secret_access_key": "secret"}

Receive = Callable[[], list[bytes]]


def amqp(folder: Path, target: dict[str, Any], stack: ExitStack) -> Receive:
    """Start the broker with the queue of a target, and set its address."""
    server = stack.enter_context(brokers.rabbitmq(folder))
    target["url"] = f"amqp://kit:pass-word%40@127.0.0.1:{server.port}/"

    async def call(work: Callable[[aio_pika.abc.AbstractChannel], Any]) -> Any:
        async with await aio_pika.connect(target["url"]) as connection:
            return await work(await connection.channel())

    async def receive(channel: aio_pika.abc.AbstractChannel) -> list[bytes]:
        queue = await channel.get_queue(target["routing_key"])
        messages = []
        while (message := await queue.get(fail=False, no_ack=True)) is not None:
            messages.append(message.body)
        return messages

    asyncio.run(call(lambda channel: channel.declare_queue(target["routing_key"], durable=True)))
    return lambda: asyncio.run(call(receive))


def nats(folder: Path, target: dict[str, Any], stack: ExitStack) -> Receive:
    server = stack.enter_context(brokers.nats(folder))
    target["url"] = f"nats://kit:pass-word%40@127.0.0.1:{server.port}"
    seen = 0

    async def call(work: Callable[[Any], Any]) -> Any:
        client = Client()
        await client.connect(f"nats://127.0.0.1:{server.port}", user="kit", password=brokers.PASSWORD)
        try:
            return await work(client.jetstream())
        finally:
            await client.close()

    async def receive(stream: Any) -> list[bytes]:
        nonlocal seen
        last = (await stream.stream_info("jobs")).state.last_seq
        messages = []
        while seen < last:
            seen += 1
            messages.append((await stream.get_msg("jobs", seen)).data)
        return messages

    asyncio.run(call(lambda stream: stream.add_stream(name="jobs", subjects=[target["subject"]])))
    return lambda: asyncio.run(call(receive))


def sqs(folder: Path, target: dict[str, Any], stack: ExitStack) -> Receive:
    server = stack.enter_context(brokers.moto(folder))
    client: Any = boto3.client("sqs", endpoint_url=f"http://127.0.0.1:{server.port}", **KEYS)
    target["queue_url"] = client.create_queue(QueueName=target["queue_url"].rpartition("/")[2])["QueueUrl"]
    target |= {"region": "eu-west-1", "access_key": "key", "secret_key": "secret"}

    def receive() -> list[bytes]:
        received = client.receive_message(QueueUrl=target["queue_url"], MaxNumberOfMessages=10)
        return [message["Body"].encode() for message in received.get("Messages", ())]

    return receive


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


@pytest.mark.parametrize("start", [amqp, nats, sqs], ids=lambda start: start.__name__)
def test_example_of_the_page_delivers_events(start, tmp_path, stack):
    name, target = EXAMPLES[start.__name__]
    receive = start(tmp_path / "broker", target, stack)
    server = ServerProcess(tmp_path / "server", settings={"notifications": {"targets": {name: target}}})
    stack.callback(server.kill)
    server.start()
    s3 = boto3.client(
        "s3",
        endpoint_url=server.url,
        region_name="us-east-1",
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )
    s3.create_bucket(Bucket="photos")
    arn = target.get("arn", f"arn:bleepstore:sqs::{name}:{start.__name__}")
    queue = {"QueueArn": arn, "Events": ["s3:ObjectCreated:*"]}
    s3.put_bucket_notification_configuration(
        Bucket="photos", NotificationConfiguration={"QueueConfigurations": [queue]}
    )
    s3.put_object(Bucket="photos", Key="cat.jpg", Body=b"miau")

    def event_names() -> list[str]:
        messages = [json.loads(message) for message in receive()]
        return [record["eventName"] for message in messages for record in message.get("Records", ())]

    assert wait_for(event_names) == ["ObjectCreated:Put"]
    assert server.stop() == 0
