"""The code of ``bleepstore.testing.notifications``, which describes its use."""

# ruff: noqa: D102 - the names of tests describe them
from __future__ import annotations

import asyncio
import json
import traceback
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from dataclasses import dataclass
from typing import ClassVar, TypeAlias
from uuid import uuid4

import pytest
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget

from bleepstore_testing.kits import kit_plugin

__all__ = ["Broker", "Delivered", "NotificationTargetKit", "TargetFactory", "new_notification"]

TargetFactory: TypeAlias = Callable[[], NotificationTarget]

BODIES = {
    "ascii": json.dumps({"Records": [{"s3": {"object": {"key": "a+key"}}}]}),
    "unicode": json.dumps({"Key": 'Zürich/東京 "😀"\\n\t'}, ensure_ascii=False),
    "lines": json.dumps({"Records": [{"a": 1}, {"b": 2}]}, indent=2) + "\n",
    "long": json.dumps({"Key": "k" * 60_000}),
}
PARALLEL = 50
"""Number of messages that are delivered at the same time."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Delivered:
    """A message as a consumer received it."""

    body: bytes
    id: str
    """The id that the target sent with the message."""


class Broker(ABC):
    """The program to which the target delivers, and a consumer of its messages.

    The program runs when a test begins, and has no messages of earlier tests.
    """

    @abstractmethod
    async def receive(self) -> Collection[Delivered]:
        """Return the messages that have arrived since the last call. The kit calls this repeatedly."""

    @abstractmethod
    async def stop(self) -> None:
        """End the program, so that nothing listens at its address."""

    @abstractmethod
    async def start(self) -> None:
        """Start the program again at the same address, and return when it accepts messages."""


def new_notification(body: str = "{}", *, key: str = "key") -> Notification:
    """Return a notification with a new id."""
    return Notification(
        id=uuid4().hex, event="s3:ObjectCreated:Put", bucket="bucket", key=key, body=body.encode()
    )


class NotificationTargetKit:
    """The tests of a target."""

    timeout: ClassVar[float] = 30.0
    """Seconds in which a delivery must return or raise, and in which a message must arrive."""
    ordered: ClassVar[bool] = True
    """Whether the broker keeps the order of messages about one key."""
    refused_bytes: ClassVar[int | None] = None
    """Size of a message that the broker refuses because it is too large. ``None``: it has no limit."""
    secrets: ClassVar[Collection[str]] = ()
    """Passwords in the settings of the target. No error may contain them."""

    pytestmark = pytest.mark.anyio

    @pytest.fixture
    def broker(self) -> Broker:
        """Return the running broker."""
        raise NotImplementedError("the test class must define a fixture named broker")

    @pytest.fixture
    def make_target(self) -> TargetFactory:
        """Return a function that makes a target with the settings for the broker."""
        raise NotImplementedError("the test class must define a fixture named make_target")

    # --- helpers of the tests ---------------------------------------------------------------------

    def pytest_generate_tests(self, metafunc: pytest.Metafunc) -> None:
        """Report skipped tests, and let anyio run the tests. An override should call this method."""
        kit_plugin.register(metafunc)

    @pytest.fixture
    def anyio_backend(self) -> str:
        """The event loop of the server."""
        return "asyncio"

    @pytest.fixture
    async def target(self, broker: Broker, make_target: TargetFactory) -> AsyncIterator[NotificationTarget]:
        """A target that is closed after the test."""
        target = make_target()
        yield target
        async with asyncio.timeout(self.timeout):
            await target.close()

    async def deliver(self, target: NotificationTarget, *notifications: Notification) -> None:
        """Deliver one message after another."""
        for notification in notifications:
            async with asyncio.timeout(self.timeout):
                await target.deliver(notification)

    async def arrived(self, broker: Broker, *expected: Notification) -> Sequence[Delivered]:
        """Wait until all these messages have arrived, and return all messages."""
        missing = {notification.body for notification in expected}
        messages: list[Delivered] = []
        try:
            async with asyncio.timeout(self.timeout):
                while missing:
                    new = await broker.receive()
                    messages += new
                    missing -= {message.body for message in new}
                    if missing and not new:
                        await asyncio.sleep(0.02)
        except TimeoutError:
            pytest.fail(f"{len(missing)} of {len(expected)} messages did not arrive; {len(messages)} did")
        return messages

    async def fails(self, target: NotificationTarget, notification: Notification | None) -> Exception:
        """Return the error of a delivery, or of ``check`` for ``None``. It must not be MessageRefused."""
        async with asyncio.timeout(self.timeout):
            with pytest.raises(Exception) as caught:  # noqa: PT011 - the contract allows any exception
                await (target.check() if notification is None else target.deliver(notification))
        assert not isinstance(caught.value, MessageRefused), "the message is not the cause"
        text = "".join(traceback.format_exception(caught.value, limit=0)) + repr(caught.value)
        assert str(caught.value), f"{caught.value!r} has no text that could be shown"
        assert not [secret for secret in self.secrets if secret in text], "the error contains a password"
        return caught.value

    # --- messages ---------------------------------------------------------------------------------

    @pytest.mark.parametrize("content", BODIES)
    async def test_delivered_message_arrives_whole(
        self, broker: Broker, target: NotificationTarget, content: str
    ) -> None:
        notification = new_notification(BODIES[content])
        await self.deliver(target, notification)
        messages = await self.arrived(broker, notification)
        assert {message.body for message in messages} == {notification.body}

    async def test_message_has_same_id_when_delivered_again(
        self, broker: Broker, target: NotificationTarget, make_target: TargetFactory
    ) -> None:
        """The broker may drop the second message, because it knows the id."""
        notification = new_notification('{"n": 1}')
        last = new_notification('{"n": 2}')
        await self.deliver(target, notification, notification)
        restarted = make_target()
        await self.deliver(restarted, notification, last)
        await restarted.close()
        ids = {(message.body, message.id) for message in await self.arrived(broker, notification, last)}
        assert ids == {(notification.body, notification.id), (last.body, last.id)}

    async def test_keys_of_any_characters_are_delivered(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        keys = ("", "k" * 1024, "ключ/😀 *>.#%\r\n\x01", "..", " ")
        notifications = [new_notification(json.dumps({"key": key}), key=key) for key in keys]
        await self.deliver(target, *notifications)
        await self.arrived(broker, *notifications)

    async def test_messages_about_one_key_arrive_in_order(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        notifications = [new_notification(json.dumps({"n": n})) for n in range(20)]
        await self.deliver(target, *notifications)
        messages = [message.body for message in await self.arrived(broker, *notifications)]
        if self.ordered:
            assert messages == [notification.body for notification in notifications]

    async def test_messages_about_many_keys_are_delivered_in_parallel(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        notifications = [new_notification(json.dumps({"n": n}), key=f"key-{n}") for n in range(PARALLEL)]
        await asyncio.gather(*(self.deliver(target, notification) for notification in notifications))
        messages = await self.arrived(broker, *notifications)
        assert {message.id for message in messages} == {notification.id for notification in notifications}

    async def test_message_that_is_too_large_is_refused_and_others_are_delivered(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        if self.refused_bytes is None:
            pytest.skip("the broker accepts messages of any size")
        large = new_notification(json.dumps("k" * self.refused_bytes), key="large")
        with pytest.raises(MessageRefused):
            await self.deliver(target, large)
        notification = new_notification()
        await self.deliver(target, notification)
        await self.arrived(broker, notification)

    async def test_cancelled_delivery_leaves_target_working(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        for turns in range(12):
            delivery = asyncio.create_task(target.deliver(new_notification('"cancelled"', key="cancelled")))
            for _ in range(turns):
                await asyncio.sleep(0)
            delivery.cancel()
            await asyncio.wait([delivery], timeout=self.timeout)
            assert delivery.done()
        notification = new_notification('"next"')
        await self.deliver(target, notification)
        await self.arrived(broker, notification)

    # --- brokers that stop ------------------------------------------------------------------------

    async def test_target_works_again_after_broker_was_stopped(
        self, broker: Broker, target: NotificationTarget
    ) -> None:
        """The target itself must recover, because the server keeps each target until it stops."""
        await self.deliver(target, new_notification('"before"'))
        await broker.stop()
        notification = new_notification('"after"')
        for _ in range(2):
            await self.fails(target, notification)
        await self.fails(target, None)
        await broker.start()
        await self.deliver(target, notification)
        await self.arrived(broker, notification)

    async def test_target_is_made_while_broker_is_stopped(
        self, broker: Broker, make_target: TargetFactory
    ) -> None:
        await broker.stop()
        target = make_target()
        notification = new_notification()
        await self.fails(target, None)
        await self.fails(target, notification)
        await broker.start()
        await self.deliver(target, notification)
        await self.arrived(broker, notification)
        await target.close()

    # --- check and close --------------------------------------------------------------------------

    async def test_check_delivers_nothing(self, broker: Broker, target: NotificationTarget) -> None:
        for _ in range(2):
            async with asyncio.timeout(self.timeout):
                await target.check()
        notification = new_notification('"after the check"')
        await self.deliver(target, notification)
        messages = await self.arrived(broker, notification)
        assert {message.body for message in messages} == {notification.body}

    async def test_target_closes_without_having_connected(
        self, broker: Broker, make_target: TargetFactory
    ) -> None:
        async with asyncio.timeout(self.timeout):
            await make_target().close()

    async def test_close_ends_running_deliveries(self, broker: Broker, make_target: TargetFactory) -> None:
        target = make_target()
        await self.deliver(target, new_notification())
        running = [
            asyncio.create_task(target.deliver(new_notification(key=f"key-{n}"))) for n in range(PARALLEL)
        ]
        await asyncio.sleep(0)
        async with asyncio.timeout(self.timeout):
            await target.close()
            await asyncio.wait(running)
        await asyncio.gather(*running, return_exceptions=True)
