"""The admin call AgeBucket: moves the times of a bucket back, and runs the work that became due."""

from __future__ import annotations

import logging

from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata.rehearsal_commands import AgeBucket
from bleepstore.upkeep.due_work import DueWork, DueWorkFailed, exclusive

UNITS = {"days": 86_400_000, "hours": 3_600_000, "minutes": 60_000, "seconds": 1000}
"""Milliseconds."""
TOO_OLD = "The bucket cannot be aged so much: its times must stay after 1970-01-01."

log = logging.getLogger("bleepstore.admin")


async def age_bucket(call: Call) -> Json:
    services = call.services
    milliseconds, bucket = _milliseconds(call.content, services.clock()), await call.bucket()
    async with exclusive(services, bucket.id):
        try:
            command = AgeBucket(**services.stamp(), bucket=bucket.id, milliseconds=milliseconds)
            await services.metadata.apply(command)
        except Refused as refused:
            if refused.reason is Reason.BUCKET_STATE:
                raise AdminError("InvalidArgument", TOO_OLD) from None
            raise
        log.info("%s has aged bucket %s by %.3f s", call.caller, bucket.name, milliseconds / 1000)
        aged = await services.metadata.bucket(bucket.name)
        if aged is None or aged.id != bucket.id:
            raise AdminError("NoSuchBucket")
        done = await _run_due_work(services, aged, milliseconds)
    return {"bucket": bucket.name, "milliseconds": milliseconds, "done": done}


def _milliseconds(content: Json, now: int) -> int:
    """Raises AdminError InvalidArgument."""
    total: float = 0
    for name, unit in UNITS.items():
        value = content.get(name, 0)
        if type(value) not in (int, float) or not value >= 0:  # also NaN
            raise AdminError("InvalidArgument", f"{name} must be a number that is not negative.")
        if value * unit >= now:
            raise AdminError("InvalidArgument", TOO_OLD)
        total += value * unit
    if round(total) == 0:
        raise AdminError("InvalidArgument", "days, hours, minutes and seconds must add up to at least 1 ms.")
    return round(total)


async def _run_due_work(services: Services, bucket: BucketRecord, milliseconds: int) -> Json:
    """If one kind of work fails, the others still run.

    Raises AdminError Conflict. Clients would repeat a call after a status 5xx, and age the bucket twice.
    """
    due = DueWork.of(services)
    done: Json = {}
    failures = []
    for name, work in (*sorted(due.changes.items()), *sorted(due.reports.items())):
        try:
            counts = await work(services, bucket, milliseconds)
        except Exception as error:
            is_expected = isinstance(error, DueWorkFailed | S3Error)
            reason = str(error) if is_expected else repr(error)
            log.warning("%s of %s failed: %s", name, bucket.name, reason, exc_info=not is_expected)
            failures.append(f"{name}: {reason.rstrip('.')}")
        else:
            if actions := {action: count for action, count in counts.items() if count}:
                done[name] = actions
    if failures:
        text = f"Bucket {bucket.name} was aged, but work that became due failed: {'; '.join(failures)}."
        raise AdminError("Conflict", text)
    return done
