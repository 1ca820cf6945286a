"""NATS targets with a real nats-server."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Iterator
from urllib.parse import quote
from uuid import uuid4

import pytest
from bleepstore.secret import SecretUrl
from bleepstore.settings import Duration
from bleepstore.testing.notifications import (
    Broker,
    Delivered,
    NotificationTargetKit,
    TargetFactory,
    new_notification,
)
from bleepstore_features.notifications import nats as nats_module
from bleepstore_features.notifications.settings import NATS, NatsSettings
from nats.aio.client import Client
from nats.aio.msg import Msg

from tests.support.emulators.brokers import PASSWORD, BrokerProcess, nats
from tests.support.waiting import async_wait_for

SHORT = Duration(1_000)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BrokerProcess]:
    with nats(tmp_path_factory.mktemp("nats")) as server:
        yield server


class Consumer(Broker):
    """A subject of its own, and a client with administrative calls."""

    def __init__(self, server: BrokerProcess) -> None:
        self.subject = f"kit.{uuid4().hex}"
        self.url = f"nats://kit:{quote(PASSWORD)}@127.0.0.1:{server.port}"
        self.server = server
        self.client = Client()

    async def connect(self) -> None:
        self.client = Client()
        address = f"nats://127.0.0.1:{self.server.port}"
        await self.client.connect(address, user="kit", password=PASSWORD, allow_reconnect=False)

    def delivered(self, body: bytes, headers: dict[str, str] | None) -> Delivered:
        assert headers is not None
        return Delivered(body=body, id=headers["Nats-Msg-Id"].removeprefix(f"{self.subject}/"))

    async def stop(self) -> None:
        await self.client.close()
        await asyncio.to_thread(self.server.stop)

    async def start(self) -> None:
        await asyncio.to_thread(self.server.start)
        await self.connect()

    def settings(self, **more: object) -> NatsSettings:
        return NatsSettings(url=SecretUrl(self.url), subject=self.subject, **more)


class Stream(Consumer):
    """Reads the messages that a stream has stored."""

    seen = 0

    async def connect(self) -> None:
        await super().connect()
        await self.client.jetstream().add_stream(name=self.subject.replace(".", "-"), subjects=["kit.*"])

    async def receive(self) -> Collection[Delivered]:
        stream = self.subject.replace(".", "-")
        last = (await self.client.jetstream().stream_info(stream)).state.last_seq
        messages = []
        while self.seen < last:
            self.seen += 1
            message = await self.client.jetstream().get_msg(stream, self.seen)
            messages.append(self.delivered(message.data or b"", message.headers))
        return messages

    async def close(self) -> None:
        await self.client.jetstream().delete_stream(self.subject.replace(".", "-"))
        await self.client.close()


class Subscriber(Consumer):
    """Gets the messages that arrive while it is connected."""

    async def connect(self) -> None:
        await super().connect()
        self.messages: list[Delivered] = []
        await self.client.subscribe(self.subject, cb=self._keep)
        # The library sends the ping of the first flush before the subscription.
        await self.client.flush()
        await self.client.flush()

    async def _keep(self, message: Msg) -> None:
        self.messages.append(self.delivered(message.data, message.header))

    async def receive(self) -> Collection[Delivered]:
        messages = self.messages
        self.messages = []
        return messages


class NatsKit(NotificationTargetKit):
    refused_bytes = 1024 * 1024
    secrets = (PASSWORD, quote(PASSWORD))

    @pytest.fixture
    def make_target(self, broker: Consumer) -> TargetFactory:
        return lambda: NATS.build(broker.settings())


class TestStream(NatsKit):
    @pytest.fixture
    async def broker(self, server: BrokerProcess) -> AsyncIterator[Broker]:
        stream = Stream(server)
        await stream.start()
        yield stream
        await stream.close()


@pytest.mark.full
class TestSubscribers(NatsKit):
    @pytest.fixture
    async def broker(self, server: BrokerProcess) -> AsyncIterator[Broker]:
        subscriber = Subscriber(server)
        await subscriber.start()
        yield subscriber
        await subscriber.client.close()


# --- what the kit cannot know -------------------------------------------------------------------------------


@pytest.fixture
async def stream(server: BrokerProcess) -> AsyncIterator[Stream]:
    stream = Stream(server)
    await stream.start()
    yield stream
    await stream.close()


async def deliver(settings: NatsSettings) -> None:
    """Build a target, and deliver one notification to it."""
    target = NATS.build(settings)
    try:
        await target.deliver(new_notification())
    finally:
        await target.close()


@pytest.mark.anyio
async def test_server_that_hangs_ends_in_a_timeout_and_works_again(stream):
    target = NATS.build(stream.settings(timeout=SHORT))
    await target.deliver(new_notification('"before"'))
    with stream.server.hanging():
        for _ in range(2):
            with pytest.raises(TimeoutError, match="no answer within 1s"):
                await target.deliver(new_notification('"lost"'))
    await target.deliver(new_notification('"after"'))
    await target.close()
    assert b'"after"' in {message.body for message in await stream.receive()}


@pytest.mark.anyio
async def test_same_id_on_two_subjects_of_a_stream_is_delivered_twice(stream):
    notification = new_notification()
    for subject in (stream.subject, f"{stream.subject}-2"):
        target = NATS.build(NatsSettings(url=SecretUrl(stream.url), subject=subject))
        await target.deliver(notification)
        await target.close()
    assert len(await stream.receive()) == 2


@pytest.mark.anyio
async def test_message_for_a_missing_stream_fails(stream):
    with pytest.raises(ConnectionError, match="JetStream: expected stream does not match"):
        await deliver(stream.settings(stream="other"))
    with pytest.raises(ConnectionError, match=r"no stream stores the subject other\.subject"):
        await deliver(NatsSettings(url=SecretUrl(stream.url), subject="other.subject", stream="other"))


@pytest.mark.anyio
async def test_message_without_permission_for_the_subject_fails(stream):
    settings = NatsSettings(url=SecretUrl(stream.url), subject="forbidden")
    with pytest.raises(ConnectionError, match="permissions violation"):
        await deliver(settings)


@pytest.mark.anyio
async def test_wrong_password_is_reported_without_it(stream):
    url = SecretUrl(f"nats://kit:wrong-one@127.0.0.1:{stream.server.port}")
    with pytest.raises(ConnectionError, match=r"(?i)authorization") as caught:
        await deliver(NatsSettings(url=url, subject="events"))
    assert "wrong-one" not in str(caught.value)


def settings_of(user: str, consumer: Consumer, **more: object) -> NatsSettings:
    url = SecretUrl(consumer.url.replace("//kit:", f"//{user}:"))
    return NatsSettings(**{"url": url, "subject": consumer.subject, **more})


@pytest.fixture
def short_look(monkeypatch):
    monkeypatch.setattr(nats_module, "LOOKUP_TIMEOUT", 1.0)


@pytest.mark.anyio
async def test_full_stream_fails_for_a_user_who_may_only_publish(stream, short_look):
    name = stream.subject.replace(".", "-")
    await stream.client.jetstream().update_stream(name=name, subjects=["kit.*"], max_msgs=5, discard="new")
    target = NATS.build(settings_of("publisher", stream))
    for _ in range(5):
        await target.deliver(new_notification())
    for _ in range(15):
        with pytest.raises(ConnectionError, match="JetStream: maximum messages exceeded"):
            await target.deliver(new_notification())
    await target.close()
    assert len(await stream.receive()) == 5


@pytest.mark.anyio
async def test_user_without_inbox_fails_with_the_remedy(stream, short_look):
    with pytest.raises(ConnectionError, match=r"may not subscribe to _INBOX\.>.*jetstream: false"):
        await deliver(settings_of("deaf", stream))
    assert await stream.receive() == []


@pytest.mark.anyio
async def test_subscribers_get_messages_of_users_who_may_only_publish(server, short_look):
    subscriber = Subscriber(server)
    await subscriber.start()
    for settings in (settings_of("publisher", subscriber), settings_of("deaf", subscriber, jetstream=False)):
        target = NATS.build(settings)
        for _ in range(2):
            await target.deliver(new_notification())
        await target.close()
    await async_wait_for(lambda: len(subscriber.messages) >= 4)
    await subscriber.client.close()
    assert len({message.id for message in subscriber.messages}) == 4


@pytest.mark.anyio
@pytest.mark.parametrize("user", ["kit", "publisher"])
async def test_message_without_stream_and_subscriber_fails_until_one_exists(server, short_look, user):
    subscriber = Subscriber(server)
    target = NATS.build(settings_of(user, subscriber))
    notification = new_notification()

    with pytest.raises(ConnectionError, match="neither a stream nor a subscriber"):
        await target.deliver(notification)
    await subscriber.start()
    await target.deliver(notification)
    await async_wait_for(lambda: subscriber.messages)
    await subscriber.client.drain()
    with pytest.raises(ConnectionError, match="neither a stream nor a subscriber"):
        await target.deliver(new_notification())

    await target.close()
    assert [message.id for message in subscriber.messages] == [notification.id]


@pytest.mark.anyio
async def test_forbidden_subject_fails_for_a_user_who_may_only_publish(stream, short_look):
    with pytest.raises(ConnectionError, match='permissions violation for publish to "other"'):
        await deliver(settings_of("publisher", stream, subject="other"))


@pytest.mark.anyio
async def test_refusal_that_arrives_after_the_lookup_has_timed_out_is_reported(stream, monkeypatch):
    monkeypatch.setattr(nats_module, "LOOKUP_TIMEOUT", 0)
    with pytest.raises(ConnectionError, match='permissions violation for publish to "other"'):
        await deliver(settings_of("publisher", stream, subject="other"))
