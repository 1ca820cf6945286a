"""Headers about object lock in requests and replies, and the permissions that they need.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock-managing.html
AWS requires ``Content-MD5`` or a checksum for a write with a lock. This server verifies the data without.
"""

from __future__ import annotations

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.http.dates import iso_time, parse_iso_time
from bleepstore.http.rehearsal_hooks import clock_offset
from bleepstore.metadata import Lock, ObjectRecord
from bleepstore.metadata.default_retention import MODES, OBJECT_LOCK
from bleepstore.s3.authorization import (
    BYPASS,
    READ_HOLD,
    READ_RETENTION,
    SET_HOLD,
    SET_RETENTION,
    denied,
    may,
)
from bleepstore.s3.dialect_check import follows_minio

MODE = "x-amz-object-lock-mode"
UNTIL = "x-amz-object-lock-retain-until-date"
HOLD = "x-amz-object-lock-legal-hold"
BYPASS_HEADER = "x-amz-bypass-governance-retention"
HOLDS = {"ON": True, "OFF": False}


def is_locked(x: Exchange) -> bool:
    """Whether the bucket of a request has object lock."""
    return OBJECT_LOCK in x.loaded_bucket.documents


async def lock_from_headers(x: Exchange) -> Lock | None:
    """The lock in the headers of a write; ``None``: the default of the bucket applies.

    Raises S3Error InvalidRequest (the bucket has no object lock), InvalidArgument, AccessDenied.
    """
    headers = x.headers
    mode = headers.get(MODE)
    until = headers.get(UNTIL)
    hold = headers.get(HOLD)
    if mode is None and until is None and hold is None:
        return None
    if not is_locked(x):
        raise S3Error("InvalidRequest", "Bucket is missing ObjectLockConfiguration")
    if (mode is None) != (until is None):
        message = f"{UNTIL} and {MODE} must both be supplied"
        raise invalid_argument(message, MODE if mode is None else UNTIL, "")
    if mode is not None and mode not in MODES:
        raise invalid_argument("Unknown wormMode directive.", MODE, mode)
    if hold is not None and hold not in HOLDS:
        raise invalid_argument("Legal Hold must be either of 'ON' or 'OFF'", HOLD, hold)
    end = None if until is None else retention_end(x, until, UNTIL)
    for value, permission in ((mode, SET_RETENTION), (hold, SET_HOLD)):
        if value is not None and not await may(x, permission, x.key or ""):
            raise denied(x)
    return Lock(mode=mode, until=end, hold=None if hold is None else HOLDS[hold])


def retention_end(x: Exchange, text: str, name: str) -> int:
    """The end of a retention in ms since 1970. Raises S3Error InvalidArgument unless it is a future date."""
    end = parse_iso_time(text)
    if end is None:
        message = "The retain until date must be provided in ISO 8601 format"
        raise invalid_argument(message, name, text)
    if end <= x.services.clock() + clock_offset(x):
        raise invalid_argument("The retain until date must be in the future!", name, text)
    return end


async def lock_headers(x: Exchange, version: ObjectRecord) -> dict[str, str]:
    """The headers about the lock of a version that the client may read."""
    lock, headers = await x.services.metadata.lock(version), {}
    if lock is None:
        return {}
    if (
        lock.mode is not None
        and lock.until is not None
        and await may(x, READ_RETENTION, version.key, version)
    ):
        headers = {MODE: lock.mode, UNTIL: iso_time(lock.until)}
    if lock.hold is not None and await may(x, READ_HOLD, version.key, version):
        headers[HOLD] = "ON" if lock.hold else "OFF"
    return headers


def wants_bypass(x: Exchange) -> bool:
    """Whether a request asks to bypass a retention in mode GOVERNANCE.

    Raises S3Error InvalidArgument in a bucket without object lock, except in MinIO's dialect.
    """
    value = x.headers.get(BYPASS_HEADER)
    if value is None:
        return False
    if not is_locked(x):
        if follows_minio(x):
            return False
        message = f"{BYPASS_HEADER} is only applicable to Object Lock enabled buckets."
        raise invalid_argument(message, BYPASS_HEADER, value)
    return value.lower() == "true"


async def bypasses(x: Exchange, key: str, version: str | None) -> bool:
    """Whether a request asks to bypass a retention in mode GOVERNANCE, and may do so. Raises S3Error."""
    return wants_bypass(x) and await may(x, BYPASS, key, version=version)
