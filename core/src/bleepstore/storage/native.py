"""The storage contract of native layout: each object of BleepStore is one object of a storage service.

"Upstream" is the storage service that the backend uses. The object of bucket ``b`` and key ``k`` has the
name ``prefix/b/k`` there, with its content type, cache headers and user metadata. So other programs can
use the data without BleepStore. Bookkeeping, such as the store id, staged writes and parts, has names
under a reserved prefix. No bucket can have this name, and listings hide it.

A write does not change the object before the core has accepted it:

1. ``stage`` and ``write`` keep the bytes where no reader sees them: in memory, in a multipart upload, in
   a list of blocks, or in an object under the reserved prefix.
2. ``seal`` completes this and returns a fingerprint of the bytes (:meth:`NativeStaged.seal`).
3. The core verifies the digests. ``apply(Reserve)`` checks the precondition and records an intent.
4. ``publish(expect=token)`` replaces the object. Upstream refuses this if the object has another token.
5. ``apply(Commit...)`` writes the new token to the metadata and removes the intent.

If the server stops between 3 and 5, it later calls :meth:`NativeBackend.stat`. If the object still has the
expected token, the write did not happen. If it has the fingerprint of the intent, the write succeeded.
Otherwise another program changed the object, and the core takes over this state.

The backend also guarantees the following, which ``bleepstore.testing.native_storage`` checks:

* A read returns the bytes of the state with its token, or raises :class:`~bleepstore.storage.TokenMismatch`
  or :class:`~bleepstore.storage.BlobMissing`. It never mixes two states, however long it takes.
* ``publish`` and ``delete`` change nothing if the object has another token.
* A write needs only a few buffers of some MiB, whatever its size.
* If upstream does not answer, a call raises :class:`~bleepstore.storage.Unavailable` within seconds.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import dataclass, field

from bleepstore._values import HashableValue
from bleepstore.storage.backend import (
    Blob,
    BlobReader,
    StagedBlob,
    StorageBackend,
    Target,
    Unsupported,
    UpstreamEncryption,
)

RESERVED = ".bleepstore"
"""First segment of the names of bookkeeping upstream. No bucket can have this name."""
DATE_TOLERANCE = 10_000
"""Milliseconds by which the date of an object upstream may be later than the date in the metadata."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class UpstreamObject(HashableValue):
    """An object, as upstream describes it."""

    name: str
    """The blob's name as in the metadata: without the configured prefix."""
    bucket: str
    key: str
    size: int
    """Bytes."""
    token: str
    """The state of the object, to compare with ``expect`` and :attr:`~bleepstore.storage.Blob.token`."""
    fingerprint: str
    """A digest of the bytes: the value that :meth:`NativeStaged.seal` returned for this write.

    It is ``""`` if upstream has no such digest, or if listings do not show it.
    """
    etag: str | None
    """The S3 ETag without quotes (MD5, or ``MD5-N`` for N parts), if upstream knows these digests."""
    modified: int
    """Milliseconds since 1970. If upstream has its own time, this is corrected to the local clock."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """Content-Type and the other system headers with lower-case names, as in ``Target``."""
    metadata: Mapping[str, str] = field(default_factory=dict)
    """User metadata with the names that the client sent."""
    encryption: UpstreamEncryption | None = None
    """The encryption that upstream reports. Listings may omit it."""
    first_token: str | None = None
    """The token that these bytes had when they were written, if a change of metadata changes the token."""
    clock_ahead: int = 0
    """The milliseconds that the correction has subtracted from ``modified``."""


def is_rewritten(blob: Blob, modified: int) -> bool:
    """Whether an object with the date ``modified`` was written after the metadata of ``blob``."""
    return blob.modified is not None and modified > blob.modified + DATE_TOLERANCE


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class NativeUpload(HashableValue):
    """A multipart upload, as recorded in the metadata."""

    name: str
    """32 hex digits. The core chooses them; they are unique and can name bookkeeping upstream."""
    handle: str
    """The result of :meth:`NativeBackend.begin_upload`; ``""`` if upstream has no such upload."""
    target: Target


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class NativePart(HashableValue):
    """One part of an upload, as recorded in the metadata."""

    number: int
    """1 to 10,000."""
    blob: Blob
    """The result of ``publish`` for the part."""


class NativeStaged(StagedBlob, ABC):
    """A write to a native backend: calls of ``write``, then ``seal``, then ``publish`` or ``discard``.

    A copy or a completed upload has no calls of ``write``. If ``publish`` raised TokenMismatch, it may be
    called again with another ``expect``. ``discard`` after ``publish`` deletes the object only if it still
    has the token that ``publish`` returned. If ``publish`` raised an error, the object may have been
    replaced all the same: ``discard`` leaves it, and the core calls :meth:`NativeBackend.stat`.
    """

    reported_encryption: UpstreamEncryption | None = None
    """The encryption that upstream reported for the object, or ``None`` if it is not encrypted. It is set by
    ``publish`` of a body or a copy whose target has an encryption."""

    @abstractmethod
    async def seal(self) -> str:
        """Finish everything before ``publish`` and return the fingerprint. Called once.

        Do all slow work here, so that ``publish`` needs only a few short calls.
        """


class NativeBackend(StorageBackend, ABC):
    """A backend of native layout. The name of a blob consists of bucket and key."""

    repeats_tokens = False
    """Whether an object has the same token after the same bytes were written again, as with ETags of S3.

    Then only the date shows the second write. In :meth:`open`, such a backend calls :func:`is_rewritten`
    and raises TokenMismatch if it is true."""
    encryption_algorithms: frozenset[str] = frozenset()
    """The algorithms that the backend accepts in ``Target.encryption``. The core refuses all others with 501.

    The backend passes the encryption upstream, also for staged bytes and parts. If upstream refuses it or has
    no equivalent, the backend raises :class:`~bleepstore.storage.EncryptionRefused`."""

    # --- names ----------------------------------------------------------------------------------------

    @abstractmethod
    def name_of(self, bucket: str, key: str) -> str:
        """The blob's name for a key, without I/O. Each key has its own name, from which it can be restored.

        Escape characters that upstream does not accept, as the plugin's README describes. Raises KeyTooLong
        if the name is too long, and Unsupported if upstream cannot store the key at all.
        """

    # --- writes ---------------------------------------------------------------------------------------

    @abstractmethod
    async def stage(
        self, name: str, *, size: int | None = None, target: Target | None = None
    ) -> NativeStaged:
        """Begin a write as in the base class. ``target`` is required. Raises Unsupported."""

    @abstractmethod
    async def stage_copy(self, name: str, source: Blob, target: Target) -> NativeStaged:
        """Begin a copy of ``source`` that upstream does itself. Source and target may be the same object.

        ``publish`` raises BlobMissing if the source does not have its token any more. If upstream cannot
        do this copy, raise Unsupported: then the core reads and writes the bytes.
        """

    # --- multipart ------------------------------------------------------------------------------------

    @abstractmethod
    async def begin_upload(self, name: str, target: Target) -> str:
        """Begin a multipart upload and return its handle, which the metadata records."""

    async def begin_encrypted_upload(
        self, name: str, target: Target
    ) -> tuple[str, UpstreamEncryption | None]:
        """Replaces :meth:`begin_upload` if ``target`` has an encryption. Raises EncryptionRefused.

        Returns the handle, and the encryption that upstream reports. The object is recorded with this
        encryption, and the target of :class:`NativeUpload` has it.
        """
        return await self.begin_upload(name, target), target.encryption

    @abstractmethod
    async def stage_part(
        self, upload: NativeUpload, number: int, name: str, *, size: int | None = None
    ) -> NativeStaged:
        """Begin a write of a part. ``publish`` gets no ``expect`` and returns the blob of ``NativePart``.

        Clients may write the part of a number again, even at the same time. Each ``publish`` returns
        another blob, and :meth:`stage_upload` gets the blobs that count. If a blob has a token, the backend
        deletes it when the upload ends. Otherwise the core deletes it when it is not needed any more.
        """

    @abstractmethod
    async def stage_part_copy(
        self, upload: NativeUpload, number: int, name: str, source: Blob, start: int, length: int
    ) -> NativeStaged:
        """Begin a copy of ``source[start:start+length]`` to a part. Raises Unsupported as ``stage_copy``."""

    async def open_part(self, blob: Blob, start: int, length: int) -> BlobReader:
        """Open the blob of a part whose upload is not completed, like :meth:`open`.

        Without this method, GetPart of an unfinished upload is refused with 501.
        """
        raise NotImplementedError

    @abstractmethod
    async def stage_upload(self, upload: NativeUpload, parts: Sequence[NativePart]) -> NativeStaged:
        """Begin to complete the upload: the object consists of these parts in this order.

        ``publish`` completes it under the condition ``expect`` and returns the object's blob. ``discard``
        keeps the upload and its parts, so that the client can complete it later.
        """

    @abstractmethod
    async def abort_upload(self, upload: NativeUpload) -> None:
        """Delete everything that upstream still has of an upload, completed or not. Idempotent."""

    # --- objects upstream -----------------------------------------------------------------------------

    async def open_with_key(self, blob: Blob, key: bytes, start: int, length: int) -> BlobReader:
        """Open an object with SSE-C, like :meth:`open`. Required if ``SSE-C`` is in the algorithms.

        Without the key, such a backend must be able to complete an upload, to delete the object, and to
        ``stat`` its token, its size and the algorithm ``SSE-C``. The core does not ask it to copy the object.
        """
        raise Unsupported("the backend does not support customer-provided keys")

    @abstractmethod
    async def stat(self, name: str) -> UpstreamObject | None:
        """The object that has this name upstream now, or ``None``."""

    def is_at(self, blob: Blob, found: UpstreamObject) -> bool:
        """Whether ``found`` is still the state that the metadata records as ``blob``."""
        if (found.token, found.size) != (blob.token, blob.size):
            return False
        return not (self.repeats_tokens and is_rewritten(blob, found.modified))

    async def read_owner(self) -> str | None:
        """Connect without writing, and return the id of the store in the bookkeeping, if there is one.

        Reads and listings must work after it, and :meth:`start` may follow. A backend with a
        :class:`~bleepstore.plugin.StorageUrl` must implement it. Raises StoreMismatch if another program has
        written the bookkeeping.
        """
        raise Unsupported("the backend cannot be a backup target")

    async def claim(self, store_id: str) -> None:
        """Take over the objects of a store whose metadata is lost. Called before :meth:`start`.

        Change only the bookkeeping. Raises Unsupported if the backend cannot do this.
        """
        raise Unsupported("the backend cannot take over another store's objects")

    @abstractmethod
    def buckets(self) -> AsyncIterator[str]:
        """Names of buckets, in any order: the first segments of all names below the prefix.

        Yield ``""`` if other programs stored objects there whose names have no bucket.
        """

    @abstractmethod
    def objects(self, bucket: str, *, prefix: str = "", after: str = "") -> AsyncIterator[UpstreamObject]:
        """The objects of a bucket, always in the same order, which upstream chooses.

        ``after`` continues a listing behind the object with this name. Headers and metadata may be missing
        in listings. A caller that needs them calls ``stat``.
        """


class BatchReads(ABC):
    """An optional second base class for a target of backups, which speeds up restores."""

    @abstractmethod
    async def read_batch(self, limits: Mapping[str, int]) -> Mapping[str, bytes]:
        """The content of small objects, by name. ``limits`` has the maximum size of each in bytes.

        Leave out an object that is larger, missing or unreadable: the caller then uses ``stat`` and ``open``
        for it. After a StorageFault it does so for all. The caller authenticates the bytes.
        """


class FolderTarget(ABC):
    """An optional second base class for a backup target that writes batches or syncs folders.

    A folder is a path below the target, such as ``blobs/7f``. The target itself is ``""``.
    """

    @abstractmethod
    async def write_batch(self, folder: str, contents: Mapping[str, bytes]) -> Collection[str]:
        """Create small files in one folder, and return the names of those that are durable now.

        A file gets its name only after its bytes are durable, and never replaces another one. The caller
        uses ``stage`` for each file that is left out. After a StorageFault, complete files may remain.
        """

    @abstractmethod
    async def sync_names(self, folder: str) -> None:
        """Sync a folder, its parents and the folders directly in it. A missing folder is not an error.

        A killed process can leave files that a listing shows, but that a power cut would still remove. The
        parent of the target is synced only for ``""``.
        """
