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
    _, old = await engines.metadata.object(intent.bucket_name, command.key)
    source = blob_of(row)
    name = storage.name_of(intent.bucket_name, command.key)
    await storage.recover_rename(source.name, name)
    remaining, found = await storage.stat(source.name), await storage.stat(name)
    if found is None or not _has_arrived(storage, intent, source, remaining, old, found):
        await give_up(engines, command, reservation)
        return
    # If another program has changed the file, the old token makes the row stale.
    token = found.token if intent.fingerprint and found.fingerprint == intent.fingerprint else source.token
    blob = Blob(name=name, size=source.size, token=token)
    await commit_rename(engines, command, reservation, blob, keeps_source=remaining is not None)


def _has_arrived(
    storage: WatchedBackend,
    intent: Intent,
    source: Blob,
    remaining: UpstreamObject | None,
    old: ObjectRecord | None,
    found: UpstreamObject,
) -> bool:
    """Whether ``found`` may have the bytes of the source. Other programs may have changed both names."""
    is_left = remaining is not None and storage.may_be_same(source, remaining)
    if is_left and old is not None and storage.is_at(blob_of(old), found):
        return False
    if (intent.fingerprint and found.fingerprint == intent.fingerprint) or storage.may_be_same(source, found):
        return True
    return not is_left and not (old is not None and storage.may_be_same(blob_of(old), found))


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
