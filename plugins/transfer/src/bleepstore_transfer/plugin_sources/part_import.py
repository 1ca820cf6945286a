"""Imports an object as a multipart upload, so that it keeps its ETag and its parts."""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import suppress

from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Checksum,
    MetadataBusy,
    MetadataFull,
    MetadataUnavailable,
    ObjectProperties,
    Refused,
    UploadRecord,
)
from bleepstore.metadata.commands import AbortUpload, CommitPart, CompleteUpload, Condition, CreateUpload
from bleepstore.metadata.replication import Replica
from bleepstore.objects.checksums import combine_in_turns
from bleepstore.objects.server_body import ServerBody
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewPart
from bleepstore.storage import StorageFault

from bleepstore_transfer.plugin_sources.source_items import VersionItem
from bleepstore_transfer.progress import Progress
from bleepstore_transfer.verifying import VerificationFailed

UPLOAD_SUFFIX = b"imported".hex()
"""The end of the upload ids of imports. The next run aborts the uploads of an import that was killed."""


class PartSplitter:
    """Divides the bytes of an object into its parts."""

    def __init__(self, pieces: AsyncGenerator[bytes, None], progress: Progress) -> None:
        self._pieces = pieces
        self._progress = progress
        self._rest = b""

    async def part(self, size: int) -> AsyncIterator[bytes]:
        """Yield the next ``size`` bytes. Raises VerificationFailed."""
        while size:
            piece = self._rest or await anext(self._pieces, b"")
            if not piece:
                raise VerificationFailed("the data is shorter than its parts: not imported")
            self._rest = piece[size:]
            piece = piece[:size]
            size -= len(piece)
            self._progress.moved += len(piece)
            yield piece

    async def check_end(self) -> None:
        """Check that no bytes follow the last part. Raises VerificationFailed."""
        if self._rest or await anext(self._pieces, b""):
            raise VerificationFailed("the data is longer than its parts: not imported")


def checked_etag(item: VersionItem, digests: Sequence[str]) -> str:
    """The ETag for the MD5s of the parts. Raises VerificationFailed if the item has another one."""
    digest = hashlib.md5(bytes.fromhex("".join(digests)), usedforsecurity=False)
    etag = f"{digest.hexdigest()}-{len(digests)}"
    if item.etag and item.etag != etag:
        raise VerificationFailed(f"the parts have the ETag {etag} instead of {item.etag}: not imported")
    return etag


class PartImport:
    def __init__(self, services: Services, bucket: BucketRecord, item: VersionItem) -> None:
        self._services = services
        self._bucket = bucket
        self._item = item

    async def store(
        self, parts: PartSplitter, properties: ObjectProperties, replica: Replica | None, condition: Condition
    ) -> None:
        """Store the item with a multipart upload.

        Raises VerificationFailed, Refused, StorageFault, and the errors of the source.
        """
        services = self._services
        bucket = self._bucket
        item = self._item
        await self._abort_leftovers()
        command = CreateUpload(
            **services.stamp(),
            bucket=bucket.id,
            key=item.key,
            upload=services.new_id() + secrets.token_hex(8) + UPLOAD_SUFFIX,
            properties=properties,
            initiator=bucket.owner,
        )
        upload = await services.objects.create_upload(bucket, command)
        try:
            etag, checksum = await self._add_parts(upload, parts)
            _, filled = await services.metadata.upload(bucket.name, item.key, upload.id)
            complete = CompleteUpload(
                id=services.new_id(),
                at=item.modified if replica is None else services.clock(),  # it has no other field for a date
                bucket=bucket.id,
                key=item.key,
                upload=upload.id,
                generation=(filled or upload).generation,
                parts=((1, len(item.original.parts)),),
                size=item.size,
                etag=etag,
                checksum=checksum,
                condition=condition,
                replica=replica,
            )
            await services.objects.complete_upload(bucket, filled or upload, complete)
        except BaseException:
            with suppress(Refused, StorageFault, MetadataBusy, MetadataFull, MetadataUnavailable):
                await self._abort(upload)
            raise

    async def _add_parts(self, upload: UploadRecord, parts: PartSplitter) -> tuple[str, Checksum]:
        """Upload all parts, and return the ETag and the checksum of the object."""
        services = self._services
        digests = []
        checksums = []
        for number, size in enumerate(self._item.original.parts, 1):
            body = ServerBody(parts.part(size), algorithm=DEFAULT_ALGORITHM, length=size)
            received = await services.objects.receive(body, NewPart(self._bucket, upload, number))
            assert received.checksum is not None
            await received.commit(
                CommitPart(
                    **services.stamp(),
                    bucket=upload.bucket,
                    key=upload.key,
                    upload=upload.id,
                    number=number,
                    content=received.content,
                    etag=received.md5,
                    checksum=received.checksum,
                )
            )
            digests.append(body.md5)
            checksums.append((received.checksum.value, size))
        await parts.check_end()
        value = await combine_in_turns(DEFAULT_ALGORITHM, checksums)
        return checked_etag(self._item, digests), Checksum(algorithm=DEFAULT_ALGORITHM, value=value)

    async def _abort_leftovers(self) -> None:
        key = self._item.key
        page = await self._services.metadata.list_uploads(
            self._bucket.id, prefix=key, delimiter="", after=("", ""), limit=100
        )
        for upload in page.entries:
            if isinstance(upload, str):
                continue
            is_from_import = upload.id.endswith(UPLOAD_SUFFIX)  # the uploads of clients must stay
            if upload.key == key and is_from_import:
                with suppress(Refused):
                    await self._abort(upload)

    async def _abort(self, upload: UploadRecord) -> None:
        command = AbortUpload(
            **self._services.stamp(), bucket=upload.bucket, key=upload.key, upload=upload.id
        )
        await self._services.objects.abort_upload(self._bucket, upload, command)
