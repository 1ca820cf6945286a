"""Stores the tasks of new jobs: their status goes from New to Preparing, and then to Ready or Suspended.

A job runs only after all its tasks are stored. So it has a known size, does not depend on its manifest any
more, and never sees the objects that it creates itself.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing

from bleepstore.exchange import Services
from bleepstore.jobs.account_workers import AccountWorker, AccountWorkers
from bleepstore.jobs.job_errors import JobFailed
from bleepstore.jobs.job_reports import write_manifest
from bleepstore.jobs.job_space import TaskSpace
from bleepstore.jobs.job_state import PAGE, Job, job_reads
from bleepstore.jobs.manifest_generator import ManifestGenerator
from bleepstore.jobs.manifest_lines import INVALID, NewTask
from bleepstore.jobs.manifest_objects import stored_tasks
from bleepstore.metadata import MetadataFull
from bleepstore.metadata.job_commands import AddJobTasks
from bleepstore.metadata.job_records import NEW, PREPARING, READY, SUSPENDED, is_deletion, task_size


async def prepare_jobs(services: Services) -> None:
    """Run until cancelled."""
    async with aclosing(AccountWorkers(services, Preparer)) as workers:
        while True:
            await workers.poll()


class Preparer(AccountWorker):
    """Prepares the jobs of an account one after the other."""

    name = "job-manifests"
    statuses = (NEW, PREPARING)

    async def step(self) -> bool:
        record = await self.retries.next_job(self.statuses)
        if record is not None:
            self.state, job = f"prepares job {record.id}", Job(self.services, record, self.pace)
            await self.attempt(job, _prepare(job))
        return record is not None


async def _prepare(job: Job) -> None:
    """Raises Refused if a client cancels the job, and errors that are temporary."""
    await job.move(PREPARING)
    try:
        await _store_tasks(job)
        if not job.record.total:
            cause = "The manifest has no lines." if job.request.manifest else "No object matches the filter."
            raise JobFailed(INVALID, cause)
        status = SUSPENDED if job.request.confirmation_required else READY
        await job.move(status, PREPARING, manifest_etag=await write_manifest(job))
    except JobFailed as failure:
        await job.fail(failure)


async def _store_tasks(job: Job) -> None:
    """The only loop that drives a manifest or a listing. It takes turns by time, with or without tasks."""
    waiting: list[NewTask] = []
    space, pace = TaskSpace(job), job.pace
    async with aclosing(_missing_tasks(job)) as tasks:
        async for task in tasks:
            if task is not None:
                waiting.append(task)
            if len(waiting) == PAGE or pace.is_pause_due:
                await _add(job, space, waiting)
                waiting = []
                await pace.pause()
            elif pace.is_turn_over:
                await pace.next_turn()
    await _add(job, space, waiting)


async def _add(job: Job, space: TaskSpace, tasks: list[NewTask]) -> None:
    """Raises Refused if the job was cancelled, also without tasks."""
    await job.check_status()
    if not tasks:
        return
    await space.take(sum(task_size(task.bucket, task.key, task.version) for task in tasks))
    try:
        await job.apply(AddJobTasks, total=job.record.total, tasks=tuple(map(tuple, tasks)))
    except MetadataFull as error:
        if not is_deletion(job.record.request):
            raise
        # If it waited, its tasks would keep the space that a smaller job needs.
        raise JobFailed(
            "InsufficientStorage",
            f"The disk is full after {job.record.total:,} tasks were stored. Delete fewer objects first.",
        ) from error


async def _missing_tasks(job: Job) -> AsyncGenerator[NewTask | None, None]:
    """The tasks after those that were stored before a restart. ``None``: a step without a task."""
    source: AsyncGenerator[NewTask | None, None]
    request, stored = job.request, job.record.total
    if request.manifest is not None:
        source, skipped = stored_tasks(job.requests, request.manifest), stored
    else:
        assert request.manifest_generator is not None
        assert request.manifest_generator.s3_job_manifest_generator is not None
        last = await job_reads(job.services).tasks(job.record.seq, after=stored - 1, limit=1)
        generator = ManifestGenerator(request.manifest_generator.s3_job_manifest_generator)
        source, skipped = generator.tasks(job.services, job.requests, last[0].key if last else ""), 0
    async with aclosing(source):
        async for task in source:
            if task is not None and skipped:
                skipped -= 1
                yield None
            else:
                yield task
