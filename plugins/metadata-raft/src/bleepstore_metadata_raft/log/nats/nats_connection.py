"""The connection of a node to the log: to its own NATS server, or to another one if that does not answer.

A machine that hangs does not close its connections. So the server is pinged, and replaced by the next one if
it does not answer. The node returns to its own server as soon as the log answers through it.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Collection, Coroutine, Iterable, Mapping, Sequence
from typing import Any, TypeVar

from bleepstore.turns import is_set_within
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError
from nats.js.errors import NotFoundError

from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls

CONNECT_TIMEOUT = 1.0
"""Seconds in which a server must accept a connection."""
PING_INTERVAL = 0.5
"""Seconds between two pings."""
PING_TIMEOUT = 2.0
"""Seconds in which a server must answer a ping."""
LOOK_INTERVAL = 1.0
"""Seconds between two searches for a better server."""
UNANSWERED = 2.5
"""Seconds without an answer of the log after which another server is tried."""
REQUEST_TIMEOUT = 1.0
"""Seconds for which a replaced connection stays open, so that its requests can be answered."""
RETRY_DELAY = 0.1
"""Seconds between two attempts to connect to any server."""
FAULTS = (NatsError, TimeoutError, OSError)
REFUSED = "authorization violation"
"""The answer of a server to a wrong password, in lower case."""

T = TypeVar("T")

logger = logging.getLogger("bleepstore.cluster")


class NatsConnection:
    """A connection to one server at a time, with its subscriptions."""

    def __init__(
        self,
        servers: Sequence[str],
        *,
        user: str,
        password: str,
        tls: NatsTls | None = None,
        stream: str,
        subjects: Sequence[str],
        receive: Callable[[Msg], None],
        server_names: Collection[str] = (),
    ) -> None:
        """Prepare a connection to one of several servers.

        ``servers``: ``host:port``, the node's own first. ``stream``: the log; a server is usable if it
        answers requests for this stream. ``receive`` gets the messages that others publish on ``subjects``.
        ``server_names``: if it is not empty, servers with other names are not used.
        """
        self._servers = servers
        self._server_names = server_names
        self.user = user
        self._password = password
        self._tls = tls
        self._stream = stream
        self._subjects = subjects
        self._receive = receive
        self._client: Client | None = None
        self.server = ""
        """The present or last server."""
        self.count = 0
        """Number of connections so far."""
        self._lost = asyncio.Event()
        """Set when the server closes the connection."""
        self._unanswered: float | None = None
        """The time since which the log has not answered any proposal."""
        self._running: asyncio.Task[None] | None = None
        self._closing: set[asyncio.Task[None]] = set()

    def start(self) -> None:
        self._running = asyncio.create_task(self._run(), name="log-connection")

    async def stop(self) -> None:
        """Disconnect. Idempotent."""
        if self._running is None:
            return
        self._running.cancel()
        await asyncio.wait((self._running,))
        self._running = None
        for task in self._closing:
            task.cancel()
        client, self._client = self._client, None
        if client is not None:
            await close(client)

    @property
    def client(self) -> Client:
        """The present client. Raises LogUnavailable if there is no connection."""
        # Without a connection the client would store messages, and send them after the next connect.
        if self._client is None or not self._client.is_connected:
            raise LogUnavailable("not connected")
        return self._client

    def answered(self) -> None:
        """Note that the log has answered a proposal."""
        self._unanswered = None

    def missed(self) -> None:
        """Note that the log has not answered a proposal in time."""
        if self._unanswered is None:
            self._unanswered = time.monotonic()

    # --- choice of the server -------------------------------------------------------------------------------

    async def _run(self) -> None:
        while True:
            for server in self._servers:
                with contextlib.suppress(LogUnavailable):
                    self._use(server, *await self._subscribed(server))
                    await self._watch()
                    # Even without another server: a silent one must not collect proposals for later.
                    self._retire_client()
                    break
            await asyncio.sleep(RETRY_DELAY)

    async def _watch(self) -> None:
        """Return if the server does not answer. Change to a better server if there is one."""
        looked = time.monotonic()
        while self._client is not None and self._client.is_connected:
            await is_set_within(self._lost, PING_INTERVAL)
            try:
                await in_own_task(self._client.flush(PING_TIMEOUT))  # type: ignore[arg-type]
            except (*FAULTS, LogUnavailable) as error:
                if self._client.is_connected:
                    logger.warning(
                        "the NATS server %s is not responding; switching to another one", self.server
                    )
                else:
                    logger.debug("the NATS server %s has closed the connection: %r", self.server, error)
                return
            if time.monotonic() > looked + LOOK_INTERVAL:
                await self._find_better_server()
                looked = time.monotonic()

    async def _find_better_server(self) -> None:
        """Change to the node's own server if the log answers through it.

        If the log has not answered for a while, change to the first server through which it does.
        """
        waits = self._unanswered is not None and time.monotonic() > self._unanswered + UNANSWERED
        own = self._servers[0]
        for server in self._servers if waits else (own,):
            if server == self.server:
                continue
            with contextlib.suppress(LogUnavailable):
                client, lost = await self._subscribed(server)
                if await self._leads_to_log(client):
                    logger.debug("this node is using the NATS server %s instead of %s", server, self.server)
                    self._use(server, client, lost)
                    return
                await close(client)

    async def _leads_to_log(self, client: Client) -> bool:
        try:
            await client.jetstream(timeout=REQUEST_TIMEOUT).stream_info(self._stream)
        except NotFoundError:
            return True  # the leader has answered that the log does not exist yet
        except FAULTS:
            return False
        return True

    def _use(self, server: str, client: Client, lost: asyncio.Event) -> None:
        self._retire_client()
        self._client, self.server, self._lost = client, server, lost
        self._unanswered = None
        self.count += 1

    def _retire_client(self) -> None:
        before, self._client = self._client, None
        if before is not None:
            task = asyncio.create_task(_close_later(before))
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)

    async def _subscribed(self, server: str) -> tuple[Client, asyncio.Event]:
        """A client of this server, and an event for the loss of its connection. Raises LogUnavailable."""
        lost = asyncio.Event()

        async def closed() -> None:
            lost.set()

        async def receive(message: Msg) -> None:
            if client is self._client:  # during a change two clients get the same messages
                self._receive(message)

        client = await connect(
            (server,), user=self.user, password=self._password, tls=self._tls, closed_cb=closed
        )
        if self._server_names and server_info(client)["server_name"] not in self._server_names:
            await close(client)
            raise LogUnavailable(f"{server} holds the log of a different store")
        try:
            for subject in self._subjects:
                await client.subscribe(subject, cb=receive)
        except FAULTS as error:
            await close(client)
            raise LogUnavailable(repr(error)) from error
        return client, lost


# --- clients ------------------------------------------------------------------------------------------------


async def connect(
    servers: Iterable[str], *, user: str, password: str, tls: NatsTls | None = None, **options: Any
) -> Client:
    """A client of the first server that answers. It does not reconnect. Raises LogUnavailable."""
    if tls is not None:
        # The handshake comes first, so no greeting of a server can make the client continue in plain text.
        options |= {"tls": tls.context, "tls_handshake_first": True}
    fault: Exception = LogUnavailable("no server is known")
    for server in servers:
        client = Client()
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT):
                await in_own_task(
                    client.connect(
                        f"nats://{server}",
                        user=user,
                        password=password,
                        allow_reconnect=False,
                        max_reconnect_attempts=1,
                        reconnect_time_wait=0,
                        error_cb=_pass_over,
                        pending_size=64 * 1024 * 1024,
                        no_echo=True,
                        **options,
                    )
                )
        except (*FAULTS, AssertionError, LogUnavailable) as error:
            fault = error
            await close(client)
        except BaseException:
            await close(client)
            raise
        else:
            return client
    raise LogUnavailable(repr(fault)) from fault


def server_info(client: Client) -> Mapping[str, Any]:
    """The greeting of the client's server: see https://docs.nats.io/reference/protocols/client#info."""
    return client._server_info


