"""Makes the timeouts of the clouds' SDKs measure a stall, and not the duration of a transfer.

All three SDKs use urllib3. It sends a whole buffer under the connect timeout, and starts the read timeout
when the kernel has taken the last byte. On a slow link, that is long before the byte arrives. Here a
timeout starts again whenever a byte is sent, acknowledged or received.

A connection cannot see all progress, so it waits up to :data:`MAX_EXTENSION` longer in three cases:

- A proxy acknowledges bytes before it forwards them. The timeout is added again for each MiB that has left
  this machine. A call that has already stalled does not get this time, so that it soon fails.
- Parallel transfers starve each other, and fill the queue of the router. The timeout starts again whenever
  a slow transfer of the same backend makes progress.
- A service sends nothing while it collects a page of a listing, which is slow after many deletions. A retry
  would begin that work again, so the first attempt gets the whole extension.

These connections also fail if a reply ends within its headers, which http.client would take for complete.
"""

from __future__ import annotations

import contextlib
import functools
import io
import re
import socket
import struct
import sys
from collections.abc import Callable
from contextvars import ContextVar
from time import monotonic
from typing import Any

MAX_EXTENSION = 30.0
"""Seconds that a connection without progress may wait in addition to its timeout."""
SLOW_TRANSFER = 1.0
"""A request is a slow transfer after it has waited for the network for this many seconds in total."""
POLL_INTERVAL = 0.25
"""Seconds between two checks for progress."""
_MIB = 1 << 20
_LISTING = re.compile(r"[?&](?:list-type=2|comp=list)(?:&|$)|/storage/v1/b/[^/]+/o\?")
"""The URL of a listing of S3, Azure or Google."""
_END_OF_HEADERS = re.compile(rb"\n\r?\n")


class Link:
    """The network between one backend and its service."""

    busy_at = float("-inf")
    """When a slow transfer last made progress."""


class Call:
    """One call of a backend, with all its requests and their retries."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self.busy_at = float("-inf")
        """When a slow transfer of this call last made progress."""
        self.has_stalled = False


CALL: ContextVar[Call] = ContextVar("call")


def current_call() -> Call:
    """The call that this thread runs. Outside the threads of a backend, it is a new one each time."""
    return CALL.get(None) or Call(Link())


def measure_stalls(pool_classes: dict[str, Any]) -> dict[str, Any]:
    """Return a replacement for ``pool_classes_by_scheme`` of urllib3's PoolManager. Idempotent."""
    return {scheme: _pool_class(pool) for scheme, pool in pool_classes.items()}


def mount_adapter(session: Any, adapter_class: Any, connections: int) -> None:
    """Make a session of requests measure stalls. ``adapter_class`` is the HTTPAdapter of that library."""

    class Adapter(adapter_class):  # type: ignore[misc]
        def proxy_manager_for(self, *args: Any, **options: Any) -> Any:
            manager = super().proxy_manager_for(*args, **options)
            manager.pool_classes_by_scheme = measure_stalls(manager.pool_classes_by_scheme)
            return manager

    adapter = Adapter(pool_maxsize=connections)
    manager = adapter.poolmanager
    manager.pool_classes_by_scheme = measure_stalls(manager.pool_classes_by_scheme)
    for scheme in ("http://", "https://"):
        session.mount(scheme, adapter)


@functools.cache
def _pool_class(pool: Any) -> Any:
    if issubclass(pool.ConnectionCls, _Connection):
        return pool
    # The classes keep their names, which appear in error messages.
    connection = type(pool.ConnectionCls.__name__, (_Connection, pool.ConnectionCls), {})
    return type(pool.__name__, (pool,), {"ConnectionCls": connection})


class _Connection:
    """A mixin for the connections of urllib3."""

    sock: Any
    timeout: Any
    _is_listing = False

    def connect(self) -> None:
        timeout = self.timeout
        if timeout is not None and monotonic() - current_call().link.busy_at < timeout:
            self.timeout = timeout + MAX_EXTENSION
        try:
            super().connect()  # type: ignore[misc]
        finally:
            self.timeout = timeout
        # TLS through an https:// proxy is not a socket, and cannot repeat a send that has timed out.
        if isinstance(self.sock, socket.socket):
            self.sock = _Socket(self.sock, timeout)
            self.sock.begin_request(is_listing=self._is_listing)

    def putrequest(self, method: str, url: str, *args: Any, **options: Any) -> None:
        # Without TLS, the connection is opened after this call.
        self._is_listing = method == "GET" and _LISTING.search(url) is not None
        if isinstance(self.sock, _Socket):
            self.sock.begin_request(is_listing=self._is_listing)
        super().putrequest(method, url, *args, **options)  # type: ignore[misc]


