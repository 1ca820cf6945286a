"""The log as a stream of NATS JetStream, which replicates it with Raft.

Nodes subscribe to proposed entries. When a node learns that the leader has appended such an entry, it does
not have to read it. It reads all other entries from the leader, as another server may have another history.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import json
import logging
import math
import secrets
import string
import time
from collections.abc import AsyncIterator, Callable, Collection, Sequence

from bleepstore.turns import is_set_within
from nats.aio.msg import Msg
from nats.js.api import PeerInfo, StorageType, StreamConfig
from nats.js.client import JetStreamContext
from nats.js.errors import NotFoundError

from bleepstore_metadata_raft.log.log_contract import Generation, Log, LogStatus, LogTruncated, LogUnavailable
from bleepstore_metadata_raft.log.nats.leader_reads import read_from_leader
from bleepstore_metadata_raft.log.nats.nats_connection import FAULTS, NatsConnection, close, connect
from bleepstore_metadata_raft.log.nats.nats_greeting import TlsWatch
from bleepstore_metadata_raft.log.nats.nats_server import SYSTEM_USER, NatsServer, user_of
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.log.nats.sent_entries import SentEntries
from bleepstore_metadata_raft.membership.node_identity import id_of

STREAM = "bleepstore"
ALL = "bleepstore.*"
SUBJECT = "bleepstore.log"
MESSAGES = "bleepstore.messages"
APPENDED = "bleepstore.appended"
"""Nodes publish the index and the name of each entry that they have appended on this subject."""
INBOX = "bleepstore.inbox.{}"
"""The subject for messages to one node. ALL does not match it, because ``*`` stands for one token."""
NAME = "Nats-Msg-Id"
"""Header with the name of an entry. The log does not append a name twice."""
TIMEOUT = 1.0
"""Seconds in which the log must answer."""
READ_TIMEOUT = 0.5
"""Seconds in which an entry must be read. If the leader has died, the next one can answer."""
DUPLICATES = 120.0
"""Seconds for which the log remembers the names of entries."""
SILENCE = 0.5
"""Seconds without a message after which a follower checks for new entries."""
RETRY_DELAY = 0.2
"""Seconds between two attempts to read the log."""
OVERDUE = 3.0
"""Seconds after which an entry that the leader does not return counts as damaged."""
GATHERING = 20.0
"""Seconds after which a restarted log begins with two copies, if a third server is missing."""
BATCH = 32
"""Maximum number of entries that are read together."""
SERVER_SILENCE = 3_000_000_000
"""Nanoseconds without a heartbeat after which a server counts as silent. Servers send one each second."""
SERVERS = "$SYS.REQ.SERVER.PING.JSZ"
REMOVE_SERVER = "$JS.API.SERVER.REMOVE"
EVACUATE = f"$JS.API.STREAM.PEER.EVACUATE.{STREAM}"
"""See https://docs.nats.io/reference/jetstream/api/stream/evacuate-peer. Since NATS 2.15."""

logger = logging.getLogger("bleepstore.cluster")