async def refuses_password(server: str, *, user: str, password: str, tls: NatsTls | None = None) -> bool:
    """Whether a server refuses a password. One that does not answer refuses nothing."""

    async def is_refused() -> bool:
        try:
            await close(await connect((server,), user=user, password=password, tls=tls))
        except LogUnavailable as error:
            return REFUSED in str(error).lower()
        return False

    # A server that reloads its routes refuses the clients that are just signing in, so ask twice.
    return await is_refused() and await is_refused()


async def close(client: Client) -> None:
    """Close a client, even if its server does not answer.

    A regular close would wait until the server has received all data. A server that hangs would process this
    data when it continues.
    """
    # This is the writer of the socket, below TLS.
    writer = getattr(getattr(client, "_transport", None), "_bare_io_writer", None)
    if writer is not None:
        writer.transport.abort()
    with contextlib.suppress(*FAULTS, LogUnavailable):
        async with asyncio.timeout(REQUEST_TIMEOUT):
            await in_own_task(client.close())


async def _close_later(client: Client) -> None:
    try:
        await asyncio.sleep(REQUEST_TIMEOUT)
    finally:
        await close(client)


async def in_own_task(work: Coroutine[Any, Any, T]) -> T:
    """Await a call that may close a client. If only this call is cancelled, raise LogUnavailable.

    A client raises CancelledError if it is closed while the server ends the connection. Without this
    function, the error would end the calling task without a message.
    """
    task = asyncio.create_task(work)
    # If the caller has timed out, asyncio would log the error of the task with a traceback.
    task.add_done_callback(lambda _: task.cancelled() or task.exception())
    try:
        await asyncio.wait((task,))
    finally:
        if not task.done():
            task.cancel()
            await asyncio.wait((task,), timeout=REQUEST_TIMEOUT)
    if task.cancelled():
        raise LogUnavailable("the connection was closed")
    return task.result()


async def _pass_over(_: Exception) -> None:
    """Ignore an error, which callers get in any case. By default the client would log a traceback."""
