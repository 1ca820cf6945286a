"""Adapts requests from another ASGI server, such as an unmodified uvicorn, to what S3 needs.

Authority: RFC 9110 section 10.1.1, and https://uvicorn.dev/settings/#http for ``--proxy-headers``.
"""

from __future__ import annotations

import logging

from bleepstore.exchange import AsgiApplication
from bleepstore.http.bodies.request_body import Receive
from bleepstore.http.reply_writer import Message, Send

log = logging.getLogger("bleepstore")


class OtherServer:
    """The ASGI server that runs one application."""

    def __init__(self) -> None:
        self._has_warned = False

    async def answer(
        self, application: AsgiApplication, scope: Message, receive: Receive, send: Send
    ) -> None:
        """Let ``application`` answer a request of this server."""
        if scope["type"] == "http":
            if not self._has_warned and _has_forwarded_client(scope):
                self._has_warned = True
                log.warning(
                    "the ASGI server reads client addresses from X-Forwarded-For, so a client can spoof its "
                    "aws:SourceIp and aws:SecureTransport: start uvicorn with --no-proxy-headers, and list "
                    "your proxies in server.trusted_proxies"
                )
            if _waits_for_continue(scope):
                receive, send = _closing_if_unread(receive, send)
        await application(scope, receive, send)


def _has_forwarded_client(scope: Message) -> bool:
    """Whether the server has replaced the client's address: uvicorn then sets the port to 0.

    This is enough for a warning, but not for a refusal. The real address is lost, a replaced scheme leaves no
    trace, and the sender may be the operator's proxy. Requests from this process have no ``server``.
    """
    client = scope.get("client")
    if not client or client[1] != 0 or not scope.get("server"):
        return False
    return any(name == b"x-forwarded-for" for name, _ in scope["headers"])


def _waits_for_continue(scope: Message) -> bool:
    """Whether the client sends a body only after ``100 Continue``, on a connection of HTTP/1.1."""
    headers = dict(scope["headers"])
    expects = headers.get(b"expect", b"").lower() == b"100-continue"
    return expects and headers.get(b"content-length") != b"0" and scope.get("http_version") == "1.1"


def _closing_if_unread(receive: Receive, send: Send) -> tuple[Receive, Send]:
    """Close the connection after a reply that begins before the body was requested.

    The client then does not send the body. uvicorn would keep the connection open, and discard the beginning
    of the next request in place of that body.
    """
    is_requested = False

    async def receive_body() -> Message:
        nonlocal is_requested
        is_requested = True
        return await receive()

    async def send_reply(message: Message) -> None:
        if message["type"] == "http.response.start" and not is_requested:
            headers = [pair for pair in message.get("headers", ()) if pair[0] != b"connection"]
            message = {**message, "headers": [*headers, (b"connection", b"close")]}
        await send(message)

    return receive_body, send_reply
