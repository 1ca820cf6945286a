"""Runs the requests of a server: reads of the S3 API without a task for each, and all others with one.

Most small reads never wait, and a task would be a twentieth of their cost. So one task runs all reads that
arrived in a round of the event loop, one after the other, each in its own context. If a read has to wait, the
task stays with it: ``current_task()`` is the same from its start to its end, as ``asyncio.timeout`` and anyio
require. The reads behind it then get tasks of their own.

All heads of a round are parsed first, then all reads run, and then their replies are sent. This saves a tenth
of the time, because the code of each step stays in the cache of the processor.
"""

from __future__ import annotations

import asyncio
import types
from collections import deque
from collections.abc import Awaitable, Coroutine, Generator
from contextvars import Context
from typing import Any, cast

from bleepstore.http.cycle import Outbox, RequestCycle, Work

MAX_HELD = 32
"""Maximum number of replies that wait for the reads behind them."""


class RequestRunner:
    """One for each server and process."""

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
        elif (arrival := self._arrival) is not None:
            self._arrival = None
            if not arrival.done():
                arrival.set_result(None)

    def stop(self) -> None:
        """End the shared task, because no connection is open. The next read starts another one."""
        if (task := self._shared_task) is not None:
            self._hand_over()
            self._keep(task)
            task.cancel()

    def _start_task(self, cycle: RequestCycle, work: Work, context: Context) -> None:
        self._keep(asyncio.create_task(cycle.run(work), context=context))

    def _keep(self, task: asyncio.Task[None]) -> None:
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)

    async def _run_reads(self) -> None:
        task = cast("asyncio.Task[None]", self._shared_task)
        try:
            while (rest := self._run_round()) is None:
                if self._reads:
                    await asyncio.sleep(0)  # pipelined reads: other connections come first
                else:
                    self._arrival = task.get_loop().create_future()
                    await self._arrival
        finally:
            if self._shared_task is task:
                self._hand_over()
        self._keep(task)
        await rest

    def _hand_over(self) -> None:
        """Give up the shared task. The reads that wait for it get their own."""
        self._shared_task = self._arrival = None
        while self._reads:
            self._start_task(*self._reads.popleft())

    def _run_round(self) -> Awaitable[None] | None:
        """Run the reads that have arrived. If one has to wait, stop and return the rest of it."""
        reads = self._reads
        outbox = self._outbox
        try:
            for _ in range(len(reads)):
                cycle, work, context = reads.popleft()
                cycle.outbox, request = outbox, cycle.run(work)
                try:
                    awaited = context.run(request.send, None)
                except StopIteration:
                    if len(outbox) >= MAX_HELD:
                        self._send_replies()
                else:
                    cycle.outbox = None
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
        # Not in the ``except`` clause, where the request would find the error as the cause of later ones.
        try:
            awaited = context.run(request.send, None) if error is None else context.run(request.throw, error)
        except StopIteration:
            return
        finally:
            error = None  # its traceback refers to this frame
