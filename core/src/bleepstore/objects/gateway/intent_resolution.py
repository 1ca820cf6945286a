"""Finds out from the cloud whether an interrupted write or delete succeeded.

========================================== ==================================================================
the cloud has                              result
========================================== ==================================================================
the fingerprint of the intent, or no       the write succeeded: apply its command with the new token
object after a delete
the token from before the write            the write failed: release the intent
any other state                            another program changed the object: update its row, if it has one
========================================== ==================================================================

Only the first result is final while the writer may be alive, so a read can apply it without waiting.

The ETag of an encrypted object is not a fingerprint of its bytes. Then the write succeeded if the object
has a new token and the size, headers, metadata and type of encryption of the intent. With SSE-C, the cloud
shows headers and metadata only to a caller with the key, so they are not compared.
"""

from __future__ import annotations

import logging
from dataclasses import replace

from bleepstore.metadata import Attributes, Committed, Deleted, Intent, Reason, Refused
from bleepstore.metadata.commands import CommitObject, CompleteUpload, Content, DeleteObject, Release
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.objects.gateway.engines import Engines
from bleepstore.objects.gateway.metadata_names import served_metadata
from bleepstore.objects.gateway.upstream_changes import adopt
from bleepstore.objects.gateway.upstream_encryption import as_reported, is_sse_c, result_of
from bleepstore.storage.native import UpstreamObject

log = logging.getLogger("bleepstore.objects")


async def resolve(engines: Engines, intent: Intent) -> Committed | Deleted | None:
    """End an intent whose write is no longer in progress.

    Returns the result of the write, or ``None`` if it failed. Raises StorageFault, Refused RESERVATION_LOST
    if another process resolved the intent first, and the errors of the engines.
    """
    announced: object = intent.command  # the published type leaves out the renames of a served folder
    if isinstance(announced, RenameObject):
        from bleepstore.objects.gateway.rename_resolution import resolve_rename

        await resolve_rename(engines, intent, announced)
        return None
    name = engines.storage.name_of(intent.bucket_name, intent.key)
    upstream = await engines.storage.stat(name)
    reservation = intent.reservation
    result = await _record_if_published(engines, intent, upstream)
    if result is not None:
        return result

    token = "" if upstream is None else upstream.token
    has_stale_row = intent.seq != 0 and token != intent.token
    if has_stale_row:
        await adopt(
            engines,
            name,
            bucket=intent.bucket,
            key=intent.key,
            seq=intent.seq,
            reservation=reservation,
        )
    else:
        await engines.apply(Release, bucket=intent.bucket, key=intent.key, reservation=reservation)
    return None


async def resolve_if_interrupted(engines: Engines, intent: Intent) -> bool:
    """Resolve an intent unless its write is in progress. Returns whether it ended. Raises StorageFault."""
    if not await engines.may_resolve(intent):
        return False
    try:
        await resolve(engines, intent)
    except Refused as refused:
        if refused.reason is not Reason.RESERVATION_LOST:
            raise
    return True


async def complete_if_published(engines: Engines, intent: Intent, upstream: UpstreamObject | None) -> bool:
    """Record a write that has reached the cloud, even if its process may be alive. Returns whether it ended.

    ``upstream`` must differ from the state in the row: otherwise a write of the same bytes that is still on
    its way would look as if it had arrived. Raises the errors of the metadata engine.
    """
    try:
        return await _record_if_published(engines, intent, upstream) is not None
    except Refused as refused:
        if refused.reason is not Reason.RESERVATION_LOST:
            raise
    return True


async def _record_if_published(
    engines: Engines, intent: Intent, upstream: UpstreamObject | None
) -> Committed | Deleted | None:
    """Apply the command of an intent if ``upstream`` is the result of its write."""
    command = intent.command
    reservation = intent.reservation
    if isinstance(command, DeleteObject):
        if upstream is not None:
            return None
        deleted: Deleted = await engines.record(replace(command, reservation=reservation))
        return deleted
    if upstream is None or not await _succeeded(engines, intent, command, upstream):
        return None
    assert command.content is not None
    name = engines.storage.name_of(intent.bucket_name, intent.key)
    content = Content(size=command.content.size, blob=name, token=upstream.token)
    if engines.storage.repeats_tokens:
        command = replace(command, at=max(command.at, upstream.modified))  # as after a publish
    if isinstance(command, CommitObject):
        command = as_reported(command, upstream.encryption)
    committed: Committed = await engines.record(replace(command, content=content, reservation=reservation))
    log.info("an interrupted write of %s had reached %s, and is now recorded", name, engines.upstream)
    return result_of(command, committed)


async def _succeeded(
    engines: Engines, intent: Intent, command: CommitObject | CompleteUpload, upstream: UpstreamObject
) -> bool:
    assert command.content is not None
    if intent.fingerprint and upstream.fingerprint:
        if upstream.fingerprint != intent.fingerprint:
            return False
        if upstream.token != intent.token or isinstance(command, CompleteUpload):
            return True
        # The old object had the same bytes, and tokens are digests of the bytes. So compare the attributes.
    elif upstream.token == intent.token or upstream.size != command.content.size:
        return False
    announced = await _intended_attributes(engines, intent, command)
    if announced is None:
        return False
    requested = announced.encryption
    reported = upstream.encryption
    if requested is not None and (reported is None or reported.algorithm != requested.algorithm):
        return False
    if is_sse_c(requested):
        return upstream.token != intent.token
    has_same_headers = dict(upstream.headers) == dict(announced.headers)
    return has_same_headers and served_metadata(upstream.metadata) == served_metadata(announced.metadata)


async def _intended_attributes(
    engines: Engines, intent: Intent, command: CommitObject | CompleteUpload
) -> Attributes | None:
    if isinstance(command, CommitObject):
        return command.properties.attributes
    _, upload = await engines.metadata.upload(intent.bucket_name, command.key, command.upload)
    return None if upload is None else upload.properties.attributes
