"""The commands of batch jobs. ``job`` is the seq of a job. See :mod:`bleepstore.metadata.job_records`."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import JOB_LEVEL, Command
from bleepstore.metadata.commands.command_base import ADDED_TAGS_LEVEL


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class CreateJob(Command):
    """Add a job with the status New, unless the owner has one with this token. Result: str, its id.

    It also deletes some jobs that have expired. Refused: JOB_STATE if the owner has too many open jobs.
    """

    job_id: str
    owner: str
    token: str
    priority: int
    tags: bytes
    creator: str
    request: bytes

    def _level(self) -> int:
        """The feature level. A job that adds tags needs a higher one."""
        return ADDED_TAGS_LEVEL if b"<Operation><S3AddObjectTagging" in self.request else JOB_LEVEL

    level = property(_level)  # see Command.level


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ChangeJob(Command):
    """Set the fields of a job that are not ``None``. Result: None. Refused: JOB_STATE."""

    is_short = True
    frees = True  # so that a job that fills the disk can be cancelled
    level = JOB_LEVEL

    job: int
    expected: tuple[str, ...] = ()
    """The job must have one of these statuses. By default any."""
    status: str | None = None
    priority: int | None = None
    tags: bytes | None = None
    reason: str | None = None
    failure_code: str | None = None
    failure: str | None = None
    manifest_etag: str | None = None


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class AddJobTasks(Command):
    """Append tasks. Result: None. Refused: JOB_STATE unless the job is Preparing and has ``total`` tasks."""

    is_short = True
    level = JOB_LEVEL

    job: int
    total: int
    tasks: tuple[tuple[str, str, str, str], ...]
    """Bucket, key, version and message of each."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RecordJobTasks(Command):
    """Record outcomes, and count all tasks up to ``last``. Result: None. Refused: JOB_STATE.

    Tasks that have an outcome keep it.
    """

    is_short = True
    frees = True
    level = JOB_LEVEL

    job: int
    last: int
    failures: tuple[tuple[int, int, str, str], ...] = ()
    """Number, HTTP status, code and message of each task that has failed."""
    has_run: bool = True
    """Whether all other tasks have succeeded. Otherwise those without an outcome have not run."""
    active_time: int = 0
    """Milliseconds that these tasks took."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ForgetJobTasks(Command):
    """Delete the next tasks of a job that has ended, except for its first failures. Result: None.

    Refused: JOB_STATE.
    """

    is_short = True
    frees = True
    level = JOB_LEVEL

    job: int
