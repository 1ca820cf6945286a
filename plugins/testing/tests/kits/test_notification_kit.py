"""The kit of notification targets accepts a correct target, and finds mistakes that authors overlook."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Any
from uuid import uuid4

import pytest
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget
from bleepstore.testing.notifications import Broker, Delivered, NotificationTargetKit, TargetFactory

MOST_BYTES = 100_000


class Memory(Broker):
    """A broker without a process."""

    def __init__(self) -> None:
        self.messages: list[Delivered] = []
        self.run = 1
        """Changes with each start. 0: it does not run."""

    async def receive(self) -> Collection[Delivered]:
        messages = self.messages
        self.messages = []
        return messages

    async def stop(self) -> None:
        self.run = 0

    async def start(self) -> None:
        self.run = uuid4().int

    def connect(self) -> int:
        if not self.run:
            raise ConnectionRefusedError("the broker does not run")
        return self.run


class Target(NotificationTarget):
    """Correct. Each subclass has one mistake."""

    def __init__(self, broker: Memory) -> None:
        self.broker = broker

    async def deliver(self, notification: Notification) -> None:
        await asyncio.sleep(0)
        self.broker.connect()
        if len(notification.body) > MOST_BYTES:
            raise MessageRefused("the message is too long")
        self.broker.messages.append(Delivered(body=notification.body, id=notification.id))

    async def check(self) -> None:
        self.broker.connect()


class Kit(NotificationTargetKit):
    refused_bytes = MOST_BYTES
    timeout = 0.5

    @pytest.fixture
    def broker(self) -> Broker:
        return Memory()

    @pytest.fixture
    def make_target(self, broker: Memory) -> TargetFactory:
        return lambda: Target(broker)


class TestMemory(Kit):
    """All tests of the kit."""

    timeout = 30


class SendsNewIds(Target):
    async def deliver(self, notification: Notification) -> None:
        self.broker.connect()
        self.broker.messages.append(Delivered(body=notification.body, id=uuid4().hex))


class DropsMessagesWithoutBroker(Target):
    async def deliver(self, notification: Notification) -> None:
        if self.broker.run:
            await super().deliver(notification)


class BlamesMessageForMissingBroker(Target):
    async def deliver(self, notification: Notification) -> None:
        if not self.broker.run:
            raise MessageRefused("no connection")
        await super().deliver(notification)


class NeverConnectsAgain(Target):
    connection = 0

    async def deliver(self, notification: Notification) -> None:
        self.connection = self.connection or self.broker.connect()
        if self.connection != self.broker.run:
            raise BrokenPipeError("the connection is closed")
        await super().deliver(notification)


class ConnectsWhenItIsMade(Target):
    def __init__(self, broker: Memory) -> None:
        super().__init__(broker)
        broker.connect()


class DeliversOneAtATime(Target):
    busy = False

    async def deliver(self, notification: Notification) -> None:
        if self.busy:
            raise RuntimeError("another message is being delivered")
        self.busy = True
        await super().deliver(notification)
        self.busy = False


class ChecksWithMessage(Target):
    async def check(self) -> None:
        self.broker.connect()
        self.broker.messages.append(Delivered(body=b"test", id=""))


class ShowsPassword(Target):
    async def deliver(self, notification: Notification) -> None:
        try:
            await super().deliver(notification)
        except ConnectionRefusedError as error:
            raise ConnectionError("amqp://user:geheim@host does not answer") from error


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("target", "test"),
    [
        (SendsNewIds, "test_message_has_same_id_when_delivered_again"),
        (DropsMessagesWithoutBroker, "test_target_works_again_after_broker_was_stopped"),
        (BlamesMessageForMissingBroker, "test_target_works_again_after_broker_was_stopped"),
        (NeverConnectsAgain, "test_target_works_again_after_broker_was_stopped"),
        (ConnectsWhenItIsMade, "test_target_is_made_while_broker_is_stopped"),
        (DeliversOneAtATime, "test_messages_about_many_keys_are_delivered_in_parallel"),
        (DeliversOneAtATime, "test_cancelled_delivery_leaves_target_working"),
        (ChecksWithMessage, "test_check_delivers_nothing"),
        (ShowsPassword, "test_target_works_again_after_broker_was_stopped"),
    ],
    ids=lambda value: getattr(value, "__name__", None),
)
async def test_kit_finds_mistake(target: type[Target], test: str) -> None:
    broker = Memory()
    kit = Kit()
    kit.secrets = ("geheim",)  # type: ignore[misc]
    fixtures: dict[str, Any] = {"broker": broker, "target": target(broker)}
    if test in (
        "test_target_is_made_while_broker_is_stopped",
        "test_message_has_same_id_when_delivered_again",
    ):
        fixtures["make_target"] = lambda: target(broker)
    if test == "test_target_is_made_while_broker_is_stopped":
        del fixtures["target"]
    with pytest.raises((AssertionError, pytest.fail.Exception, OSError, RuntimeError)):
        await getattr(kit, test)(**fixtures)
