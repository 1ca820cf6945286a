"""Removes garbage, blobs of interrupted writes, and expired uploads.

Each function does one round, and returns how many items it handled.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import suppress

from bleepstore._time_units import DAY
from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Garbage,
    MetadataDamaged,
    MetadataUnavailable,
    Reason,
    Refused,
    UploadRecord,
)
from bleepstore.metadata._renumbered_uploads import delete_unused_notes
from bleepstore.metadata.commands import AbortUpload, ForgetGarbage
from bleepstore.metadata.document_names import LIFECYCLE
from bleepstore.metadata.object_annotations import PurgeAnnotations
from bleepstore.metadata.watch_commands import ExpireWatches
from bleepstore.storage import DiskUnavailable, ReadOnly, StorageFault, TokenMismatch
from bleepstore.upkeep.due_work import exclusive, is_expiry_paused
from bleepstore.upkeep.store_listing import readable_buckets
from bleepstore.upkeep.waiting_garbage import WaitingGarbage

BATCH = 1000
MAX_LOGGED = 10
"""How many aborted uploads of a round have a log line of their own."""
ENDED_OR_IN_USE = frozenset(
    {Reason.NO_SUCH_UPLOAD, Reason.NO_SUCH_BUCKET, Reason.UPLOAD_CHANGED, Reason.HELD}
)
"""The command AbortUpload is refused for these reasons if the upload has ended or changed in the meantime."""

log = logging.getLogger("bleepstore.upkeep")


async def remove_garbage(services: Services) -> int:
    """Remove blobs that belong to no object and are not being read, and the data of ended uploads.

    Returns how many. A round tries all of them, so that one which cannot be removed now does not block the
    others. In a cluster, each node removes its own copies, and one node removes shared blobs.
    """
    await _purge_annotations(services)
    await _expire_watches(services)
    shared = services.storage.capabilities.shared
    if shared and not services.metadata.runs_store_tasks:
        return 0
    waiting = WaitingGarbage.of(services)
    removed, after = 0, await waiting.begin_round()
    while True:
        page = await services.metadata.garbage(BATCH, after=after)
        done = [garbage.blob for garbage in page if await _remove(services, garbage, waiting)]
        removed += await _forget(services, done) if done else 0
        if page:
            after = page[-1].seq, page[-1].blob
        if len(page) < BATCH:
            waiting.end_round(after)
            return removed


async def _forget(services: Services, blobs: Sequence[str]) -> int:
    """Delete the records of removed blobs, except those that a damaged row prevents. Returns how many."""
    command = ForgetGarbage(**services.stamp(), blobs=tuple(blobs))
    try:
        await services.metadata.forget_garbage(command, everywhere=services.storage.capabilities.shared)
    except MetadataDamaged:
        half = len(blobs) // 2
        return half and await _forget(services, blobs[:half]) + await _forget(services, blobs[half:])
    return len(blobs)


async def _purge_annotations(services: Services) -> None:
    """Delete the large annotations of deleted versions. Each command is short, so other writes continue."""
    reads = services.metadata.annotation_reads
    with suppress(MetadataDamaged):  # only damaged rows are left
        while reads is not None and services.metadata.runs_store_tasks and await reads.needs_purge():
            await services.metadata.apply(PurgeAnnotations(**services.stamp()))


async def _expire_watches(services: Services) -> None:
    """Delete the leases and events that remain if a process with listeners crashes."""
    metadata = services.metadata
    reads = services.metadata.watch_reads
    if reads is None or not metadata.runs_store_tasks or not await reads.has_expired(services.clock()):
        return
    if metadata.replicated and not await reads.is_agreed():
        return  # they are from the time before the cluster, and the command would raise its level
    await metadata.apply(ExpireWatches(**services.stamp()))


async def _remove(services: Services, garbage: Garbage, waiting: WaitingGarbage) -> bool:
    """Return whether the garbage was removed, or belongs to another program by now."""
    try:
        await services.objects.drop(garbage)
    except TokenMismatch:
        log.info("kept blob %s, as another program replaced it", garbage.blob)
    except DiskUnavailable as fault:
        waiting.add(fault)
        return False
    except ReadOnly:  # the parts of an upload stay until the folder is served writable again
        return False
    except StorageFault as fault:
        log.warning("cannot remove blob %s, will try again: %s", garbage.blob, fault)
        return False
    return True


class AbandonedWrites:
    """Removes blobs that an ended process was writing, if they belong to no object.

    A blob is checked one round after it was first found, because a command that the process sent before its
    end may not have reached the writer yet. The check waits for the latest metadata, because a node that is
    behind does not know yet what the process committed.
    """

    def __init__(self) -> None:
        self._seen: set[str] = set()

    async def round(self, services: Services) -> int:
        """Returns how many blobs were removed."""
        names = set(await services.storage.abandoned())
        judged, self._seen = names & self._seen, names
        if not judged:
            return 0
        await services.metadata.current()
        try:
            known = await services.metadata.known(sorted(judged))
        except MetadataDamaged:  # the engine has recorded the problem, and the names stay in the journal
            return 0
        removed = 0
        stuck = set()
        for name in sorted(judged - known):
            try:
                await services.storage.delete(name)
            except DiskUnavailable:  # the backend has logged it
                stuck.add(name)
            except StorageFault as fault:
                log.warning("cannot remove blob %s of an interrupted write, will try again: %s", name, fault)
                stuck.add(name)
            else:
                removed += 1
        await services.storage.resolve(judged - stuck)
        if removed:
            log.info("removed %d blobs of interrupted writes", removed)
        return removed


async def expire_uploads(services: Services) -> int:
    """Abort uploads that received no part for too long, and uploads of deleted buckets.

    Also deletes the records of completed uploads. Returns how many uploads it handled.
    """
    expired, aborted, damaged = await _expired_uploads(services), [], 0
    for upload in expired:
        async with exclusive(services, upload.bucket):
            try:
                if await _abort(services, upload):
                    aborted.append(upload)
            except MetadataDamaged:
                damaged += 1
    await _log_aborted(services, aborted)
    if expired:
        with suppress(MetadataDamaged):
            await delete_unused_notes(services.metadata, **services.stamp())
    return len(expired) - damaged


async def expire_uploads_now(services: Services, bucket: BucketRecord, _milliseconds: int) -> dict[str, int]:
    """Abort all expired uploads of a bucket that was aged."""
    aborted: list[UploadRecord] = []
    while True:
        expired = await _expired_uploads(services, bucket.id)
        aborted += [upload for upload in expired if await _abort(services, upload)]
        if len(expired) < BATCH:
            await _log_aborted(services, aborted)
            return {"abort-upload": len(aborted)}


async def _abort(services: Services, upload: UploadRecord) -> bool:
    """Returns whether an unfinished upload was aborted."""
    command = AbortUpload(
        **services.stamp(),
        bucket=upload.bucket,
        key=upload.key,
        upload=upload.id,
        generation=upload.generation,
    )
    try:
        await services.metadata.apply(command)
    except Refused as refused:
        if refused.reason not in ENDED_OR_IN_USE:
            raise
        return False
    return upload.completed is None


async def _expired_uploads(services: Services, bucket: int | None = None) -> Sequence[UploadRecord]:
    """A batch of expired uploads, without those that a lifecycle rule keeps for longer."""
    now = services.clock()
    before = now - services.settings.upkeep.upload_expiry_days * DAY
    limit = BATCH
    if await is_expiry_paused(services, now):
        before = 0  # this leaves only the uploads of deleted buckets
    while True:
        found = await services.metadata.expired_uploads(before, limit)
        selected = (upload for upload in found if bucket in (None, upload.bucket))
        expired = [upload for upload in selected if not await _is_kept_by_rule(services, upload, now)]
        if len(expired) >= BATCH or len(found) < limit:
            return expired[:BATCH]
        limit *= 2


async def _is_kept_by_rule(services: Services, upload: UploadRecord, now: int) -> bool:
    try:
        stored = await services.metadata.bucket_document(upload.bucket, LIFECYCLE)
    except MetadataDamaged:
        return True
    if stored is None or upload.completed is not None:
        return False
    from bleepstore.metadata.lifecycle_rules import read_rules_in_turns  # here, as most stores have no rules

    rules = await read_rules_in_turns(stored, services.settings.lifecycle.day)
    due = rules.upload_expiration(upload.key, upload.created)
    return due is not None and due.at > now


async def _log_aborted(services: Services, aborted: Sequence[UploadRecord]) -> None:
    """Log each upload, or the first MAX_LOGGED and the number of the others.

    Uploads of deleted buckets are not logged, because their owner deleted them.
    """
    if not aborted:
        return
    names: dict[int, str] = {}
    try:
        names = {bucket.id: bucket.name async for bucket in readable_buckets(services)}
    except MetadataUnavailable:  # this engine cannot list all buckets
        names = {upload.bucket: "(unknown bucket)" for upload in aborted}
    expired = [upload for upload in aborted if upload.bucket in names]
    for upload in expired[:MAX_LOGGED]:
        log.info(
            "aborted the multipart upload %s of %r in %s: it received no part for %d days "
            "(upkeep.upload_expiry_days)",
            upload.id,
            upload.key,
            names[upload.bucket],
            services.settings.upkeep.upload_expiry_days,
        )
    if len(expired) > MAX_LOGGED:
        log.info("aborted %d more multipart uploads for the same reason", len(expired) - MAX_LOGGED)
