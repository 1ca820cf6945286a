"""Reads the values in the documents of jobs. Invalid ones raise S3Error BadRequestException."""

from __future__ import annotations

import re

from bleepstore.http.dates import parse_iso_time
from bleepstore.metadata.job_records import DRY_RUN
from bleepstore.objects.name_rules import is_bucket_name
from bleepstore.xml.job_shapes import CreateJobRequest

from bleepstore_features.jobs.errors import bad_request

CSV = "S3BatchOperations_CSV_20180820"
INVENTORY = "S3InventoryReport_CSV_20161130"
_ARN = re.compile(r"arn:aws[a-z-]*:s3:::([^/]+)(?:/(.+))?", re.DOTALL)


def is_dry_run(request: CreateJobRequest) -> bool:
    """Whether a job only lists its tasks, and must never run them."""
    return bool(request.confirmation_required) and (request.description or "").startswith(DRY_RUN)


def bucket_of(arn: str | None, element: str) -> str:
    """The name in the ARN of a bucket. ``element``: the name of the parameter, for the message."""
    match = _ARN.fullmatch((arn or "").removesuffix("/"))
    if match is None or match[2] is not None or not is_bucket_name(match[1]):
        raise bad_request(f"{element} must be a bucket ARN, such as arn:aws:s3:::photos.")
    return match[1]


def object_of(arn: str | None, element: str) -> tuple[str, str]:
    """Bucket and key in the ARN of an object."""
    match = _ARN.fullmatch(arn or "")
    if match is None or match[2] is None or not is_bucket_name(match[1]):
        raise bad_request(f"{element} must be an object ARN, such as arn:aws:s3:::lists/manifest.csv.")
    return match[1], match[2]


def time_of(text: str, element: str) -> int:
    """Parse a time in ISO 8601 into milliseconds since 1970."""
    time = parse_iso_time(text)
    if time is None:
        raise bad_request(f"{element} must be an ISO 8601 timestamp.")
    return time


def folder_of(prefix: str | None) -> str:
    """The beginning of keys below a prefix, which is a folder with or without its slash."""
    return f"{prefix.removesuffix('/')}/" if prefix else ""
