"""Threads and buffers for backends whose SDK blocks.

A limited number of threads calls the SDK, always with whole buffers, so no thread waits for a slow client of
BleepStore. If the service does not answer, all threads may be busy. A call that finds no free thread within
:data:`START_TIMEOUT` seconds is not made, unless the threads were busy with transfers over a slow link.
Accounts take turns, and a spare thread serves an account that uses no other.
"""

from __future__ import annotations

import asyncio
import mmap
import time
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from itertools import count
from typing import ParamSpec, TypeAlias, TypeVar
from weakref import WeakSet

from bleepstore.shares import SharedThreads
from bleepstore.storage import _stalls
from bleepstore.storage.backend import (
    BackendFailed,
    BlobMissing,
    EncryptionRefused,
    OutOfSpace,
    StorageFault,
    TokenMismatch,
    Unavailable,
    Unsupported,
)

STATUSES: Mapping[int, type[StorageFault]] = {
    304: TokenMismatch,
    400: Unsupported,
    404: BlobMissing,
    408: Unavailable,
    412: TokenMismatch,
    413: Unsupported,
    429: Unavailable,
    500: Unavailable,
    501: Unsupported,
    502: Unavailable,
    503: Unavailable,
    504: Unavailable,
    507: OutOfSpace,
}
"""The fault for each HTTP status, if the service sends no more specific error code."""
ACCESS_STATUSES = (401, 403)
"""HTTP statuses with which services refuse credentials or permissions."""
START_TIMEOUT = 10.0
"""Seconds that a call may wait for a free thread."""

_P = ParamSpec("_P")
_T = TypeVar("_T")


def fault_of(kind: type[StorageFault], what: str, cause: str) -> StorageFault:
    """Create the fault of a call for the object ``what``. Its note is the cause without this name."""
    fault = kind(f"{what}: {cause}")
    fault.add_note(cause)
    return fault


def encryption_refused(code: str, status: int, cause: str) -> EncryptionRefused:
    """Create the fault for an error of the service about an encryption. Its note is ``cause``.

    The text of a 403 may name the account of this server, so clients do not get it.
    """
    if status in ACCESS_STATUSES:
        message = "The storage service rejected the encryption: this server has no permission to use the key"
    else:
        # The text is quoted, because "this server" in it means the service.
        message = f'The storage service behind this server rejected the encryption, and answered: "{cause}"'
    fault = EncryptionRefused(message, code=code, status=status)
    fault.add_note(cause)
    return fault


class Calls:
    """Runs calls of the SDK in threads and turns errors of the SDK into StorageFaults."""

    def __init__(
        self,
        service: str,
        threads: int,
        faults: Callable[[str], AbstractContextManager[None]],
        *,
        long: int = 0,
    ) -> None:
        """Create the thread pools for a service.

        ``threads`` run short calls. ``long`` more threads run long calls; 0 lets them share the others.

        ``faults(what)`` is a context manager that surrounds each call in its thread. It turns errors of the
        SDK into StorageFaults. Names of threads and loggers contain ``service``. Raises BackendFailed.
        """
        if threads < 0:  # no call would ever begin
            raise BackendFailed(f"the setting threads of {service} must not be negative, but is {threads}")
        self.service = service
        self.readers: WeakSet[object] = WeakSet()
        """Open readers of large objects. They share a limited amount of memory."""
        self._faults = faults
        self._link = _stalls.Link()
        self._short = SharedThreads(threads, f"bleepstore-{service}", spare=1, user_spare=1)
        self._long = self._short
        if long:
            self._long = SharedThreads(long, f"bleepstore-{service}-long", spare=1, user_spare=1)

    def run(
        self, what: str, work: Callable[_P, _T], *args: _P.args, **kwargs: _P.kwargs
    ) -> asyncio.Future[_T]:
        """Start a call for the object ``what``. Raises Unavailable after :meth:`stop`."""
        return self._submit(self._short, what, START_TIMEOUT, work, *args, **kwargs)

    def run_long(
        self, what: str, work: Callable[_P, _T], *args: _P.args, **kwargs: _P.kwargs
    ) -> asyncio.Future[_T]:
        """Run a call that processes a whole large object, and would delay the short calls of :meth:`run`."""
        return self._submit(self._long, what, START_TIMEOUT, work, *args, **kwargs)

    def finish(
        self, what: str, work: Callable[_P, _T], *args: _P.args, **kwargs: _P.kwargs
    ) -> asyncio.Future[_T]:
        """Run a call that must be made. Unlike :meth:`run`, it waits for a free thread without a timeout."""
        return self._submit(self._short, what, float("inf"), work, *args, **kwargs)

    def _submit(
        self,
        threads: SharedThreads,
        what: str,
        timeout: float,
        work: Callable[_P, _T],
        *args: _P.args,
        **kwargs: _P.kwargs,
    ) -> asyncio.Future[_T]:
        asked = time.monotonic()

        def call() -> _T:
            if time.monotonic() - max(asked, self._link.busy_at) > timeout:
                raise Unavailable(
                    f"{what}: all threads are busy with calls that the service has not answered"
                )
            _stalls.CALL.set(_stalls.Call(self._link))
            with self._faults(what):
                return work(*args, **kwargs)

        try:
            return asyncio.wrap_future(threads.submit(call))
        except RuntimeError as error:
            raise Unavailable(f"{what}: the server is stopping") from error

    async def stop(self) -> None:
        """Wait until all running calls have ended, and accept no more."""
        loop = asyncio.get_running_loop()
        for threads in (self._long, self._short):
            await loop.run_in_executor(None, threads.shutdown)


