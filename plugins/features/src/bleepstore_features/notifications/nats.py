"""NATS servers, with or without JetStream.

A stream of JetStream stores the messages on its subject and acknowledges each of them:
https://docs.nats.io/nats-concepts/jetstream. Without a stream, the server passes messages to the present
subscribers only. If there are none, the delivery fails, so that the event stays in the queue.

If the user may not ask which stream has the subject, the acknowledgement of a message answers that question.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote, urlsplit

from bleepstore.http.outgoing_tls import certificate_fault
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget
from bleepstore.secret import SecretUrl
from nats.aio.client import NO_RESPONDERS_STATUS, Client
from nats.errors import Error, NoRespondersError
from nats.errors import TimeoutError as NoAnswer
from nats.js.api import Header
from nats.js.errors import APIError, NoStreamResponseError, NotFoundError

from bleepstore_features.notifications.client_library import answer_within, close_connection
from bleepstore_features.notifications.settings import NatsSettings

STREAM_INTERVAL = 60.0
"""Seconds after which the target looks again whether a stream has the subject."""
TOO_LARGE = 10054
"""Error code of JetStream for a message that is larger than the stream allows."""
NO_JETSTREAM = (None, 10039, 10076)
"""Error codes of a server or an account without JetStream."""
HEADER_BYTES = 256
"""The headers of a message count for the limit of the server."""
LIBRARY_TIMEOUT = 3600
"""Seconds, for calls of the library that need a timeout. The timeout of the settings ends them."""
LOOKUP_TIMEOUT = 2.0
"""Seconds in which JetStream must answer whether a stream has the subject."""
NO_INBOX = (
    "the user may not subscribe to _INBOX.>, so the server cannot confirm messages: allow that, or set "
    "jetstream: false if messages may be lost"
)
NO_RECEIVER = "neither a stream nor a subscriber receives the subject {}: create a stream for it"


@dataclass(slots=True, kw_only=True)
class _Connection:
    """A connected client, and what is known about its server."""

    client: Client
    errors: list[Exception]
    """What the server has reported without naming a message, such as a missing permission."""
    stream: bool | None = False
    """Whether a stream has the subject. ``None``: the next message must show it."""
    may_ask: bool = True
    """Whether the user may look up streams."""
    looked: float = -STREAM_INTERVAL
    """Time at which the stream was looked up."""


class NatsTarget(NotificationTarget):
    """Publishes messages over one connection, which is replaced after an error."""

    def __init__(self, settings: NatsSettings) -> None:
        self._settings = settings
        self._connecting = asyncio.Lock()
        self._connection: _Connection | None = None
        self._acknowledged = False
        """Whether a stream has ever answered a message."""

    async def deliver(self, notification: Notification) -> None:
        """Publish the message, and wait until a stream has stored it.

        If no stream has the subject, wait until the server has passed the message to a subscriber.
        """
        connection = await self._connected()
        client = connection.client
        subject = self._settings.subject
        body = notification.body
        limit = client.max_payload - HEADER_BYTES
        if len(body) > limit:
            raise MessageRefused(f"the message is {len(body)} bytes, but the server accepts at most {limit}")
        # A stream drops messages with the id of an earlier one, even if their subjects differ.
        headers = {"Nats-Msg-Id": f"{subject}/{notification.id}"}
        async with self._answer(connection):
            if connection.stream is False:
                if self._settings.jetstream:
                    await self._publish_to_subscribers(connection, body, headers)
                else:
                    await self._publish(connection, body, headers)
                return
            try:
                if connection.stream is None:
                    await self._publish_to_unknown(connection, body, headers)
                else:
                    await client.jetstream().publish(
                        subject,
                        body,
                        timeout=LIBRARY_TIMEOUT,
                        stream=self._settings.stream or None,
                        headers=headers,
                    )
            except NoStreamResponseError:
                connection.looked = -STREAM_INTERVAL
                raise ConnectionError(f"no stream stores the subject {subject}") from None
            except APIError as error:
                if error.err_code == TOO_LARGE:
                    raise MessageRefused(error.description) from None
                raise ConnectionError(f"JetStream: {error.description}") from None

    async def _publish(
        self, connection: _Connection, body: bytes, headers: dict[str, str], reply: str = ""
    ) -> None:
        """Publish, and wait until the server has processed the message."""
        client = connection.client
        await client.publish(self._settings.subject, body, reply=reply, headers=headers)
        await _wait_for_server(client)
        if connection.errors:
            raise connection.errors[-1]
        if not client.is_connected:  # the library may flush into a closed connection
            raise ConnectionError("the server has closed the connection")

    async def _publish_to_subscribers(
        self, connection: _Connection, body: bytes, headers: dict[str, str]
    ) -> None:
        """Publish, and fail if the subject has no subscriber.

        Subscribers do not answer. But if there is none, the server answers at once with a status.
        """
        inbox = await connection.client.subscribe(connection.client.new_inbox())
        try:
            await self._publish(connection, body, headers, reply=inbox.subject)
            answer = await inbox.next_msg(LIBRARY_TIMEOUT) if inbox.pending_msgs else None
        finally:
            with contextlib.suppress(Error):  # the connection may be closed
                await inbox.unsubscribe()
        status = (answer.headers or {}).get(Header.STATUS) if answer else None
        if status == NO_RESPONDERS_STATUS:
            connection.looked = -STREAM_INTERVAL  # the next attempt finds a new stream
            raise ConnectionError(NO_RECEIVER.format(self._settings.subject))

    async def _publish_to_unknown(
        self, connection: _Connection, body: bytes, headers: dict[str, str]
    ) -> None:
        """Publish, and conclude from the answer whether a stream has the subject. Raises APIError.

        Subscribers do not answer. But after a stream has answered once, silence is a failure.
        """
        client = connection.client
        subject = self._settings.subject
        timeout = (
            LIBRARY_TIMEOUT if self._acknowledged else min(LOOKUP_TIMEOUT, self._settings.timeout / 2000)
        )
        try:
            answer = _acknowledgement((await client.request(subject, body, timeout, headers=headers)).data)
        except NoRespondersError:
            if not self._acknowledged:
                raise ConnectionError(NO_RECEIVER.format(subject)) from None
            answer = None
        except NoAnswer:
            await _wait_for_server(client)
            answer = None
        if answer is not None:
            self._acknowledged = True
            if "error" in answer:
                raise APIError.from_error(answer["error"])
        elif connection.errors:
            raise connection.errors[-1]
        elif self._acknowledged:
            raise ConnectionError(f"no stream stores the subject {subject}")
        elif not client.is_connected:
            raise ConnectionError("the server has closed the connection")
        else:
            connection.stream = False

    async def check(self) -> None:
        """Connect, and wait for an answer."""
        connection = await self._connected()
        async with self._answer(connection):
            await connection.client.flush(LIBRARY_TIMEOUT)

    async def close(self) -> None:
        """Close the connection. Running deliveries fail."""
        connection, self._connection = self._connection, None
        await close_connection(connection and connection.client)

    async def _connected(self) -> _Connection:
        """The connection. Connects if necessary."""
        async with self._connecting:
            connection = self._connection
            if connection is None or not connection.client.is_connected:
                await self.close()
                connection = await self._connect()
            if self._settings.stream:
                connection.stream = True
            elif self._settings.jetstream and time.monotonic() > connection.looked + STREAM_INTERVAL:
                async with self._answer(connection):
                    connection.stream = await self._has_stream(connection)
                connection.looked = time.monotonic()
            return connection

    async def _connect(self) -> _Connection:
        errors: list[Exception] = []

        async def report(error: Exception) -> None:
            errors.append(error)

        connection = self._connection = _Connection(client=Client(), errors=errors)
        async with self._answer(connection):
            try:
                await connection.client.connect(
                    **_address(self._settings.url),
                    name="BleepStore",
                    error_cb=report,
                    allow_reconnect=False,  # it would store messages, and deliver them later
                    max_reconnect_attempts=1,
                    reconnect_time_wait=0,
                    connect_timeout=LIBRARY_TIMEOUT,
                )
            except Exception as error:
                raise errors[-1] if errors else error from None
            if not connection.client.is_connected:
                raise ConnectionError("the server has closed the connection")
        return connection

    async def _has_stream(self, connection: _Connection) -> bool | None:
        """Whether a stream has the subject. ``None``: the user has no permission for this question."""
        if not connection.may_ask:
            return None
        try:
            await connection.client.jetstream(timeout=LOOKUP_TIMEOUT).find_stream_name_by_subject(
                self._settings.subject
            )
        except NotFoundError:
            return False
        except APIError as error:
            if error.err_code in NO_JETSTREAM:
                return False
            raise ConnectionError(f"JetStream: {error.description}") from None
        except NoAnswer:
            await _wait_for_server(connection.client)
            if not connection.errors or _lacks_inbox(connection):
                raise
            connection.errors.clear()
            connection.may_ask = False
            return None
        return True

    @contextlib.asynccontextmanager
    async def _answer(self, connection: _Connection) -> AsyncIterator[None]:
        """Limit the time of calls. Errors of the library become ConnectionError.

        The connection is replaced after a timeout, and after an error that is not about one message.
        """
        try:
            async with answer_within(self._settings.timeout, lambda: connection.client.is_closed):
                yield
        except (Error, OSError, AssertionError) as error:
            if (isinstance(error, TimeoutError) or connection.errors) and connection is self._connection:
                await self.close()
            if _lacks_inbox(connection):
                raise ConnectionError(NO_INBOX) from None
            if isinstance(error, TimeoutError):
                raise
            text = certificate_fault(error) or str(error).removeprefix("nats: ")
            raise ConnectionError(text or type(error).__name__) from None


async def _wait_for_server(client: Client) -> None:
    """Wait until the server has processed all earlier messages, and has reported those that it refuses."""
    # The library can send the ping of the first flush before the message.
    await client.flush(LIBRARY_TIMEOUT)
    await client.flush(LIBRARY_TIMEOUT)


def _lacks_inbox(connection: _Connection) -> bool:
    """Whether the user may not receive answers."""
    return any("permissions violation for subscription" in str(error).lower() for error in connection.errors)


def _acknowledgement(data: bytes) -> dict[str, Any] | None:
    """The answer of a stream; ``None`` for that of another subscriber."""
    try:
        answer = json.loads(data)
    except ValueError:
        return None
    return answer if isinstance(answer, dict) and {"stream", "seq"} <= answer.keys() else None


def _address(url: SecretUrl) -> dict[str, Any]:
    """Arguments of the client, which would not decode a password in its URL."""
    parts = urlsplit(url.reveal())
    server = {"servers": f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"}
    if not parts.username:
        return server
    user = unquote(parts.username)
    if parts.password is None:
        return server | {"token": user}
    return server | {"user": user, "password": unquote(parts.password)}
