"""Sends commands from other workers to the worker with the writer role, over a Unix socket.

``writer_socket`` decides where the socket is. A frame has a length (u32), a number (u32) and a
payload. The payload of a request is a packed command, that of a reply a status byte and a packed result. All
commands that a worker queues in one run of its event loop are sent in one write, and so are the replies to
one group. That keeps the socket cheap under load.

Frames with number 0 are messages of the writer itself. The first one is a greeting: a worker can connect to a
process that is dying, but sends nothing before it has the greeting. It contains a digest of version and
fields, and a worker with another digest sends nothing, because commands are packed by position. A writer that
stops announces it, and then answers everything that was sent before the worker received the announcement. If
the reply to a command does not arrive, its outcome is unknown, and it is never sent again.

A command begins with the time of its submission, by the clock that all processes of a machine share. If a
command arrives late, this process was paused or is overloaded, and the sockets of other workers may hold
commands that are older than those already read. The writer then sends a mark to every worker, and applies
nothing before all have answered. A worker's answer follows everything that it had submitted.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import struct
from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from time import monotonic
from typing import IO, Any, cast

from bleepstore.interprocess import system
from bleepstore.metadata import (
    MetadataBusy,
    MetadataDamaged,
    MetadataFailed,
    MetadataFull,
    MetadataOutage,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.metadata.commands import Command
from bleepstore.shares import ACCOUNT
from bleepstore.sqlite.command_queue import CommandOutdated
from bleepstore.sqlite.concurrency import writer_socket
from bleepstore.sqlite.concurrency.packing import DIGEST, pack, unpack

HEAD = struct.Struct(">II")
FRAME = 64 * 1024 * 1024
"""Maximum size in bytes of a payload, and of all commands of a worker that wait for replies."""
WRITER = 0
"""Frame number of the control messages READY, LEAVING and MARK."""
READY = b"ready " + DIGEST
"""The writer accepts commands."""
LEAVING = b"leaving"
"""The writer is stopping."""
MARK = b"mark"
"""The writer asks a worker to confirm that it has sent all earlier commands. The worker replies MARK."""
SUBMITTED = struct.Struct(">dH")
"""The time of a command's submission, and the length of its account. The account and the command follow."""
LATE = 0.25
"""Seconds from submission to arrival after which a command is late."""
MARK_TIMEOUT = 1.0
"""Seconds that a worker has to answer a mark. After this timeout newer commands may be applied, and older
ones that arrive later are refused."""
MAX_HOLD = 1.0
"""Seconds that repeated marks may hold up the writer. If the processors are overloaded, every command is
late."""
STOP_TIMEOUT = 5.0
"""Seconds that a worker has to close its connection after the writer announced that it stops."""
DONE, REFUSED, UNAVAILABLE, FULL, BUSY, OUTAGE, DAMAGED, OUTDATED = range(8)
FAULTS = {
    FULL: MetadataFull,
    OUTDATED: CommandOutdated,  # before its base class
    BUSY: MetadataBusy,
    OUTAGE: MetadataOutage,
    DAMAGED: MetadataDamaged,
}

log = logging.getLogger("bleepstore.sqlite")


class _End(asyncio.Protocol):
    """One end of a connection: splits received data into frames, and sends collected frames in one write.

    An asyncio protocol instead of streams, so that a command needs no task, and no wake-up except for its
    future.
    """

    transport: asyncio.Transport

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._pieces: list[bytes] = []
        self._held = 0
        self._needed = HEAD.size
        """How many received bytes are needed before a frame can be read."""
        self._out = bytearray()
        self.closed: asyncio.Future[None] = self._loop.create_future()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)  # uvloop's class does not inherit from it

    def connection_lost(self, exc: Exception | None) -> None:
        self.closed.set_result(None)

    def data_received(self, data: bytes) -> None:
        if self._pieces or len(data) < self._needed:
            self._pieces.append(data)
            self._held += len(data)
            if self._held < self._needed:
                return
            data = b"".join(self._pieces)
            self._pieces.clear()
        view = memoryview(data)
        at = 0
        end = len(data)
        self._needed = HEAD.size
        while end - at >= HEAD.size:
            size, number = HEAD.unpack_from(data, at)
            if size > FRAME:
                log.error("closing a connection between two workers: a message of %d bytes is too long", size)
                self.transport.close()
                return
            after = at + HEAD.size + size
            if after > end:
                self._needed = HEAD.size + size
                break
            self.frame(number, view[at + HEAD.size : after])
            at = after
        if at < end:
            self._pieces.append(data[at:])
        self._held = end - at

    def frame(self, number: int, payload: memoryview) -> None:
        """Handle one received frame."""
        raise NotImplementedError

    def put(self, number: int, payload: bytes) -> None:
        """Send a frame, together with others."""
        if not self._out:
            self._loop.call_soon(self.flush)
        self._out += HEAD.pack(len(payload), number) + payload

    def flush(self) -> None:
        out, self._out = self._out, bytearray()
        if out and not self.transport.is_closing():
            self.transport.write(bytes(out))