# --- memory -----------------------------------------------------------------------------------------

Memory: TypeAlias = bytearray | mmap.mmap
_LARGE = 1 << 20
"""Buffers of at least this many bytes are mapped memory: the heap would not return them to the system."""


class Block:
    """A buffer of fixed size. It returns to :class:`Buffers` when nothing refers to it any more.

    A call that continues after a cancellation still refers to it. Calls should use ``with block:``, which
    returns it at the end: an exception of the SDK may refer to it until the next garbage collection.
    """

    def __init__(self, buffers: Buffers, number: int, data: Memory) -> None:
        self.data = data
        self.filled = 0
        """Number of bytes that were written to it."""
        self._buffers = buffers
        self._number: int | None = number

    def __enter__(self) -> Block:
        return self

    def __exit__(self, *_: object) -> None:
        number, self._number = self._number, None
        data, self.data = self.data, bytearray()
        if number is not None:
            self._buffers.put_back(number, data)

    def __del__(self) -> None:
        self.__exit__()

    @property
    def room(self) -> int:
        """Number of bytes that still fit."""
        return len(self.data) - self.filled

    def append(self, data: memoryview) -> int:
        """Copy as many bytes as fit, and return their number."""
        taken = min(len(data), self.room)
        self.data[self.filled : self.filled + taken] = data[:taken]
        self.filled += taken
        return taken

    def __len__(self) -> int:
        return self.filled

    def __getitem__(self, span: slice) -> bytes:
        """A copy of a slice of the filled part."""
        with memoryview(self.data)[: self.filled][span] as view:
            return bytes(view)


class Buffers:
    """Counts the buffers in use, and reuses buffers of the usual size, because clearing new memory takes
    time.

    It needs no lock: each change of its dict and list is a single step of the interpreter.
    """

    def __init__(self, size: int, limit: int) -> None:
        """Create a pool of buffers whose usual size is ``size`` bytes.

        Buffers are ``scarce`` while they use ``limit`` bytes.
        """
        self._size = size
        self._limit = limit
        self._numbers = count()
        self._out: dict[int, int] = {}
        self._free: list[Memory] = []

    @property
    def scarce(self) -> bool:
        """Whether the limit is reached. Then a write waits for its call before it takes another buffer."""
        return sum(list(self._out.values())) >= self._limit

    def take(self, size: int) -> Block:
        """A buffer of ``size`` bytes. Its content is undefined."""
        data = self._spare() if size == self._size else None
        if data is None:
            data = bytearray(size) if size < _LARGE else mmap.mmap(-1, size, access=mmap.ACCESS_COPY)
        number = next(self._numbers)
        self._out[number] = size
        return Block(self, number, data)

    def _spare(self) -> Memory | None:
        try:
            return self._free.pop()
        except IndexError:  # another thread could take the last one after a check
            return None

    def put_back(self, number: int, data: Memory) -> None:
        """Take back a buffer that is not used any more."""
        self._out.pop(number, None)
        if len(data) == self._size and len(self._free) * self._size < self._limit // 2:
            self._free.append(data)
