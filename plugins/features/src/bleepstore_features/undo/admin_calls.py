"""Undo: shows the objects of a bucket as they were at a time, and restores a time or a snapshot.

The caller needs the permissions of S3 for each change, and not those of an administrator.
"""

from __future__ import annotations

import logging
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

from bleepstore.admin.bucket_permissions import LIST_BUCKET, LIST_VERSIONS, authorize
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.app.feature import lazy
from bleepstore.errors import S3Error
from bleepstore.events import NOTIFICATION
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.metadata.write_times import UndatedObject
from bleepstore.s3.event_origin import request_origin
from bleepstore.terminal import format_time

if TYPE_CHECKING:
    from bleepstore_features.undo.undo import Changes

PAGE = 1000

log = logging.getLogger("bleepstore.admin")


async def list_objects_at(call: Call) -> Json:
    """ListObjectsAt: a page of the objects and common prefixes that the bucket had at ``time``."""
    limit, bucket = call.number("limit", PAGE, maximum=PAGE), await _versioned_bucket(call)
    time = _time(call, bucket, call.query.get("time"), "time")
    page = await call.services.metadata.objects_at(
        bucket.id,
        time,
        prefix=call.query.get("prefix", ""),
        delimiter=call.query.get("delimiter", ""),
        after=call.query.get("after", ""),
        limit=limit,
    )
    return {
        "prefixes": [entry for entry in page.entries if isinstance(entry, str)],
        "objects": [
            {
                "key": entry.key,
                "version": entry.version or NULL_VERSION,
                "bytes": entry.size,
                "etag": entry.etag,
                "modified": iso(entry.modified),
                "undated": isinstance(entry, UndatedObject),
            }
            for entry in page.entries
            if not isinstance(entry, str)
        ],
        "after": page.after,
    }


async def undo(call: Call) -> Json:
    """UndoChanges: make all objects below ``prefix`` what they were at the time ``to``.

    ``dry_run``: only count. Raises AdminError QuotaExceeded if the quota does not suffice for all objects.
    """
    from bleepstore_features.undo.permissions import UndoPermissions
    from bleepstore_features.undo.undo import Stopped, Undo
    from bleepstore_features.undo.unfinished_undos import Run, UnfinishedUndos

    prefix, dry_run = await checked_arguments(call)
    bucket = await _versioned_bucket(call)
    time = _time(call, bucket, call.content["to"], "to")
    permissions = UndoPermissions(call.exchange, bucket)
    work = Undo(call.services, bucket, time, prefix, permissions.may, event_origin(call, bucket))
    goal = precise(time)
    unfinished = UnfinishedUndos(call.exchange, bucket, prefix)
    first = await unfinished.first_run(goal)
    planned, stopped = await work.plan(), None
    before = precise(call.services.clock() - 1)
    times = {"to": goal, "before": before, "between_runs": None}
    if dry_run:
        return {**times, **asdict(planned), "stopped": None}
    check_quota(planned)
    has_changes = planned.restored or planned.deleted
    if first is not None:
        times |= {"before": first.before, "between_runs": before if has_changes else None}
    if has_changes:
        await unfinished.begin(Run(goal, prefix, times["before"]))
    try:
        await work.run()
    except Stopped as reason:
        stopped = str(reason)
    except S3Error as error:  # the caller's access key was deleted
        stopped = error.message
    else:
        await unfinished.finish()
    done = work.done
    log.info(
        "%s undid changes in %s since %s: %d objects restored, %d deleted",
        call.caller,
        bucket.name,
        precise(time),
        done.restored,
        done.deleted,
    )
    return {**times, **asdict(done), "stopped": stopped}


async def checked_arguments(call: Call) -> tuple[str, bool]:
    """Read ``prefix`` and ``dry_run``.

    Raises AdminError if one is invalid, or if the caller may not list the prefix.
    """
    prefix = call.content["prefix"]
    dry_run = call.content["dry_run"]
    if not isinstance(prefix, str) or not isinstance(dry_run, bool):
        raise AdminError("InvalidArgument", "prefix must be a string, and dry_run must be true or false.")
    await authorize(call.exchange, call.path["bucket"], prefix)
    return prefix, dry_run


def event_origin(call: Call, bucket: BucketRecord) -> str | None:
    return request_origin(call.exchange) if NOTIFICATION in bucket.documents else None


async def _versioned_bucket(call: Call) -> BucketRecord:
    """The bucket in the path. Raises AdminError unless it has versioning."""
    bucket, services = await call.bucket(), call.services
    if services.objects.is_watched:
        raise AdminError(
            "NotImplemented", "A served folder has no older versions, so no change can be undone."
        )
    if not services.objects.keeps_versions:
        message = "This server is a gateway. Gateways keep no older versions, so no change can be undone."
        raise AdminError("NotImplemented", message)
    state = await services.metadata.bucket_document(bucket.id, VERSIONING)
    if state != b"Enabled":
        message = (
            f"Versioning is {'suspended' if state else 'not enabled'} for {bucket.name}, so it does not keep "
            "objects that are replaced or deleted. After you enable it, later changes can be undone."
        )
        raise AdminError("InvalidBucketState", message)
    return bucket


def _time(call: Call, bucket: BucketRecord, text: object, name: str) -> int:
    """A time in the past, in milliseconds since 1970. Raises AdminError InvalidArgument."""
    try:
        moment = datetime.fromisoformat(text if isinstance(text, str) else "")
        time = int(moment.timestamp() * 1000) if moment.tzinfo is not None else None
    except (ValueError, OverflowError):
        time = None
    if time is None:
        message = f"{name} must be a time with a UTC offset, such as 2026-01-31T10:05:00Z."
        raise AdminError("InvalidArgument", message)
    if time > call.services.clock():
        raise AdminError(
            "InvalidArgument", f"{name} is in the future: {format_time(time, milliseconds=True)}."
        )
    if time < bucket.created:
        then, created = (format_time(each, milliseconds=True) for each in (time, bucket.created))
        message = f"{bucket.name} did not exist at {then}: it was created at {created}."
        raise AdminError("InvalidArgument", message)
    return time


def check_quota(planned: Changes, beginning: str = "The") -> None:
    """Check that the quotas suffice for the planned changes. Raises AdminError QuotaExceeded."""
    counts = ((planned.missing_objects, "object"), (planned.missing_bytes, "byte"))
    parts = [f"{count:,} {unit}{'' if count == 1 else 's'}" for count, unit in counts if count > 0]
    if parts:
        text = f"{beginning} restored objects exceed the quota by {' and '.join(parts)}. Nothing was changed."
        raise AdminError("QuotaExceeded", text)


def precise(milliseconds: int) -> str:
    """Format a time with milliseconds: ``2026-01-02T03:04:05.678Z``."""
    moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=milliseconds)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


CALLS = (
    CallSpec(
        name="ListObjectsAt",
        method="GET",
        path="/buckets/{bucket}/at",
        handler=list_objects_at,
        query=("time", "prefix", "delimiter", "after", "limit"),
        permission=LIST_VERSIONS,
    ),
    CallSpec(
        name="UndoChanges",
        method="POST",
        path="/buckets/{bucket}/undo",
        handler=undo,
        content=("to", "prefix", "dry_run"),
        permission=LIST_VERSIONS,
    ),
    CallSpec(
        name="RestoreSnapshot",
        method="POST",
        path="/buckets/{bucket}/snapshots/{snapshot}/restore",
        handler=lazy("bleepstore_features.undo.snapshot_call.restore_snapshot"),
        content=("prefix", "dry_run"),
        permission=LIST_BUCKET,
    ),
)
