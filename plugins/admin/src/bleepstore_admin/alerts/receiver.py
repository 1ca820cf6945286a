"""Requests to ``alerts.url`` and ``alerts.heartbeat_url``."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
from base64 import b64encode
from http.client import responses
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from bleepstore import __version__
from bleepstore.client import ClientError, HttpTransport, Reply, Request
from bleepstore.secret import SecretUrl

from bleepstore_admin.alerts.alert_settings import AlertSettings
from bleepstore_admin.alerts.messages import Message

TIMEOUT = 10.0
"""Seconds for a whole request."""
BODY_TIMEOUT = 2.0
"""Seconds for the body of a reply. With a slower one, the status alone decides."""
MAX_BODY = 64
"""Maximum bytes of the body of a reply. With a longer one, the status alone decides."""
IGNORED = {
    "OK (not found)": "the monitor has no check with this address",
    "OK (rate limited)": "the monitor ignored the request because of its rate limit",
}
"""Bodies with which Healthchecks.io refuses a call with 200: https://healthchecks.io/docs/http_api/"""


class Fault(NamedTuple):
    """Why a request has failed."""

    reason: str
    may_be_too_long: bool = False


class Receiver:
    """One URL. Requests are rare, so each has its own connection."""

    def __init__(self, url: SecretUrl, settings: AlertSettings) -> None:
        self._parts = urlsplit(url.reveal())
        self._settings = settings
        self._tls: ssl.SSLContext | None = None

    async def call(self, message: Message | None = None) -> Fault | None:
        """POST a message, or send a GET without one. Returns ``None``, or why the request has failed.

        The reason does not quote the reply, because error pages often repeat the path, which is a secret.
        """
        try:
            async with asyncio.timeout(TIMEOUT):
                status, body = await self._send(self._request(message))
        except TimeoutError:
            return Fault(f"no response within {TIMEOUT:g} s")
        except ClientError as error:
            self._tls = None  # the file of authorities may be replaced
            return Fault(error.message.rstrip("."))
        except OSError as error:
            return Fault(f"alerts.ca_file cannot be loaded: {error.strerror or error}")
        if status < 300:
            return Fault(f"HTTP {status} {body}: {IGNORED[body]}") if body in IGNORED else None
        hint = "; redirects are not followed, so set the final address" if status < 400 else ""
        return Fault(f"HTTP {status} {responses.get(status, '')}".rstrip() + hint, status in (400, 413))

    async def _send(self, request: Request) -> tuple[int, str]:
        parts = self._parts
        settings = self._settings
        if parts.scheme == "https" and self._tls is None:
            self._tls = await asyncio.to_thread(ssl.create_default_context, cafile=settings.ca_file)
        origin = f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"
        transport = HttpTransport(origin, self._tls, proxy=settings.proxy)
        try:
            async with await transport.send(request) as reply:
                return reply.status, await _short_body(reply)
        finally:
            await transport.aclose()

    def _request(self, message: Message | None) -> Request:
        parts = self._parts
        headers = {"user-agent": f"BleepStore/{__version__}"}
        target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        if parts.username is not None:
            pair = f"{unquote(parts.username)}:{unquote(parts.password or '')}"
            headers["authorization"] = f"Basic {b64encode(pair.encode()).decode()}"
        if message is None:
            return Request(method="GET", target=target, headers=headers)
        body = message.body
        headers |= {**message.headers, "content-length": str(len(body))}
        return Request(method="POST", target=target, headers=headers, body=body)


async def _short_body(reply: Reply) -> str:
    with contextlib.suppress(ClientError, TimeoutError):
        async with asyncio.timeout(BODY_TIMEOUT):
            return (await reply.read(MAX_BODY)).decode(errors="replace").strip()
    return ""
