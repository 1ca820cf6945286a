"""Calls the operations of S3 Control for batch jobs, as specs/features/jobs.md describes them.

Documents have the elements of AWS as attributes: ``JobId`` is ``job_id``.
Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_JobDescriptor.html
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TypeVar
from urllib.parse import quote, unquote

from bleepstore import xml
from bleepstore.client.job_requests import ACCOUNT
from bleepstore.client.signed_client import Client
from bleepstore.client.transport import ClientError
from bleepstore.errors import S3Error
from bleepstore.metadata.job_records import (
    MAX_UPLOAD_BYTES,
    MAX_UPLOAD_LINES,
    NEW,
    PREPARING,
    RESTORED,
    SUSPENDED,
    WAITING,
)
from bleepstore.xml import job_shapes as shapes
from bleepstore.xml.elements import CONTROL_NAMESPACE
from bleepstore.xml.job_shapes import JobDescriptor, JobListDescriptor

__all__ = [
    "ENDED",
    "JobCalls",
    "JobDescriptor",
    "JobListDescriptor",
    "Task",
    "counts",
    "is_restored",
    "report_folder",
    "wait_cause",
]
ENDED = ("Complete", "Cancelled", "Failed")
"""The statuses of a job that has ended."""
Task = dict[str, str | None]
"""``bucket``, ``key``, ``version_id``, and the ``code`` and ``message`` of a failure."""
_HEADERS = {"x-amz-account-id": ACCOUNT}
_Result = TypeVar("_Result")


class JobCalls:
    """The jobs of the client's account. All methods raise ClientError."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def create(self, request: shapes.CreateJobRequest) -> str:
        """The id of the new job. The same request returns the same job again."""
        reply = await self._call("POST", "", body=xml.write(request, namespace=CONTROL_NAMESPACE))
        return _read(shapes.CreateJobResult, reply).job_id or ""

    async def check_may_create(self) -> None:
        """Check the permission for :meth:`create`, and raise the error that it would. Nothing changes."""
        try:
            await self._call("POST", "/none/tasks")  # the same action, for a job that does not exist
        except ClientError as error:
            if error.code != "NotFoundException":
                raise

    async def describe(self, job_id: str) -> JobDescriptor:
        """The status, the progress and the request of a job."""
        return _read(shapes.DescribeJobResult, await self._call("GET", f"/{job_id}")).job or JobDescriptor()

    async def send_keys(self, job_id: str, bucket: str, keys: Sequence[str]) -> None:
        """Send all keys of a job with an uploaded manifest. Its status must be ``Preparing``."""
        sent = 0
        for lines in _pages(bucket, keys):
            query = {"after": str(sent), **({"last": ""} if sent + len(lines) == len(keys) else {})}
            await self._call("POST", f"/{job_id}/tasks", query, "".join(lines).encode())
            sent += len(lines)

    async def request_status(self, job_id: str, status: str) -> None:
        """Confirm a job with the status ``Ready``, or cancel it with ``Cancelled``."""
        await self._call("POST", f"/{job_id}/status", {"requestedJobStatus": status})

    async def page_of_jobs(self, token: str = "", limit: int = 0) -> tuple[Sequence[JobListDescriptor], str]:
        """Jobs, the newest first, and the token of the next page or ``""``. ``limit`` 0: the maximum."""
        page = _read(shapes.ListJobsResult, await self._call("GET", "", _paging(token, limit)))
        return page.jobs or (), page.next_token or ""

    async def page_of_tasks(
        self, job_id: str, token: str = "", limit: int = 0, *, failed: bool = False
    ) -> tuple[Sequence[Task], str]:
        """One page of a job's tasks. A pending task has a message if its line of the manifest is invalid."""
        query = _paging(token, limit) | ({"failed": ""} if failed else {})
        page = await self._client.document("GET", f"/v20180820/jobs/{job_id}/tasks", query, headers=_HEADERS)
        tasks: list[Task] = [
            {
                "bucket": task.findtext("{*}Bucket", ""),
                "key": unquote(task.findtext("{*}Key", "")),
                "version_id": task.findtext("{*}VersionId"),
                "code": task.findtext("{*}ErrorCode"),
                "message": task.findtext("{*}ResultMessage"),
            }
            for task in page.iterfind("{*}Tasks/{*}member")
        ]
        return tasks, page.findtext("{*}NextToken") or ""

    async def _call(
        self, method: str, path: str, query: Mapping[str, str] | None = None, body: bytes = b""
    ) -> bytes:
        reply = await self._client.request(method, f"/v20180820/jobs{path}", query, _HEADERS, body)
        return await reply.read()


def counts(job: JobDescriptor | JobListDescriptor) -> dict[str, int]:
    """The numbers of tasks: ``total``, ``succeeded`` and ``failed``."""
    progress = job.progress_summary or shapes.JobProgressSummary()
    return {
        "total": progress.total_number_of_tasks or 0,
        "succeeded": progress.number_of_tasks_succeeded or 0,
        "failed": progress.number_of_tasks_failed or 0,
    }


def wait_cause(job: JobDescriptor) -> str | None:
    """Why the job waits, if it got a temporary error."""
    return None if job.status in ENDED else (job.status_update_reason or "").partition(WAITING)[2] or None


def is_restored(job: JobDescriptor) -> bool:
    """Whether the job waits for a confirmation because of a restore."""
    return job.status in (NEW, PREPARING, SUSPENDED) and (job.status_update_reason or "").startswith(RESTORED)


def report_folder(job: JobDescriptor) -> tuple[str, str] | None:
    """Bucket and folder of the job's report, if it writes one."""
    if job.report is None or not job.report.enabled:
        return None
    bucket = (job.report.bucket or "").rpartition(":")[2].removesuffix("/")
    folder = f"{job.report.prefix.removesuffix('/')}/" if job.report.prefix else ""
    return bucket, f"{folder}job-{job.job_id}/"


def _paging(token: str, limit: int) -> dict[str, str]:
    return ({"nextToken": token} if token else {}) | ({"maxResults": str(limit)} if limit else {})


def _pages(bucket: str, keys: Sequence[str]) -> Iterator[list[str]]:
    """The lines of each request. Without keys, there is one empty page."""
    lines: list[str] = []
    size = 0
    for key in keys:
        line = f"{bucket},{quote(key)}\n"
        if len(lines) == MAX_UPLOAD_LINES or size + len(line) > MAX_UPLOAD_BYTES:
            yield lines
            lines = []
            size = 0
        lines.append(line)
        size += len(line)
    yield lines


def _read(shape: type[_Result], reply: bytes) -> _Result:
    try:
        return xml.read(shape, reply)
    except S3Error as error:
        message = "the response is not an S3 Control document: is this a BleepStore server?"
        raise ClientError(502, "NotBleepStore", message) from error
