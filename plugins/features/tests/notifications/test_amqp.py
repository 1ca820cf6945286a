"""AMQP targets with a real RabbitMQ."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Iterator
from typing import Any
from urllib.parse import quote
from uuid import uuid4

import aio_pika
import pytest
from aio_pika.abc import AbstractChannel, AbstractConnection, AbstractQueue
from bleepstore.secret import SecretUrl
from bleepstore.settings import Duration
from bleepstore.testing.notifications import (
    Broker,
    Delivered,
    NotificationTargetKit,
    TargetFactory,
    new_notification,
)
from bleepstore_features.notifications.settings import AMQP, AmqpSettings

from tests.support.emulators.brokers import PASSWORD, BrokerProcess, rabbitmq

pytestmark = [pytest.mark.system, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BrokerProcess]:
    with rabbitmq(tmp_path_factory.mktemp("rabbitmq")) as server:
        yield server


class Queue(Broker):
    """A durable queue that gets the messages of an exchange."""

    connection: AbstractConnection
    channel: AbstractChannel
    queue: AbstractQueue

    def __init__(self, server: BrokerProcess) -> None:
        self.name = f"kit-{uuid4().hex}"
        self.server = server
        self.url = f"amqp://kit:{quote(PASSWORD)}@127.0.0.1:{server.port}/"

    async def receive(self) -> Collection[Delivered]:
        messages = []
        while (message := await self.queue.get(fail=False, no_ack=True)) is not None:
            messages.append(Delivered(body=message.body, id=message.message_id or ""))
        return messages

    async def stop(self) -> None:
        await self.connection.close()
        await asyncio.to_thread(self.server.stop)

    async def start(self) -> None:
        await asyncio.to_thread(self.server.start)
        self.connection = await aio_pika.connect(self.url)
        self.channel = await self.connection.channel()
        exchange = await self.channel.declare_exchange("events", durable=True)
        self.queue = await self.channel.declare_queue(self.name, durable=True)
        await self.queue.bind(exchange, self.name)

    def settings(self, **more: Any) -> AmqpSettings:
        options = {"url": SecretUrl(self.url), "exchange": "events", "routing_key": self.name, **more}
        return AmqpSettings(**options)


@pytest.mark.full
class TestRabbitMQ(NotificationTargetKit):
    timeout = 120
    refused_bytes = 1_000_000
    secrets = (PASSWORD, quote(PASSWORD))

    @pytest.fixture
    async def broker(self, server: BrokerProcess) -> AsyncIterator[Broker]:
        queue = Queue(server)
        await queue.start()
        yield queue
        await queue.connection.close()

    @pytest.fixture
    def make_target(self, broker: Queue) -> TargetFactory:
        return lambda: AMQP.build(broker.settings())


# --- what the kit cannot know -------------------------------------------------------------------------------


@pytest.fixture
async def queue(server: BrokerProcess) -> AsyncIterator[Queue]:
    queue = Queue(server)
    await queue.start()
    yield queue
    await queue.connection.close()


async def deliver(settings: AmqpSettings, *, check: bool = False) -> None:
    """Build a target, and deliver one notification to it or check it."""
    target = AMQP.build(settings)
    try:
        await (target.check() if check else target.deliver(new_notification()))
    finally:
        await target.close()


@pytest.mark.full
@pytest.mark.anyio
async def test_confirmed_message_survives_a_crash_of_the_broker(queue):
    await deliver(queue.settings())
    await queue.stop()
    await queue.start()
    assert len(await queue.receive()) == 1


@pytest.mark.anyio
async def test_message_that_no_queue_receives_fails_until_one_is_bound(queue):
    target = AMQP.build(queue.settings(routing_key="unknown"))
    for _ in range(2):
        with pytest.raises(ConnectionError, match="no queue receives the message"):
            await target.deliver(new_notification())
    await queue.queue.bind("events", "unknown")
    await target.deliver(new_notification())
    await target.close()
    assert len(await queue.receive()) == 1


@pytest.mark.anyio
async def test_full_queue_rejects_the_message(queue):
    options = {"x-max-length": 1, "x-overflow": "reject-publish"}
    full = await queue.channel.declare_queue(f"{queue.name}-full", durable=True, arguments=options)
    settings = queue.settings(exchange="", routing_key=full.name)
    await deliver(settings)
    with pytest.raises(ConnectionError, match="the broker rejected the message"):
        await deliver(settings)


@pytest.mark.anyio
async def test_messages_go_to_a_queue_without_an_exchange(queue):
    settings = queue.settings(exchange="")
    await deliver(settings, check=True)
    await deliver(settings)
    assert len(await queue.receive()) == 1


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"exchange": "missing"}, "no exchange 'missing'"),
        ({"exchange": "", "routing_key": "missing"}, "no queue 'missing'"),
    ],
)
async def test_check_names_a_missing_exchange_or_queue(queue, options, text):
    with pytest.raises(ConnectionError, match=text):
        await deliver(queue.settings(**options), check=True)


@pytest.mark.anyio
async def test_broker_that_hangs_ends_in_a_timeout_and_works_again(queue):
    target = AMQP.build(queue.settings(timeout=Duration(1_000)))
    await target.deliver(new_notification('"before"'))
    with queue.server.hanging():
        for _ in range(2):
            with pytest.raises(TimeoutError, match="no answer within 1s"):
                await target.deliver(new_notification('"lost"'))
    await target.deliver(new_notification('"after"'))
    await target.close()


@pytest.mark.anyio
async def test_wrong_password_is_reported_without_it(queue):
    url = SecretUrl(f"amqp://kit:wrong-one@127.0.0.1:{queue.server.port}/")
    with pytest.raises(ConnectionError, match="ACCESS_REFUSED") as caught:
        await deliver(queue.settings(url=url))
    assert "wrong-one" not in str(caught.value)