class CommandServer:
    """Receives the commands of other workers, in the process with the writer role."""

    def __init__(
        self,
        path: Path,
        submit: Callable[[Command, float], asyncio.Future[Any]],
        hold: Callable[[asyncio.Future[Any]], None] = lambda until: None,
        role: IO[bytes] | None = None,
    ) -> None:
        """Create the server, which does not listen yet.

        ``submit`` queues a command with its submission time; ``hold`` pauses the queue until a future is
        done; ``role`` is the locked file of the writer role.
        """
        self._path = path
        self._role = role
        self.submit = submit
        self.hold = hold
        self._marked = 0.0
        """When the last marks were sent."""
        self._hearings: set[asyncio.Future[None]] = set()
        """Running :meth:`hear_all` tasks, for which the writer waits."""
        self._held = 0.0
        """When the first of them began."""
        self._server: system.Listener | None = None
        self.leaving = False
        self.workers: set[_Worker] = set()

    async def start(self) -> None:
        """Listen. Replaces the socket of a dead writer."""
        bound = partial(writer_socket.listen, self._path, self._role)
        self._server = await system.listen_privately(self._path, bound, lambda: _Worker(self))

    def late(self, submitted: float) -> None:
        """Wait for older commands that may still arrive after a late one, to apply them first."""
        if submitted <= self._marked:
            return  # marks that were sent already cover this command
        now = monotonic()
        if not self._hearings:
            self._held = now
        elif now - self._held > MAX_HOLD:
            return
        self._marked = now
        hearing = asyncio.ensure_future(self.hear_all())
        self._hearings.add(hearing)
        hearing.add_done_callback(self._hearings.discard)
        self.hold(hearing)

    async def hear_all(self) -> None:
        """Wait until everything has been read that the workers submitted before this call."""
        if self.workers:
            await asyncio.wait([worker.mark() for worker in self.workers], timeout=MARK_TIMEOUT)

    async def stop(self, seconds: float = STOP_TIMEOUT) -> None:
        """Announce the end to the workers, answer the commands that they have sent, and close. Idempotent."""
        if self._server is None:
            return
        self.leaving = True
        self._server.close()
        self._server = None
        with contextlib.suppress(PermissionError):  # on Windows, another program can keep the file
            writer_socket.remove(self._path, self._role)
        for worker in self.workers:
            worker.put(WRITER, LEAVING)
        if self.workers:
            await asyncio.wait([worker.closed for worker in self.workers], timeout=seconds)
        for worker in list(self.workers):
            log.warning("closing the connection to a worker that did not answer before the writer stopped")
            worker.transport.abort()
        if self.workers:
            await asyncio.wait([worker.closed for worker in self.workers])


class _Worker(_End):
    """The writer's end of a connection to one worker."""

    def __init__(self, server: CommandServer) -> None:
        super().__init__()
        self._server = server
        self._answers = 0
        """Number of queued commands without an answer."""
        self._ended = False
        self._marks: deque[asyncio.Future[None]] = deque()

    def mark(self) -> asyncio.Future[None]:
        """Send a mark. The future is done when all commands that the worker submitted before are read."""
        mark = self._loop.create_future()
        if self._ended:
            mark.set_result(None)
        else:
            self._marks.append(mark)
            self.put(WRITER, MARK)
        return mark

    def _no_more(self) -> None:
        while self._marks:
            self._marks.popleft().set_result(None)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._server.workers.add(self)
        self.put(WRITER, LEAVING if self._server.leaving else READY)

    def connection_lost(self, exc: Exception | None) -> None:
        self._server.workers.discard(self)
        self._no_more()
        super().connection_lost(exc)

    def eof_received(self) -> bool:
        self._ended = True
        self._no_more()
        self._close_when_answered()
        return True  # keep the connection open to send the replies

    def frame(self, number: int, payload: memoryview) -> None:
        if number == WRITER:
            if self._marks:
                self._marks.popleft().set_result(None)
            return
        try:
            submitted, length = SUBMITTED.unpack_from(payload)
            ACCOUNT.set(str(payload[SUBMITTED.size : SUBMITTED.size + length], "utf-8"))
            command = unpack(payload[SUBMITTED.size + length :])
            if not isinstance(command, Command):
                raise TypeError("not a command")
            if monotonic() - submitted > LATE:
                self._server.late(submitted)
            future = self._server.submit(command, submitted)
        except Exception as error:
            self.put(number, _failure(error))
            return
        self._answers += 1
        future.add_done_callback(partial(self._answer, number))

    def _answer(self, number: int, future: asyncio.Future[Any]) -> None:
        self._answers -= 1
        error = future.exception()
        self.put(number, bytes((DONE,)) + pack(future.result()) if error is None else _failure(error))
        self._close_when_answered()

    def _close_when_answered(self) -> None:
        if self._ended and not self._answers:
            self.flush()
            self.transport.close()


