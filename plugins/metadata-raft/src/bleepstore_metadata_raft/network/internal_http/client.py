"""Sends requests to other nodes.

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
from collections.abc import AsyncIterator
from contextlib import closing
from functools import partial
from typing import Any

import httptools
from bleepstore.storage import Buffer, StorageFault, Unavailable

from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.connection import CLOSED, Connection, new_read_buffer
from bleepstore_metadata_raft.network.internal_http.faults import (
    REFUSAL,
    SECRET,
    NoReply,
    OtherSecret,
    fault_of,
    handshake_mismatch,
)
from bleepstore_metadata_raft.network.internal_http.signing import (
    ALGORITHM,
    OFFER,
    Algorithm,
    Forged,
    Frames,
    Signature,
    matches,
    new_stamp,
)
from bleepstore_metadata_raft.network.internal_http.tls import client_context, derived_context
from bleepstore_metadata_raft.settings import ClusterSettings

CONNECT_TIMEOUT = 2.0
"""Seconds in which a node must accept a connection."""
PROGRESS_TIMEOUT = 10.0
"""Seconds in which a node must receive or send some data. It may have to sync a large file first."""
LEFT_TIMEOUT = 4.0
"""The progress timeout for a member that has left service and may hang."""
LOOK_INTERVAL = 1.0
"""Seconds between two checks of the progress timeouts."""
IDLE = 16
"""Maximum number of idle connections to a node."""
IDLE_TIMEOUT = 30.0
"""Seconds between two checks of the idle connections. Those that stay unused in between are closed."""
ANSWER = 16 * 1024 * 1024
"""Maximum size in bytes of an answer that is not a blob."""
NO_REPLY = "it closed the connection without a reply"


class ClientConnection(Connection[httptools.HttpResponseParser]):
    """A connection to the server of another node."""

    def __init__(self, read_buffer: memoryview) -> None:
        super().__init__(httptools.HttpResponseParser, read_buffer)
        self.was_used = True
        """Whether it was used since the last check of the idle connections."""

    @property
    def is_usable(self) -> bool:
        """Whether an idle connection is open and silent. A proxy may send 408 before it closes one."""
        return self.is_open and not self.message.has_begun


class Client:
    """Sends the requests of this node."""

    def __init__(
        self,
        membership: Membership,
        secret: bytes,
        tls: ssl.SSLContext | None = None,
        *,
        is_derived: bool = False,
    ) -> None:
        """``is_derived``: ``tls`` trusts the authority of the secret."""
        self.membership = membership
        self.secret = secret
        self.tls = tls
        self._is_derived = is_derived
        self._new_connection = partial(ClientConnection, new_read_buffer())
        self.blake3_addresses: set[str] = set()
        """The addresses whose last reply offered BLAKE3."""
        self._idle: dict[str, list[ClientConnection]] = {}
        self._idle_timer: asyncio.TimerHandle | None = None
        self._is_closed = False

    async def call(self, member: Member, method: str, path: str, *, body: bool = False) -> Call:
        """Send the head of a request. With ``body``, the caller then writes the body. Raises StorageFault."""
        try:
            connection = await self.connect(member.address)
        except OSError as error:
            mismatch = handshake_mismatch(member, error, is_derived=self._is_derived)
            raise mismatch or _unavailable(member, error) from error
        algorithm = Algorithm.BLAKE3 if member.address in self.blake3_addresses else Algorithm.HMAC
        try:
            return Call(self, member, connection, method, path, algorithm=algorithm, body=body)
        except ValueError as error:
            connection.abort()
            raise _unavailable(member, error) from error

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
                    raise Unavailable(f"{member} sent too much data")
        return json.loads(data) if data else None

    async def connect(self, address: str) -> ClientConnection:
        """An idle connection, or a new one. Raises OSError."""
        idle = self._idle.get(address, [])
        while idle:
            connection = idle.pop()
            if connection.is_usable:
                return connection
            connection.abort()
        host, _, port = address.rpartition(":")
        # Secret and certificate identify a member. Host names are not checked: members may have any address.
        name = "" if self.tls is not None else None
        async with asyncio.timeout(CONNECT_TIMEOUT):
            _, connection = await asyncio.get_running_loop().create_connection(
                self._new_connection, host.strip("[]"), int(port), ssl=self.tls, server_hostname=name
            )
        return connection

    def keep(self, address: str, connection: ClientConnection) -> None:
        """Keep an idle connection for further requests."""
        idle = self._idle.setdefault(address, [])
        if len(idle) < IDLE and not self._is_closed:
            connection.was_used = True
            idle.append(connection)
            self._schedule_idle_check()
        else:
            connection.abort()

    def _schedule_idle_check(self) -> None:
        if self._idle_timer is None:
            self._idle_timer = asyncio.get_running_loop().call_later(IDLE_TIMEOUT, self._close_unused)

    def _close_unused(self) -> None:
        """The node of an unused connection may be gone, or a firewall may have forgotten it."""
        self._idle_timer = None
        for idle in self._idle.values():
            while idle and not idle[0].was_used:  # the oldest ones come first
                idle.pop(0).abort()
            for connection in idle:
                connection.was_used = False
                self._schedule_idle_check()

    def close_idle(self, address: str) -> None:
        """Close the idle connections to a node."""
        for connection in self._idle.pop(address, ()):
            connection.abort()

    def close(self) -> None:
        """Close all idle connections, and keep no others. Idempotent."""
        self._is_closed = True
        if self._idle_timer is not None:
            self._idle_timer.cancel()
        for address in list(self._idle):
            self.close_idle(address)


def cluster_client(membership: Membership, cluster: ClusterSettings, *, is_encrypted: bool) -> Client:
    """The client of a node or a command. It blocks for a moment. Raises ConfigError."""
    secret = cluster.secret.reveal()
    if is_encrypted and cluster.tls.certificate is None:
        return Client(membership, secret.encode(), derived_context(secret), is_derived=True)
    return Client(membership, secret.encode(), client_context(cluster.tls))


class Call:
    """A request and its reply: ``write`` the body, wait for the ``answer``, and iterate over its data."""

    def __init__(
        self,
        client: Client,
        member: Member,
        connection: ClientConnection,
        method: str,
        path: str,
        *,
        algorithm: Algorithm,
        body: bool,
    ) -> None:
        """Send the head of the request. Raises ValueError."""
        self.member = member
        self.timeout = PROGRESS_TIMEOUT
        """Seconds in which the node must send some data."""
        self._client = client
        self._connection: ClientConnection | None = connection
        self._algorithm = algorithm
        if algorithm is not Algorithm.HMAC:
            separator = "&" if "?" in path else "?"
            path = f"{path}{separator}{ALGORITHM}={algorithm}"
        me = client.membership.me.id
        stamp = new_stamp(time.time())
        self._signature = Signature(client.secret, method, path, me, member.id, stamp)
        headers = {
            "host": member.address,
            "x-bleepstore-node": me,
            "x-bleepstore-stamp": stamp,
            "x-bleepstore-signature": self._signature.of_request(),
        }
        self._request_frames: Frames | None = None
        if body:
            self._request_frames = self._signature.request_body(algorithm)
            headers["transfer-encoding"] = "chunked"
        connection.send_head(f"{method} {path} HTTP/1.1", headers)

    async def write(self, data: Buffer) -> None:
        """Send a part of the body. Waits if the node is slower. The buffer may be reused after return."""
        assert self._request_frames is not None
        connection = self._own_connection()
        for head, piece in self._request_frames.sign(bytes(data)):
            if not connection.is_open:
                raise self._lost(connection.fault or CLOSED)
            connection.send_frame(head, piece)
            await connection.share_loop()
            while connection.is_congested:
                await self._wait(PROGRESS_TIMEOUT)

    async def answer(self) -> None:
        """End the body, and wait for the head of the reply. Raises the fault in the reply."""
        connection = self._own_connection()
        if self._request_frames is not None:
            connection.send_frame(self._request_frames.end())
            connection.end_body()
        reply = connection.message
        while not reply.has_head:
            if connection.fault == CLOSED:
                raise NoReply(str(self._lost(NO_REPLY)))
            await self._wait(self.timeout)
        status = connection.parser.get_status_code()
        if status == 403 and reply.header(REFUSAL) == SECRET.encode():
            self.close()
            raise OtherSecret(f"{self.member}: has a different cluster.secret")
        if not matches(reply.header("x-bleepstore-signature"), self._signature.of_reply(status)):
            raise self._lost(f"status {status} without a member's signature")
        self._note_offer(connection)
        if status != 200:
            text = b"".join([piece async for piece in self]).decode()
            raise fault_of(status, f"{self.member}: {text}")

    def _note_offer(self, connection: ClientConnection) -> None:
        if matches(connection.message.header(OFFER), self._signature.of_offer()):
            self._client.blake3_addresses.add(self.member.address)
        else:
            self._client.blake3_addresses.discard(self.member.address)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the verified bytes of the reply's body. Raises Unavailable if the body is incomplete."""
        connection = self._own_connection()
        reply = connection.message
        frames = self._signature.reply_body(self._algorithm)
        while reply.pieces or not reply.is_complete:
            if not reply.pieces:
                await self._wait(self.timeout)
                continue
            try:
                for piece in frames.open(connection.take_piece()):
                    yield piece
            except Forged as error:
                raise self._lost(error) from error
        if not frames.ended:
            raise self._lost("the reply was cut off")
        if reply.keeps_alive:
            self._connection = None
            connection.expect_next_message()
            self._client.keep(self.member.address, connection)
        else:
            self.close()

    def close(self) -> None:
        """Close the connection if the request is not finished. Idempotent."""
        if self._connection is not None:
            self._connection.abort()
            self._connection = None

    def _own_connection(self) -> ClientConnection:
        if self._connection is None:
            raise self._lost("the request was aborted")
        return self._connection

    async def _wait(self, seconds: float) -> None:
        """Wait until the node sends or accepts data. Raises Unavailable."""
        connection = self._own_connection()
        if connection.fault:
            raise self._lost(connection.fault)
        waited = 0.0
        while not await connection.wait(LOOK_INTERVAL):
            waited += LOOK_INTERVAL
            if waited >= CONNECT_TIMEOUT:  # the caller may give up before the timeout of this call
                self._client.close_idle(self.member.address)
            has_left = self._client.membership.has_left(self.member.id)
            if waited >= (LEFT_TIMEOUT if has_left else seconds):
                raise self._lost(TimeoutError())

    def _lost(self, why: object) -> StorageFault:
        self.close()
        # The other connections are probably as dead as this one, and each would fail a request.
        self._client.close_idle(self.member.address)
        return _unavailable(self.member, why)


def _unavailable(member: Member, why: object) -> Unavailable:
    reason = str(why) or type(why).__name__
    return Unavailable(f"{member}: {reason}")
