"""The admin call RestoreSnapshot."""

from __future__ import annotations

import logging
from dataclasses import asdict

from bleepstore.admin.bucket_permissions import (
    CREATE_SNAPSHOT,
    READ_SNAPSHOT,
    authorize_snapshots,
)
from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.errors import S3Error
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata.bucket_copies import BucketCopy
from bleepstore.metadata.version_ids import VERSIONING

from bleepstore_features.undo.admin_calls import check_quota, checked_arguments, event_origin, precise
from bleepstore_features.undo.permissions import UndoPermissions
from bleepstore_features.undo.snapshot_undo import NeedsVersioning, SnapshotUndo
from bleepstore_features.undo.undo import Changes, Stopped
from bleepstore_features.undo.unfinished_undos import Run, UnfinishedUndos

log = logging.getLogger("bleepstore.admin")


async def restore_snapshot(call: Call) -> Json:
    """RestoreSnapshot: make all objects below ``prefix`` what they are in a snapshot.

    ``dry_run``: only count. Raises AdminError if it changes nothing because of a right, a quota or a limit.
    """
    prefix, dry_run = await checked_arguments(call)
    bucket, services = await call.bucket(), call.services
    await authorize_snapshots(call.exchange, bucket, READ_SNAPSHOT, "Undo reads the snapshot.")
    snapshot = await _ready_snapshot(call, bucket)
    has_versions = await services.metadata.bucket_document(bucket.id, VERSIONING) == b"Enabled"
    permissions = UndoPermissions(call.exchange, bucket, snapshot.bucket, has_versions=has_versions)
    work = SnapshotUndo(services, bucket, snapshot, prefix, permissions.may, event_origin(call, bucket))
    unfinished = UnfinishedUndos(call.exchange, bucket, prefix)
    first, first_kept = await _first_run(call, unfinished, snapshot, has_versions=has_versions)
    try:
        planned = await work.plan()
    except NeedsVersioning as reason:
        raise AdminError("InvalidBucketState", f"{reason} Nothing was changed.") from None
    except Stopped as reason:
        raise AdminError("NoSuchSnapshot", str(reason)) from None
    before = precise(services.clock() - 1) if has_versions else None
    reply: Json = {"before": before, "kept_as": None, "between_runs": None, "stopped": None}
    if dry_run:
        return {**asdict(planned), **reply}
    if first is not None:
        reply |= {"before": first.before or before, "kept_as": first_kept and first_kept.origin.name}
    if not (planned.restored or planned.deleted):
        await unfinished.finish()
        return {**asdict(planned), **reply}
    check_quota(planned)
    kept_as = None if has_versions else await _keep_objects(call, bucket, work, first_kept)
    if first is None:
        first = Run(snapshot.origin.version, prefix, before, None if has_versions else work.kept_in)
        reply["kept_as"] = kept_as
    elif has_versions or kept_as != reply["kept_as"]:
        reply["between_runs"] = kept_as or before
    await unfinished.begin(first._replace(prefix=prefix))
    try:
        await work.run()
    except Stopped as reason:
        reply["stopped"] = str(reason)
    except S3Error as error:  # the caller's access key was deleted
        reply["stopped"] = error.message
    else:
        await unfinished.finish()
    log.info(
        "%s restored snapshot %s of %s: %d objects restored, %d deleted",
        call.caller,
        snapshot.origin.name,
        bucket.name,
        work.done.restored,
        work.done.deleted,
    )
    return {**asdict(work.done), **reply}


async def _ready_snapshot(call: Call, bucket: BucketRecord) -> BucketCopy:
    """The snapshot in the path. Raises AdminError."""
    metadata = call.services.metadata
    name = call.path["snapshot"]
    if metadata.copy_reads is None or not call.services.objects.keeps_versions:
        raise AdminError("NotImplemented", "Gateways and served folders do not support snapshots.")
    await metadata.current()
    snapshot = await metadata.copy_reads.snapshot(bucket, name)
    if snapshot is None:
        raise AdminError("NoSuchSnapshot", f"{bucket.name} has no snapshot {name[:100]!r}.")
    if snapshot.state != "ready":
        raise AdminError("InvalidBucketState", f"The snapshot {name} is not finished yet. Try again later.")
    return snapshot


async def _first_run(
    call: Call, unfinished: UnfinishedUndos, goal: BucketCopy, *, has_versions: bool
) -> tuple[Run | None, BucketCopy | None]:
    """The run that this call continues, and the snapshot that it took, if its way back still works."""
    run, reads = await unfinished.first_run(goal.origin.version), call.services.metadata.copy_reads
    if run is None or run.kept_in is None:
        return run if has_versions else None, None
    assert reads is not None
    kept = await reads.copy(run.kept_in)
    return (run, kept) if kept is not None and kept.state == "ready" else (None, None)


async def _keep_objects(
    call: Call, bucket: BucketRecord, work: SnapshotUndo, earlier: BucketCopy | None
) -> str:
    """Keep the present objects in ``earlier`` or a new snapshot, and return its name. Raises AdminError."""
    cause = f"Versioning is not enabled for {bucket.name}, so undo takes a snapshot first."
    if "snapshots" in call.services.disabled_features:
        remedy = "The snapshots feature is disabled or not installed. Enable it, or enable versioning."
        raise AdminError("NotImplemented", f"{cause} {remedy}")
    await authorize_snapshots(call.exchange, bucket, CREATE_SNAPSHOT, cause)
    try:
        if earlier is not None and await work.use_snapshot(earlier):
            return earlier.origin.name
        name = await work.take_snapshot()
    except Stopped as reason:
        raise AdminError("Conflict", f"{reason} Nothing was changed.") from None
    except Refused as refused:
        codes = {Reason.QUOTA_EXCEEDED: "QuotaExceeded", Reason.BUCKET_STATE: "InvalidBucketState"}
        if refused.reason not in codes:
            raise
        raise AdminError(codes[refused.reason], f"{cause} {refused.detail} Nothing was changed.") from None
    shortfall = Changes()
    await work.count_missing(shortfall)  # the new snapshot counts for the quota of the account
    if shortfall.missing_objects > 0 or shortfall.missing_bytes > 0:
        await work.remove_snapshot()
        check_quota(shortfall, f"{cause} With it, the")
    log.info("%s took snapshot %s of %s before an undo", call.caller, name, bucket.name)
    return name
