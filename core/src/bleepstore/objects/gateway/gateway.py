"""The object store for backends that keep each object in the cloud under its own key.

The bytes of a write are sent to the cloud before the object becomes visible. Then
:class:`~bleepstore.objects.gateway.writes.Gateway` checks the preconditions, publishes the object and commits
its metadata. Other programs may also write to the cloud: if a read finds a changed object, it raises an
error, and :meth:`GatewayObjects.renew` updates the metadata.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, replace

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.kms import KeyUnavailable
from bleepstore.metadata import (
    BucketRecord,
    Committed,
    Deleted,
    Encryption,
    Garbage,
    MetadataDamaged,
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
    CreateBucket,
    CreateUpload,
    DeleteObject,
)
from bleepstore.metadata.encryption import SSE_C, SSE_S3
from bleepstore.objects.body import BodyStream, IncomingBody, Sender
from bleepstore.objects.checksums import checksummer
from bleepstore.objects.derived_commands import commit_of_copy, commit_of_part_copy, with_encryption
from bleepstore.objects.encryption.ciphers import ObjectKey
from bleepstore.objects.encryption.customer_keys import CustomerKey
from bleepstore.objects.folder_in_use import FolderInUse
from bleepstore.objects.gateway import upstream_uploads
from bleepstore.objects.gateway.engines import Engines, blob_of, target_of
from bleepstore.objects.gateway.intent_resolution import resolve_if_interrupted
from bleepstore.objects.gateway.metadata_names import metadata_of_copy
from bleepstore.objects.gateway.ownership import BACKUPS, start_with_claim
from bleepstore.objects.gateway.upstream_body import UpstreamBody, known_checksum
from bleepstore.objects.gateway.upstream_encryption import is_sse_c, recorded_encryption
from bleepstore.objects.gateway.writes import Gateway, discard
from bleepstore.objects.store import DEFAULT_ALGORITHM, NewObject, NewPart, ObjectStore, Received
from bleepstore.objects.streams import AT_ONCE
from bleepstore.storage import (
    AccessRefused,
    Blob,
    BlobReader,
    EncryptionRefused,
    StorageFault,
    StoreMismatch,
    TokenMismatch,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import cloud_of
from bleepstore.storage.native import NativeStaged

IS_BACKUP_TARGET = "it is a backup target, which no gateway may change"
PIECE = 256 * 1024
"""Size of the pieces of a body. It is small because the backends have their own buffers."""
BATCH = 1000
NO_SSE_C = (
    "This gateway does not support customer-provided keys (SSE-C), which need an S3-compatible service and "
    "an HTTPS connection to it. Use AES256 or aws:kms."
)

log = logging.getLogger("bleepstore.objects")


@dataclass(slots=True, kw_only=True)
class GatewayReceived(Received):
    """A verified body that is in the cloud, but not published yet."""

    gateway: Gateway
    bucket: BucketRecord
    sealed: NativeStaged
    fingerprint: str
    etag: str | None = None
    """With SSE-C, the ETag that replaces the MD5, because listings show it without the key."""

    async def commit(self, command: CommitObject | CommitPart, sender: Sender | None = None) -> Committed:
        """Publish and commit. This continues even if the client disconnects, so ``sender`` is not used."""
        if self.etag is not None and command.etag == self.md5:
            command = replace(command, etag=self.etag)
        if isinstance(command, CommitPart):
            return await upstream_uploads.put_part(self.gateway, self.sealed, command)
        command = with_encryption(command, self.encryption)
        committed = await self.gateway.write(self.bucket, self.sealed, self.fingerprint, command)
        self.encryption = recorded_encryption(committed)
        return committed

    async def discard(self) -> None:
        await discard(self.sealed)


class GatewayObjects(ObjectStore):
    keeps_versions = False  # the cloud has only one object for each key

    def __init__(self, engines: Engines, *, encrypted_at_rest: bool = False) -> None:
        # With `encrypted_at_rest`, AES256 is accepted, but neither passed to the cloud nor recorded.
        super().__init__(engines.metadata, engines.storage)
        self._encrypted_at_rest = encrypted_at_rest
        self.gateway = Gateway(engines)
        """``bleepstore rescan`` uses this, and so do imports of objects that are already in the cloud."""
        self._upstream = engines.storage
        self._new_id = engines.new_id

    async def start(self, *, claim: bool = False) -> None:
        """Start the backend. Raises StoreMismatch if the objects in the cloud belong to another store."""
        if claim:
            await self.claim(is_forced=False)
            return
        try:
            await super().start()
        except StoreMismatch as error:
            refusal = str(error)
            if "is damaged" in refusal or "backup target" in refusal:
                raise
            hint = IS_BACKUP_TARGET if f"store {BACKUPS}" in refusal else self._claim_hint(refusal)
            if hint is None:
                raise
            raise StoreMismatch(f"{error}; {hint}") from error

    async def claim(self, *, is_forced: bool) -> None:
        """Take the store marker, and start. ``is_forced``: even if no sampled row matches the cloud."""
        await start_with_claim(self.metadata, self._upstream, is_forced=is_forced)

    def _claim_hint(self, refusal: str) -> str | None:
        if self.is_watched or self.is_read_only or "--claim" in refusal:
            return None
        if self.metadata.fresh:
            return (
                "if that store's metadata is lost, restore it from a backup. Without one, run "
                "`bleepstore import --claim DIR`, which loses users, tags, ACLs and bucket settings"
            )
        return "check the prefix, or take the objects back with `bleepstore import --claim DIR`"

    # --- buckets --------------------------------------------------------------------------------------

    async def create_bucket(self, command: CreateBucket) -> BucketRecord:
        """Create a bucket, unless the cloud has objects in its folder. Raises FolderInUse.

        Adopting them here could take hours, and would put them under the new bucket's ACL and rules.
        """
        if not self.is_watched and await self.has_objects(command.name):
            if self.metadata.replicated:
                await self.metadata.current()
            # Another client may have just created the bucket and written to it. The engine reports that.
            if await self.metadata.bucket(command.name) is None:
                raise FolderInUse(
                    f"the cloud already has objects in the folder {command.name}/. To make it a bucket, run "
                    f"`bleepstore import --bucket {command.name} DIR` with the server's configuration"
                )
        return await super().create_bucket(command)

    async def has_objects(self, bucket: str) -> bool:
        """Like :meth:`has_folder`, but the empty object that only marks the folder does not count."""
        cloud = cloud_of(self._upstream)
        if cloud is None or cloud.as_bucket is not None:
            return await self.has_folder(bucket)
        async for page in cloud.entries(bucket):
            if page:
                return True
        return False

    async def has_folder(self, bucket: str) -> bool:
        """Whether the cloud has anything below the name of a bucket. Raises StorageFault."""
        cloud = cloud_of(self._upstream)
        if cloud is None:
            return await anext(self._upstream.objects(bucket), None) is not None
        if cloud.as_bucket is not None:
            return False
        return await anext(cloud.paged(cloud.list_pages(f"{bucket}/", "")), None) is not None

    # --- writes ---------------------------------------------------------------------------------------

    async def receive(
        self,
        body: IncomingBody,
        target: NewObject | NewPart,
        *,
        algorithm: str = DEFAULT_ALGORITHM,
        default: bool = False,
    ) -> Received:
        body.piece = PIECE
        body.require_checksum(algorithm)
        extra = checksummer(DEFAULT_ALGORITHM) if default else None

        async def pieces() -> AsyncIterator[bytes]:
            async for piece in body:
                if extra is not None:
                    extra.update(piece)
                yield piece
                del piece

        if isinstance(target, NewPart):
            encryption = target.upload.properties.attributes.encryption
            if encryption is not None:
                self.check_encryption(encryption.algorithm)  # the configuration may have changed
        else:
            encryption = await self._passed_encryption(target.bucket, target.attributes.encryption)
            if encryption is not target.attributes.encryption:
                target = replace(target, attributes=replace(target.attributes, encryption=encryption))
        await self.check_quota(target, body.length)
        staged = await self._stage(target, body.length)
        size, fingerprint = await _fill(staged, pieces())
        etag = None
        if encryption is not None and target.customer_key is not None:
            etag = ObjectKey(encryption, target.customer_key.secret(encryption)).etag(body.md5)
        return GatewayReceived(
            content=Content(size=size),
            md5=body.md5,
            checksum=body.checksum,
            default=None if extra is None else extra.base64(),
            encryption=encryption,
            gateway=self.gateway,
            bucket=target.bucket,
            sealed=staged,
            fingerprint=fingerprint,
            etag=etag,
        )

    async def _stage(self, target: NewObject | NewPart, size: int | None) -> NativeStaged:
        await self.gateway.marker.confirm()
        if isinstance(target, NewObject):
            wanted = target_of(target.bucket.name, target.key, target.attributes, target.customer_key)
            return await self._upstream.stage(self._new_id(), size=size, target=wanted)
        upload = upstream_uploads.native_upload(target.bucket.name, target.upload, target.customer_key)
        return await self._upstream.stage_part(upload, target.number, self._new_id(), size=size)

    async def copy(self, source: ObjectRecord, bucket: BucketRecord, command: CopyObject) -> Committed:
        """Copy an object within the cloud if possible, and otherwise through this server."""
        encryption = await self._passed_encryption(bucket, command.properties.attributes.encryption)
        command = with_encryption(command, encryption)
        attributes = command.properties.attributes
        metadata = await metadata_of_copy(self._upstream, source, attributes.metadata)
        attributes = replace(attributes, metadata=metadata)
        target = target_of(bucket.name, command.key, attributes)
        staged, fingerprint = await self._copied(
            source,
            0,
            source.size,
            lambda: self._upstream.stage_copy(self._new_id(), blob_of(source), target),
            NewObject(bucket, command.key, attributes),
        )
        commit = commit_of_copy(command, Content(size=source.size))
        return await self.gateway.write(bucket, staged, fingerprint, commit)

    async def copy_part(
        self, source: ObjectRecord, bucket: BucketRecord, upload: UploadRecord, command: CopyPart
    ) -> Committed:
        known = upstream_uploads.native_upload(bucket.name, upload)
        staged, _ = await self._copied(
            source,
            command.start,
            command.length,
            lambda: self._upstream.stage_part_copy(
                known, command.number, self._new_id(), blob_of(source), command.start, command.length
            ),
            NewPart(bucket, upload, command.number),
        )
        commit = commit_of_part_copy(command, Content(size=command.length))
        return await upstream_uploads.put_part(self.gateway, staged, commit)

    def copies_unread(self, source: ObjectRecord, target: NewObject | NewPart) -> bool:
        # With SSE-C on either side, the bytes pass through this server.
        return target.customer_key is None and not is_sse_c(source.properties.attributes.encryption)

    async def _copied(
        self,
        source: ObjectRecord,
        start: int,
        length: int,
        copy: Callable[[], Awaitable[NativeStaged]],
        target: NewObject | NewPart,
    ) -> tuple[NativeStaged, str]:
        """Copy a range of an object. Returns the data, not published yet, and its fingerprint."""
        await self.gateway.marker.confirm()
        try:
            staged = await copy()
            _, fingerprint = await _fill(staged, _nothing())
        except EncryptionRefused:
            raise
        except Unsupported:
            # The cloud cannot make this copy, so the bytes pass through this server.
            staged = await self._stage(target, length)
            _, fingerprint = await _fill(staged, self.read(source, start, length))
        return staged, fingerprint

    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        return await self.gateway.delete(bucket, command)

    # --- encryption -----------------------------------------------------------------------------------

    def check_encryption(self, algorithm: str) -> None:
        if self.metadata.encrypts and algorithm in self._upstream.encryption_algorithms:
            return
        if algorithm == SSE_C:
            raise S3Error(
                "NotImplemented", NO_SSE_C, Header="x-amz-server-side-encryption-customer-algorithm"
            )
        if algorithm != SSE_S3 or not self._encrypted_at_rest:
            super().check_encryption(algorithm)

    def encryption_of_copy(self, committed: Committed, chosen: Encryption | None) -> Encryption | None:
        return recorded_encryption(committed)

    async def _passed_encryption(
        self, bucket: BucketRecord, requested: Encryption | None
    ) -> Encryption | None:
        """The encryption that the cloud is asked for. Raises S3Error."""
        encryption = await self.choose_encryption(bucket, requested)
        if encryption is None or (encryption.algorithm == SSE_S3 and self._encrypted_at_rest):
            return None
        key = encryption.kms_key or ""
        if not (key.isascii() and key.isprintable() and key == key.strip()):  # it is sent in a header
            name = "x-amz-server-side-encryption-aws-kms-key-id"
            raise invalid_argument("The KMS key id contains invalid characters.", name, key)
        return encryption

    # --- uploads --------------------------------------------------------------------------------------

    async def create_upload(self, bucket: BucketRecord, command: CreateUpload) -> UploadRecord:
        encryption = await self._passed_encryption(bucket, command.properties.attributes.encryption)
        return await upstream_uploads.begin(self.gateway, bucket, with_encryption(command, encryption))

    async def create_upload_with_key(
        self, bucket: BucketRecord, command: CreateUpload, customer_key: CustomerKey
    ) -> UploadRecord:
        await self.choose_encryption(bucket, command.properties.attributes.encryption)
        return await upstream_uploads.begin(self.gateway, bucket, command, customer_key)

    async def complete_upload(
        self, bucket: BucketRecord, upload: UploadRecord, command: CompleteUpload
    ) -> Committed:
        return await upstream_uploads.complete(self.gateway, bucket, upload, command)

    async def abort_upload(self, bucket: BucketRecord, upload: UploadRecord, command: AbortUpload) -> None:
        await upstream_uploads.abort(self.gateway, bucket, upload, command)

    # --- reads ----------------------------------------------------------------------------------------

    async def open(
        self, found: ObjectRecord, start: int, length: int, customer_key: CustomerKey | None = None
    ) -> bytes | BodyStream:
        """Open an object in the cloud, even an empty one: it may have changed. Whole reads are verified."""
        is_whole = length > 0 and length == found.size
        checksum = await known_checksum(self.metadata, found) if is_whole else None
        reader = await self._reader(found, start, length, customer_key)
        body = UpstreamBody(found.blob or "", reader, checksum)
        return body if length > AT_ONCE else await body.read()

    async def open_part(
        self, upload: UploadRecord, part: PartRecord, segments: Sequence[Segment], start: int, length: int
    ) -> bytes | BodyStream:
        if not length:
            return b""
        (segment,) = segments
        blob = Blob(name=segment.blob, size=segment.blob_size, token=segment.token)
        reader = await self._upstream.open_part(blob, start, length)
        body = UpstreamBody(blob.name, reader, part.checksum if length == part.size else None)
        return body if length > AT_ONCE else await body.read()

    async def _reader(
        self, record: ObjectRecord, start: int, length: int, customer_key: CustomerKey | None
    ) -> BlobReader:
        blob = blob_of(record)
        if customer_key is not None:
            self.check_encryption(SSE_C)
        elif is_sse_c(record.properties.attributes.encryption):
            raise KeyUnavailable("the object is encrypted with a key that only its client has (SSE-C)")
        try:
            if customer_key is None:
                return await self._upstream.open(blob, start, length)
            return await self._upstream.open_with_key(blob, customer_key.reveal(), start, length)
        except (AccessRefused, Unsupported) as fault:
            # The cloud may check the key before the token. Then an object with another key is refused.
            may_be_about_key = customer_key is not None or isinstance(fault, Unsupported)
            if may_be_about_key and await self.is_stale(record):
                raise TokenMismatch(f"{blob.name}: another program has replaced the object") from fault
            raise

    async def renew(self, bucket: BucketRecord, found: ObjectRecord) -> ObjectRecord | None:
        return await self.gateway.renew(bucket, found)

    async def is_stale(self, found: ObjectRecord) -> bool:
        blob = blob_of(found)
        upstream = await self._upstream.stat(blob.name)
        return upstream is None or not self._upstream.is_at(blob, upstream)

    def turn(self, bucket: BucketRecord, key: str) -> AbstractAsyncContextManager[None]:
        return self.gateway.keys.hold((bucket.id, key))

    # --- upkeep ---------------------------------------------------------------------------------------

    async def drop(self, garbage: Garbage) -> None:
        await self.gateway.marker.confirm()
        if garbage.upload is None:
            await self._upstream.delete(garbage.blob, token=garbage.token)
        else:
            await self._upstream.abort_upload(upstream_uploads.ended_upload(garbage.upload))

    async def recover(self) -> int:
        """Resolve the intents of interrupted writes by the state of the cloud."""
        ended = 0
        after = (0, "")
        while True:
            page = await self.metadata.intents(BATCH, after=after)
            for intent in page:
                try:
                    ended += await resolve_if_interrupted(self.gateway.engines, intent)
                except MetadataDamaged:  # the engine has recorded the problem
                    continue
                except (StorageFault, Refused) as fault:
                    log.warning(
                        "cannot tell whether a write of %s succeeded, will query %s again: %s",
                        intent.key,
                        self.gateway.engines.upstream,
                        fault,
                    )
            if len(page) < BATCH:
                return ended
            after = page[-1].bucket, page[-1].key

    async def stop(self) -> None:
        await self.gateway.stop()


async def _fill(staged: NativeStaged, pieces: AsyncIterator[bytes]) -> tuple[int, str]:
    """Send all pieces to the cloud. Returns their size and fingerprint."""
    size = 0
    try:
        async for piece in pieces:
            await staged.write(piece)
            size += len(piece)
            del piece  # frees its memory before the next piece is read
        return size, await staged.seal()
    except BaseException:
        await discard(staged)
        raise


async def _nothing() -> AsyncIterator[bytes]:
    return
    yield b""
