"""The plugin for batch jobs."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence

from bleepstore.app.feature import DisabledFeature, Feature, lazy
from bleepstore.exchange import Services
from bleepstore.metadata.job_records import (
    CANCELLED,
    CANCELLING,
    NEW,
    PREPARING,
    RESTORED,
    SUSPENDED,
)
from bleepstore.plugin import BackgroundTask, CommandSpec, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.s3.endpoints import ControlRow, ControlRows

IDLE_INTERVAL = 1.0
"""Seconds between two checks for the first job."""
NAMED_JOBS = 5
"""Maximum number of ids in a problem."""
EXAMPLES = (
    "bleepstore batch tag s3://photos/2026/ --add year=2026  # keeps the other tags",
    "bleepstore batch copy s3://photos/2026/ --newer-than 1h --to s3://archive/photos/",
    "bleepstore batch delete s3://photos/tmp/ --dry-run  # only list the objects",
    "bleepstore batch list",
    "bleepstore batch untag s3://photos/2026/ --suffix .jpg",
    "bleepstore batch acl s3://photos/2026/ --set private",
    "bleepstore batch retention s3://contracts --mode GOVERNANCE --until 30d",
    "bleepstore batch legal-hold s3://contracts/2026/ --set on",
    "bleepstore batch encrypt s3://secrets --key payroll",
    'bleepstore batch show "$JOB"',
    'bleepstore batch wait "$JOB"',
    'bleepstore batch confirm "$JOB"',
    'bleepstore batch cancel "$JOB"',
)


def _rows() -> Iterable[ControlRow]:
    from bleepstore_features.jobs.operations.calls import ROWS

    return ROWS


class JobsPlugin(Feature):
    name = "jobs"
    commands = (
        CommandSpec(
            name="batch",
            help="tag, copy, lock or delete many objects with a job",
            module="bleepstore_features.jobs.commands.batch",
            group="Objects",
            examples=EXAMPLES,
        ),
    )

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        services.shared.setdefault(ControlRows, ControlRows()).append(_rows)

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        return _task("job-manifests", lazy("bleepstore_features.jobs.preparation.prepare_jobs")), _task(
            "jobs", lazy("bleepstore_features.jobs.runner.run_jobs")
        )

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="jobs", run=_restored_jobs),)

    def when_disabled(self) -> DisabledFeature:
        return DisabledJobs(self)


class DisabledJobs(DisabledFeature):
    """Jobs can be read and cancelled. Only a cancelled job makes progress: it writes its report and ends."""

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        services.shared.setdefault(ControlRows, ControlRows()).append(self._rows)

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        return (
            _task(
                "jobs", lazy("bleepstore_features.jobs.runner.end_cancelled_jobs"), (CANCELLING, CANCELLED)
            ),
        )

    def _rows(self) -> Iterable[ControlRow]:
        from bleepstore_features.jobs.operations.calls import rows_when_disabled

        return rows_when_disabled(self.refusal)


async def _restored_jobs(services: Services) -> Sequence[Problem]:
    reads = services.metadata.jobs
    ids = () if reads is None else await reads.with_reason((NEW, PREPARING, SUSPENDED), RESTORED)
    if not ids:
        return ()
    return (
        Problem(
            kind="restored-jobs",
            severity="warning",
            text=(
                "The store was restored to an earlier state, and these batch jobs are waiting for "
                f"confirmation: {_first(ids)}."
            ),
            remedy=(
                "Using credentials for the job's account, review the job with `bleepstore batch show "
                f"{ids[0]}`. Then run `bleepstore batch confirm {ids[0]}` or `bleepstore batch cancel "
                f"{ids[0]}`." + " Do the same for the other jobs." * (len(ids) > 1)
            ),
        ),
    )


def _first(ids: Sequence[str]) -> str:
    more = f" and {len(ids) - NAMED_JOBS:,} more" if ids[NAMED_JOBS:] else ""
    return ", ".join(ids[:NAMED_JOBS]) + more


def _task(
    name: str, work: Callable[[Services], Awaitable[None]], statuses: Sequence[str] = ()
) -> BackgroundTask:
    """A task that calls ``work`` at the first open job with one of the statuses. Most servers have none."""

    async def run(services: Services) -> None:
        if (reads := services.metadata.jobs) is not None:
            while not await reads.open_jobs(statuses, 1):  # noqa: ASYNC110 - other processes add jobs
                await asyncio.sleep(IDLE_INTERVAL)
            await work(services)

    return BackgroundTask(name=name, run=run)


plugin = JobsPlugin()
