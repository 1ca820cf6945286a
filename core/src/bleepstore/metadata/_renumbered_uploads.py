"""Notes about the uploads whose parts got other numbers when they were completed.

An object numbers its parts from 1 without gaps, and no row keeps the numbers that they were uploaded with.
Without a note, GetPart would return another part than the requested one.

A note is the document ``renumbered/UPLOAD`` of the table ``iam``, with the bucket and the key as its body.
It needs no feature level, so all nodes of a cluster have it.
"""

from __future__ import annotations

import json
from contextlib import suppress

from bleepstore.metadata.commands import PutIamDocuments
from bleepstore.metadata.commands.store_commands import _RENUMBERED as RENUMBERED
from bleepstore.metadata.engine import MetadataEngine
from bleepstore.metadata.errors import MetadataBusy, MetadataFull, MetadataUnavailable
from bleepstore.metadata.records import UploadRecord


async def note_renumbering(
    metadata: MetadataEngine, bucket: str, upload: UploadRecord, *, id: str, at: int
) -> None:
    """Record that an upload is completed with gaps in its part numbers.

    Call this before the completion, so that no reader finds the completed upload without its note.
    """
    if metadata.iam_seq is not None and not await is_renumbered(metadata, upload):
        documents = {RENUMBERED + upload.id: json.dumps([bucket, upload.key]).encode()}
        await metadata.apply(PutIamDocuments(id=id, at=at, documents=documents, unchanged={}))


async def withdraw_note(metadata: MetadataEngine, upload: UploadRecord, *, id: str, at: int) -> None:
    """Delete the note after a completion without gaps. A refused attempt with gaps may have left one."""
    with suppress(MetadataBusy, MetadataFull, MetadataUnavailable):  # the completion has succeeded
        if metadata.iam_seq is not None and await is_renumbered(metadata, upload):
            documents = {RENUMBERED + upload.id: None}
            await metadata.apply(PutIamDocuments(id=id, at=at, documents=documents, unchanged={}))


async def is_renumbered(metadata: MetadataEngine, upload: UploadRecord) -> bool:
    return await metadata.iam_document(RENUMBERED + upload.id) is not None


async def delete_unused_notes(metadata: MetadataEngine, *, id: str, at: int) -> None:
    """Check a page of the oldest notes, and delete those whose uploads are no longer known."""
    unused: dict[str, bytes | None] = {}
    for note in (await metadata.iam_documents(RENUMBERED)).entries:
        assert not isinstance(note, str)
        bucket, key = json.loads(note.body)
        _, upload = await metadata.upload(bucket, key, note.name.removeprefix(RENUMBERED))
        if upload is None:
            unused[note.name] = None
    if unused:
        await metadata.apply(PutIamDocuments(id=id, at=at, documents=unused, unchanged={}))
