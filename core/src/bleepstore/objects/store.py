"""The object store: put, read, copy and delete objects with any storage backend.

The S3 API, background tasks, imports and exports all use :class:`ObjectStore`. It has two implementations:

- ``local`` for backends whose blobs have generated names. Small objects are in the metadata database.
- ``gateway`` for backends that keep each object under its own key in the cloud.

The store does not depend on requests, XML and ACLs. Callers check permissions before they call it.

A write has two steps, so that the command of the second step can contain the digests::

    received = await objects.receive(body, NewObject(bucket, key, attributes))
    committed = await received.commit(CommitObject(content=received.content, etag=received.md5, ...))

The object is visible from the commit on. A write that fails before it leaves no data behind.

Callers see only plain bytes. ``Attributes.encryption`` of a write is the encryption that it requests. Without
it, the defaults of the bucket and of the server apply.
"""

# Terms:
#
# - A *record* is a row of the metadata as it was read, and a *command* is a change of the metadata. The
#   metadata engine raises `Refused` for a command that it rejects, for example because of a precondition.
# - A *blob* holds bytes in the storage backend, whose errors are `StorageFault`. *Garbage* is a blob or an
#   ended upload that no row refers to any more. Background tasks pass it to `drop`.
# - With *SSE-C*, the client sends the encryption key with each request: the `customer_key`.
# - The argument `found` is the record of an object that the caller has looked up.

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, AsyncIterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, aclosing, nullcontext
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from bleepstore._values import HashableValue, Value
from bleepstore.errors import S3Error
from bleepstore.events import NOTIFICATION, SERVER, Origin
from bleepstore.metadata import (
    Attributes,
    BucketRecord,
    Checksum,
    Committed,
    Deleted,
    Encryption,
    Garbage,
    Listing,
    ObjectEntry,
    ObjectProperties,
    ObjectRecord,
    PartRecord,
    Segment,
    UploadRecord,
    VersionEntry,
)
from bleepstore.metadata.commands import CommitObject, CommitPart
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.encryption.bucket_defaults import BucketDefaults
from bleepstore.objects.name_rules import check_key
from bleepstore.objects.storage_guard import guard_of
from bleepstore.objects.streams import open_object
from bleepstore.storage import BlobMissing, StorageBackend, TokenMismatch, Unsupported

if TYPE_CHECKING:
    from bleepstore.metadata import MetadataEngine
    from bleepstore.metadata.commands import (
        AbortUpload,
        CompleteUpload,
        Content,
        CopyObject,
        CopyPart,
        CreateBucket,
        CreateUpload,
        DeleteBucket,
        DeleteObject,
    )
    from bleepstore.objects.body import BodyStream, IncomingBody, Sender
    from bleepstore.objects.encryption.ciphers import ObjectKey
    from bleepstore.objects.encryption.customer_keys import CustomerKey
    from bleepstore.objects.encryption.keyring import Keyring

DEFAULT_ALGORITHM = "CRC64NVME"
"""The checksum that S3 computes if the client requests none."""
CHANGED = (BlobMissing, TokenMismatch)
"""Raised if the stored bytes no longer belong to the record. Call :meth:`ObjectStore.renew` then."""


@dataclass(slots=True, eq=False, repr=False)
class NewObject(HashableValue):
    """The object that received bytes are for."""

    bucket: BucketRecord
    key: str
    attributes: Attributes
    customer_key: CustomerKey | None = None
    """The key, if ``attributes`` request SSE-C."""


