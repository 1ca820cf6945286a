"""Ends the two intents of a rename in a served folder, also after a crash."""

from __future__ import annotations

from bleepstore.metadata import Intent, ObjectRecord
from bleepstore.metadata._file_commands import CommitRename
from bleepstore.metadata.commands import Content, Release
from bleepstore.metadata.rename_commands import RenameObject
from bleepstore.objects.gateway.engines import Engines, blob_of
from bleepstore.storage import Blob
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.watched import WatchedBackend


async def resolve_rename(engines: Engines, intent: Intent, command: RenameObject) -> None:
    """End the intents of an interrupted rename by the state of both names. It deletes no object."""
    storage = engines.storage
    reservation = intent.reservation
    assert isinstance(storage, WatchedBackend)
    intents = await rename_intents(engines, command, reservation)
    _, row = await engines.metadata.object(intent.bucket_name, command.source)
    if len(intents) < 2 or row is None or row.seq != command.seq:  # it was being given up
        await give_up(engines, command, reservation)
        return

    _, replaced = await engines.metadata.object(intent.bucket_name, command.key)
    source = blob_of(row)
    name = storage.name_of(intent.bucket_name, command.key)
    await storage.recover_rename(source.name, name)
    at_source = await storage.stat(source.name)
    at_target = await storage.stat(name)
    if at_target is None or not _has_arrived(storage, intent, source, at_source, replaced, at_target):
        await give_up(engines, command, reservation)
        return

    # If another program has changed the file, the old token makes the row stale.
    token = at_target.token if _has_fingerprint_of(at_target, intent) else source.token
    blob = Blob(name=name, size=source.size, token=token)
    await commit_rename(engines, command, reservation, blob, keeps_source=at_source is not None)


def _has_arrived(
    storage: WatchedBackend,
    intent: Intent,
    source: Blob,
    at_source: UpstreamObject | None,
    replaced: ObjectRecord | None,
    at_target: UpstreamObject,
) -> bool:
    """Whether ``at_target`` may have the bytes of the source. Other programs may have changed both names.

    ``at_source`` and ``at_target`` are the files with the two names now. ``replaced`` is the target's row.
    """
    is_source_in_place = at_source is not None and storage.may_be_same(source, at_source)
    if is_source_in_place and replaced is not None and storage.is_at(blob_of(replaced), at_target):
        return False  # neither name has changed
    if _has_fingerprint_of(at_target, intent) or storage.may_be_same(source, at_target):
        return True

    # The target does not look like the source. It can still be the source after an edit, unless the source
    # is in its old place, or the target is the file that the rename was to replace.
    if is_source_in_place:
        return False
    is_replaced_file = replaced is not None and storage.may_be_same(blob_of(replaced), at_target)
    return not is_replaced_file


def _has_fingerprint_of(file: UpstreamObject, intent: Intent) -> bool:
    return bool(intent.fingerprint) and file.fingerprint == intent.fingerprint


async def rename_intents(engines: Engines, command: RenameObject, reservation: str) -> list[Intent]:
    intents = [await engines.metadata.intent(command.bucket, key) for key in (command.key, command.source)]
    return [intent for intent in intents if intent is not None and intent.reservation == reservation]


async def commit_rename(
    engines: Engines, command: RenameObject, reservation: str, blob: Blob, *, keeps_source: bool = False
) -> None:
    await engines.record(
        CommitRename(
            id=engines.new_id(),
            at=engines.clock(),
            reservation=reservation,
            command=command,
            content=Content(size=blob.size, blob=blob.name, token=blob.token),
            keeps_source=keeps_source,
        )
    )


async def give_up(engines: Engines, command: RenameObject, reservation: str) -> None:
    """End the intents of a rename that did not take place. Requests and scans update stale rows."""
    for key in (command.key, command.source):
        await engines.apply(Release, bucket=command.bucket, key=key, reservation=reservation)
