"""The form for a new job. The job fixes its list of objects, and changes nothing until it is confirmed."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from time import monotonic

from bleepstore.client import ClientError, job_requests
from bleepstore.client.jobs import JobCalls
from starlette.responses import RedirectResponse, Response

from bleepstore_console.client_calls import SIGNED_OUT, suppress_error
from bleepstore_console.folders.selection import MAX_CHOSEN
from bleepstore_console.jobs.job_actions import ACTIONS, bucket_and_folder_of
from bleepstore_console.jobs.job_objects import JobObjects
from bleepstore_console.jobs.job_pages import job_calls
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.visitor import Visitor, screen

MAX_FIELDS = MAX_CHOSEN + 20
"""The largest selection, and the fields of all actions."""
POLL_INTERVAL = 0.05
LISTING_WAIT = 2.0
"""Seconds to wait for the server to list the objects of a small job."""
TURN_WAIT = 30.0
"""Seconds to wait for other jobs of the account that list objects."""
STORAGE_CLASSES = ("STANDARD", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR")


async def ask_for_selection(visitor: Visitor) -> Response:
    objects = JobObjects.of(visitor.bucket, await visitor.large_form(MAX_FIELDS))
    return await _form_page(visitor, objects)


async def ask_for_search(visitor: Visitor) -> Response:
    objects = JobObjects.of_search(visitor.bucket, visitor.query)
    return await _form_page(visitor, await objects.within_permissions(visitor))


async def ask_for_path(visitor: Visitor) -> Response:
    """Ask which job to run on a bucket or folder that was typed on the page of jobs."""
    try:
        bucket, folder = bucket_and_folder_of(visitor.query.get("path", ""))
    except ValueError as error:
        raise ClientError(400, "InvalidArgument", f"{error}.") from None
    await visitor.client.list_objects(bucket, prefix=folder, limit=1)
    objects = JobObjects(
        bucket, folders=(folder,) if folder else (), is_whole_bucket=not folder, prefix=folder
    )
    return await _form_page(visitor, objects)


async def _form_page(
    visitor: Visitor, objects: JobObjects, typed: Mapping[str, str] = {}, cause: str = "", status: int = 200
) -> Response:
    await job_calls(visitor).check_may_create()
    allowed = await allowed_actions(visitor.client, objects.bucket, objects.prefix)
    if objects.keys or objects.folders:  # a policy can give more permissions for these than for their folder
        allowed |= await allowed_actions(visitor.client, objects.bucket, (*objects.folders, *objects.keys)[0])
    has_lock = True  # if the visitor may not read the configuration
    try:
        await visitor.client.document("GET", f"/{objects.bucket}", {"object-lock": ""})
    except ClientError as error:
        has_lock = error.status == 403
    actions = {
        name: action
        for name, action in ACTIONS.items()
        if (has_lock or not action.needs_lock) and (not action.permission or action.permission in allowed)
    }
    if not visitor.server.has_feature("versioning"):  # a gateway, which cannot change the key of an object
        actions.pop("encrypt", None)
    return await visitor.page(
        "jobs/new_job.html",
        status,
        bucket=objects.bucket,
        objects=objects,
        actions=actions,
        typed=typed,
        cause=cause,
        acls=[(name, name) for name in job_requests.ACLS],
        storage_classes=[(name, name) for name in STORAGE_CLASSES],
    )


async def create(visitor: Visitor) -> Response:
    """Create the job, and go to its page, which asks for the confirmation."""
    fields = await visitor.large_form(MAX_FIELDS)
    objects = JobObjects.of(visitor.bucket, fields)
    form = {name: str(text) for name, text in fields.items()}
    try:
        job_id = await _create(visitor, objects, form)
    except ValueError as error:
        return await _form_page(visitor, objects, form, str(error), 400)
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return await _form_page(visitor, objects, form, error.message or error.code, error.status)
    return RedirectResponse(f"/jobs/{job_id}", 303)


async def _create(visitor: Visitor, objects: JobObjects, form: Mapping[str, str]) -> str:
    jobs = job_calls(visitor)
    action = ACTIONS.get(form.get("action", ""))
    if action is None:
        raise ValueError("select what the job does")
    operation = action.operation(form)
    if operation.s3_put_object_copy:
        await _check_destination(visitor, form)
    report = bucket_and_folder_of(form["report"]) if form.get("report", "").strip() else None
    keys = None if objects.is_listed_by_server else await objects.all_keys(visitor)
    text = "".join(each if each.isprintable() else " " for each in f"{action.title}: {objects}"[:1000])
    source = (
        job_requests.below_prefixes(objects.bucket, objects.folders)
        if keys is None
        else job_requests.uploaded_keys(objects.bucket)
    )
    job_id = await jobs.create(job_requests.job_request(operation, source, text, report=report))
    try:
        if keys is not None:
            if await _status_after(jobs, job_id, ("New",), TURN_WAIT) == "New":
                raise ClientError(503, "SlowDown", "Another job still lists its objects. Try again later.")
            await jobs.send_keys(job_id, objects.bucket, keys)
        await _status_after(jobs, job_id, ("New", "Preparing"), LISTING_WAIT)
    except ClientError:
        with suppress(ClientError):  # a job that is never confirmed changes nothing
            await jobs.request_status(job_id, "Cancelled")
        raise
    return job_id


async def _check_destination(visitor: Visitor, form: Mapping[str, str]) -> None:
    """Check the destination of a copy. Raises ValueError if each task would fail with it."""
    bucket, folder = bucket_and_folder_of(form["destination"])
    if bucket == visitor.bucket and not folder and not form.get("storage_class"):
        raise ValueError("the copies would be the objects themselves. Enter a folder or another bucket")
    try:
        with suppress_error(403):  # a person may write to a bucket without the permission to list it
            await visitor.client.document("HEAD", f"/{bucket}")
    except ClientError as error:
        if error.status != 404:
            raise
        raise ValueError(f"the bucket {bucket} does not exist") from None


async def _status_after(jobs: JobCalls, job_id: str, passing: tuple[str, ...], seconds: float) -> str:
    """Wait for some seconds while the job has one of these statuses."""
    end = monotonic() + seconds
    while True:
        status = (await jobs.describe(job_id)).status or ""
        if status not in passing or monotonic() >= end:
            return status
        await asyncio.sleep(POLL_INTERVAL)


routes = [
    screen("/jobs/new", ask_for_path),
    screen("/buckets/{bucket}/new-job", ask_for_search),
    screen("/buckets/{bucket}/new-job", ask_for_selection, methods=["POST"]),
    screen("/buckets/{bucket}/jobs", create, methods=["POST"]),
]
