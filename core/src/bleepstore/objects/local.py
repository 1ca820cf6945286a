"""The object store for backends whose blobs have generated names instead of keys, such as a local directory.

Blobs never change. A body is written to a new blob, which is published if all digests match. A body of up to
``storage.inline_limit`` bytes is stored in the metadata database instead, if its length is known. A copy
uses the blobs of its source, unless it needs another key. Background tasks remove blobs that belong to no
object.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import TypeVar

from bleepstore.kms import KeyUnavailable
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Deleted,
    Encryption,
    Garbage,
    MetadataBusy,
    MetadataDamaged,
    MetadataEngine,
    MetadataFull,
    ObjectRecord,
    PartRecord,
    Refused,
    Segment,
    UploadRecord,
)
from bleepstore.metadata.commands import (
    AbortUpload,
    CommitObject,
    CommitPart,
    CompleteUpload,
    Content,
    CopyObject,
    CopyPart,
    CreateUpload,
    DeleteObject,
)
from bleepstore.metadata.encryption import ENCRYPTION, SSE_C, SSE_S3, blob_key
from bleepstore.metadata.iam_cache import IamCache
from bleepstore.objects.annotation_values import rekey_annotations
from bleepstore.objects.blob_checks import check_parts, check_segments
from bleepstore.objects.body import BodyStream, IncomingBody, Sender
from bleepstore.objects.checksums import Checksummer, checksummer
from bleepstore.objects.derived_commands import commit_of_copy, commit_of_part_copy, with_encryption
from bleepstore.objects.encryption.ciphers import ObjectKey
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.objects.encryption.encrypted_blobs import EncryptingBlob
from bleepstore.objects.encryption.object_keys import ObjectKeys
from bleepstore.objects.rekeying import rekey_version
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewObject, NewPart, ObjectStore, Received
from bleepstore.objects.streams import clipped, open_object, open_segments, segments_of
from bleepstore.storage import Blob, BlobMissing, StagedBlob, StorageBackend, Target

Copy = TypeVar("Copy", CopyObject, CopyPart)

UNCHANGED = (Refused, MetadataBusy, MetadataDamaged, MetadataFull)
"""A command that raises one of these changed nothing."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class LocalReceived(Received):
    """A received body. Its blob ``staged`` is on the disk already, but no object refers to it yet.

    If ``staged`` is ``None``, the bytes are in ``content``, or there are none.
    """

    metadata: MetadataEngine
    staged: StagedBlob | None
    key: ObjectKey | None = None

    async def commit(self, command: CommitObject | CommitPart, sender: Sender | None = None) -> Committed:
        staged = self.staged
        if isinstance(command, CommitObject):
            command = with_encryption(command, self.encryption)
        if self.key is not None and command.etag == self.md5 and self.key.encryption.hides_md5:
            command = replace(command, etag=self.key.etag(self.md5))
        if sender is not None and sender.may_be_gone:
            try:
                await sender.check_client()
            except OSError:
                if staged is not None:
                    await staged.discard()
                raise
        try:
            committed = await self.metadata.apply(command)
        except UNCHANGED:
            if staged is not None:
                await staged.discard()
            raise
        # After any other error, the command may have been applied. The name stays in the journal of the
        # backend until a background task has checked whether an object has this blob.
        if staged is not None:
            await staged.settle()
        return committed

    async def discard(self) -> None:
        if self.staged is not None:
            await self.staged.discard()


