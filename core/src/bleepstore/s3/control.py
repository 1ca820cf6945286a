"""Requests to S3 Control: paths below ``/v20180820/`` with the header ``x-amz-account-id``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_AWS_S3_Control.html
Signatures and error codes are those of S3. Clients put the account before the host name
(``000000000000.localhost:9000``), which looks like a bucket, and ``v20180820`` is a valid bucket name. So a
request belongs to S3 Control only if it has both the path and the header.

The account number is ignored. The ARN of a bucket contains no account, and clients send a configured number.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import NoReturn

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, ExchangeWrapper, Operation, Reply, Services
from bleepstore.http.entrance import Service
from bleepstore.http.headers import percent_decode
from bleepstore.optional.parts import PARTS
from bleepstore.s3.authorization import load
from bleepstore.s3.bucket import resource_tags
from bleepstore.s3.endpoints import ControlRow, ControlRows
from bleepstore.s3.error_replies import CONTROL_PATH, FAULTS, s3_error
from bleepstore.s3.pipeline import wrapped
from bleepstore.s3.router import SERVICE, SIGNED
from bleepstore.s3.router import row as operation_row


class S3Control(Service):
    def __init__(self, wrappers: Sequence[ExchangeWrapper], intercept: ExchangeWrapper | None = None) -> None:
        self._wrappers = wrappers
        self._run: Callable[[ControlRow, Exchange], Awaitable[Reply]] = self._call
        if intercept:  # a server for tests sees each request before its authorization
            self._run = lambda row, x: intercept(x, partial(self._call, row))

    async def find(self, x: Exchange) -> Operation:
        """Find the operation of a path. Raises S3Error NotImplemented."""
        path = percent_decode(x.raw_path.removeprefix(CONTROL_PATH))
        for row in control_rows(x.services):
            match = row.path.fullmatch(path)
            if match is not None and row.operation.method == x.method:
                x.bucket_name = match.groupdict().get("bucket")
                return replace(row.operation, handler=partial(self._run, row))
        raise S3Error("NotImplemented", f"BleepStore does not support {x.method} {path[:256]} of S3 Control.")

    def error(self, fault: Exception, x: Exchange) -> S3Error | None:
        if isinstance(fault, S3Error):
            return fault
        return s3_error(fault, x) if isinstance(fault, FAULTS) else None

    async def _call(self, row: ControlRow, x: Exchange) -> Reply:
        if x.services.metadata.replicated:
            await x.services.metadata.current()  # Terraform creates a bucket and then reads its tags
        await load(x)
        await row.authorize(x)
        assert row.operation.handler is not None
        return await wrapped(row.operation.handler, self._wrappers)(x)


def _job_row(name: str, method: str, path: str, action: str | None = None) -> ControlRow:
    async def refuse(x: Exchange) -> NoReturn:
        raise S3Error("NotImplemented", PARTS["jobs"].needed_by(name))

    operation = operation_row(name, method, SERVICE, right=SIGNED, action=action, handler=refuse)
    return ControlRow(re.compile(path.replace("ID", r"[\w-]+")), operation, authorize=refuse)


FALLBACK_ROWS = (
    _job_row("CreateJob", "POST", "jobs"),
    _job_row("ListJobs", "GET", "jobs"),
    _job_row("DescribeJob", "GET", "jobs/ID"),
    _job_row("ListJobTasks", "GET", "jobs/ID/tasks", "DescribeJob"),
    _job_row("AddJobTasks", "POST", "jobs/ID/tasks", "CreateJob"),
    _job_row("UpdateJobStatus", "POST", "jobs/ID/status"),
    _job_row("UpdateJobPriority", "POST", "jobs/ID/priority"),
    _job_row("GetJobTagging", "GET", "jobs/ID/tagging"),
    _job_row("PutJobTagging", "PUT", "jobs/ID/tagging"),
    _job_row("DeleteJobTagging", "DELETE", "jobs/ID/tagging"),
)
"""They answer if the feature ``jobs`` is not installed."""


def control_rows(services: Services) -> Iterator[ControlRow]:
    yield from resource_tags.ROWS
    for source in services.shared.get(ControlRows) or ():
        yield from source()
    yield from FALLBACK_ROWS