class _Socket:
    """Wraps a connected socket, with or without TLS. It raises TimeoutError only after a stall."""

    def __init__(self, wrapped: socket.socket, timeout: float | None) -> None:
        self._wrapped = wrapped
        wrapped.settimeout(POLL_INTERVAL)
        self.settimeout(timeout)
        self.begin_request()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._wrapped, name)

    def begin_request(self, *, is_listing: bool = False) -> None:
        self._is_listing = is_listing
        self._sent = 0
        self._waited = 0.0

    def settimeout(self, timeout: float | None) -> None:
        self._timeout = timeout

    def sendall(self, data: bytes) -> None:
        with memoryview(data) as view:
            done = 0
            while done < len(view):
                # Release each view: the traceback of an error would otherwise keep the buffer in memory.
                with view[done:] as rest:
                    count = self._transfer(self._wrapped.send, rest)
                done += count
                self._sent += count

    def recv_into(self, buffer: Any) -> int:
        return self._transfer(self._wrapped.recv_into, buffer)

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(_Reply(self, self._wrapped.makefile("rb", buffering=0)))

    def _transfer(self, operation: Callable[[Any], int], buffer: Any) -> int:
        """Repeat a send or receive until it succeeds, and return its result."""
        call = current_call()
        progress_at = monotonic()
        queued = None
        while True:
            try:
                count = operation(buffer)
            except TimeoutError as error:
                if error.errno is not None:
                    raise  # the kernel has given up the connection
                previous, queued = queued, unacknowledged(self._wrapped)
                if previous not in (None, queued):
                    progress_at = self._note_progress(call, progress_at)
                elif monotonic() >= self._deadline(call, progress_at, queued):
                    call.has_stalled = True
                    self._reset_on_close()
                    raise
            else:
                if count:
                    self._note_progress(call, progress_at)
                return count

    def _note_progress(self, call: Call, waiting_since: float) -> float:
        now = monotonic()
        self._waited += now - waiting_since
        if self._waited >= SLOW_TRANSFER:
            call.busy_at = call.link.busy_at = now
        return now

    def _deadline(self, call: Call, progress_at: float, queued: int) -> float:
        if self._timeout is None:
            return float("inf")
        for_proxy = 0 if call.has_stalled else self._timeout * (self._sent - queued) / _MIB
        for_others = call.link.busy_at - progress_at
        for_listing = MAX_EXTENSION if self._is_listing and not call.has_stalled else 0
        extension = min(max(for_proxy, for_others, for_listing), MAX_EXTENSION)
        return progress_at + self._timeout + extension

    def _reset_on_close(self) -> None:
        """Keep the kernel from sending the rest of a failed write when the link returns."""
        with contextlib.suppress(OSError):
            self._wrapped.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


class _Reply(io.RawIOBase):
    """The file from which a reply is read."""

    def __init__(self, source: _Socket, file: io.RawIOBase) -> None:
        self._source = source
        # http.client may close the socket before the body is read. An open file of the socket delays that.
        self._file = file
        self._tail: bytes | None = b""
        """The last bytes of the headers so far, or ``None`` after their end."""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        count = self._source.recv_into(buffer)
        if self._tail is None:
            return count
        if self._tail and not count:
            # The missing headers could name the type, the metadata or the encryption of an object.
            raise ConnectionResetError("the reply ended within its headers")
        received = self._tail + bytes(buffer[:count])
        self._tail = None if _END_OF_HEADERS.search(received) else received[-2:]
        return count

    def fileno(self) -> int:
        return self._file.fileno()

    def close(self) -> None:
        self._file.close()
        super().close()


def unacknowledged(connection: socket.socket) -> int:
    """Number of bytes in the kernel's send buffer. 0 if it is not available."""
    if sys.platform != "linux":
        return 0
    import fcntl
    import termios

    try:
        # SIOCOUTQ, see tcp(7)
        return int(struct.unpack("i", fcntl.ioctl(connection.fileno(), termios.TIOCOUTQ, b"\0" * 4))[0])
    except (AttributeError, OSError):
        return 0
