"""Limits the bytes that the jobs of an account and their tasks take in the metadata.

Only the job that the account's worker prepares gets tasks, so they are counted once and the sum is kept.
The limit is apart from the usage of the quota, because an account whose quota is full needs jobs to delete
objects.

See ``specs/features/jobs.md``.
"""

from __future__ import annotations

from contextlib import suppress

from bleepstore.exchange import Services
from bleepstore.metadata import Refused
from bleepstore.metadata.job_commands import ChangeJob
from bleepstore.metadata.job_records import CANCELLABLE, EXPIRED_JOBS, JobSize, is_deletion

from bleepstore_features.jobs.errors import JobError, JobFailed, JobWaits
from bleepstore_features.jobs.state import BatchJob, job_reads

MIB = 1024 * 1024
MIN_BYTES, MAX_BYTES = MIB, 4096 * MIB
"""The limit of an account is its quota, within these bounds. Without a quota, it is the maximum."""
DELETION_BYTES = 8 * MIB
"""Jobs that delete objects can exceed the limit by this much."""
MAX_ENDED_BYTES = 64 * MIB
"""Jobs that have ended are kept while they take at most this much, and at most half of the limit."""


async def account_limit(services: Services, owner: str) -> int:
    if services.objects._lists_cloud:  # a served bucket enforces no quotas
        return MAX_BYTES
    quota = (await services.metadata.usage(owner)).max_bytes
    return MAX_BYTES if quota is None else min(max(quota, MIN_BYTES), MAX_BYTES)


async def expire_surplus_jobs(services: Services, owner: str, request: bytes) -> None:
    """Let ended jobs expire early if they take too much. The command CreateJob then deletes them.

    ``request`` creates the new job. Raises S3Error TooManyRequestsException if the open jobs leave no space.
    """
    limit = await account_limit(services, owner)
    jobs = await job_reads(services).sizes(owner, open_tasks=False)
    if sum(job.size for job in jobs if job.is_open) > limit + _addition(request):
        message = (
            f"The account's unfinished jobs use more than {limit:,} bytes. Cancel some, or wait for them to "
            "finish."
        )
        raise JobError("TooManyRequestsException", message)
    ended = [job for job in jobs if not job.is_open]
    for job in _surplus(ended, min(limit // 2, MAX_ENDED_BYTES)):
        # The time of this command becomes the end of the job.
        expiry = ChangeJob(id=services.new_id(), at=0, job=job.seq, status=job.status)
        with suppress(Refused):  # another request has deleted it
            await services.metadata.apply(expiry)


def _surplus(jobs: list[JobSize], allowed: int) -> list[JobSize]:
    """The oldest jobs, without which the others fit. If one command cannot delete them all, the largest."""
    excess = sum(job.size for job in jobs) - allowed
    oldest = []
    for job in jobs:
        if excess <= 0:
            break
        oldest.append(job)
        excess -= job.size
    return sorted(oldest, key=lambda job: -job.size)[:EXPIRED_JOBS]


def _addition(request: bytes) -> int:
    return DELETION_BYTES if is_deletion(request) else 0


class TaskSpace:
    """The bytes that are left for the tasks of a job that is being prepared."""

    def __init__(self, job: BatchJob) -> None:
        self._job = job
        self._left = 0

    async def take(self, size: int) -> None:
        """Reserve space before tasks are added.

        Raises JobFailed, and JobWaits if jobs that are ending will free space.
        """
        if size > self._left:  # at the beginning, and at the limit: other jobs may have ended since then
            await self._count(size)
        self._left -= size

    async def _count(self, needed: int) -> None:
        services = self._job.services
        record = self._job.record
        limit = await account_limit(services, record.owner) + _addition(record.request)
        jobs = await job_reads(services).sizes(record.owner, open_tasks=True)
        self._left = limit - sum(job.size for job in jobs)
        if needed <= self._left:
            return
        if needed <= self._left + sum(
            job.size for job in jobs if job.is_open and job.status not in CANCELLABLE
        ):
            raise JobWaits("the tasks of jobs that are finishing must be deleted first.")
        others = sum(job.size for job in jobs if job.seq != record.seq)
        raise JobFailed(
            "TaskStorageExceeded",
            f"The account's jobs may store {limit:,} bytes. Other jobs use {others:,}, and this one has "
            f"reached the limit after {record.total:,} tasks. Split it, or wait for the other jobs.",
        )
