"""Builds the request for a batch job: its operation and its objects.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_CreateJob.html
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable, Sequence

from bleepstore.auth.policy_terms import ARN
from bleepstore.kms import key_arn
from bleepstore.metadata.job_records import UPLOADED
from bleepstore.xml import job_shapes as shapes
from bleepstore.xml.job_shapes import JobOperation as JobOperation

ACCOUNT = "000000000000"
"""The server ignores the number."""
PRIORITY = 10
"""The default priority of a job."""
MAX_DESCRIPTION = 256
"""Characters."""
ACLS = (
    "private",
    "public-read",
    "public-read-write",
    "authenticated-read",
    "bucket-owner-read",
    "bucket-owner-full-control",
)
"""The canned ACLs of objects."""


def replace_tags(tags: Iterable[tuple[str, str]]) -> JobOperation:
    """The operation that replaces all tags of each object with these pairs of key and value."""
    tag_set = tuple(shapes.S3Tag(key=key, value=value) for key, value in tags)
    return JobOperation(s3_put_object_tagging=shapes.S3SetObjectTaggingOperation(tag_set=tag_set))


def add_tags(tags: Iterable[tuple[str, str]]) -> JobOperation:
    """The operation that adds these pairs of key and value to the tags of each object."""
    return JobOperation(s3_add_object_tagging=replace_tags(tags).s3_put_object_tagging)


def remove_tags() -> JobOperation:
    """The objects lose all tags."""
    return JobOperation(s3_delete_object_tagging=shapes.S3DeleteObjectTaggingOperation())


def copy_to(bucket: str, folder: str = "", storage_class: str | None = None) -> JobOperation:
    """The operation that copies objects. Each copy has the whole key of its source below the folder."""
    copy = shapes.S3CopyObjectOperation(
        target_resource=ARN + bucket, target_key_prefix=folder or None, storage_class=storage_class
    )
    return JobOperation(s3_put_object_copy=copy)


def set_acl(name: str) -> JobOperation:
    """The operation that sets a canned ACL, which is one of :data:`ACLS`."""
    policy = shapes.S3AccessControlPolicy(canned_access_control_list=name)
    return JobOperation(s3_put_object_acl=shapes.S3SetObjectAclOperation(access_control_policy=policy))


def set_retention(mode: str | None, until: str | None, *, bypass_governance: bool = False) -> JobOperation:
    """The operation that sets a retention until a time in ISO 8601, or removes it if both are ``None``."""
    change = shapes.S3SetObjectRetentionOperation(
        retention=shapes.S3Retention(mode=mode, retain_until_date=until),
        bypass_governance_retention=bypass_governance,
    )
    return JobOperation(s3_put_object_retention=change)


def set_legal_hold(*, is_on: bool) -> JobOperation:
    """Set or remove the legal hold."""
    hold = shapes.S3ObjectLockLegalHold(status="ON" if is_on else "OFF")
    return JobOperation(s3_put_object_legal_hold=shapes.S3SetObjectLegalHoldOperation(legal_hold=hold))


def change_key(key: str) -> JobOperation:
    """Change encrypted objects to the KMS key with this name or ARN. Raises UnknownKey."""
    encryption = shapes.ObjectEncryption(
        ssekms=shapes.S3UpdateObjectEncryptionSSEKMS(kms_key_arn=key_arn(key))
    )
    change = shapes.S3UpdateObjectEncryptionOperation(object_encryption=encryption)
    return JobOperation(s3_update_object_encryption=change)


def delete() -> JobOperation:
    """Delete the objects. In a bucket with versioning, they get delete markers."""
    return JobOperation(s3_delete_object=shapes.S3DeleteObjectTaggingOperation())


def uploaded_keys(bucket: str) -> shapes.JobManifest:
    """The objects of a job that gets its keys from ``JobCalls.send_keys``."""
    # The location is required and not read. No object has its ETag.
    location = shapes.JobManifestLocation(object_arn=f"{ARN}{bucket}/uploaded", e_tag="none")
    return shapes.JobManifest(spec=shapes.JobManifestSpec(format=UPLOADED), location=location)


def below_prefixes(bucket: str, prefixes: Sequence[str]) -> shapes.JobManifestGenerator:
    """The objects whose keys begin with one of the prefixes. If there are none, all objects match."""
    names = shapes.KeyNameConstraint(match_any_prefix=tuple(prefixes) or None)
    generator = shapes.S3JobManifestGenerator(
        source_bucket=ARN + bucket,
        filter=shapes.JobManifestGeneratorFilter(key_name_constraint=names),
        enable_manifest_output=False,
    )
    return shapes.JobManifestGenerator(s3_job_manifest_generator=generator)


def job_request(
    operation: JobOperation,
    objects: shapes.JobManifest | shapes.JobManifestGenerator,
    description: str,
    *,
    report: tuple[str, str] | None = None,
    priority: int = PRIORITY,
) -> shapes.CreateJobRequest:
    """A job that lists its objects, and then waits for a confirmation. ``report``: bucket and prefix."""
    written = shapes.JobReport(enabled=False)
    if report is not None:
        written = shapes.JobReport(
            enabled=True,
            bucket=ARN + report[0],
            prefix=report[1] or None,
            format="Report_CSV_20180820",
            report_scope="AllTasks",
        )
    return shapes.CreateJobRequest(
        confirmation_required=True,
        operation=operation,
        manifest=objects if isinstance(objects, shapes.JobManifest) else None,
        manifest_generator=None if isinstance(objects, shapes.JobManifest) else objects,
        report=written,
        client_request_token=str(uuid.uuid4()),
        description=description[:MAX_DESCRIPTION],
        priority=priority,
        role_arn=f"arn:aws:iam::{ACCOUNT}:role/batch",
    )
