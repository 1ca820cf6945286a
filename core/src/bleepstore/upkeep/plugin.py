"""The built-in plugin with the background tasks and the command ``scrub``."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, Literal, cast

from bleepstore.admin.readiness import Scans
from bleepstore.exchange import ExchangeWrapper, Services
from bleepstore.monitoring.clock_guard import ClockGuard
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.plugin import API_VERSION, BackgroundTask, CommandSpec, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.settings import Settings, UpkeepSettings
from bleepstore.storage import ENDINGS

if TYPE_CHECKING:
    from bleepstore.upkeep.rescanning.scanner import Scanner

SCRUB_DELAY = 60
"""Maximum seconds after a start before the background scrub continues."""
COPY_POLL_INTERVAL = 1.0


class UpkeepPlugin:
    name = "upkeep"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        from bleepstore.upkeep.cleanup import expire_uploads_now
        from bleepstore.upkeep.due_work import add_due_work

        add_due_work(services, "uploads", expire_uploads_now)
        if services.objects is not None and services.objects.is_watched:
            from bleepstore.upkeep.rescanning.scanner import Scanner

            services.shared[Scans] = Scanner(services)

    @hookimpl
    def bleepstore_exchange_wrappers(self, context: Context) -> Iterable[ExchangeWrapper]:
        scanner = _scanner(context)
        return () if scanner is None else (scanner.guard.wrap,)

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
        if _is_scrubbed(context.settings):
            tasks.append(_scrub_task(context.settings.upkeep))
        if scanner := _scanner(context):
            tasks.append(BackgroundTask(name="scan", run=scanner.run))
        return tasks

    @hookimpl
    def bleepstore_problems(self, context: Context) -> Iterable[ProblemCheck]:
        scanner, guard = _scanner(context), context.shared.get(ClockGuard)
        return (
            *(() if guard is None else (ProblemCheck(name="clock", run=guard.problems),)),
            *(() if scanner is None else (ProblemCheck(name="scan", run=scanner.problems),)),
            ProblemCheck(name="damaged-objects", run=_check_damaged_objects),
            ProblemCheck(name="failing-work", run=lambda services: FailingWork.of(services).problems()),
        )

    @hookimpl
    def bleepstore_commands(self) -> Iterable[CommandSpec]:
        text = "read and check all stored data, also while the server runs"
        return (
            CommandSpec(
                name="scrub",
                help=text,
                module="bleepstore.upkeep.scrub_command",
                store=True,
                group="Backup and repair",
                examples=("bleepstore scrub ./data",),
            ),
        )


def _scanner(context: Context) -> Scanner | None:
    """``None`` unless the storage backend is watched. Other stores import nothing for scans."""
    return cast("Scanner | None", Scans.of(context.shared))


def _is_scrubbed(settings: Settings) -> bool:
    """The default is only for local storage, because other backends may charge for reads."""
    days = settings.upkeep.scrub_days
    is_configured = "upkeep.scrub_days" in settings.sources or days != UpkeepSettings().scrub_days
    return days > 0 and (is_configured or settings.storage.backend == "local")


def _scrub_task(upkeep: UpkeepSettings) -> BackgroundTask:
    """The task imports and reads nothing at the start. In a new store, it waits for the time of one slice."""
    has_waited = False

    async def run(services: Services) -> None:
        nonlocal has_waited
        if not services.storage.capabilities.scrub:
            return
        if not has_waited:
            services.report("scrub", "waits for its next slice")
            turn = upkeep.scrub_days * 24 * 3600 / len(ENDINGS)
            await asyncio.sleep(turn if services.metadata.fresh else min(upkeep.interval, SCRUB_DELAY))
            has_waited = True
        from bleepstore.upkeep.background_scrub import scrub_periodically

        await scrub_periodically(services, upkeep.scrub_days)

    return BackgroundTask(name="scrub", run=run, per="node")


async def _finish_copies(services: Services) -> None:
    """It imports nothing until a snapshot or a fork is unfinished."""
    metadata, seq = services.metadata, None
    services.report("copies", "nothing to do")
    while (reads := metadata.copy_reads) is not None:
        if seq != (seq := metadata.iam_seq) and await reads.unfinished():
            from bleepstore.upkeep.bucket_copying import finish_all

            await finish_all(services)
        await asyncio.sleep(COPY_POLL_INTERVAL)


async def _check_damaged_objects(services: Services) -> Iterable[Problem]:
    """Reads and scrubs record these problems. This only ends them."""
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


plugin = UpkeepPlugin()
