"""Webhooks: each message is the body of a POST request."""

from __future__ import annotations

import asyncio
import ssl
from base64 import b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import cache
from urllib.parse import unquote, urlsplit

from bleepstore import __version__
from bleepstore.client import ClientError, HttpTransport, Request
from bleepstore.http.outgoing_tls import load_certificate, trusting
from bleepstore.notifications import MessageRefused, Notification, NotificationTarget

from bleepstore_features.notifications.settings import WebhookSettings

MAX_IDLE = 24
"""Maximum number of idle connections: as many as ``delivery`` sends requests at the same time."""
REFUSING = (400, 413, 415, 422)
"""Statuses that refuse the message itself. Others, such as 401 and 404, are about the target."""
CERTIFICATE_REFUSED = (400, 401, 403, 495, 496)
"""Statuses with which web servers refuse a client certificate after the handshake."""
SHOWN_BYTES = 200
"""How much of the body of an error is quoted."""


class Webhook(NotificationTarget):
    """Sends messages to one URL."""

    def __init__(self, settings: WebhookSettings) -> None:
        parts = urlsplit(settings.url.reveal())
        self._path = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        self._settings = settings
        self._transport = HttpTransport(
            f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}",
            _tls(settings) if parts.scheme == "https" else None,
            max_idle=MAX_IDLE,
            proxy=settings.proxy,
            timeout=settings.timeout / 1000,
        )
        self._has_failed = False
        """Whether a request has failed since the files of certificates were read."""
        self._headers = {
            "content-type": "application/json",
            "user-agent": f"BleepStore/{__version__}",
            **_authorization(settings, parts.username, parts.password),
        }
        self._running: set[asyncio.Timeout] = set()
        self._is_closed = False

    async def deliver(self, notification: Notification) -> None:
        """POST the message. Any status from 200 to 299 accepts it."""
        body = notification.body
        text = b""
        # The name webhook-id is that of https://www.standardwebhooks.com.
        headers = {**self._headers, "content-length": str(len(body)), "webhook-id": notification.id}
        request = Request(method="POST", target=self._path, headers=headers, body=body, is_idempotent=True)
        async with self._attempt(), await self._transport.send(request) as reply:
            with suppress(ClientError):  # the status is the answer, also without the whole body
                async for piece in reply:
                    if len(text := text + piece) > SHOWN_BYTES:
                        break
        if reply.status < 300:
            return
        if self._settings.client_certificate is not None and reply.status in CERTIFICATE_REFUSED:
            self._has_failed = True
        answer = f"HTTP {reply.status} {reply.reason}: {text[:SHOWN_BYTES].decode(errors='replace')}"
        raise (MessageRefused if reply.status in REFUSING else ConnectionError)(answer.rstrip(": "))

    async def check(self) -> None:
        """Connect, with the handshake for HTTPS."""
        async with self._attempt():
            await self._transport.check()

    async def close(self) -> None:
        """Close the connections, and interrupt running requests."""
        self._is_closed = True
        for timeout in self._running:
            if not timeout.expired():
                timeout.reschedule(0)
        await self._transport.aclose()

    @asynccontextmanager
    async def _attempt(self) -> AsyncIterator[None]:
        """Run the block as one attempt to reach the target.

        After a failure, the certificates are read again, because they may have been replaced. Raises OSError.
        """
        if self._is_closed:
            raise ConnectionError("the target is closed")
        if self._has_failed and self._transport.tls is not None:
            self._transport.tls = _tls(self._settings)
            self._has_failed = False
            await self._transport.aclose()
        async with asyncio.timeout(None) as timeout:
            self._running.add(timeout)
            try:
                yield
            except ClientError as error:
                self._has_failed = True
                cause = error.__cause__ or error
                raise (TimeoutError("timed out") if isinstance(cause, TimeoutError) else cause) from None
            finally:
                self._running.discard(timeout)
                if self._is_closed:
                    await self._transport.aclose()


def _authorization(settings: WebhookSettings, user: str | None, password: str | None) -> dict[str, str]:
    """The header from the token, or from the user name and password in the URL."""
    if settings.token:
        token = settings.token.reveal()
        return {"authorization": token if " " in token else f"Bearer {token}"}
    if user is None:
        return {}
    pair = f"{unquote(user)}:{unquote(password or '')}"
    return {"authorization": f"Basic {b64encode(pair.encode()).decode()}"}


def _tls(settings: WebhookSettings) -> ssl.SSLContext:
    """The TLS context for a target. Raises OSError, which names the invalid file."""
    if settings.ca_file is None and settings.client_certificate is None:
        return _system_tls()
    context = trusting(settings.ca_file)
    if settings.client_certificate is not None:
        load_certificate(context, settings.client_certificate, settings.client_key)
    return context


@cache
def _system_tls() -> ssl.SSLContext:
    """The cached TLS context of the system.

    Loading the system's authorities blocks the event loop, and clients can ask for a test at any time.
    """
    return ssl.create_default_context()
