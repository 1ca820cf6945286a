"""Runs the requests of a server: reads in one shared task, and each other request in its own task.

A *read* is a GET, HEAD or OPTIONS of the S3 API without a body. The shared task runs all reads that arrived
in a *round* (one iteration of the event loop), one after the other, each in its own context. Small replies
wait in the *outbox* until the end of the round.

If a read has to wait, it keeps the task: ``current_task()`` is the same from its start to its end, as
``asyncio.timeout`` and anyio require. The reads behind it get their own tasks, and the next read that arrives
starts a new shared task.
"""

# Most small reads never wait, and a task for each would be a twentieth of their cost. Parsing all heads of a
# round, then running all reads, and then sending all replies saves a tenth of the time, because the code of
# each step stays in the processor's cache.

from __future__ import annotations

import asyncio
import types
from collections import deque
from collections.abc import Awaitable, Coroutine, Generator
from contextvars import Context
from typing import Any, cast

from bleepstore.http.connections.cycle import Outbox, RequestCycle, Work

MAX_HELD = 32
"""Maximum number of replies that wait for the reads behind them."""


class RequestRunner:
    """Starts the requests of one server in one process."""

    def __init__(self) -> None:
        self.tasks: set[asyncio.Task[None]] = set()
        """The tasks that a server must wait for when it stops."""
        self._reads: deque[tuple[RequestCycle, Work, Context]] = deque()
        self._outbox: Outbox = []
        self._shared_task: asyncio.Task[None] | None = None
        self._arrival: asyncio.Future[None] | None = None
        """Set while the shared task waits for reads."""

    def start(self, cycle: RequestCycle, work: Work, context: Context) -> None:
        """Answer a request in the next round of the event loop."""
        if not cycle.may_share_task:
            self._start_task(cycle, work, context)
            return

        self._reads.append((cycle, work, context))
        if self._shared_task is None:
            self._shared_task = asyncio.create_task(self._run_reads(), name="reads", context=Context())
        elif self._arrival is not None:
            if not self._arrival.done():
                self._arrival.set_result(None)
            self._arrival = None

    def stop(self) -> None:
        """End the shared task, because no connection is open. The next read starts another one."""
        task = self._shared_task
        if task is not None:
            self._give_up_shared_task()
            self._track(task)
            task.cancel()

    def _start_task(self, cycle: RequestCycle, work: Work, context: Context) -> None:
        self._track(asyncio.create_task(cycle.run(work), context=context))

    def _track(self, task: asyncio.Task[None]) -> None:
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def _run_reads(self) -> None:
        """Run rounds until a read has to wait, and then finish only that read."""
        task = cast("asyncio.Task[None]", self._shared_task)
        try:
            while True:
                unfinished_read = self._run_round()
                if unfinished_read is not None:
                    break
                if self._reads:
                    await asyncio.sleep(0)  # these are pipelined reads, and other connections come first
                else:
                    self._arrival = task.get_loop().create_future()
                    await self._arrival
        finally:
            # This precedes the wait below, or one slow read would delay all others. After ``stop``, the
            # shared task may already be a newer one.
            if self._shared_task is task:
                self._give_up_shared_task()

        self._track(task)
        await unfinished_read

    def _give_up_shared_task(self) -> None:
        self._shared_task = None
        self._arrival = None
        while self._reads:
            cycle, work, context = self._reads.popleft()
            self._start_task(cycle, work, context)

    def _run_round(self) -> Awaitable[None] | None:
        """Run the reads that have arrived. If one has to wait, stop and return the rest of it."""
        reads = self._reads
        outbox = self._outbox
        try:
            # A finished read can queue the next one of its connection, which must wait for the next round.
            for _ in range(len(reads)):
                cycle, work, context = reads.popleft()
                request = cycle.run(work)
                cycle.outbox = outbox
                try:
                    # Run the coroutine as a task would: until it waits, or ends with StopIteration.
                    awaited = context.run(request.send, None)
                except StopIteration:
                    if len(outbox) >= MAX_HELD:
                        self._send_replies()
                else:
                    cycle.outbox = None  # its reply comes after this round, and would stay in the outbox
                    return _resume(request, context, awaited)
        finally:
            self._send_replies()
        return None

    def _send_replies(self) -> None:
        for transport, reply in self._outbox:
            if not transport.is_closing():
                transport.write(reply)
        self._outbox.clear()


@types.coroutine
def _resume(
    request: Coroutine[Any, Any, None], context: Context, awaited: object
) -> Generator[object, None, None]:
    """Continue a request that waits for ``awaited``: like ``await request``, but in its own context."""
    error: BaseException | None
    while True:
        try:
            yield awaited
            error = None
        except BaseException as thrown:  # a cancellation, or the exception of a future
            error = thrown

        # Inside the ``except`` clause, the error would become the context of the request's later exceptions.
        try:
            awaited = context.run(request.send, None) if error is None else context.run(request.throw, error)
        except StopIteration:
            return
        finally:
            error = None  # its traceback refers to this frame
