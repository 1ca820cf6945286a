"""Copies one object of a backup into the store, as an upload writes it."""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import AsyncGenerator, AsyncIterator
from dataclasses import replace

from bleepstore.events import NOTIFICATION, SERVER, Origin
from bleepstore.exchange import Services
from bleepstore.kms import KeyUnavailable
from bleepstore.metadata import BucketRecord, Checksum, Encryption, ObjectProperties, ObjectRecord
from bleepstore.metadata.commands import CommitObject, Condition
from bleepstore.metadata.encryption import ENCRYPTION
from bleepstore.metadata.object_annotations import Annotation, PutAnnotation
from bleepstore.metadata.watch_commands import WATCHED
from bleepstore.objects.annotation_values import decrypt_value, encrypt_value
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.server_body import ServerBody
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewObject
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG
from bleepstore.storage import BlobMissing, Damaged

from bleepstore_backup.targets.retrieval.retrieval_report import RetrievalReport


class Unreadable(Exception):
    """The data or the key of one object is damaged or missing."""


class CheckedBody(ServerBody):
    """The bytes of an object. It raises Unreadable, at the latest after the last one."""

    def __init__(self, source: Services, row: ObjectRecord, report: RetrievalReport) -> None:
        self.algorithm = DEFAULT_ALGORITHM if (known := _checksum(row)) is None else known.algorithm
        self._pieces = self._read(source, row, report)
        super().__init__(self._pieces, algorithm=self.algorithm, length=row.size)

    async def _read(
        self, source: Services, row: ObjectRecord, report: RetrievalReport
    ) -> AsyncGenerator[bytes]:
        try:
            async with contextlib.aclosing(source.objects.read(row)) as pieces:
                async for piece in pieces:
                    report.done += len(piece)
                    yield piece
        except (BlobMissing, Damaged, KeyUnavailable) as fault:
            raise Unreadable(str(fault) or "its data is missing") from fault
        encryption = row.attributes.encryption
        etag = "" if encryption is not None and encryption.hides_md5 else row.etag
        if mismatch := self.digests.mismatch(row.size, etag, _checksum(row)):
            raise Unreadable(mismatch)

    async def aclose(self) -> None:
        await self._pieces.aclose()


def _checksum(row: ObjectRecord) -> Checksum | None:
    """The checksum of the whole object, if any. That of its parts cannot be compared with the bytes."""
    checksum = row.attributes.checksum
    return checksum if checksum is not None and checksum.type == FULL_OBJECT else None


def has_same_data(version: ObjectRecord, other: ObjectRecord) -> bool:
    """Whether two versions have the same bytes, judged by size and by ETag or checksum.

    With SSE-KMS, the ETag of the same bytes depends on the key.
    """
    is_checksum_equal = _checksum(version) is not None and _checksum(version) == _checksum(other)
    return version.size == other.size and (version.etag == other.etag or is_checksum_equal)


def is_same(version: ObjectRecord, other: ObjectRecord) -> bool:
    facts = [(row.tags, row.attributes.headers, row.attributes.metadata) for row in (version, other)]
    return has_same_data(version, other) and facts[0] == facts[1]


async def is_intact(store: Services, row: ObjectRecord, report: RetrievalReport) -> bool:
    """Read an object of the store. Raises StorageFault."""
    try:
        async with contextlib.aclosing(CheckedBody(store, row, report)) as body:
            async for _ in body:
                pass
    except Unreadable:
        return False
    return True


class ObjectCopy:
    """The methods raise Unreadable, and the errors of writes to an object store."""

    def __init__(
        self, store: Services, bucket: BucketRecord, report: RetrievalReport, *, overwrite: bool
    ) -> None:
        self._store = store
        self._bucket = bucket
        self._report = report
        self._condition = Condition(if_none_match=not overwrite)

    async def copy(self, backup: Services, row: ObjectRecord, key: str) -> tuple[int, Encryption | None]:
        """Copy a version into the store. Returns seq and encryption of the new version.

        The version has the present date. With the old date, a lifecycle rule could delete it again at once.
        """
        store = self._store
        bucket = self._bucket
        attributes = replace(row.attributes, encryption=await self._encryption(row.attributes.encryption))
        async with contextlib.aclosing(CheckedBody(backup, row, self._report)) as body:
            target = NewObject(bucket, key, attributes)
            received = await store.objects.receive(body, target, algorithm=body.algorithm)
        attributes = replace(attributes, checksum=received.checksum, encryption=received.encryption)
        committed = await received.commit(
            CommitObject(
                **store.stamp(),
                bucket=bucket.id,
                key=key,
                content=received.content,
                etag=row.etag if MULTIPART_ETAG.fullmatch(row.etag) else received.md5,
                properties=ObjectProperties(owner=bucket.owner, tags=row.tags, attributes=attributes),
                condition=self._condition,
                origin=self._origin(),
            )
        )
        return committed.seq, received.encryption

    async def _encryption(self, former: Encryption | None) -> Encryption | None:
        """The encryption to request for a copy.

        ``None`` selects the bucket's default. Without a default, the object keeps what it requested.
        """
        if former is None or former.by_default:
            return None
        has_rule = ENCRYPTION in self._bucket.documents
        if has_rule and await self._store.objects.choose_encryption(self._bucket, None) is not None:
            return None
        return Encryption(former.algorithm, kms_key=former.kms_key, context=former.context)

    async def annotate(
        self, backup: Services, row: ObjectRecord, key: str, seq: int, encryption: Encryption | None
    ) -> None:
        """Give the result of :meth:`copy` the annotations of ``row``."""
        store = self._store
        async for annotation, text in _annotations(backup, row):
            etag = hashlib.md5(text, usedforsecurity=False).hexdigest()
            if (object_key := await store.objects.annotation_key(encryption)) is not None:
                etag = object_key.etag(etag)
            plain = replace(annotation, etag=etag, modified=store.clock(), blob=store.new_id())
            encrypted, data = await encrypt_value(store.objects, plain, text, encryption)
            await store.metadata.apply(
                PutAnnotation(
                    **store.stamp(),
                    bucket=self._bucket.id,
                    key=key,
                    seq=seq,
                    annotation=encrypted,
                    data=data,
                    origin=self._origin(),
                )
            )

    def _origin(self) -> str | None:
        if self._bucket.documents.isdisjoint((NOTIFICATION, WATCHED)):
            return None
        return Origin(requester=SERVER, address=SERVER, request_id=self._store.new_id()).dump()


async def _annotations(backup: Services, row: ObjectRecord) -> AsyncIterator[tuple[Annotation, bytes]]:
    reads = backup.metadata.annotation_reads
    for listed in () if reads is None else await reads.page(row):
        assert reads is not None
        if (stored := await reads.get(row, listed.name)) is not None:
            yield stored[0], await decrypt_value(backup.objects, *stored)