@dataclass(slots=True, eq=False, repr=False)
class NewPart(HashableValue):
    """The part of a multipart upload that received bytes are for."""

    bucket: BucketRecord
    upload: UploadRecord
    number: int
    customer_key: CustomerKey | None = None
    """The key, if the upload has SSE-C."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Received(Value, ABC):
    """Bytes that are verified and durable, but belong to no object yet."""

    content: Content
    md5: str
    """The digest in hex."""
    checksum: Checksum | None
    default: str | None
    """The CRC64NVME in base64, if :meth:`ObjectStore.receive` was called with ``default``."""
    encryption: Encryption | None = None
    """How the bytes are encrypted. :meth:`commit` records it, whatever the command says."""

    @abstractmethod
    async def commit(self, command: CommitObject | CommitPart, sender: Sender | None = None) -> Committed:
        """Apply the command that creates an object or a part from the bytes. If it is refused, remove them.

        Raises Refused, the errors of the engines, and OSError if ``sender`` no longer waits for the reply.
        """

    async def discard(self) -> None:
        """Remove the bytes instead of committing them."""


class ObjectStore(ABC):
    """Objects and uploads of one server."""

    keeps_versions = True
    """Whether buckets support versioning."""
    keyring: Keyring | None = None
    """The data keys, if this server encrypts objects itself."""
    encrypts_all = False
    """Whether new objects are encrypted even if neither their request nor their bucket asks for it."""
    is_watched = False
    """Whether the backend is a :class:`~bleepstore.storage.watched.WatchedBackend`, such as a folder."""
    _refreshes = False
    """Whether requests compare their rows with the storage, as in a served folder or cloud bucket."""
    _lists_cloud = False
    """Whether listings come from the cloud, as in a served bucket. Only some objects have a row."""
    is_read_only = False
    """Whether all writes and deletes of objects raise :class:`~bleepstore.storage.ReadOnly`."""

    def __init__(self, metadata: MetadataEngine, storage: StorageBackend) -> None:
        self.metadata = metadata
        self.storage = storage
        self._bucket_defaults = BucketDefaults(metadata)

    @property
    def renames(self) -> bool:
        """Whether the metadata command RenameObject renames an object, or a served folder its file."""
        return False

    async def start(self, *, claim: bool = False) -> None:
        """Start the storage backend for the store that the metadata belongs to. Raises StorageFault.

        ``claim``: if the metadata is new, take over the objects that another store has in the cloud.
        """
        if claim:
            raise Unsupported("--claim is only for gateways, and this storage backend is not one")
        if self.metadata.attached:  # a running server may own the store
            await self.storage.attach(self.metadata.store_id)
        elif (guard := guard_of(self.metadata)) is not None:
            await guard.start(self.storage)
        else:
            await self.storage.start(self.metadata.store_id, fresh=self.metadata.fresh)

    # --- buckets --------------------------------------------------------------------------------------

    async def create_bucket(self, command: CreateBucket) -> BucketRecord:
        """Create a bucket, and its folder if buckets have one. Raises Refused, StorageFault, S3Error."""
        return await self.metadata.apply(command)

    async def restore_bucket(self, bucket: BucketRecord) -> None:  # noqa: B027 - most buckets have no folder
        """Create the folder of a bucket again if another program has removed it. Raises StorageFault."""

    async def delete_bucket(self, bucket: BucketRecord, command: DeleteBucket) -> None:
        """Delete an empty bucket, and its folder if it has one. Raises as :meth:`create_bucket`."""
        await self.metadata.apply(command)

    # --- listings -------------------------------------------------------------------------------------

    async def list_objects(
        self, bucket: BucketRecord, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> Listing[ObjectEntry]:
        """List a page of objects as clients see them. Raises StorageFault.

        The arguments are those of :meth:`~bleepstore.metadata.MetadataEngine.list_objects`. Use this method
        instead, because the metadata of a served cloud bucket lacks most objects. A truncated page can have
        fewer than ``limit`` entries, but has at least one.
        """
        return await self.metadata.list_objects(
            bucket.id, prefix=prefix, delimiter=delimiter, after=after, limit=limit
        )

    async def list_versions(
        self, bucket: BucketRecord, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[VersionEntry]:
        """List a page of versions, like :meth:`list_objects`. ``after`` is a key and a version id."""
        return await self.metadata.list_versions(
            bucket.id, prefix=prefix, delimiter=delimiter, after=after, limit=limit
        )

    # --- writes ---------------------------------------------------------------------------------------

    @abstractmethod
    async def receive(
        self,
        body: IncomingBody,
        target: NewObject | NewPart,
        *,
        algorithm: str = DEFAULT_ALGORITHM,
        default: bool = False,
    ) -> Received:
        """Read a body to its end, verify its digests, and store its bytes.

        ``algorithm``: the checksum to compute if the client declared none.
        ``default``: compute CRC64NVME in addition.

        Raises S3Error, StorageFault, Refused QUOTA_EXCEEDED, and BlobMissing if the upload no longer exists
        in the cloud.
        """

    async def put(
        self,
        bucket: BucketRecord,
        key: str,
        content: bytes | AsyncIterable[bytes],
        *,
        id: str,
        at: int,
        content_type: str,
        metadata: Mapping[str, str] | None = None,
        owner: str | None = None,
        acl: bytes | None = None,
        encryption: Encryption | None = None,
    ) -> Committed:
        """Store an object that the server or a plugin makes itself, such as a log or a report.

        The rules of PutObject apply: key length, quotas, versioning, default retention. Permissions are not
        checked. ``acl`` is a stored ACL document; by default the object is private. It belongs to
        the account with the canonical id ``owner``, by default to the owner of the bucket::

            await services.objects.put(
                bucket, "report.csv", data, **services.stamp(), content_type="text/csv"
            )

        Raises S3Error KeyTooLongError, Refused, StorageFault, and the errors of ``content`` and of the
        metadata engine. If ``content`` raises or the write is refused, nothing is stored.
        """
        check_key(key)
        attributes = Attributes(
            headers={"content-type": content_type},
            metadata=metadata or {},
            storage_class=bucket.default_storage_class,
            encryption=encryption,
        )

        from bleepstore.objects.server_body import ServerBody

        body = ServerBody(content, algorithm=DEFAULT_ALGORITHM)
        received = await self.receive(body, NewObject(bucket, key, attributes))

        origin = None
        if NOTIFICATION in bucket.documents:  # the event names the server as its requester
            origin = Origin(requester=SERVER, address=SERVER, request_id=id).dump()
        properties = ObjectProperties(
            owner=owner or bucket.owner,
            acl=acl,
            attributes=replace(attributes, checksum=received.checksum),
        )
        command = CommitObject(
            id=id,
            at=at,
            bucket=bucket.id,
            key=key,
            content=received.content,
            etag=received.md5,
            properties=properties,
            origin=origin,
        )
        return await received.commit(command)

    async def check_quota(self, target: NewObject | NewPart, size: int | None) -> None:
        """Check the quotas before a body of ``size`` bytes is read. Raises Refused QUOTA_EXCEEDED.

        The commit checks them again, because other writes may have used the space in the meantime.
        """
        if size is None:
            return  # the length is not known yet, so only the commit can check it
        bucket = target.bucket
        quotas = await self.metadata.quotas(bucket)
        if not quotas:
            return

        added_objects = 0
        replaced_bytes = 0
        if isinstance(target, NewObject):
            replaced = None
            if VERSIONING not in bucket.documents:  # otherwise the write counts as a further version
                _, replaced = await self.metadata.object(bucket.name, target.key)
            if replaced is None:
                added_objects = 1
            else:
                replaced_bytes = replaced.size
        else:
            # A part replaces an earlier one with its number.
            parts = await self.metadata.parts(target.upload.segments, after=target.number - 1, limit=1)
            replaced_bytes = sum(part.size for part in parts if part.number == target.number)

        for quota in quotas:
            quota.check(added_objects, size - replaced_bytes)

    @abstractmethod
    async def copy(self, source: ObjectRecord, bucket: BucketRecord, command: CopyObject) -> Committed:
        """Copy an object. Raises S3Error, Refused, StorageFault, :data:`CHANGED`."""

    @abstractmethod
    async def copy_part(
        self, source: ObjectRecord, bucket: BucketRecord, upload: UploadRecord, command: CopyPart
    ) -> Committed:
        """Copy a range of an object to a part of an upload.

        Raises the errors of :meth:`copy`. BlobMissing can also mean that the upload no longer exists.
        """

    def copies_unread(self, source: ObjectRecord, target: NewObject | NewPart) -> bool:
        """Whether a copy needs no keys and no data: its bytes are shared, or the cloud copies them.

        ``target`` must have the encryption that :meth:`choose_encryption` returned. If the result is false,
        a caller that needs the digests can use :meth:`receive_copy`, so that the data is read only once.
        """
        return True

    async def receive_copy(
        self,
        source: ObjectRecord,
        start: int,
        length: int,
        target: NewObject | NewPart,
        *,
        algorithm: str = DEFAULT_ALGORITHM,
        customer_key: CustomerKey | None = None,
    ) -> Received:
        """Read a range of an object and store it again. ``customer_key`` decrypts an SSE-C source.

        Raises the errors of :meth:`open` and :meth:`receive`.
        """
        from bleepstore.objects.server_body import ServerBody

        async with aclosing(self.read(source, start, length, customer_key)) as pieces:
            body = ServerBody(pieces, algorithm=algorithm, length=length)
            return await self.receive(body, target, algorithm=algorithm)

    @abstractmethod
    async def remove(self, bucket: BucketRecord, command: DeleteObject) -> Deleted:
        """Delete an object or one of its versions. Raises Refused, StorageFault."""

    # --- encryption -----------------------------------------------------------------------------------

    def check_encryption(self, algorithm: str) -> None:
        """Check that the store supports this encryption. Raises S3Error NotImplemented."""
        message = f"The storage backend or the server's metadata engine does not support {algorithm}."
        raise S3Error("NotImplemented", message, Header="x-amz-server-side-encryption")

    async def choose_encryption(
        self, bucket: BucketRecord, requested: Encryption | None
    ) -> Encryption | None:
        """The encryption that a write gets: the requested one or a default. Writes call this themselves.

        Raises S3Error if the bucket blocks it or its KMS key is unknown, and StorageFault.
        """
        encryption = await self._bucket_defaults.apply(bucket, requested)
        if encryption is not None:
            self.check_encryption(encryption.algorithm)
        return encryption

    def encryption_of_copy(self, committed: Committed, chosen: Encryption | None) -> Encryption | None:
        """The encryption that a copy got. For a gateway it is the cloud's report, not the ``chosen`` one."""
        return chosen

    async def annotation_key(self, encryption: Encryption | None) -> ObjectKey | None:
        """The key for the annotations of an object; ``None`` if this server does not encrypt the object."""
        return None

    async def rekey(self, bucket: BucketRecord, record: ObjectRecord, requested: Encryption | None) -> None:
        """Encrypt a version with the newest key for ``requested``. Its id, ETag, date and lock stay.

        Raises S3Error, Refused OBJECT_CHANGED, and StorageFault, including :data:`CHANGED`.
        """
        raise S3Error("NotImplemented", "This storage backend cannot change the encryption of an object.")

    # --- uploads --------------------------------------------------------------------------------------

    @abstractmethod
    async def create_upload(self, bucket: BucketRecord, command: CreateUpload) -> UploadRecord:
        """Start a multipart upload. Raises Refused, StorageFault."""

    async def create_upload_with_key(
        self, bucket: BucketRecord, command: CreateUpload, customer_key: CustomerKey
    ) -> UploadRecord:
        """Create an upload for SSE-C. Only a gateway needs the key before the first part."""
        return await self.create_upload(bucket, command)

    @abstractmethod
    async def complete_upload(
        self, bucket: BucketRecord, upload: UploadRecord, command: CompleteUpload
    ) -> Committed:
        """Make an object of the parts. Raises Refused, StorageFault, and BlobMissing if a part is missing."""

    @abstractmethod
    async def abort_upload(self, bucket: BucketRecord, upload: UploadRecord, command: AbortUpload) -> None:
        """Abort an upload and remove its parts. Raises Refused."""

    # --- reads ----------------------------------------------------------------------------------------

    async def open(
        self, found: ObjectRecord, start: int, length: int, customer_key: CustomerKey | None = None
    ) -> bytes | BodyStream:
        """Return ``length`` bytes from ``start``: as ``bytes`` if they are one piece, otherwise as a stream.

        ``customer_key``: the key of an SSE-C object.

        Raises StorageFault, including :data:`CHANGED`, for problems that are known before the first byte.
        """
        return await open_object(self.metadata, self.storage, found, start, length)

    async def open_part(
        self, upload: UploadRecord, part: PartRecord, segments: Sequence[Segment], start: int, length: int
    ) -> bytes | BodyStream:
        """Open a result of ``MetadataEngine.part_segments`` like :meth:`open`, without SSE-C.

        Raises NotImplementedError if the storage backend cannot read the parts of an unfinished upload.
        """
        raise NotImplementedError

    async def read(
        self,
        found: ObjectRecord,
        start: int = 0,
        length: int | None = None,
        customer_key: CustomerKey | None = None,
    ) -> AsyncGenerator[bytes, None]:
        """Yield ``length`` bytes from ``start``, by default the rest. Raises the errors of :meth:`open`."""
        if length is None:
            length = max(found.size - start, 0)
        body = await self.open(found, start, length, customer_key)
        if isinstance(body, bytes):
            yield body
            return
        async with aclosing(body):
            async for piece in body:
                yield piece

    @abstractmethod
    async def renew(self, bucket: BucketRecord, found: ObjectRecord) -> ObjectRecord | None:
        """Return the current record of an object, after :data:`CHANGED` was raised for ``found``.

        A gateway updates the metadata to the state of the cloud first. A caller that reads for a client must
        check its permissions again. Raises BlobMissing if the record has not changed: the bytes are lost.
        """

    async def is_stale(self, found: ObjectRecord) -> bool:
        """Return whether other programs changed an object after its record was written. Raises StorageFault.

        Callers check this before they answer from the record alone, for example with 304. If it is stale,
        :meth:`renew` returns the new record.
        """
        return False

    def turn(self, bucket: BucketRecord, key: str) -> AbstractAsyncContextManager[None]:
        """Block writes of a key by this process, for a read that repeated writes keep interrupting."""
        return nullcontext()

    # --- upkeep ---------------------------------------------------------------------------------------

    @abstractmethod
    async def drop(self, garbage: Garbage) -> None:
        """Remove a blob or an ended upload that the metadata no longer refers to. Raises StorageFault."""

    async def recover(self) -> int:
        """Complete or undo the interrupted writes of ended processes. Returns how many there were."""
        return 0

    async def stop(self) -> None:  # noqa: B027 - most stores have nothing to wait for
        """Wait for writes in progress. Idempotent."""
