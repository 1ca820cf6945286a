"""The conformance kit of notification targets.

The author of a target writes a class with two fixtures and inherits all tests::

    from bleepstore.testing.notifications import Broker, NotificationTargetKit, TargetFactory

    class TestPigeon(NotificationTargetKit):
        @pytest.fixture
        def broker(self) -> Iterator[Broker]:
            with PigeonBroker() as broker:  # a class of yours that inherits Broker
                yield broker

        @pytest.fixture
        def make_target(self, broker: Broker) -> TargetFactory:
            return lambda: PigeonTarget(PigeonSettings(url=broker.url))

Use the real program as the broker. A stub accepts messages that the real program refuses.

Needs pytest, and anyio's pytest plugin, which comes with the core.
"""

from bleepstore_testing.kits.notifications import (
    Broker,
    Delivered,
    NotificationTargetKit,
    TargetFactory,
    new_notification,
)

__all__ = ["Broker", "Delivered", "NotificationTargetKit", "TargetFactory", "new_notification"]
