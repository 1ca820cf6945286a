"""The status of a job in plain words.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/batch-ops-job-status.html
"""

from __future__ import annotations

from datetime import datetime
from typing import NamedTuple

from bleepstore.client.jobs import ENDED, JobDescriptor, JobListDescriptor, counts
from bleepstore.terminal import counted

_STAGES = {
    "New": "Listing objects",
    "Preparing": "Listing objects",
    "Suspended": "Needs confirmation",
    "Ready": "Waiting",
    "Active": "Running",
    "Pausing": "Paused",
    "Completing": "Running",
    "Complete": "Done",
}
"""Other statuses keep their names."""
_WITH_FAILURES = "Done with failures"
_TONES = {"Done": "good", "Needs confirmation": "warning", _WITH_FAILURES: "warning", "Failed": "bad"}


class JobState(NamedTuple):
    id: str
    description: str
    status: str
    created: datetime | None
    total: int
    succeeded: int
    failed: int

    @classmethod
    def of(cls, job: JobDescriptor | JobListDescriptor) -> JobState:
        created = datetime.fromisoformat(job.creation_time) if job.creation_time else None
        operation = job.operation if isinstance(job.operation, str) else "Job"
        return cls(job.job_id or "", job.description or operation, job.status or "", created, **counts(job))

    @property
    def stage(self) -> str:
        has_failures = self.status == "Complete" and self.failed
        return _WITH_FAILURES if has_failures else _STAGES.get(self.status, self.status)

    @property
    def tone(self) -> str:
        """The class of its badge."""
        return _TONES.get(self.stage, "")

    @property
    def done(self) -> int:
        return self.succeeded + self.failed

    @property
    def has_ended(self) -> bool:
        return self.status in ENDED

    @property
    def is_listing(self) -> bool:
        return self.status in ("New", "Preparing")

    @property
    def is_busy(self) -> bool:
        """Whether its status changes without a person."""
        return not self.has_ended and self.status != "Suspended"

    @property
    def progress(self) -> str:
        if self.is_listing:
            return f"{counted(self.total, 'object')} so far"
        if not self.is_busy and self.succeeded in (0, self.total) and not self.failed:
            return counted(self.total, "object")
        failed = f", {self.failed:,} failed" if self.failed else ""
        return f"{self.succeeded:,} of {counted(self.total, 'object')}{failed}"

    def for_script(self) -> dict[str, str | int]:
        return {name: getattr(self, name) for name in ("id", "stage", "done", "total", "progress")}
