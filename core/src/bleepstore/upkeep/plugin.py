"""The built-in plugin ``cleanup``: the background tasks that every store needs."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from typing import Literal

from bleepstore.exchange import Services
from bleepstore.monitoring.clock_guard import ClockGuard
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.plugin import API_VERSION, BackgroundTask, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem

COPY_POLL_INTERVAL = 1.0


class CleanupPlugin:
    name = "cleanup"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        from bleepstore.upkeep.cleanup import expire_uploads_now
        from bleepstore.upkeep.due_work import add_due_work

        add_due_work(services, "uploads", expire_uploads_now)

    @hookimpl
    def bleepstore_background_tasks(self, context: Context) -> Iterable[BackgroundTask]:
        from bleepstore.upkeep.cleanup import (
            BATCH,
            AbandonedWrites,
            expire_uploads,
            remove_garbage,
        )

        interval = context.settings.upkeep.interval
        tasks = [
            BackgroundTask(name="failing-work", run=lambda services: FailingWork.of(services).keep_stored()),
            every(interval, "intents", lambda services: services.objects.recover()),
            every(interval, "garbage", remove_garbage, per="node"),
            every(interval, "abandoned", AbandonedWrites().round, per="node"),
            every(interval, "uploads", expire_uploads, batch_size=BATCH),
            BackgroundTask(name="copies", run=_finish_copies),
        ]
        if guard := context.shared.get(ClockGuard):
            tasks.append(BackgroundTask(name="clock", run=guard.run))
        return tasks

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        checks = []
        if guard := context.shared.get(ClockGuard):
            checks.append(ProblemCheck(name="clock", run=guard.problems))
        checks.append(ProblemCheck(name="damaged-objects", run=_check_damaged_objects))
        checks.append(
            ProblemCheck(name="failing-work", run=lambda services: FailingWork.of(services).problems())
        )
        return checks


async def _finish_copies(services: Services) -> None:
    """Finish snapshots and forks. It imports nothing until one is unfinished."""
    metadata = services.metadata
    seq = None
    services.report("copies", "nothing to do")
    while (reads := metadata.copy_reads) is not None:
        if seq != (seq := metadata.iam_seq) and await reads.unfinished():
            from bleepstore.upkeep.bucket_copying import finish_all

            await finish_all(services)
        await asyncio.sleep(COPY_POLL_INTERVAL)


async def _check_damaged_objects(services: Services) -> Iterable[Problem]:
    """End the problems of objects that are no longer damaged. Reads and scrubs record them."""
    if recorded := services.problems.recorded("damaged-object"):
        from bleepstore.upkeep.damaged_objects import resolve_replaced

        await resolve_replaced(services, recorded)
    return ()


def every(
    seconds: float,
    name: str,
    work: Callable[[Services], Awaitable[int]],
    *,
    per: Literal["node", "store"] = "store",
    batch_size: float = math.inf,
) -> BackgroundTask:
    """A background task that calls ``work`` again and again.

    ``work`` returns how many items it handled. After less than a batch, the task sleeps for ``seconds``.
    """

    async def run(services: Services) -> None:
        while True:
            count = await work(services)
            services.report(
                name, f"{count} in the last round" if count else "nothing to do in the last round"
            )
            if count < batch_size:
                await asyncio.sleep(seconds)

    return BackgroundTask(name=name, run=run, per=per)


plugin = CleanupPlugin()
