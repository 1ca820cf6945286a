"""Finds the result of a write whose intent another process has ended.

There are two ways to lose an intent:

- A read has found the write in the cloud and completed the intent. The write is recorded.
- The writer seemed to be dead, and its intent was released. If the write reaches the cloud after that, it is
  a *late write*. Its bytes are in the cloud, but the row has the ACL of the object that they replaced.
"""

from __future__ import annotations

from bleepstore.metadata import BucketRecord, Committed, Deleted, ObjectRecord, Reserved
from bleepstore.metadata.commands import CommitObject, CompleteUpload, DeleteObject
from bleepstore.objects.gateway.engines import Engines
from bleepstore.objects.gateway.upstream_encryption import with_recorded_encryption


async def recorded_result(
    engines: Engines,
    bucket: BucketRecord,
    command: CommitObject | CompleteUpload | DeleteObject,
    expected: Reserved,
) -> Committed | Deleted | None:
    """The result of a write, if the metadata shows that it is recorded."""
    if isinstance(command, CompleteUpload):
        _, upload = await engines.metadata.upload(bucket.name, command.key, command.upload)
        return None if upload is None else upload.completed
    row = await current_row(engines, bucket, command.key)
    if isinstance(command, DeleteObject):
        return Deleted(was_there=True) if row is None else None
    if row is None or row.seq == expected.seq:
        return None
    if row.etag != command.etag or not _has_access_of(row, command):
        return None
    attributes = row.properties.attributes
    committed = Committed(
        seq=row.seq, etag=row.etag, size=row.size, modified=row.modified, checksum=attributes.checksum
    )
    return with_recorded_encryption(committed, attributes.encryption)


async def is_unrecorded(
    engines: Engines, bucket: BucketRecord, command: CommitObject | CompleteUpload, expected: Reserved
) -> bool:
    """Whether the cloud has the object that ``command`` describes, and no row of a write belongs to it."""
    content = command.content
    assert content is not None
    assert content.blob is not None
    row = await current_row(engines, bucket, command.key)
    if row is not None and row.seq != expected.seq and row.token == content.token:
        # A row that was adopted from the cloud has no checksum, and has kept the old ACL.
        is_adopted = row.properties.attributes.checksum is None
        if not is_adopted:
            return False
        if isinstance(command, CommitObject) and _has_access_of(row, command):
            return False  # the adopted row already has the owner, ACL and tags of this write
    upstream = await engines.storage.stat(content.blob)
    return upstream is not None and upstream.token == content.token


def replaced_result(command: CommitObject) -> Committed:
    """The result of a published write whose row has changed again. No row has its ``seq``."""
    attributes = command.properties.attributes
    committed = Committed(
        seq=0, etag=command.etag, size=command.content.size, modified=command.at, checksum=attributes.checksum
    )
    return with_recorded_encryption(committed, attributes.encryption)


async def current_row(engines: Engines, bucket: BucketRecord, key: str) -> ObjectRecord | None:
    _, row = await engines.metadata.object(bucket.name, key)
    # The bucket may have been deleted and created again.
    return row if row is not None and row.bucket == bucket.id else None


def _has_access_of(row: ObjectRecord, command: CommitObject) -> bool:
    stored = row.properties
    written = command.properties
    return (stored.owner, stored.acl, stored.tags) == (written.owner, written.acl, written.tags)
