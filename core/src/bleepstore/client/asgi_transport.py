"""Calls an ASGI application in the same process, without a socket.

Each direction of a request holds at most one piece of a body, so memory is bounded. If the caller closes a
reply early, the application notices it as with a closed connection.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Mapping, MutableMapping
from typing import Any, ClassVar
from urllib.parse import unquote

from bleepstore.client.transport import (
    REPLY_ABORTED,
    UNREACHABLE,
    ClientError,
    Reply,
    Request,
    Transport,
    header_text,
)

Message = MutableMapping[str, Any]
Application = Callable[
    [MutableMapping[str, Any], Callable[[], Awaitable[Message]], Callable[[Message], Awaitable[None]]],
    Awaitable[None],
]

_CANCEL_TIMEOUT = 2.0
"""Seconds for which a cancelled caller waits until the application has ended its request."""

log = logging.getLogger("bleepstore.client")


class AsgiTransport(Transport):
    """Calls an application. It sees the given address, scheme and host, not those of this process."""

    def __init__(
        self,
        application: Application,
        client: str = "127.0.0.1",
        scheme: str = "http",
        host: str = "127.0.0.1:9000",
        headers: Mapping[str, str] | None = None,
    ) -> None:
        """Create a transport that calls the application directly.

        ``client``: IP address of the person for whom the requests are sent. ``host``: the Host header.
        ``headers``: added to each request without a signature, for example those of a proxy
        (``x-forwarded-for``).
        """
        self._application = application
        self._client = client
        self._scheme = scheme
        self._headers = headers or {}
        self.host = host

    async def send(self, request: Request) -> Reply:
        """Pass a request to the application. See :class:`Transport`."""
        path, _, query = request.target.partition("?")
        pairs = {**self._headers, **request.headers}.items()
        scope = {
            "type": "http",
            "asgi": {"version": "3.0", "spec_version": "2.4"},
            "http_version": "1.1",
            "method": request.method,
            "scheme": self._scheme,
            "path": unquote(path),
            "raw_path": path.encode("ascii"),
            "query_string": query.encode("ascii"),
            "root_path": "",
            "headers": [(name.encode("latin-1"), text.encode("latin-1")) for name, text in pairs],
            "client": (self._client, 0),
            "server": None,
        }
        call = _Call()
        task = call.start(self._application, scope)
        try:
            await call.feed(request.body)
            await call.until(lambda: call.status or call.ended)
        except asyncio.CancelledError:
            await call.aclose()
            # If the server stops, it closes its engines next. The request must not find them closed.
            await asyncio.wait((task,), timeout=_CANCEL_TIMEOUT)
            raise
        except BaseException:
            await call.aclose()
            raise
        if not call.status:
            raise ClientError(502, UNREACHABLE, "The server failed to handle the request.")
        return Reply(call.status, call.headers, call.pieces(), call.aclose)


class _Call:
    """One request to the application, and its reply."""

    _running: ClassVar[set[asyncio.Task[None]]] = set()
    """The event loop has only weak references to tasks."""

    def __init__(self) -> None:
        self.status = 0
        self.headers: dict[str, str] = {}
        self.ended = False
        """Whether the application has returned."""
        self._waiting: list[asyncio.Future[None]] = []
        self._message: Message | None = None
        """The piece of the request that the application receives next."""
        self._piece = b""
        """The piece of the reply that the caller gets next."""
        self._complete = False
        self._refused = False
        """Whether the reply began before the whole body was sent."""
        self._gone = False

    def start(self, application: Application, scope: Message) -> asyncio.Task[None]:
        task = asyncio.create_task(self._run(application, scope), name="client request")
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    async def _run(self, application: Application, scope: Message) -> None:
        from bleepstore.http.connections.cycle import (
            ReplyBroken,  # imports the server, which commands do not need
        )

        try:
            await application(scope, self._receive, self._send)
        except ReplyBroken:  # the application has logged the reason
            pass
        except Exception:
            if not self._gone:
                log.exception("%s %s failed", scope["method"], scope["path"])
        finally:
            self.ended = True
            self._wake()

    async def until(self, condition: Callable[[], object]) -> None:
        """Wait for a change of the state."""
        while not condition():
            waiter = asyncio.get_running_loop().create_future()
            self._waiting.append(waiter)
            await waiter

    def _wake(self) -> None:
        waiting, self._waiting = self._waiting, []
        for waiter in waiting:
            if not waiter.done():
                waiter.set_result(None)

    # --- for the application ------------------------------------------------------------------------

    async def _receive(self) -> Message:
        await self.until(lambda: self._message or self._gone or self._refused or self._complete)
        message, self._message = self._message, None
        self._wake()
        if message is None or self._gone:
            return {"type": "http.disconnect"}
        return message

    async def _send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            pairs = message.get("headers", ())
            self.headers = {name.decode("latin-1").lower(): header_text(value) for name, value in pairs}
            self.status = message["status"]
        elif message["type"] == "http.response.body":
            data = message.get("body", b"")
            await self.until(lambda: not (self._piece and data) or self._gone)
            if self._gone:
                from bleepstore.http.connections.cycle import ClientGone

                raise ClientGone
            self._piece = self._piece or data
            self._complete = not message.get("more_body", False)
        self._wake()

    # --- for the caller -----------------------------------------------------------------------------

    async def feed(self, body: bytes | AsyncIterable[bytes]) -> None:
        """Hand over the body, until the application has taken it or begins the reply."""
        if isinstance(body, bytes):
            await self._offer(body, more=False)
            return
        async for piece in body:
            if not await self._offer(piece, more=True):
                return
        await self._offer(b"", more=False)

    async def _offer(self, data: bytes, *, more: bool) -> bool:
        await self.until(lambda: self._message is None or self.status or self.ended)
        if self.status or self.ended:
            self._refused = True
        else:
            self._message = {"type": "http.request", "body": data, "more_body": more}
        self._wake()
        return not self._refused

    async def pieces(self) -> AsyncIterator[bytes]:
        """The body of the reply."""
        while True:
            await self.until(lambda: self._piece or self._complete or self.ended or self._gone)
            piece, self._piece = self._piece, b""
            if self._gone or not (piece or self._complete):
                raise ClientError(502, REPLY_ABORTED, "The server ended the response before it was complete.")
            if not piece:
                return
            self._wake()
            yield piece

    async def aclose(self) -> None:
        """Let the application notice that the caller has left."""
        self._gone = True
        self._piece = b""
        self._wake()
