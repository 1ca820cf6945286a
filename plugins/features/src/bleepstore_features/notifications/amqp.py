"""AMQP 0-9-1 brokers, such as RabbitMQ.

The broker confirms each message: https://www.rabbitmq.com/docs/confirms. It returns a message that no queue
receives, and the server then tries it again later.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import AsyncIterator

from aio_pika import DeliveryMode, Message, connect
from aio_pika.abc import AbstractChannel, AbstractConnection, AbstractExchange
from aio_pika.exceptions import AMQPError, ChannelClosed, DeliveryError, PublishError
from bleepstore.http.outgoing_tls import certificate_fault
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget

from bleepstore_features.notifications.client_library import answer_within, close_connection
from bleepstore_features.notifications.settings import AmqpSettings

TOO_LARGE = re.compile(r"larger than (?:configured )?max size (\d+)")
"""The reason for which the broker closes a channel."""


class AmqpTarget(NotificationTarget):
    """Publishes messages over one connection, which is replaced after an error."""

    def __init__(self, settings: AmqpSettings) -> None:
        self._settings = settings
        self._connecting = asyncio.Lock()
        self._connection: AbstractConnection | None = None
        self._channel: AbstractChannel | None = None
        self._exchange: AbstractExchange | None = None

    async def deliver(self, notification: Notification) -> None:
        """Publish the message, and wait until the broker confirms it."""
        message = Message(
            notification.body,
            message_id=notification.id,
            type=notification.event,
            content_type="application/json",
            app_id="bleepstore",
            delivery_mode=DeliveryMode.PERSISTENT if self._settings.durable else DeliveryMode.NOT_PERSISTENT,
        )
        exchange = await self._connected()
        async with self._answer(exchange):
            try:
                await exchange.publish(message, self._settings.routing_key, mandatory=True)
            except PublishError:
                raise ConnectionError("no queue receives the message: create or bind a queue") from None
            except DeliveryError:
                raise ConnectionError(
                    "the broker rejected the message, for example because the queue is full"
                ) from None
            except ChannelClosed as error:
                # All messages on the channel get this error, even if only one of them is too large.
                limit = TOO_LARGE.search(str(error))
                if limit and len(notification.body) > int(limit[1]):
                    raise MessageRefused(str(error)) from None
                raise

    async def check(self) -> None:
        """Connect, and find the exchange or the queue."""
        exchange = await self._connected()
        if not self._settings.exchange and self._connection is not None:
            async with self._answer(exchange), self._connection.channel() as channel:
                await channel.get_queue(self._settings.routing_key)

    async def close(self) -> None:
        """Close the connection. Running deliveries fail."""
        connection, self._connection, self._exchange = self._connection, None, None
        await close_connection(connection)

    async def _connected(self) -> AbstractExchange:
        """The exchange on an open channel. Connects if necessary."""
        async with self._connecting:
            if self._exchange is None or self._channel is None or self._channel.is_closed:
                await self.close()
                async with self._answer(None):
                    self._connection = await connect(
                        self._settings.url.reveal(), client_properties={"connection_name": "BleepStore"}
                    )
                    self._channel = channel = await self._connection.channel(on_return_raises=True)
                    name = self._settings.exchange
                    self._exchange = await channel.get_exchange(name) if name else channel.default_exchange
            return self._exchange

    @contextlib.asynccontextmanager
    async def _answer(self, exchange: AbstractExchange | None) -> AsyncIterator[None]:
        """Limit the time of calls. Errors of the library become ConnectionError.

        After a timeout, the connection of ``exchange`` is replaced.
        """
        try:
            async with answer_within(self._settings.timeout):
                yield
        except TimeoutError:
            if exchange is self._exchange:  # otherwise another delivery has replaced it
                await self.close()
            raise
        except (AMQPError, OSError, RuntimeError) as error:
            reasons = (error, error.__cause__, *error.args)  # the library wraps errors of TLS
            faults = (certificate_fault(one) for one in reasons if isinstance(one, BaseException))
            raise ConnectionError(next(filter(None, faults), str(error) or type(error).__name__)) from None