class NatsLog(Log):
    """The log, as one node uses it."""

    def __init__(
        self,
        servers: Sequence[str],
        *,
        password: str,
        tls: NatsTls | None = None,
        copies: int,
        server: NatsServer | None = None,
        server_names: Collection[str] = (),
        generation: Generation = Log.generation,
        name: str = "",
    ) -> None:
        """Prepare the log, without connecting to it.

        ``servers``: ``host:port``, the node's own first. ``copies``: initial number of copies of the log.

        ``server``: the NATS server of this node, which runs from :meth:`start` to :meth:`stop`.
        ``server_names``: see :class:`NatsConnection`.
        """
        self.name = name
        self.generation = generation
        self.inbox = INBOX.format(secrets.token_hex(8))
        self._server = server
        self._started = 0.0
        self._switching = asyncio.Lock()
        """Held while the server is stopped or started."""
        self._servers = servers
        self._password = password
        self._tls = tls
        self._tls_watch = TlsWatch(servers, tls)
        self._watching: asyncio.Task[None] | None = None
        self._copies = copies
        self._removable: set[str] = set()
        """Servers that the next check removes if they do not answer. They belonged to members at the last
        check, or to no member and did not answer then."""
        self._connection = NatsConnection(
            servers,
            user=user_of(generation.number, name),
            password=password,
            tls=tls,
            stream=STREAM,
            subjects=(ALL, self.inbox),
            receive=self._receive_any,
            server_names=server_names,
        )
        self._receive: Callable[[bytes], None] = lambda message: None
        self._last = 0
        """Index of the last known entry in the log."""
        self._sent = SentEntries()
        self._news = asyncio.Event()

    async def start(self) -> None:
        """Start the server, and start to connect."""
        if self._server is not None:
            await self._server.start()
        self._started = time.monotonic()
        self._connection.start()
        self._watching = asyncio.create_task(self._tls_watch.run(), name="log-tls")

    @property
    def fault(self) -> str:
        """The fault of this node's server, usually of its disk."""
        return "" if self._server is None else self._server.fault

    @property
    def servers_with_other_tls(self) -> Sequence[str]:
        return self._tls_watch.differing

    @property
    def unresolved_names(self) -> Sequence[str]:
        return () if self._server is None else self._server.unresolved_names

    @property
    def crash(self) -> str:
        return "" if self._server is None else self._server.crash

    @property
    def connections(self) -> int:
        return self._connection.count

    async def set_keeping(self, *, keeps: bool) -> None:
        async with self._switching:
            if self._server is not None and self._server.is_started != keeps:
                await (self._server.start() if keeps else self._server.stop())

    @property
    def has_server(self) -> bool:
        return self._server is not None

    def servers_to_renew(self, members: int) -> int:
        if self._copies == 1:
            return 1
        return max(2, members // 2 + 1)  # a clustered server never elects itself

    async def renew(self, generation: Generation) -> None:
        """Restart the server with an empty directory. The first follower creates the stream."""
        async with self._switching:
            await self.stop()
            self.generation = generation
            self._last = 0
            self._sent = SentEntries()
            self._connection.user = user_of(generation.number, self.name)
            if self._server is not None:
                self._server.generation = generation.number
            await self.start()

    async def entry(self, index: int) -> bytes | None:
        entries = await read_from_leader(self._connection.client, STREAM, range(index, index + 1), TIMEOUT)
        return entries[0] if entries else None

    def _receive_any(self, message: Msg) -> None:
        if message.subject in (MESSAGES, self.inbox):
            self._receive(message.data)
        elif message.subject == APPENDED:
            index, _, name = message.data.decode().partition(" ")
            self._sent.append(int(index), name)
            self.expect(int(index))
        elif message.headers is not None:
            self._sent.propose(message.headers.get(NAME, ""), message.data)

    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        self._receive = receive

    async def send(self, message: bytes) -> None:
        """Publish a message if there is a connection."""
        with contextlib.suppress(*FAULTS, LogUnavailable):
            client = self._connection.client
            self._receive(message)  # the server does not return a message to its sender
            await client.publish(MESSAGES, message)

    async def send_to(self, inbox: str, message: bytes) -> None:
        with contextlib.suppress(*FAULTS, LogUnavailable):
            await self._connection.client.publish(inbox, message)

    async def stop(self) -> None:
        watching, self._watching = self._watching, None
        if watching is not None:
            watching.cancel()
            await asyncio.wait((watching,))
        await self._connection.stop()
        if self._server is not None:
            await self._server.stop()

    def _jetstream(self, timeout: float | None = None) -> JetStreamContext:
        """The JetStream API of the present connection. Raises LogUnavailable if there is no connection."""
        return self._connection.client.jetstream(timeout=timeout or TIMEOUT)

    async def propose(self, name: str, entry: bytes) -> None:
        """Publish to the stream's leader."""
        try:
            self._sent.propose(name, entry)
            done = await self._jetstream().publish(SUBJECT, entry, TIMEOUT, headers={NAME: name})
        except FAULTS as error:
            self._connection.missed()
            raise LogUnavailable(repr(error)) from error
        self._connection.answered()
        self._sent.append(done.seq, name)
        with contextlib.suppress(*FAULTS, LogUnavailable):
            await self._connection.client.publish(APPENDED, f"{done.seq} {name}".encode())
            await asyncio.sleep(0)  # send it before this node applies the entry
        self.expect(done.seq)

    def expect(self, index: int) -> None:
        if index > self._last:
            self._last = index
            self._news.set()
            self._news = asyncio.Event()

    async def truncate(self, below: int) -> None:
        try:
            await self._jetstream().purge_stream(STREAM, seq=below)
        except FAULTS as error:
            raise LogUnavailable(repr(error)) from error

    async def adapt_copies(self, members: Collection[str]) -> None:
        """Remove the servers of former members, and adapt the number of copies."""
        if self._copies == 1:
            return
        copies = 5 if len(members) >= 5 else 3
        try:
            await self._remove_servers({peer_id(member) for member in members}, copies)
            stream = self._jetstream()
            config = (await stream.stream_info(STREAM)).config
            if config.num_replicas != copies:
                config.num_replicas = copies
                await stream.update_stream(config)
        except FAULTS as error:
            raise LogUnavailable(repr(error)) from error

    async def _remove_servers(self, members: Collection[str], copies: int) -> None:
        """Remove servers that do not answer and do not belong to a member. They would count for the majority.

        If a server never belonged to a member, it is removed only at the second call, as its node may be
        joining. Nothing is removed if fewer than ``copies`` servers answer: this would not help the log, and
        NATS does not accept a removed server again for at least five minutes.
        """
        # The other addresses may lead to another store. A server through which the log answers does not.
        server = self._connection.server
        await self._jetstream().stream_info(STREAM)
        client = await connect((server,), user=SYSTEM_USER, password=self._password, tls=self._tls)
        try:
            answer = await client.request(SERVERS, b'{"leader_only": true}', timeout=TIMEOUT)
            servers = json.loads(answer.data)["data"]["meta_cluster"].get("replicas", ())
            # If the leader has never heard from a server, it reports ``active: 0`` and ``current: false``.
            silent = {
                server["peer"]
                for server in servers
                if not server["current"] or server["active"] > SERVER_SILENCE
            }
            living = 1 + len(servers) - len(silent)  # the list does not contain the leader
            silent -= set(members)
            removable = silent & self._removable if living >= copies else set()
            for peer in removable:
                question = json.dumps({"peer": "", "peer_id": peer}).encode()
                answer = json.loads((await client.request(REMOVE_SERVER, question, timeout=TIMEOUT)).data)
                if answer.get("success"):
                    logger.info(
                        "removed the NATS server %s from the Raft log: its node is not a member", peer
                    )
                else:
                    logger.warning(
                        "the NATS server %s cannot be removed from the Raft log: %s",
                        peer,
                        answer.get("error"),
                    )
            self._removable = silent | set(members)
        finally:
            await close(client)

    async def move_copy(self, member: str) -> bool:
        question = json.dumps({"peer": member}).encode()
        try:
            answer = json.loads((await self._connection.client.request(EVACUATE, question, TIMEOUT)).data)
        except FAULTS as error:
            answer = {"error": f"{error!r}; this needs NATS 2.15 or later"}
        if not answer.get("success"):
            logger.warning(
                "the copy of the log on %s cannot be moved: %s", id_of(member), answer.get("error")
            )
        return bool(answer.get("success"))

    async def status(self) -> LogStatus:
        """Ask the leader of the stream."""
        try:
            info = await self._jetstream().stream_info(STREAM)
        except FAULTS as error:
            raise LogUnavailable(repr(error)) from error
        cluster = info.cluster
        leader = id_of((cluster and cluster.leader) or "")
        others = (cluster and cluster.replicas) or ()
        return LogStatus(
            first=info.state.first_seq,
            last=info.state.last_seq,
            size=info.state.bytes,
            leader=leader,
            members=(
                leader,
                *(id_of(str(peer.name)) for peer in others if peer.current and not peer.offline),
            ),
            copies=info.config.num_replicas or 1,
            keepers=(leader, *(id_of(str(peer.name)) for peer in others if _answers(peer))) if leader else (),
        )

    async def follow(self, after: int) -> AsyncIterator[Sequence[tuple[int, bytes]]]:
        """Use entries that were sent to this node, and read the others from the leader.

        This does not use a JetStream consumer. Any server may run the consumer, it ends with this server, and
        only the leader of all streams can start a new one. So nodes would fall behind during two elections.
        """
        is_open = False
        missing = 0.0
        missed_since = math.inf
        self._sent.forget_appended()
        while True:
            if entries := self._sent.after(after):
                yield entries
                after = entries[-1][0]
                missing = 0.0
                missed_since = math.inf
                continue
            task = asyncio.current_task()
            news = self._news
            if task is not None and task.cancelling():
                raise asyncio.CancelledError  # the client loses a cancellation if an answer arrives at once
            try:
                if not is_open:
                    await self._open(after)
                    is_open = True
                    continue
                if self._last <= after and (
                    await is_set_within(news, SILENCE) or not await self._any_server_has(after + 1)
                ):
                    continue
                if entries := await self._read(after + 1):
                    missed_since = math.inf
                elif self._last > after:
                    missed_since = min(missed_since, time.monotonic())
                    if time.monotonic() > missed_since + OVERDUE:
                        entries = await self._read_overdue(after + 1)
            except (*FAULTS, LogUnavailable) as error:
                logger.debug("cannot read the log from entry %d: %r", after + 1, error)
                self._sent.forget_appended()  # the next leader may have another history
                await asyncio.sleep(RETRY_DELAY)
                continue
            if entries:
                yield entries
                after = entries[-1][0]
                missing = 0.0
            elif self._last > after:  # the leader will have the entry soon, or the entry was deleted
                missing = 2 * missing + 0.001
                await asyncio.sleep(min(missing, RETRY_DELAY))
                is_open = missing < SILENCE

    @property
    def _first_copies(self) -> int:
        """The maximum number of copies for a new stream. NATS needs a running server for each."""
        is_late = self.generation.number and time.monotonic() > self._started + GATHERING
        return min(self.generation.copies, 2) if is_late else self.generation.copies

    async def _open(self, after: int) -> None:
        """Create the log if it is missing. Raises LogTruncated if it begins after the next entry."""
        stream = self._jetstream()
        try:
            info = await stream.stream_info(STREAM)
        except NotFoundError:
            info = await stream.add_stream(
                StreamConfig(
                    name=STREAM,
                    subjects=[SUBJECT],
                    storage=StorageType.FILE,
                    num_replicas=min(self._copies, self._first_copies),
                    first_seq=self.generation.first if self.generation.number else None,
                    duplicate_window=DUPLICATES,
                    allow_direct=True,
                )
            )
        self.expect(info.state.last_seq)
        if info.state.first_seq > after + 1:
            raise LogTruncated(f"it needs entry {after + 1}, but the log starts at {info.state.first_seq}")

    async def _any_server_has(self, index: int) -> bool:
        """Whether it is worth asking the leader for an entry. This does not wait during an election."""
        try:
            await self._jetstream(READ_TIMEOUT).get_msg(STREAM, index, direct=True)
        except NotFoundError:
            return False
        return True

    async def _read_overdue(self, first: int) -> Sequence[tuple[int, bytes]]:
        """Read entries from the leader that should have arrived by now.

        Raises LogTruncated if the leader should have the first entry, and cannot read it.
        """
        status = await self.status()
        if not status.leader or status.last < first:
            return ()
        if entries := await self._read(first):
            return entries
        raise LogTruncated(f"it needs entry {first}, which is damaged in the log")

    async def _read(self, first: int) -> Sequence[tuple[int, bytes]]:
        """The known entries from ``first`` on, as far as the leader returns them."""
        indexes = range(first, max(first, min(self._last, first + BATCH - 1)) + 1)
        entries = await read_from_leader(self._connection.client, STREAM, indexes, READ_TIMEOUT)
        return list(enumerate(entries, first))


def _answers(peer: PeerInfo) -> bool:
    """Whether the leader has just heard from a server. If it never has, ``active`` is 0."""
    return bool(not peer.offline and (peer.current or peer.active) and (peer.active or 0) < SERVER_SILENCE)


def peer_id(name: str) -> str:
    """The id that NATS derives from the name of a server. After a long absence it knows only the id."""
    digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
    return "".join(digits[byte % 62] for byte in hashlib.sha256(name.encode()).digest()[:8])
