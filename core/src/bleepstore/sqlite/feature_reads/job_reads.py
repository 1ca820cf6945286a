"""Reads of the tables of batch jobs. A backup of a store with a lower feature level lacks these tables."""

from __future__ import annotations

import json
from collections.abc import Collection, Sequence

from bleepstore.metadata.commands import JOB_LEVEL
from bleepstore.metadata.job_records import (
    JOB_BYTES,
    LONG_TASK,
    PAGE_BYTES,
    SUCCEEDED,
    TASK_BYTES,
    JobReads,
    JobRecord,
    JobSize,
    JobTask,
    OpenJob,
)
from bleepstore.sqlite.feature_reads.intact_pages import intact_rows
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.scan import Scan

_JOBS = f"SELECT {', '.join(JobRecord._fields)} FROM jobs"
_HAS_STATUS = "(?1 = '[]' OR status IN (SELECT value FROM json_each(?1)))"
_IS_OPEN = "(ended IS NULL OR forgotten < total)"
_QUEUE = f"""
    SELECT seq, {", ".join(OpenJob._fields)} FROM jobs INDEXED BY jobs_open
    WHERE {_IS_OPEN} AND {_HAS_STATUS} AND coalesce(?2, owner) = owner ORDER BY priority DESC, seq"""
_WITH_REASON = f"""
    SELECT id FROM jobs INDEXED BY jobs_open
    WHERE {_IS_OPEN} AND {_HAS_STATUS} AND instr(reason, ?2) = 1 ORDER BY priority DESC, seq"""
_NEXT_TASKS = "job = ?1 AND number > ?2 ORDER BY number LIMIT ?3"
_TASK = f"({TASK_BYTES} + length(CAST(bucket || key || version AS BLOB)))"
_SIZES = f"""
    SELECT seq, status, {_IS_OPEN}, {JOB_BYTES} + length(request) + length(tags) +
        CASE WHEN {_IS_OPEN} AND NOT ?2 THEN 0 ELSE
            (SELECT coalesce(sum({_TASK} + {PAGE_BYTES} * ({_TASK} > {LONG_TASK})), 0)
             FROM job_tasks WHERE job = seq) END
    FROM jobs WHERE owner = ?1 ORDER BY seq"""


class SqliteJobReads(JobReads):
    def __init__(self, reader: Reader, scan: Scan) -> None:
        self._reader = reader
        self._scan = scan

    async def job(self, job: str) -> JobRecord | None:
        rows = self._reader.few_rows(f"{_JOBS} WHERE id = ?", (job,)) if self._has_jobs() else ()
        if not rows:
            return None
        record = JobRecord._make(rows[0])
        self._reader.check("jobs", record.seq)
        return record

    async def of_owner(
        self, owner: str, statuses: Collection[str], *, before: int | None, limit: int
    ) -> Sequence[JobRecord]:
        which = "seq IN (SELECT seq FROM jobs WHERE owner = ?2) AND seq < ?3 ORDER BY seq DESC LIMIT ?4"
        return await self._jobs(which, statuses, owner, before or (1 << 63) - 1, limit)

    async def open_jobs(self, statuses: Collection[str], limit: int) -> Sequence[JobRecord]:
        which = f"{_IS_OPEN} ORDER BY priority DESC, seq LIMIT ?2"
        return await self._jobs(which, statuses, limit)

    async def tasks(self, job: int, *, after: int, limit: int, failed: bool = False) -> Sequence[JobTask]:
        which = f"AND status != {SUCCEEDED}" if failed else ""
        rows = await self._reader.rows(
            f"SELECT {', '.join(JobTask._fields)} FROM job_tasks WHERE job = ? AND number > ? {which} "
            "ORDER BY number LIMIT ?",
            (job, after, limit),
        )
        self._reader.check_where("job_tasks", _NEXT_TASKS, (job, after, limit))
        return [JobTask._make(row) for row in rows]

    async def queue(self, statuses: Collection[str], owner: str | None = None) -> Sequence[OpenJob]:
        """The open jobs with these statuses, except damaged ones."""
        values = json.dumps([*statuses]), owner
        rows = await intact_rows(self._reader, _QUEUE, values, ("jobs", 1)) if self._has_jobs() else ()
        return [OpenJob._make(row[1:]) for row in rows]

    async def with_reason(self, statuses: Collection[str], reason: str) -> Sequence[str]:
        values = json.dumps([*statuses]), reason
        return [job for (job,) in await self._reader.rows(_WITH_REASON, values)] if self._has_jobs() else ()

    async def sizes(self, owner: str, *, open_tasks: bool) -> Sequence[JobSize]:
        rows = await self._scan.rows_in_turn(_SIZES, (owner, open_tasks)) if self._has_jobs() else ()
        return [JobSize(seq, status, is_open == 1, size) for seq, status, is_open, size in rows]

    async def _jobs(self, which: str, statuses: Collection[str], *values: str | int) -> Sequence[JobRecord]:
        if not self._has_jobs():
            return ()
        query = f"{_JOBS} WHERE {_HAS_STATUS} AND {which}"
        return [
            JobRecord._make(row) for row in await self._reader.rows(query, (json.dumps([*statuses]), *values))
        ]

    def _has_jobs(self) -> bool:
        return self._reader.feature_level() >= JOB_LEVEL
