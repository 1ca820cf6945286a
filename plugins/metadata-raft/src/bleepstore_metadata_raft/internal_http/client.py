"""Sends requests to other nodes: HTTP with h11, which uvicorn also uses, over the streams of asyncio.

Connections are reused. If a node does not answer correctly, callers get
:class:`~bleepstore.storage.Unavailable` and can ask another one. Other faults come from the node itself.

This is not the core's ``HttpTransport``: a caller writes one body to several nodes at once, in signed frames
of unknown total length, and the timeout of a running call shortens when its member leaves service.
"""

from __future__ import annotations

import asyncio
import json
import ssl
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import closing
from functools import partial
from typing import Any, TypeVar

import h11
from bleepstore.storage import Buffer, StorageFault, Unavailable

from bleepstore_metadata_raft.internal_http.faults import REFUSAL, SECRET, OtherSecret, fault_of
from bleepstore_metadata_raft.internal_http.signing import Forged, Frames, Signature, new_stamp
from bleepstore_metadata_raft.membership import Member, Membership

CONNECT_TIMEOUT = 2.0
"""Seconds in which a node must accept a connection."""
PROGRESS_TIMEOUT = 10.0
"""Seconds in which a node must receive or send some data. It may have to sync a large file first."""
LEFT_TIMEOUT, LOOK_INTERVAL = 4.0, 1.0
"""The progress timeout for a member that has left service and may hang, and seconds between two checks."""
IDLE = 16
"""Maximum number of idle connections to a node."""
ANSWER = 16 * 1024 * 1024
"""Maximum size in bytes of an answer that is not a blob."""
READ = 256 * 1024
NO_REPLY = "it closed the connection without a reply: it has stopped, or its cluster.tls differs"

T = TypeVar("T")
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter, h11.Connection]


def _is_usable(connection: Connection) -> bool:
    """Whether an idle connection is open and silent. A proxy may send 408 before it closes one."""
    reader, writer, http = connection
    has_unread = reader._buffer or http.trailing_data[0]  # type: ignore[attr-defined]
    return not (has_unread or reader.at_eof() or writer.is_closing())


class Client:
    """Sends the requests of this node."""

    def __init__(self, membership: Membership, secret: bytes, tls: ssl.SSLContext | None = None) -> None:
        self.membership = membership
        self.secret = secret
        self._tls = tls
        self._idle: dict[str, list[Connection]] = {}
        self._is_closed = False

    async def call(self, member: Member, method: str, path: str, *, body: bool = False) -> Call:
        """Send the head of a request. With ``body``, the caller then writes the body. Raises StorageFault."""
        call = Call(self, member, method, path)
        try:
            await call.begin(body=body)
        except BaseException:
            call.close()
            raise
        return call

    async def ask(self, member: Member, method: str, path: str, question: Any = None) -> Any:
        """Send a value as JSON, and return the answer. Raises StorageFault."""
        with closing(await self.call(member, method, path, body=question is not None)) as call:
            if question is not None:
                await call.write(json.dumps(question).encode())
            await call.answer()
            data = bytearray()
            async for piece in call:
                data += piece
                if len(data) > ANSWER:
                    raise Unavailable(f"{member} sends too much")
        return json.loads(data) if data else None

    async def connect(self, address: str) -> Connection:
        """An idle connection, or a new one. Raises OSError."""
        idle = self._idle.get(address, [])
        while idle:
            connection = idle.pop()
            if _is_usable(connection):
                return connection
            connection[1].close()
        host, _, port = address.rpartition(":")
        # Secret and certificate identify a member. Host names are not checked: members may have any address.
        name = "" if self._tls is not None else None
        async with asyncio.timeout(CONNECT_TIMEOUT):
            reader, writer = await asyncio.open_connection(
                host.strip("[]"), int(port), ssl=self._tls, server_hostname=name, limit=4 * READ
            )
        return reader, writer, h11.Connection(h11.CLIENT)

    def keep(self, address: str, connection: Connection) -> None:
        """Keep an idle connection for further requests."""
        idle = self._idle.setdefault(address, [])
        if len(idle) < IDLE and not self._is_closed:
            idle.append(connection)
        else:
            connection[1].close()

    def close(self) -> None:
        """Close all idle connections, and keep no others. Idempotent."""
        self._is_closed = True
        for idle in self._idle.values():
            while idle:
                writer = idle.pop()[1]
                # With TLS, ``close`` alone would keep the socket until the other node has answered.
                writer.transport.abort()
                writer.close()


