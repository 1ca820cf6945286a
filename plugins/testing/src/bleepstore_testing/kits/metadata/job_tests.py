"""Batch jobs and their tasks, for engines with ``jobs``."""

from __future__ import annotations

from typing import Any

import pytest
from bleepstore.metadata import Reason
from bleepstore.metadata import commands as c
from bleepstore.metadata.job_commands import AddJobTasks, ChangeJob, CreateJob, ForgetJobTasks, RecordJobTasks
from bleepstore.metadata.job_records import (
    COMPLETE,
    KEPT_TIME,
    NEW,
    PREPARING,
    SUCCEEDED,
    JobReads,
    JobRecord,
    task_name,
)

from bleepstore_testing.kits.metadata.kit_store import OWNER, KitBase, Store, refused


def _reads(store: Store) -> JobReads:
    assert store.engine.jobs is not None
    return store.engine.jobs


async def _job(store: Store, job_id: str) -> JobRecord:
    job = await _reads(store).job(job_id)
    assert job is not None
    return job


async def _create(store: Store, name: str, **fields: Any) -> JobRecord:
    if store.engine.jobs is None:
        pytest.skip("the engine does not support batch jobs")
    values = {"job_id": name, "token": name, "priority": 0, "creator": "", **store.stamp(), **fields}
    return await _job(
        store, await store.engine.apply(CreateJob(owner=OWNER, tags=b"", request=b"", **values))
    )


class JobTests(KitBase):
    """The commands of jobs, and commands whose ids name a task."""

    @pytest.fixture
    async def job(self, store: Store) -> JobRecord:
        """A job with the tasks ``a``, ``b`` and ``c``. Skips the test if the engine has no jobs."""
        job = await _create(store, "first")
        await store.apply(ChangeJob, job=job.seq, expected=(NEW,), status=PREPARING)
        await store.apply(
            AddJobTasks, job=job.seq, total=0, tasks=tuple(("bucket", key, "", "") for key in "abc")
        )
        return job

    async def test_change_of_a_job_needs_one_of_the_expected_statuses(self, store: Store) -> None:
        """A runner must not continue a job that a client has just cancelled."""
        job = await _create(store, "first")
        with refused(Reason.JOB_STATE):
            await store.apply(ChangeJob, job=job.seq, expected=(PREPARING,), status=COMPLETE, priority=7)
        assert await _reads(store).job(job.id) == job
        await store.apply(ChangeJob, job=job.seq, expected=(COMPLETE, NEW), status=PREPARING)
        assert (await _job(store, job.id)).status == PREPARING

    async def test_command_of_a_task_is_applied_once(self, store: Store, job: JobRecord) -> None:
        """A restart does not allow a repetition. A refused command leaves its task open."""
        bucket = await store.make_bucket()

        async def delete(number: int, **fields: Any) -> None:
            stamp = store.stamp()
            stamp["id"] = task_name(job.seq, number) + stamp["id"]
            await store.engine.apply(c.DeleteObject(**stamp, bucket=bucket.id, key="a", **fields))

        await store.put(bucket, "a")
        await delete(1)
        with refused(Reason.NO_SUCH_KEY):
            await delete(2, condition=c.Condition(if_match=("*",)))
        await store.put(bucket, "a")
        await store.reopen()
        with refused(Reason.JOB_STATE):
            await delete(1)
        await store.object(bucket, "a")
        tasks = await _reads(store).tasks(job.seq, after=0, limit=9)
        assert [task.status for task in tasks] == [SUCCEEDED, None, None]

    async def test_ended_job_keeps_its_counts_and_failures_until_it_expires(
        self, store: Store, job: JobRecord
    ) -> None:
        """A new job deletes it."""
        await store.apply(RecordJobTasks, job=job.seq, last=3, failures=((2, 404, "NoSuchKey", "missing"),))
        await store.apply(ChangeJob, job=job.seq, status=COMPLETE)
        await store.apply(ForgetJobTasks, job=job.seq)
        ended = await _job(store, job.id)
        assert ended.succeeded == 2
        assert ended.failed == 1
        assert await _reads(store).open_jobs((), 9) == []
        assert [task.key for task in await _reads(store).tasks(job.seq, after=0, limit=9)] == ["b"]
        await _create(store, "later", at=(ended.ended or 0) + KEPT_TIME + 1)
        assert await _reads(store).job(job.id) is None
        assert await _reads(store).tasks(job.seq, after=0, limit=9) == []

    async def test_jobs_are_unique_by_token_and_open_by_priority(self, store: Store, job: JobRecord) -> None:
        """Tasks are not added twice either."""
        assert (await _create(store, "other", token=job.id)).id == job.id
        urgent = await _create(store, "urgent", priority=1)
        assert [one.id for one in await _reads(store).open_jobs((), 9)] == [urgent.id, job.id]
        with refused(Reason.JOB_STATE):
            await store.apply(AddJobTasks, job=job.seq, total=0, tasks=(("bucket", "a", "", ""),))

    async def test_queue_and_sizes_of_an_account_equal_those_from_its_records(
        self, store: Store, job: JobRecord
    ) -> None:
        """An engine can replace these two reads by faster ones."""
        reads = _reads(store)
        urgent = await _create(store, "urgent", priority=1)
        await store.apply(AddJobTasks, job=job.seq, total=3, tasks=(("bucket", "ü" * 500, "null", ""),))
        assert [queued.id for queued in await reads.queue((), OWNER)] == [urgent.id, job.id]
        assert [*await reads.queue((NEW,))] == await JobReads.queue(reads, (NEW,))
        assert not [*await reads.queue((), "other"), *await reads.sizes("other", open_tasks=True)]
        for open_tasks in (False, True):
            expected = await JobReads.sizes(reads, OWNER, open_tasks=open_tasks)
            assert [*await reads.sizes(OWNER, open_tasks=open_tasks)] == expected
