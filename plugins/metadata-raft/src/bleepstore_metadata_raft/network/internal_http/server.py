"""The HTTP server for other nodes. It answers only requests that are signed with ``cluster.secret``.

Each connection has one task, which answers its requests in turn. The server does not use uvicorn, because
ASGI would copy each frame several times, and send a small reply in several writes.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import ssl
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from typing import Any, TypeAlias
from urllib.parse import parse_qsl

import httptools
from bleepstore.interprocess import system
from bleepstore.storage import StorageFault, Unavailable

from bleepstore_metadata_raft.network.internal_http.connection import CLOSED, Connection, new_read_buffer
from bleepstore_metadata_raft.network.internal_http.faults import REFUSAL, SECRET, status_of
from bleepstore_metadata_raft.network.internal_http.signing import (
    ALGORITHM,
    OFFER,
    Algorithm,
    Forged,
    Frames,
    Signature,
    Stamps,
    matches,
)

CONNECTIONS = 1000
"""Maximum number of open connections. Requests on further ones get 503."""
KEEP_ALIVE = 600
"""Seconds in which the head of the next request must arrive. Clients usually close a connection earlier."""
QUESTION = 16 * 1024 * 1024
"""Maximum size in bytes of a request body that is not a blob."""
STOP_TIMEOUT = 5.0
"""Seconds in which requests must finish when the node stops."""

log = logging.getLogger("bleepstore.raft")


@dataclass(frozen=True, slots=True, kw_only=True)
class Incoming:
    """A request from another node."""

    name: str
    """The rest of the path after the route."""
    query: Mapping[str, str]
    body: AsyncIterator[bytes]
    """Raises Unavailable if the body is incomplete, and Forged."""

    async def question(self) -> Any:
        """The JSON value in the body."""
        data = bytearray()
        async for piece in self.body:
            data += piece
            if len(data) > QUESTION:
                raise Unavailable("the request is too long")
        return json.loads(data)


ServerConnection: TypeAlias = Connection[httptools.HttpRequestParser]
Answer: TypeAlias = AsyncIterator[bytes] | bytes
Handler: TypeAlias = Callable[[Incoming], Awaitable[Answer]]
Routes: TypeAlias = Mapping[tuple[str, str], Handler]
"""Handlers by method and first part of the path: ``("GET", "/blobs")``."""


def as_json(value: Any) -> bytes:
    """Encode an answer for :meth:`~bleepstore_metadata_raft.network.internal_http.client.Client.ask`."""
    return json.dumps(value).encode()


class InternalServer:
    """Answers the requests of other nodes."""

    def __init__(
        self,
        me: str,
        secret: bytes,
        routes: Routes,
        tls: ssl.SSLContext | None = None,
        *,
        is_in_service: Callable[[str], bool] = lambda node: True,
    ) -> None:
        """``is_in_service``: whether the node with this id is alive. If not, its stalled transfers end."""
        self._is_in_service = is_in_service
        self._me = me
        self._secret = secret
        self._routes = routes
        self._tls = tls
        self._stamps = Stamps(time.time)
        self.connections: dict[ServerConnection, asyncio.Task[None]] = {}
        """The open connections and their tasks."""
        self._busy: set[ServerConnection] = set()
        self._is_listening = False

    @contextlib.asynccontextmanager
    async def listen(self, address: str) -> AsyncIterator[int]:
        """Answer requests at ``host:port`` during the block. Yields the port. Raises OSError."""
        host, _, port = address.rpartition(":")
        host = host.strip("[]")
        await asyncio.to_thread(system.check_port, host, int(port))
        protocol = partial(Connection, httptools.HttpRequestParser, new_read_buffer(), self._accept)
        self._is_listening = True
        server = await asyncio.get_running_loop().create_server(protocol, host, int(port), ssl=self._tls)
        try:
            yield server.sockets[0].getsockname()[1]
        finally:
            self._is_listening = False
            server.close()
            for connection in self.connections.keys() - self._busy:
                connection.close()
            if self.connections:
                _, late = await asyncio.wait(self.connections.values(), timeout=STOP_TIMEOUT)
                for task in late:
                    task.cancel()

    def _accept(self, connection: ServerConnection) -> None:
        self.connections[connection] = asyncio.create_task(self._serve(connection))

    async def _serve(self, connection: ServerConnection) -> None:
        try:
            while self._is_listening and await _next_request(connection):
                self._busy.add(connection)
                await self._handle(connection)
                self._busy.remove(connection)
        except Exception:
            log.exception("a reply to another node failed")
        finally:
            connection.close()
            self._busy.discard(connection)
            del self.connections[connection]

    async def _handle(self, connection: ServerConnection) -> None:
        """Answer the request whose head has arrived."""
        if len(self.connections) > CONNECTIONS:
            _refuse(connection, 503, f"more than {CONNECTIONS} connections are open")
            return
        request = connection.message
        method = connection.parser.get_method().decode()
        target = request.target.decode("latin-1")
        signature = self._authenticate(connection, method, target)
        if signature is None:
            return

        path, _, query_text = target.partition("?")
        route, _, name = path[1:].partition("/")
        query = dict(parse_qsl(query_text))
        algorithm = Algorithm.HMAC
        if query.pop(ALGORITHM, "") == Algorithm.BLAKE3:
            algorithm = Algorithm.BLAKE3
        incoming = Incoming(name=name, query=query, body=_body(connection, signature, algorithm))
        try:
            status, answer = await _answer(self._routes.get((method, f"/{route}")), incoming)
        except Exception:
            log.exception("a request from another node failed")
            await _skip_body(connection)
            _close_with(connection, 500, {})
            return

        # The other node reads the reply only after it has sent its whole body.
        await _skip_body(connection)
        connection.expect_next_message()
        headers = {
            "x-bleepstore-signature": signature.of_reply(status),
            OFFER: signature.of_offer(),
            "transfer-encoding": "chunked",
        }
        is_last = not (request.keeps_alive and self._is_listening)
        if is_last:
            headers["connection"] = "close"
        connection.send_head(_status_line(status), headers)
        await _send_answer(connection, signature.reply_body(algorithm), answer)
        if is_last:
            connection.close()

    def _authenticate(self, connection: ServerConnection, method: str, target: str) -> Signature | None:
        """Return the key of the request, or refuse the request and return ``None``."""
        request = connection.message
        sender = request.header("x-bleepstore-node").decode("latin-1")
        stamp = request.header("x-bleepstore-stamp").decode("latin-1")
        # New nodes and operators do not know the ids of nodes. They may send GET requests without one.
        receivers = (self._me, "") if method == "GET" else (self._me,)
        for receiver in receivers:
            signature = Signature(self._secret, method, target, sender, receiver, stamp)
            if matches(request.header("x-bleepstore-signature"), signature.of_request()):
                break
        else:
            _refuse(connection, 403, "a request is not signed for this node with cluster.secret", SECRET)
            return None
        try:
            self._stamps.take(stamp)
        except Forged as error:
            _refuse(connection, 403, str(error))
            return None
        connection.is_peer_alive = partial(self._is_in_service, sender)
        return signature


async def _next_request(connection: ServerConnection) -> bool:
    """Wait for the head of a request. Returns ``False`` if the connection must be closed."""
    deadline = time.monotonic() + KEEP_ALIVE
    while connection.is_open and not connection.message.has_head:
        seconds = deadline - time.monotonic()
        if seconds <= 0:
            return False
        await connection.wait(seconds)
    if connection.transport.is_closing():
        return False
    if connection.fault:
        _refuse(connection, 400, f"a connection, because {connection.fault}")
        return False
    return True


def _refuse(connection: ServerConnection, status: int, reason: str, kind: str = "other") -> None:
    peer = connection.transport.get_extra_info("peername") or ("unknown",)
    log.warning("refused: %s (from %s)", reason, peer[0])
    _close_with(connection, status, {REFUSAL: kind})


def _close_with(connection: ServerConnection, status: int, headers: Mapping[str, str]) -> None:
    """Send an unsigned reply without a body, and close the connection."""
    connection.send_head(_status_line(status), {**headers, "connection": "close", "content-length": "0"})
    connection.close()


def _status_line(status: int) -> str:
    return f"HTTP/1.1 {status} {HTTPStatus(status).phrase}"


async def _answer(handler: Handler | None, incoming: Incoming) -> tuple[int, Answer]:
    if handler is None:
        return 501, b"this node has another release, without this request"
    try:
        return 200, await handler(incoming)
    except StorageFault as fault:
        return status_of(fault), str(fault).encode()
    except (Forged, ValueError, KeyError) as error:
        log.warning("refused a request from another node: %s", error)
        return 400, b"the request is malformed"


async def _next_piece(connection: ServerConnection) -> bytes | None:
    """The next unverified piece of the request body. ``None`` at its end, or if the sender has given up."""
    request = connection.message
    while connection.is_open:
        if request.pieces:
            return connection.take_piece()
        if request.is_complete:
            break
        await connection.wait_for_peer()
    return None


async def _body(
    connection: ServerConnection, signature: Signature, algorithm: Algorithm
) -> AsyncIterator[bytes]:
    """Yield the verified bytes of the request body."""
    frames = signature.request_body(algorithm)
    while (received := await _next_piece(connection)) is not None:
        for piece in frames.open(received):
            yield piece
    if not frames.ended:
        raise Unavailable("the request was cut off")


async def _skip_body(connection: ServerConnection) -> None:
    while await _next_piece(connection) is not None:
        pass


async def _send_answer(connection: ServerConnection, frames: Frames, answer: Answer) -> None:
    """Send a body. After an error the last frame is missing, so that the other node detects the error."""
    try:
        if isinstance(answer, bytes):
            await _send_piece(connection, frames, answer)
        else:
            async for piece in answer:
                await _send_piece(connection, frames, piece)
        connection.send_frame(frames.end())
    except StorageFault as fault:
        # A node closes the connection whenever its S3 client cancels a download.
        if connection.is_open:
            log.warning("a reply to another node was cut off: %s", fault)
    finally:
        if isinstance(answer, AsyncGenerator):
            await answer.aclose()
    connection.end_body()


async def _send_piece(connection: ServerConnection, frames: Frames, piece: bytes) -> None:
    """Send a piece of the reply.

    Waits if the other node is slower. Raises Unavailable if it has closed the connection.
    """
    for head, data in frames.sign(piece):
        connection.send_frame(head, data)
        await connection.share_loop()
        while connection.is_congested and connection.is_open:
            await connection.wait_for_peer()
        if not connection.is_open:
            raise Unavailable(CLOSED)
