"""Runs background tasks in the process that has the role for them.

If the process that has a role dies, another process takes over the role and its tasks. The role for the whole
store can also move to another node; then its tasks are cancelled here.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Sequence
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataOutage
from bleepstore.monitoring.failing_work import report_crash
from bleepstore.plugin import BackgroundTask
from bleepstore.storage import StorageFault

RESTART_DELAY = 5.0
"""Seconds before a failed task is started again."""
POLL_INTERVAL = 1.0
"""Seconds between two checks of the roles."""

log = logging.getLogger("bleepstore.app")


class BackgroundRunner:
    """The tasks of one process."""

    def __init__(
        self,
        tasks: Sequence[BackgroundTask],
        services: Services,
        *,
        delay: float = RESTART_DELAY,
        poll_interval: float = POLL_INTERVAL,
    ) -> None:
        self._tasks = tasks
        self._services = services
        self._delay = delay
        self._poll_interval = poll_interval
        self._running: asyncio.Task[None] | None = None

    def start(self, *, after: float = 0) -> None:
        """Start each task as soon as this process has the role for it, but not before ``after`` seconds."""
        self._running = asyncio.create_task(self._run(after), name="background")

    async def stop(self) -> None:
        """Cancel the running tasks and wait for them. Idempotent."""
        if self._running is not None:
            self._running.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._running
            self._running = None

    async def _run(self, after: float) -> None:
        if after:
            await asyncio.sleep(after)
        metadata = self._services.metadata
        async with asyncio.TaskGroup() as group:
            group.create_task(self._with_role(lambda: metadata.is_writer, "node"))
            with metadata.for_store_tasks():
                group.create_task(self._with_role(lambda: metadata.runs_store_tasks, "store"))

    async def _with_role(self, has_role: Callable[[], bool], per: str) -> None:
        """Run the tasks of a role while this process has it.

        This polls: a process gets a role when another process releases a file lock, or when the nodes of a
        cluster choose it, and neither sends a notification.
        """
        tasks = [task for task in self._tasks if task.per == per]
        while tasks:
            while not has_role():  # noqa: ASYNC110
                await asyncio.sleep(self._poll_interval)
            async with asyncio.TaskGroup() as group:
                running = [group.create_task(self._keep(task), name=task.name) for task in tasks]
                while has_role():  # noqa: ASYNC110
                    await asyncio.sleep(self._poll_interval)
                for task in running:
                    task.cancel()
            for one in tasks:
                self._services.reports.pop(one.name, None)

    async def _keep(self, task: BackgroundTask) -> None:
        report = self._services.report
        while True:
            report(task.name, "runs")
            begun = monotonic()
            try:
                await task.run(self._services)
            except (MetadataBusy, MetadataOutage) as busy:
                # A node has lost contact with the others, and the engine has logged that once.
                log.debug("background task %s will restart in %g s: %s", task.name, self._delay, busy)
                state = f"waiting for other nodes: {busy}"
            except StorageFault as fault:  # no traceback: an upstream may be down for an hour
                log.warning(
                    "background task %s failed and will restart in %g s: %s", task.name, self._delay, fault
                )
                state = f"failed and will restart: {fault}"
                self._report_crash(task, fault, begun)
            except Exception as error:
                log.exception("background task %s failed and will restart in %g s", task.name, self._delay)
                state = f"failed and will restart: {type(error).__name__}: {error}"
                self._report_crash(task, error, begun)
            else:
                report(task.name, "done", 1)
                return
            report(task.name, state)
            await asyncio.sleep(self._delay)

    def _report_crash(self, task: BackgroundTask, error: Exception, begun: float) -> None:
        ran = monotonic() - begun
        report_crash(self._services, task.name, error, ran=ran, delay=self._delay, per=task.per)
