"""Converts stored jobs to the documents of S3 Control."""

from __future__ import annotations

from typing import Annotated, Any

from bleepstore import xml
from bleepstore.auth.policy_terms import ARN
from bleepstore.exchange import Reply
from bleepstore.http.dates import iso_time
from bleepstore.metadata.job_records import SUSPENDED, JobRecord
from bleepstore.s3.documents import XML_TYPE
from bleepstore.xml import job_shapes as shapes
from bleepstore.xml.elements import CONTROL_NAMESPACE, Element, Shape

from bleepstore_features.jobs.reports import MANIFEST_FORMAT, manifest_folder
from bleepstore_features.jobs.task_requests import chosen_operation


class Task(Shape):
    bucket: str | None = None
    key: str | None = None
    """The key is URL-encoded."""
    version_id: str | None = None
    task_status: str | None = None
    error_code: str | None = None
    result_message: str | None = None


class ListJobTasksResult(Shape):
    """The reply to a call that AWS does not have."""

    next_token: str | None = None
    tasks: Annotated[tuple[Task, ...], Element(wrapped="member")] = ()


def control_document(shape: Any) -> Reply:
    """A reply with status 200 and ``shape`` as XML."""
    return Reply(headers={"content-type": XML_TYPE}, body=xml.write(shape, namespace=CONTROL_NAMESPACE))


def _summary(job: JobRecord, request: shapes.CreateJobRequest) -> dict[str, Any]:
    """The fields that DescribeJob and ListJobs share."""
    progress = shapes.JobProgressSummary(
        total_number_of_tasks=job.total,
        number_of_tasks_succeeded=job.succeeded,
        number_of_tasks_failed=job.failed,
        timers=shapes.JobTimers(elapsed_time_in_active_seconds=job.active_time // 1000),
    )
    return {
        "job_id": job.id,
        "description": request.description,
        "priority": job.priority,
        "status": job.status,
        "creation_time": iso_time(job.created),
        "termination_date": None if job.ended is None else iso_time(job.ended),
        "progress_summary": progress,
    }


def list_entry(job: JobRecord) -> shapes.JobListDescriptor:
    request = xml.read(shapes.CreateJobRequest, job.request)
    operation = chosen_operation(request.operation).name
    return shapes.JobListDescriptor(operation=operation, **_summary(job, request))


def descriptor(job: JobRecord, arn: str) -> shapes.JobDescriptor:
    request = xml.read(shapes.CreateJobRequest, job.request)
    failure = shapes.JobFailure(failure_code=job.failure_code, failure_reason=job.failure)
    folder = manifest_folder(request, job.id)
    generated = None
    if folder is not None and job.manifest_etag:
        location = shapes.JobManifestLocation(
            object_arn=f"{ARN}{folder.bucket}/{folder.prefix}manifest.json", e_tag=job.manifest_etag
        )
        generated = shapes.S3GeneratedManifestDescriptor(format=MANIFEST_FORMAT, location=location)
    return shapes.JobDescriptor(
        job_arn=arn,
        confirmation_required=bool(request.confirmation_required),
        manifest=request.manifest,
        manifest_generator=request.manifest_generator,
        generated_manifest_descriptor=generated,
        operation=request.operation,
        report=request.report,
        role_arn=request.role_arn,
        status_update_reason=job.reason or None,
        failure_reasons=(failure,) if job.failure_code else (),
        suspended_date=None if job.suspended is None else iso_time(job.suspended),
        suspended_cause="AwaitingConfirmation" if job.status == SUSPENDED else None,
        **_summary(job, request),
    )