class CommandClient(_End):
    """A worker's end of its connection to the writer."""

    def __init__(self, unsent: Callable[[], int] = lambda: 0) -> None:
        """Create the client. ``unsent`` returns how many commands wait for this connection."""
        super().__init__()
        self._unsent = unsent
        self._number = 0
        self._waiting: dict[int, tuple[asyncio.Future[Any], int, float]] = {}
        """Commands without a reply, by frame number: future, size, and the time when it was sent."""
        self._sent = 0
        """Total size of the commands that wait for replies."""
        self._greeting: asyncio.Future[bool] = self._loop.create_future()
        self.open = False
        """Whether commands can be sent: the writer has greeted, and has not announced that it stops."""

    @classmethod
    async def connect(cls, path: Path, *, unsent: Callable[[], int] = lambda: 0) -> CommandClient:
        """Connect to the writer. Raises OSError without one, MetadataFailed if it has another version."""
        client = await system.connect_privately(path, writer_socket.short_path(path), lambda: cls(unsent))
        try:
            if not await client._greeting:
                raise ConnectionAbortedError("the writer is stopping")
        except BaseException:
            client.transport.close()
            raise
        return client

    def submit(self, command: Command, submitted: float | None = None) -> asyncio.Future[Any]:
        """Send a command; the future gets its result. Raises MetadataBusy.

        ``submitted``: when the command was submitted, if it had to wait for a writer.
        """
        account = ACCOUNT.get().encode()
        head = SUBMITTED.pack(monotonic() if submitted is None else submitted, len(account))
        payload = head + account + pack(command)
        if self._sent + len(payload) > FRAME:
            raise MetadataBusy("the command queue is full")
        self._sent += len(payload)
        self._number = self._number % 0xFFFFFFFF + 1
        future = self._loop.create_future()
        self._waiting[self._number] = (future, len(payload), monotonic())
        self.put(self._number, payload)
        return future

    def give_up(self, before: float) -> None:
        """Time out the commands that were sent before that time."""
        for future, _, sent in self._waiting.values():
            if sent > before:
                return
            if not future.done():
                future.set_exception(MetadataOutage("the writer process does not answer"))

    async def close(self) -> None:
        """Wait for the outstanding replies, and close. Idempotent."""
        self._end()
        await asyncio.wait((self.closed,))

    def _end(self) -> None:
        """Close the sending direction. Replies can still arrive."""
        if self.open:
            self.open = False
            self.flush()
            with contextlib.suppress(OSError, RuntimeError):  # the connection is lost already
                self.transport.write_eof()

    def frame(self, number: int, payload: memoryview) -> None:
        """Handle a reply, or a message of the writer itself."""
        if not self._greeting.done():
            greeting = bytes(payload)
            self.open = (number, greeting) == (WRITER, READY)
            if greeting.startswith(b"ready") and not self.open:
                text = "the writer process is running a different version of BleepStore: restart the server"
                self._greeting.set_exception(MetadataFailed(text))
            else:
                self._greeting.set_result(self.open)
            return
        if number == WRITER:
            if payload != MARK:
                self._end()
            else:
                self._mark()
            return
        try:
            future, size, _ = self._waiting[number]
            if not future.done():
                _settle(future, payload)
            del self._waiting[number]
            self._sent -= size
        except Exception:
            log.exception("cannot decode a reply from the writer process")
            self.open = False
            self.transport.abort()

    def _mark(self) -> None:
        """Answer a mark after everything that was submitted before it."""
        if self.open and self._unsent():
            self._loop.call_soon(self._mark)
        elif self.open:
            self.put(WRITER, MARK)

    def connection_lost(self, exc: Exception | None) -> None:
        """Fail all commands that wait for replies."""
        self.open = False
        if not self._greeting.done():
            self._greeting.set_result(False)
        waiting, self._waiting = self._waiting, {}
        for future, _, _ in waiting.values():
            if not future.done():
                future.set_exception(MetadataOutage("the writer process has exited"))
        super().connection_lost(exc)


def _failure(error: BaseException) -> bytes:
    if isinstance(error, Refused):
        return bytes((REFUSED,)) + pack((error.reason.name, error.detail))
    status = next((status for status, kind in FAULTS.items() if isinstance(error, kind)), UNAVAILABLE)
    return bytes((status,)) + pack(str(error))


def _settle(future: asyncio.Future[Any], payload: memoryview) -> None:
    status = payload[0]
    value = unpack(payload[1:])
    if status == DONE:
        future.set_result(value)
    elif status == REFUSED:
        future.set_exception(Refused(Reason[value[0]], value[1]))
    else:
        future.set_exception(FAULTS.get(status, MetadataUnavailable)(value))
