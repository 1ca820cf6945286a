"""The calls of :mod:`bleepstore.client.jobs` for a command, which has no event loop."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Coroutine, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, TypeVar

from bleepstore.cli.options import admin_client
from bleepstore.client.blocking import BlockingClient
from bleepstore.client.http_transport import TIMEOUT
from bleepstore.client.jobs import JobCalls, Task
from bleepstore.client.transport import ClientError
from bleepstore.terminal import CommandFailed
from bleepstore.user_input.bucket_addresses import Address
from bleepstore.xml import job_shapes as shapes

BEGINNING = 8192
"""Bytes of a manifest from which its columns are counted."""
Result = TypeVar("Result")


class JobClient:
    """A blocking client for jobs.

    All methods raise CommandFailed. The client can still be used after a KeyboardInterrupt.
    """

    def __init__(self, server: BlockingClient) -> None:
        self._run = server.run
        self._client = server.client
        self._calls = JobCalls(server.client)

    def create(self, request: shapes.CreateJobRequest) -> str:
        return self._call(self._calls.create(request))

    def describe(self, job_id: str) -> shapes.JobDescriptor:
        return self._call(self._calls.describe(job_id))

    def send_keys(self, job_id: str, bucket: str, keys: Sequence[str]) -> None:
        self._call(self._calls.send_keys(job_id, bucket, keys))

    def request_status(self, job_id: str, status: str) -> None:
        self._call(self._calls.request_status(job_id, status))

    def jobs(self) -> Iterator[shapes.JobListDescriptor]:
        """The jobs, the newest first."""
        token = ""
        while True:
            jobs, token = self._call(self._calls.page_of_jobs(token))
            yield from jobs
            if not token:
                return

    def tasks(self, job_id: str, *, failed: bool = False) -> Iterator[Task]:
        """The tasks in their order. A pending task has a message if its line of the manifest is invalid."""
        token = ""
        while True:
            tasks, token = self._call(self._calls.page_of_tasks(job_id, token, failed=failed))
            yield from tasks
            if not token:
                return

    def read_beginning(self, address: Address) -> tuple[str, bytes]:
        """The ETag and the first bytes of an object."""

        async def read() -> tuple[str, bytes]:
            headers = {"range": f"bytes=0-{BEGINNING - 1}"}
            reply = await self._client.request("GET", f"/{address.bucket}/{address.key}", headers=headers)
            return reply.headers.get("etag", ""), await reply.read()

        try:
            return self._run(read())
        except ClientError as error:
            cause = "it is empty" if error.code == "InvalidRange" else str(error)
            raise CommandFailed(f"s3://{address.bucket}/{address.key}: {cause}") from error

    def _call(self, call: Coroutine[Any, Any, Result]) -> Result:
        try:
            return self._run(call)
        except ClientError as error:
            raise CommandFailed(str(error)) from error


@contextmanager
def job_client(options: Namespace) -> Iterator[JobClient]:
    with admin_client(options) as server:
        server.wait(TIMEOUT)
        yield JobClient(server)
