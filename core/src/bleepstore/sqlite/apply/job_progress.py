"""The commands of batch jobs, and the commands of objects that do their tasks."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata import job_commands as c
from bleepstore.metadata.commands import Command, Release, Reserve
from bleepstore.metadata.job_records import (
    ENDS,
    EXPIRED_JOBS,
    KEPT_TIME,
    MAX_OPEN_JOBS,
    NEW,
    PREPARING,
    SUCCEEDED,
    SUSPENDED,
)
from bleepstore.sqlite.apply.skipped_rows import is_intact
from bleepstore.sqlite.apply.transaction import Transaction
from bleepstore.sqlite.checksums.row_checksums import check, check_where

FORGOTTEN_TASKS = 500
"""Tasks that one command deletes."""
KEPT_FAILURES = 1000
"""At least this many failed tasks of a job are kept with it."""
_CHANGED = ("status", "priority", "tags", "reason", "failure_code", "failure", "manifest_etag")
_TASK = "job = ? AND number = ?"
_RANGE = "job = ?1 AND number > ?2 AND number <= ?3"


def create_job(transaction: Transaction, command: c.CreateJob) -> str:
    db = transaction.connection
    if transaction.applied:  # a damaged job could change the result on this node only
        check_where(db, "jobs", "TRUE", ())
    existing = db.execute("SELECT id FROM jobs WHERE owner = ? AND token = ?", (command.owner, command.token))
    for (job_id,) in existing.fetchall():
        return str(job_id)
    query = "SELECT count(*) FROM jobs WHERE ended IS NULL AND +owner = ?"
    if db.execute(query, (command.owner,)).fetchone()[0] >= MAX_OPEN_JOBS:
        raise Refused(Reason.JOB_STATE)
    query = "SELECT seq FROM jobs WHERE ended < ? AND forgotten >= total ORDER BY ended, seq LIMIT ?"
    expired = db.execute(query, (command.at - KEPT_TIME, EXPIRED_JOBS)).fetchall()
    expired = [job for job in expired if is_intact(transaction, ("jobs", "job_tasks"), *job)]
    db.executemany("DELETE FROM job_tasks WHERE job = ?", expired)
    db.executemany("DELETE FROM jobs WHERE seq = ?", expired)
    db.execute(
        "INSERT INTO jobs (seq, id, owner, token, status, priority, created, tags, creator, request) "
        "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
        (
            *(transaction.next(), command.job_id, command.owner, command.token, NEW, command.priority),
            *(command.at, command.tags, command.creator, command.request),
        ),
    )
    return command.job_id


def _read(transaction: Transaction, job: int, columns: str) -> Any:
    """Columns of a job. Raises Refused JOB_STATE if it does not exist."""
    check(transaction.connection, "jobs", job)
    row = transaction.connection.execute(f"SELECT {columns} FROM jobs WHERE seq = ?", (job,)).fetchone()
    if row is None:
        raise Refused(Reason.JOB_STATE)
    return row


def change_job(transaction: Transaction, command: c.ChangeJob) -> None:
    (status,) = _read(transaction, command.job, "status")
    if command.expected and status not in command.expected:
        raise Refused(Reason.JOB_STATE, status)
    transaction.next()
    values = {name: getattr(command, name) for name in _CHANGED}
    values["suspended"] = command.at if command.status == SUSPENDED else None
    values["ended"] = command.at if command.status in ENDS.values() else None
    columns = ", ".join(f"{name} = coalesce(?, {name})" for name in values)
    transaction.connection.execute(
        f"UPDATE jobs SET {columns} WHERE seq = ?", (*values.values(), command.job)
    )


def add_tasks(transaction: Transaction, command: c.AddJobTasks) -> None:
    if _read(transaction, command.job, "status, total") != (PREPARING, command.total):
        raise Refused(Reason.JOB_STATE)
    transaction.next()
    transaction.connection.executemany(
        "INSERT INTO job_tasks (job, number, bucket, key, version, message) VALUES (?, ?, ?, ?, ?, ?)",
        [(command.job, number, *task) for number, task in enumerate(command.tasks, command.total + 1)],
    )
    total = command.total + len(command.tasks)
    transaction.connection.execute("UPDATE jobs SET total = ? WHERE seq = ?", (total, command.job))


def run_task(transaction: Transaction, command: Command, apply: Callable[[Transaction, Any], Any]) -> Any:
    """Apply the command of a task, and mark the task as succeeded. Raises Refused, also JOB_STATE."""
    if isinstance(command, Reserve | Release):
        return apply(transaction, command)
    db = transaction.connection
    task = [int(number) for number in command.id.split(" ")[1:3]]
    check(db, "job_tasks", *task)
    is_open = db.execute(f"SELECT 1 FROM job_tasks WHERE {_TASK} AND status IS NULL", task).fetchone()
    if (
        not is_open and getattr(command, "reservation", None) is None
    ):  # a gateway has changed the cloud already
        raise Refused(Reason.JOB_STATE)
    result = apply(transaction, command)
    db.execute(f"UPDATE job_tasks SET status = {SUCCEEDED} WHERE {_TASK} AND status IS NULL", task)
    return result


def record_tasks(transaction: Transaction, command: c.RecordJobTasks) -> None:
    db = transaction.connection
    (done, ended) = _read(transaction, command.job, "done, ended")
    if ended is not None or command.last < done:
        raise Refused(Reason.JOB_STATE)
    transaction.next()
    db.executemany(
        f"UPDATE job_tasks SET status = ?, code = ?, message = ? WHERE {_TASK} AND status IS NULL",
        [(status, code, message, command.job, number) for number, status, code, message in command.failures],
    )
    tasks = command.job, done, command.last
    check_where(db, "job_tasks", _RANGE, tasks)
    if command.has_run:
        db.execute(f"UPDATE job_tasks SET status = {SUCCEEDED} WHERE {_RANGE} AND status IS NULL", tasks)
    counts = f"coalesce(sum(status = {SUCCEEDED}), 0), coalesce(sum(status != {SUCCEEDED}), 0)"
    succeeded, failed = db.execute(f"SELECT {counts} FROM job_tasks WHERE {_RANGE}", tasks).fetchone()
    db.execute(
        "UPDATE jobs SET done = ?, succeeded = succeeded + ?, failed = failed + ?, "
        "active_time = active_time + ? WHERE seq = ?",
        (command.last, succeeded, failed, command.active_time, command.job),
    )


def forget_tasks(transaction: Transaction, command: c.ForgetJobTasks) -> None:
    db = transaction.connection
    (first, ended) = _read(transaction, command.job, "forgotten, ended")
    if ended is None:
        raise Refused(Reason.JOB_STATE)
    transaction.next()
    last = first + FORGOTTEN_TASKS
    check_where(db, "job_tasks", _RANGE, (command.job, 0, last))
    (kept,) = db.execute(f"SELECT count(*) FROM job_tasks WHERE {_RANGE}", (command.job, 0, first)).fetchone()
    db.execute(
        f"DELETE FROM job_tasks WHERE {_RANGE} AND (?4 OR coalesce(status, {SUCCEEDED}) = {SUCCEEDED})",
        (command.job, first, last, kept >= KEPT_FAILURES),
    )
    db.execute("UPDATE jobs SET forgotten = ? WHERE seq = ?", (last, command.job))
