"""Decides whether an object has changed since its job listed it. The job then skips the object.

Each write gets a higher *seq* than all earlier ones. A job notes the highest seq among the objects that it
lists, so an object with a higher one was written later. Tags change without a new seq, and deleting a version
uncovers an older one. So an object must also still match the filter.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Protocol, cast

from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged, ObjectRecord, Refused
from bleepstore.metadata.job_commands import ChangeJob
from bleepstore.metadata.job_records import PREPARING, UPLOADED, JobTask
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.objects.name_rules import stored_key
from bleepstore.storage import StorageFault
from bleepstore.xml.job_shapes import CreateJobRequest

from bleepstore_features.jobs.manifest_objects import NewTask
from bleepstore_features.jobs.state import BatchJob

CHANGED = 0
"""No version has this seq."""
_NOTE = "listed up to seq "


class _ServedObjects(Protocol):
    """The objects of a served folder or bucket."""

    async def refresh(self, bucket: BucketRecord, key: str, row: ObjectRecord | None) -> bool: ...


def skips_changes(request: CreateJobRequest) -> bool:
    """Whether a job skips changed objects.

    As on AWS, one of AWS's operations acts on the latest version of each key in a stored manifest.
    """
    manifest = request.manifest
    is_stored = manifest is not None and manifest.spec is not None and manifest.spec.format != UPLOADED
    is_deletion = request.operation is not None and request.operation.s3_delete_object is not None
    return is_deletion or not is_stored


def _listed_seq(job: BatchJob) -> int:
    note = job.record.failure
    return int(note.removeprefix(_NOTE)) if note.startswith(_NOTE) else job.record.seq


async def note_listing(job: BatchJob, tasks: Sequence[NewTask]) -> None:
    """Note the highest seq of the listed objects. Call it before their tasks are stored. Raises Refused."""
    seq = 0
    if job.generator is not None:
        seq = job.generator.highest_seq
    elif job.services.objects._refreshes and skips_changes(job.request):
        # A file that existed before the job may have got its row later, or have none yet.
        seq = max([await _discovered_seq(job.services, task) for task in tasks])

    if seq > _listed_seq(job):
        # Without a failure code, no release shows this field. A new field would need a feature level.
        await job.apply(ChangeJob, expected=(PREPARING,), failure=f"{_NOTE}{seq}")


async def _discovered_seq(services: Services, task: NewTask) -> int:
    record = None
    with suppress(S3Error, StorageFault, Refused, MetadataDamaged):  # the task's request reports them
        key = stored_key(services.dialect, task.key)
        bucket, record = await services.metadata.object(task.bucket, key)
        # No scan updates the rows of a served bucket, so an earlier change would look like a later one.
        if bucket is not None and (record is None or services.objects._lists_cloud):
            await cast(_ServedObjects, services.objects).refresh(bucket, key, record)
            _, record = await services.metadata.object(task.bucket, key)
    return 0 if record is None else record.seq


async def unchanged_seq(job: BatchJob, task: JobTask) -> int | None:
    """The seq that the request of a task must find, or :data:`CHANGED`. ``None``: it needs no condition."""
    is_replaceable = task.version in ("", NULL_VERSION)
    if not is_replaceable or not skips_changes(job.request):
        return None

    try:
        _, record = await job.services.metadata.object(task.bucket, task.key, task.version or None)
    except MetadataDamaged:
        return CHANGED  # the request reports the damage
    if record is None:
        return None if task.version else CHANGED  # the version may be a delete marker

    if record.seq > _listed_seq(job):
        return CHANGED
    if job.generator is not None and not job.generator.still_matches(record):
        return CHANGED
    return record.seq
