"""A base for writes of native backends whose SDK blocks.

A write makes one call at a time, in a thread (see :mod:`bleepstore.storage.threads`). If the caller is
cancelled, the call continues, and the next call waits for it. After an error all later calls fail too,
except if ``publish`` raised TokenMismatch. If ``publish`` is cancelled, the object may have been replaced:
``discard`` leaves it, and the core looks at it later. ``discard`` always runs to its end.

A backend derives its writes from :class:`ThreadedStaged` and implements three hooks that run in threads: they
seal, publish and delete.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from abc import abstractmethod
from collections.abc import Awaitable, Callable
from typing import Any, Generic, ParamSpec, Protocol, TypeVar

from bleepstore.storage.backend import Blob, Buffer, StorageFault, TokenMismatch, Unsupported
from bleepstore.storage.native import NativeStaged
from bleepstore.storage.threads import Block, Buffers, Calls
from bleepstore.turns import shielded

_P = ParamSpec("_P")
_T = TypeVar("_T")


class ThreadedBackend(Protocol):
    """The part of a backend that its writes use."""

    calls: Calls

    def delete_at(self, name: str, token: str | None) -> None:
        """Delete an object, in a thread. Raises TokenMismatch if it has another token."""


_B = TypeVar("_B", bound=ThreadedBackend)


class ThreadedStaged(NativeStaged, Generic[_B]):
    """A write that makes one call at a time. The hooks run in threads."""

    long = False
    """Whether ``seal`` and ``publish`` take longer for larger objects."""

    def __init__(self, backend: _B, name: str, blob_name: str) -> None:
        self.name = name
        self.backend = backend
        self.blob_name = blob_name
        """The name of the published blob. Errors of calls begin with it."""
        self.size = 0
        """Number of bytes, known after :meth:`seal`."""
        self.fingerprint: str | None = None
        """The result of :meth:`seal`."""
        self.published: str | None = None
        """The token that :meth:`publish` returned."""
        self._replaced: str | None = None
        self._running: asyncio.Future[Any] | None = None
        self._ending: asyncio.Task[None] | None = None

    # --- hooks ------------------------------------------------------------------------------------------

    @abstractmethod
    def seal_blocking(self) -> str:
        """Finish everything before publishing, and return the fingerprint."""

    @abstractmethod
    def publish_blocking(self, expect: str | None) -> str:
        """Replace the object under the condition ``expect``, and return the token."""

    def remove_blocking(self) -> None:
        """Delete the published object. Override it if a write leaves more upstream."""
        # If equal bytes have equal tokens, an overwrite with the same bytes does not change the token. Then
        # the metadata still names this object, so leave it.
        if self.published is not None and self.published != self._replaced:
            with contextlib.suppress(TokenMismatch):
                self.backend.delete_at(self.blob_name, self.published)

    def has_traces(self) -> bool:
        """Whether ``discard`` may have to delete something upstream."""
        return self.published is not None

    def release(self) -> None:
        """Release memory and files. Idempotent; runs on the event loop."""
        return

    # --- one call at a time -----------------------------------------------------------------------------

    def begin(self, work: Callable[_P, None], *args: _P.args, **kwargs: _P.kwargs) -> None:
        """Start a call that :meth:`finish` waits for. No other call may be running."""
        self._running = self.backend.calls.run(self.blob_name, work, *args, **kwargs)

    def look(self) -> None:
        """Check the running call without waiting, and raise its error if it has failed."""
        if self._running is not None and self._running.done():
            self._running.result()
            self._running = None

    async def finish(self) -> None:
        """Wait for the running call. If it failed, raise its error, also at every later call."""
        if self._running is not None:
            await shielded(self._running)
            self._running = None

    async def run(self, work: Callable[_P, _T], *args: _P.args, **kwargs: _P.kwargs) -> _T:
        """Run ``work`` in a thread, after the running call."""
        await self.finish()
        calls = self.backend.calls
        begin = calls.run_long if self.long else calls.run
        return await self.wait_for(begin(self.blob_name, work, *args, **kwargs))

    async def wait_for(self, work: Awaitable[_T]) -> _T:
        """Wait for ``work``, which continues if the caller is cancelled. No other call may be running."""
        running = self._running = asyncio.ensure_future(work)
        result: _T = await shielded(running)
        self._running = None
        return result

    # --- the contract -----------------------------------------------------------------------------------

    async def write(self, data: Buffer) -> None:
        """Refuse the data with Unsupported: only writes of bodies and parts accept any."""
        raise Unsupported("a copy accepts no data")

    async def seal(self) -> str:
        """Call :meth:`seal_blocking` once, and return the fingerprint."""
        if self.fingerprint is None:
            self.fingerprint = await self.run(self.seal_blocking)
        return self.fingerprint

    async def publish(self, *, expect: str | None = None) -> Blob:
        """Seal, then call :meth:`publish_blocking`."""
        await self.seal()
        try:
            token = await self.run(self.publish_blocking, expect)
        except TokenMismatch:
            self._running = None  # the caller may try again with another ``expect``
            raise
        # Set only here: if the caller was cancelled, ``discard`` must leave the published object.
        self._replaced = expect
        self.published = token
        return Blob(name=self.blob_name, size=self.size, token=token)

    async def settle(self) -> None:
        """Release memory and files."""
        self.release()

    async def discard(self) -> None:
        """Delete everything of this write, even if the caller is cancelled."""
        if self._ending is None:
            self._ending = asyncio.create_task(self.end(), name=f"discard {self.name}")
        await shielded(self._ending)

    async def end(self) -> None:
        """Do the work of :meth:`discard`, once."""
        if self._running is not None:
            await asyncio.wait((self._running,))
            if not self._running.cancelled():
                self._running.exception()
        calls = self.backend.calls
        try:
            if self.has_traces():
                await calls.finish(self.blob_name, self.remove_blocking)
        except StorageFault as fault:
            log = logging.getLogger(f"bleepstore.{calls.service}")
            log.warning("cannot clean up write %s now, upkeep will try again: %s", self.name, fault)
        finally:
            self.release()


class Filling:
    """Collects the data of a write in buffers, and sends each full buffer in one call.

    A write has at most two buffers: one is sent while the next is filled. While all writes together use
    more memory than their limit, it has only one.
    """

    def __init__(self, buffers: Buffers, *, size: int, expected: int | None = None, grain: int = 1) -> None:
        """Use buffers of ``size`` bytes.

        If the write is ``expected`` to have fewer bytes, the first buffer is smaller: as large as expected,
        rounded up to a multiple of ``grain``.
        """
        self.size = size
        self._first = min(-(-expected // grain) * grain, size) if expected else size
        self._buffers = buffers
        self._block: Block | None = None

    # No attribute refers to the write: with a cycle, only the garbage collector would free the buffers.

    async def append(self, data: Buffer, write: ThreadedStaged[Any], send: Callable[[Block], None]) -> None:
        """Append ``data``. May return while a buffer is being sent; the next call raises its error.

        ``send`` runs in a thread and gets each full buffer.
        """
        write.look()
        view = memoryview(data)
        while view:
            if self._block is None or not self._block.room:
                await self._next(write, send)
            assert self._block is not None
            view = view[self._block.append(view) :]

    async def _next(self, write: ThreadedStaged[Any], send: Callable[[Block], None]) -> None:
        """Wait until the previous buffer is sent, start sending the full one, and take another."""
        if self._block is not None:
            await write.finish()
            block, self._block = self._block, None
            write.begin(send, block)
            del block
            if self._buffers.scarce:
                await write.finish()
        size, self._first = self._first, self.size
        self._block = self._buffers.take(size)

    def rest(self) -> Block | None:
        """Return the last buffer, which is not sent yet, or ``None``. It is returned only once."""
        rest, self._block = self._block, None
        return rest