class LocalObjects(ObjectStore):
    def __init__(
        self,
        metadata: MetadataEngine,
        storage: StorageBackend,
        new_id: Callable[[], str],
        *,
        inline_limit: int,
        keys: ObjectKeys | None = None,
    ) -> None:
        """``keys``: without them, the store refuses encryption."""
        super().__init__(metadata, storage)
        self._new_id = new_id
        self._inline_limit = inline_limit
        self._keys = keys
        self._unlocked = {} if keys is None else keys.unlocked
        self._write_keys = IamCache[tuple[int, bool, bool], ObjectKey]()
        """Keys of SSE-S3 for new objects, by bucket, whether they get its default, and whether it has a rule.
        A request may have loaded its bucket before the rule was set."""
        if keys is not None:
            self.keyring = keys.keyring
            self.encrypts_all = keys.encrypts_all

    @property
    def renames(self) -> bool:
        return self.metadata.renames

    async def start(self, *, claim: bool = False) -> None:
        await super().start(claim=claim)
        if self._keys is not None:
            await self._keys.start()
            self.encrypts_all = self._keys.encrypts_all

    async def receive(
        self,
        body: IncomingBody,
        target: NewObject | NewPart,
        *,
        algorithm: str = DEFAULT_ALGORITHM,
        default: bool = False,
    ) -> Received:
        body.require_checksum(algorithm)
        extra = checksummer(DEFAULT_ALGORITHM) if default else None
        key = await self._key_of_write(target)
        name = self.storage.new_name(self._new_id())
        staged = None
        if body.length is not None and body.length <= self._inline_limit and self._takes_inline(target):
            pieces = [piece async for piece in body]
            data = pieces[0] if len(pieces) == 1 else b"".join(pieces)
            if extra is not None:
                extra.update(data)
            stored = key.cipher(name).encrypt_all(data) if key is not None and data else data
            content = Content(size=len(data), blob=name, data=stored) if data else Content(size=0)
        else:
            await self.check_quota(target, body.length)
            encryption = None if key is None else key.encryption
            labelled = _labeller()(target, encryption) if self.storage.keeps_labels else None
            if key is None:
                staged = await self.storage.stage(name, size=body.length, target=labelled)
            else:
                staged = await EncryptingBlob.stage(self.storage, key, name, body.length, labelled)
            try:
                blob = await self._store(body, staged, extra)
            except BaseException:
                await staged.discard()
                raise
            content = Content(size=blob.size, blob=blob.name, token=blob.token)
            if blob.size == 0:
                content = Content(size=0)
                await staged.discard()
                staged = None
        return LocalReceived(
            content=content,
            md5=body.md5,
            checksum=body.checksum,
            default=None if extra is None else extra.base64(),
            encryption=None if key is None else key.encryption,
            metadata=self.metadata,
            staged=staged,
            key=key,
        )

    async def _store(self, body: IncomingBody, staged: StagedBlob, extra: Checksummer | None) -> Blob:
        def verify_all(data: bytes, verify: Callable[[], None]) -> None:
            verify()
            if extra is not None:
                extra.update(data)

        if (whole := await body.whole()) is not None:
            return await staged.publish_whole(whole[0], partial(verify_all, *whole))
        if staged.verifies_pieces and (pieces := body.unverified()) is not None:
            async for data, verify in pieces:
                await staged.write_unverified(data, partial(verify_all, data, verify))
                del data, verify  # otherwise they would stay in memory while the next piece is received
        else:
            async for data in body:
                if extra is not None:
                    extra.update(data)
                await staged.write(data)
        return await staged.publish()

    def _takes_inline(self, target: NewObject | NewPart) -> bool:
        if isinstance(target, NewPart) and target.number > 1 and self.storage.keeps_labels:
            return False  # otherwise the files of an upload would look complete without its short last part
        return self.metadata.inline and self.storage.capabilities.inline

    async def copy(self, source: ObjectRecord, bucket: BucketRecord, command: CopyObject) -> Committed:
        """If possible, both objects share the blobs, so no data is copied."""
        attributes = command.properties.attributes
        encryption = await self._stored_encryption(bucket, attributes.encryption)
        if not _is_same_kind(source.properties.attributes.encryption, encryption):
            received = await self.receive_copy(
                source, 0, source.size, NewObject(bucket, command.key, attributes)
            )
            return await received.commit(
                replace(commit_of_copy(command, received.content), etag=received.md5)
            )
        if encryption is not None and source.properties.attributes.encryption is not None:
            encryption = replace(encryption, data_key=source.properties.attributes.encryption.data_key)
        command = with_encryption(await self._with_etag(command, encryption), encryption)
        await check_segments(self.storage, await segments_of(self.metadata, source, 0, source.size))
        return await self.metadata.apply(command)

    async def copy_part(
        self, source: ObjectRecord, bucket: BucketRecord, upload: UploadRecord, command: CopyPart
    ) -> Committed:
        target = NewPart(bucket, upload, command.number)
        if not self.copies_unread(source, target):
            received = await self.receive_copy(source, command.start, command.length, target)
            return await received.commit(commit_of_part_copy(command, received.content))
        encryption = upload.properties.attributes.encryption
        return await self.metadata.apply(await self._with_etag(command, encryption))

    def copies_unread(self, source: ObjectRecord, target: NewObject | NewPart) -> bool:
        """A copy can keep an older data key. A part must have that of its upload."""
        existing = source.properties.attributes.encryption
        if isinstance(target, NewPart):
            return blob_key(existing) == blob_key(target.upload.properties.attributes.encryption)
        return _is_same_kind(existing, _if_encrypted(target.attributes.encryption))

    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        """Only the metadata changes. A background task removes the blob later."""
        return await self.metadata.apply(command)

    async def create_upload(self, bucket: BucketRecord, command: CreateUpload) -> UploadRecord:
        encryption = await self._stored_encryption(bucket, command.properties.attributes.encryption)
        if encryption is not None and encryption.algorithm != SSE_C:
            await self._unlock(encryption, None)  # fail now if the key is missing, not with each part
        return await self.metadata.apply(with_encryption(command, encryption))

    async def complete_upload(
        self, bucket: BucketRecord, upload: UploadRecord, command: CompleteUpload
    ) -> Committed:
        """The blobs of the parts become the segments of the object."""
        numbers = [number for first, last in command.parts for number in range(first, last + 1)]
        await check_parts(self.metadata, self.storage, upload, numbers)
        return await self.metadata.apply(command)

    async def abort_upload(self, bucket: BucketRecord, upload: UploadRecord, command: AbortUpload) -> None:
        """Only the metadata changes. A background task removes the blobs later."""
        await self.metadata.apply(command)

    async def open(
        self, found: ObjectRecord, start: int, length: int, customer_key: CustomerKey | None = None
    ) -> bytes | BodyStream:
        encryption = found.properties.attributes.encryption
        key = None
        if encryption is None and found.inline and found.data is not None and length == found.size:
            return found.data
        if encryption is not None:
            key = self._unlocked.get(encryption.data_key) or await self._unlock(encryption, customer_key)
        return await open_object(self.metadata, self.storage, found, start, length, key)

    async def open_part(
        self, upload: UploadRecord, part: PartRecord, segments: Sequence[Segment], start: int, length: int
    ) -> bytes | BodyStream:
        encryption = upload.properties.attributes.encryption
        key = None if encryption is None else await self._unlock(encryption, None)
        return await open_segments(self.metadata, self.storage, clipped(segments, start, length), key)

    async def renew(self, bucket: BucketRecord, found: ObjectRecord) -> ObjectRecord | None:
        """Only this store changes its blobs: either the object has a new record, or the bytes are lost.

        A node of a cluster may not have received the new record yet, so it waits for the latest state. Raises
        MetadataBusy if it cannot get it.
        """
        await self.metadata.current()
        _, now = await self.metadata.object(bucket.name, found.key, found.version)
        if now is not None and (now.seq, now.blob, now.segments) == (found.seq, found.blob, found.segments):
            raise BlobMissing(found.blob or found.key)
        return now

    async def drop(self, garbage: Garbage) -> None:
        if garbage.upload is None:
            await self.storage.delete(garbage.blob, token=garbage.token)

    async def stop(self) -> None:
        if self.keyring is not None:
            await self.keyring.close()

    # --- encryption -----------------------------------------------------------------------------------

    def check_encryption(self, algorithm: str) -> None:
        if self._keys is None:
            super().check_encryption(algorithm)
        else:
            self._keys.check_algorithm(algorithm)

    async def choose_encryption(
        self, bucket: BucketRecord, requested: Encryption | None
    ) -> Encryption | None:
        encryption = await super().choose_encryption(bucket, requested)
        return encryption if self._keys is None else await self._keys.choose(encryption, bucket)

    async def rekey(self, bucket: BucketRecord, record: ObjectRecord, requested: Encryption | None) -> None:
        encryption = await self._stored_encryption(bucket, requested)
        if encryption is not None and encryption != record.properties.attributes.encryption:
            key = await self._unlock(encryption, None)
            # Annotations first: after a crash, the version still has the old key and is found again.
            await rekey_annotations(self, record, encryption, self._new_id)
            await rekey_version(self, bucket.name, record, key, self._new_id)
            await rekey_annotations(self, record, encryption, self._new_id)  # those added in the meantime

    async def annotation_key(self, encryption: Encryption | None) -> ObjectKey | None:
        return None if encryption is None or not encryption.cipher else await self._unlock(encryption, None)

    async def _stored_encryption(
        self, bucket: BucketRecord, requested: Encryption | None
    ) -> Encryption | None:
        """The encryption in the row of a new object; ``None`` if its blobs are plain."""
        return _if_encrypted(await self.choose_encryption(bucket, requested))

    async def _key_of_write(self, target: NewObject | NewPart) -> ObjectKey | None:
        if isinstance(target, NewPart):
            encryption = target.upload.properties.attributes.encryption
            return None if encryption is None else await self._unlock(encryption, target.customer_key)
        bucket = target.bucket
        requested = target.attributes.encryption
        if requested is None and not self.encrypts_all and ENCRYPTION not in bucket.documents:
            return None
        keys = self._write_keys.entries(self.metadata)
        case = bucket.id, requested is None, ENCRYPTION in bucket.documents
        if (requested is None or requested.algorithm == SSE_S3) and case in keys:
            return keys[case]
        encryption = await self._stored_encryption(bucket, requested)
        if encryption is None:
            return None
        key = await self._unlock(encryption, target.customer_key)
        if encryption.algorithm == SSE_S3:
            keys[case] = key
        return key

    async def _unlock(self, encryption: Encryption, customer_key: CustomerKey | None) -> ObjectKey:
        if self._keys is None:
            raise KeyUnavailable("the object is encrypted, and this store has no keys")
        return await self._keys.unlock(encryption, customer_key)

    async def _with_etag(self, command: Copy, encryption: Encryption | None) -> Copy:
        """A copy that shares blobs. With SSE-KMS, its ETag must not be the MD5."""
        if encryption is None or not encryption.hides_md5:
            return command
        return replace(command, etag=(await self._unlock(encryption, None)).etag(command.etag))


@cache
def _labeller() -> Callable[[NewObject | NewPart, Encryption | None], Target]:
    """An idle server does not need the module, and a PUT should not pay for an import statement."""
    from bleepstore.objects.labels import target_of_write

    return target_of_write


def _if_encrypted(encryption: Encryption | None) -> Encryption | None:
    """``None`` unless this server encrypts: the disk may do so instead."""
    return encryption if encryption is not None and encryption.cipher else None


def _is_same_kind(one: Encryption | None, other: Encryption | None) -> bool:
    """Whether two objects have the same encryption, except for the generation of the data key."""
    if one is None or other is None:
        return one is other
    same = (one.algorithm, one.kms_key, one.context) == (other.algorithm, other.kms_key, other.context)
    return same and one.algorithm != SSE_C