class Call:
    """A request and its reply: ``write`` the body, wait for the ``answer``, and iterate over its data."""

    def __init__(self, client: Client, member: Member, method: str, path: str) -> None:
        self.member = member
        self.timeout = PROGRESS_TIMEOUT
        """Seconds in which the node must send some data."""
        self._client = client
        self._method = method
        self._path = path
        self._me = client.membership.me.id
        self._stamp = new_stamp(time.time())
        self._signature = Signature(client.secret, method, path, self._me, member.id, self._stamp)
        self._sealed: Frames | None = None
        self._connection: Connection | None = None

    async def begin(self, *, body: bool) -> None:
        """Connect, and send the head of the request."""
        headers = [
            ("host", self.member.address),
            ("x-bleepstore-node", self._me),
            ("x-bleepstore-stamp", self._stamp),
            ("x-bleepstore-signature", self._signature.of_request()),
        ]
        if body:
            self._sealed = self._signature.request_body()
            headers.append(("transfer-encoding", "chunked"))
        try:
            self._connection = await self._client.connect(self.member.address)
        except (OSError, TimeoutError) as error:
            raise self._lost(error) from error
        await self._send(h11.Request(method=self._method, target=self._path, headers=headers))

    async def write(self, data: Buffer) -> None:
        """Send a part of the body. Waits if the node is slower. The buffer may be reused after return."""
        assert self._sealed is not None
        for piece in self._sealed.seal(data):
            await self._send(h11.Data(data=piece))

    async def answer(self) -> None:
        """End the body, and wait for the head of the reply. Raises the fault in the reply."""
        if self._sealed is not None:
            await self._send(h11.Data(data=self._sealed.end()))
        await self._send(h11.EndOfMessage())
        reply = await self._next()
        if not isinstance(reply, h11.Response):
            raise self._lost("no reply")
        headers = dict(reply.headers)
        if reply.status_code == 403 and headers.get(REFUSAL) == SECRET:
            self.close()
            raise OtherSecret(f"{self.member}: has a different cluster.secret")
        if headers.get(b"x-bleepstore-signature") != self._signature.of_reply(reply.status_code).encode():
            raise self._lost(f"status {reply.status_code} without the signature of a member")
        if reply.status_code != 200:
            text = b"".join([piece async for piece in self]).decode()
            raise fault_of(reply.status_code, f"{self.member}: {text}")

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the verified bytes of the reply's body. Raises Unavailable if the body is incomplete."""
        frames = self._signature.reply_body()
        while isinstance(event := await self._next(), h11.Data):
            try:
                for piece in frames.open(event.data):
                    yield piece
            except Forged as error:
                raise self._lost(error) from error
        if not frames.ended:
            raise self._lost("the reply was cut off")
        assert self._connection is not None
        connection, self._connection = self._connection, None
        if connection[2].states == {h11.CLIENT: h11.DONE, h11.SERVER: h11.DONE}:
            connection[2].start_next_cycle()
            self._client.keep(self.member.address, connection)
        else:
            connection[1].close()

    def close(self) -> None:
        """Close the connection if the request is not finished. Idempotent."""
        if self._connection is not None:
            self._connection[1].close()
            self._connection = None

    async def _send(self, event: h11.Event) -> None:
        if self._connection is None:
            raise self._lost("the request was broken off")
        _, writer, http = self._connection
        if writer.is_closing():  # uvloop would raise RuntimeError
            raise self._lost("the connection was closed")
        try:
            writer.writelines(http.send_with_data_passthrough(event) or ())
            await self._in_time(writer.drain, PROGRESS_TIMEOUT)
        except (OSError, TimeoutError, h11.ProtocolError) as error:
            raise self._lost(error) from error

    async def _next(self) -> Any:
        if self._connection is None:
            raise self._lost("the request was broken off")
        reader, _, http = self._connection
        try:
            while (event := http.next_event()) is h11.NEED_DATA:
                data = await self._in_time(partial(reader.read, READ), self.timeout)
                if not data and http.their_state is h11.SEND_RESPONSE:
                    raise self._lost(NO_REPLY)
                http.receive_data(data)
        except (OSError, TimeoutError, h11.ProtocolError) as error:
            raise self._lost(error) from error
        return event

    async def _in_time(self, step: Callable[[], Awaitable[T]], seconds: float) -> T:
        """Await a step with a timeout. The step may be called several times. Raises TimeoutError."""
        waited = 0.0
        while True:
            try:
                async with asyncio.timeout(LOOK_INTERVAL):
                    return await step()
            except TimeoutError:
                waited += LOOK_INTERVAL
                has_left = self._client.membership.has_left(self.member.id)
                if waited >= (LEFT_TIMEOUT if has_left else seconds):
                    raise

    def _lost(self, why: object) -> StorageFault:
        self.close()
        reason = str(why) or type(why).__name__
        return Unavailable(f"{self.member}: {reason}")
