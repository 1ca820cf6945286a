"""The storage contract: a backend stores blobs, and knows nothing of S3.

There are no ACLs, no XML and no listing rules here. A write is **staged** where no reader can see it,
then **published** or **discarded**. A read names one blob and a span of it.

A backend has one of two layouts:

*opaque*
    The core chooses the names of blobs and never reuses one. So a write never overwrites a blob, and a
    reader never sees a mix of two. ``local`` is opaque.
*native*
    The blob of an object has the name ``prefix/bucket/key`` in the storage service ("upstream"), with its
    content type and user metadata. So other programs can use the data without BleepStore. Publishing
    succeeds only if upstream still has the token that the metadata records, and a read asks for exactly
    this token. The backends of clouds are native.

Every backend guarantees the following, which ``bleepstore.testing.storage`` checks:

* nothing of a write is visible before ``publish`` returned, and all of it is durable after;
* a write that fails or is cancelled leaves nothing behind;
* ``open`` raises an error if the blob is missing, before the first byte is read;
* a read returns the bytes that were written, or raises :class:`Damaged`: never wrong bytes;
* ``delete`` of a missing blob succeeds.

A backend with the capability ``scrub`` can also list what it stores and move blobs away. ``bleepstore scrub``
compares this list with the metadata.
"""

from __future__ import annotations

import asyncio
import enum
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TypeAlias

from bleepstore._values import HashableValue
from bleepstore.storage.disks import DiskStatus
from bleepstore.storage.measures import Measure

Buffer: TypeAlias = bytes | bytearray | memoryview
ENDINGS = range(256)
"""All values of the last two hex digits of a blob's name. They are random: a part of this range selects the
same share of all blobs."""
MAX_LABEL = 4000
"""Maximum size of :attr:`Target.label` in bytes."""


class Layout(enum.Enum):
    """Who chooses the names of blobs."""

    OPAQUE = "opaque"
    NATIVE = "native"


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Capabilities(HashableValue):
    """What a backend can do. The core uses no capability that a backend does not declare."""

    layout: Layout
    inline: bool
    """The core may store small objects in the metadata database instead of the backend."""
    scrub: bool = False
    """The backend has :meth:`StorageBackend.names`, ``in_flight`` and ``set_aside`` (opaque layout)."""

    @property
    def shared(self) -> bool:
        """Whether all nodes of a cluster use the same blobs. Then one node deletes them for all."""
        return self.layout is Layout.NATIVE


class Aside(enum.Enum):
    """Where scrubbing moves a blob. Nothing is deleted there."""

    QUARANTINE = "quarantine"
    """Blobs that the metadata needs, but that are damaged."""
    TRASH = "trash"
    """Blobs that the metadata does not name."""


# --- faults: a closed set. A backend raises these and nothing else. -----------------------------
#
# The note of a fault (``add_note``) is its cause without the blob's name. A cause that lasts longer than one
# request is logged once a minute; the note tells which faults have the same cause.


class StorageFault(Exception):
    """Base class of all errors of a backend."""


class BlobMissing(StorageFault):
    """The blob does not exist."""


class Damaged(StorageFault):
    """The bytes of the blob are not the bytes that were written."""


class TokenMismatch(StorageFault):
    """Native layout: the object upstream has another token than expected, so another program changed it."""


class OutOfSpace(StorageFault):
    """There is no space for the write. Nothing of it is left behind."""


class Unavailable(StorageFault):
    """The backend does not answer. The same call may succeed later."""


class Archived(Unavailable):
    """The cloud has the data in an archive, from which someone must restore it."""


class DiskUnavailable(Unavailable):
    """One of several disks is missing, or cannot do this work.

    It affects many blobs, so its text names only the disk, and callers do not log it for each blob.
    """


class NotMounted(DiskUnavailable):
    """A folder that had objects looks as if it were not mounted. Nothing was changed.

    Its text names the folder and the sign that was found. The core keeps the metadata of the objects.
    """


class Unsupported(StorageFault):
    """The backend cannot store this key, name or value, or cannot do this operation."""


class Unordered(Unsupported):
    """The service behind a served bucket does not list its keys in order."""

    def __init__(self) -> None:
        super().__init__(
            "the service does not list its objects in order, so `sync --delete` would delete existing ones. "
            "Copy them into a local store with `bleepstore import DIR URL --endpoint SERVICE`, which needs "
            "no order"
        )


class KeyTooLong(Unsupported):
    """The name upstream is too long. It consists of prefix, bucket and escaped key."""


class ReadOnly(Unsupported):
    """The backend is not allowed to change anything here, and has changed nothing."""


class EncryptionRefused(Unsupported):
    """The storage service refuses an encryption or its key, or has no such encryption. Nothing was written.

    The client gets the message, ``code`` and ``status``: 400, 403 or 501. Other statuses become 400.
    """

    def __init__(self, message: str, *, code: str = "NotImplemented", status: int = 501) -> None:
        super().__init__(message)
        self.code = code
        self.status = status


class BackendFailed(StorageFault):
    """Any other error, chained to its cause. It is unknown whether a write succeeded."""


class AccessRefused(BackendFailed):
    """The storage service refuses this server's credentials, permissions or clock, or lacks the bucket.

    The same call fails until an operator changes something.
    """


class UploadConflict(StorageFault):
    """Another write of the key finished first. The client must send all parts again, in a new upload."""


class StoreMismatch(StorageFault):
    """The stored blobs belong to another store than the metadata. The server does not start."""


# --- the contract -------------------------------------------------------------------------------


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Blob(HashableValue):
    """One stored blob, as the metadata records it."""

    name: str
    size: int
    """Length in bytes."""
    token: str | None = None
    """Native layout: the state of the object upstream (ETag or generation) that a read must find."""
    modified: int | None = None
    """Native layout: when the object was written, in milliseconds since 1970. See
    :attr:`~bleepstore.storage.native.NativeBackend.repeats_tokens`."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class UpstreamEncryption(HashableValue):
    """Native layout: how the storage service encrypts an object, in the terms of S3."""

    algorithm: str
    """``AES256``, ``aws:kms``, ``aws:kms:dsse`` or ``SSE-C``."""
    kms_key: str | None = None
    """The name of the key in the key service of the cloud, in printable ASCII."""
    context: str | None = None
    """The encryption context: base64 of a JSON object."""
    bucket_key: bool = False
    """Whether to use an S3 Bucket Key. It only saves calls of the key service, so a backend may ignore it."""
    customer_key: bytes | None = field(default=None, repr=False)
    """SSE-C: the 32 bytes of the client's key, only for writes of bodies and parts and for the begin of an
    upload. Never store or log it, and send it only over TLS."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Target(HashableValue):
    """The object that a staged blob is written for. In opaque layout, only ``label`` has a meaning."""

    bucket: str
    key: str
    headers: Mapping[str, str] = field(default_factory=dict)
    """Content-Type and the other system headers, lower-case names."""
    metadata: Mapping[str, str] = field(default_factory=dict)
    """User metadata without the ``x-amz-meta-`` prefix."""
    encryption: UpstreamEncryption | None = None
    """The requested encryption. Its algorithm is in
    :attr:`~bleepstore.storage.native.NativeBackend.encryption_algorithms`."""
    label: bytes | None = None
    """In the opaque layout, the bytes to keep with the blob, if :attr:`StorageBackend.keeps_labels`. They
    name its object, so that it can be found after the metadata was lost."""


class StagedBlob(ABC):
    """One write: calls of ``write``, then ``publish`` and ``settle``; or ``discard`` at any time.

    Only one method runs at a time. Each may be cancelled while it waits. If a thread or the network
    continues the work then, ``discard`` returns after this work has ended.
    """

    name: str
    verifies_pieces = False
    """Whether :meth:`write_unverified` is implemented."""

    @abstractmethod
    async def write(self, data: Buffer) -> None:
        """Append ``data``. The caller may reuse the buffer after the return. Raises :class:`OutOfSpace`.

        The method may return before ``data`` is written. Then the next call raises the error. After an
        error only ``discard`` is allowed.
        """

    async def write_unverified(self, data: bytes, verify: Callable[[], None]) -> None:
        """Write like :meth:`write`, in a backend that saves time if one thread hashes and writes a piece.

        Call ``verify`` in a thread, after that of the previous piece has returned. If it raises an error,
        this or the next call must raise it, and nothing is published.
        """
        raise NotImplementedError

    @abstractmethod
    async def publish(self, *, expect: str | None = None) -> Blob:
        """Make the blob readable, and durable even after a power cut. Never repeat a sync that failed.

        ``expect`` (native layout) is the token that upstream must have now, or ``""`` if there must be no
        object. Otherwise the method raises :class:`TokenMismatch`. ``None`` sets no condition.
        """

    async def publish_whole(self, data: bytes, verify: Callable[[], None]) -> Blob:
        """Write and publish a blob whose bytes are all in ``data`` (opaque layout).

        ``verify`` hashes ``data``, so call it in a thread. If it raises an error, publish nothing and raise
        the same error.
        """
        verifying = asyncio.get_running_loop().run_in_executor(None, verify)
        try:
            await self.write(data)
        finally:
            await verifying
        return await self.publish()

    @abstractmethod
    async def settle(self) -> None:
        """Stop tracking the published blob: the metadata records it now. Never raises an error."""

    @abstractmethod
    async def discard(self) -> None:
        """Delete everything of this write, also a blob that is already published.

        Idempotent. Allowed after a ``write`` or ``publish`` that failed or was cancelled. If ``discard`` is
        cancelled, it still deletes everything. It raises no error: :meth:`StorageBackend.abandoned` lists
        what cannot be deleted now.
        """


class BlobReader(ABC):
    """An open span of one blob."""

    @abstractmethod
    def __aiter__(self) -> AsyncIterator[bytes]:
        """Yield the bytes of the span in order, once, in pieces of at most about 1 MiB.

        Raises :class:`Damaged` instead of yielding a piece with wrong bytes.
        """

    @abstractmethod
    async def close(self) -> None:
        """Release all resources, also after a partial read. Idempotent."""


class StorageBackend(ABC):
    """Stores blobs. Each process has one instance, and all its methods may run concurrently.

    Example (memory, opaque)::

        class MemoryBackend(StorageBackend):
            capabilities = Capabilities(layout=Layout.OPAQUE, inline=True)
            async def stage(self, name, *, size=None, target=None):
                return MemoryStaged(self._blobs, name)
            ...
    """

    capabilities: Capabilities
    keeps_labels: bool = False
    """Opaque layout: the backend stores :attr:`Target.label`. A write must not fail because of its label."""

    @abstractmethod
    async def start(self, store_id: str, *, fresh: bool) -> None:
        """Open the backend and check that its blobs belong to the store.

        ``fresh`` means that the metadata is new. Then a backend without blobs records ``store_id``. Raise
        :class:`StoreMismatch` if the backend has another store id; if it has none and the metadata is not
        new, as when a disk is not mounted; or if it has blobs and the metadata is new.
        """

    async def attach(self, store_id: str) -> None:
        """Open the backend for a command, while a server may be running, or read-only.

        Commands call this instead of :meth:`start`. It takes no lock that would keep a server from starting,
        and raises the same errors. If you override it, change nothing in the storage: a test restore uses it
        to read the blobs of its original.
        """
        await self.start(store_id, fresh=False)

    def _can_attach_read_only(self) -> bool:
        """The inherited :meth:`attach` calls :meth:`start`, which may clean up the storage."""
        return type(self).attach is not StorageBackend.attach

    @abstractmethod
    async def stop(self) -> None:
        """Release all resources. Idempotent."""

    def new_name(self, proposed: str) -> str:
        """The name of a new blob: ``proposed``, or another new name whose last two digits are random.

        Like ``proposed``, it has 32 lower-case hex digits. A backend that distributes blobs by their names
        chooses the place of this blob here.
        """
        return proposed

    @abstractmethod
    async def stage(self, name: str, *, size: int | None = None, target: Target | None = None) -> StagedBlob:
        """Begin a write. ``size`` is the number of bytes, if it is known.

        ``name`` is new and has 32 lower-case hex digits. In native layout, ``target`` is the object.
        In opaque layout, it is ``None`` unless the backend :attr:`keeps_labels`.
        """

    async def read_label(self, name: str) -> bytes | None:
        """The :attr:`Target.label` of a blob; ``None`` if it is missing or cannot be read."""
        return None

    @abstractmethod
    async def open(self, blob: Blob, start: int = 0, length: int | None = None) -> BlobReader:
        """Open the span ``blob[start:start+length]``. Like a slice, it may be shorter or empty.

        ``length=None`` reads to the end. If :class:`BlobMissing`, :class:`TokenMismatch` or
        :class:`Damaged` can be known before the first byte, this method raises it, not the reader.
        """

    @abstractmethod
    async def delete(self, name: str, *, token: str | None = None) -> None:
        """Delete a blob, if it exists. In native layout only if it has this ``token``."""

    async def abandoned(self) -> Iterable[str]:
        """Names of blobs that stopped processes were writing. The core deletes those without metadata."""
        return ()

    async def resolve(self, names: Iterable[str]) -> None:
        """Forget these names from :meth:`abandoned`: the core has kept or deleted their blobs."""
        return

    async def check(self) -> None:
        """Raise a StorageFault if requests would fail now, as far as one cheap call can tell.

        The server calls this for health checks, at most every few seconds, and waits in the background.
        """
        return

    async def measures(self) -> Sequence[Measure]:
        """Numbers for the metrics page, such as free disk space. Raises StorageFault, OSError."""
        return ()

    async def disks(self) -> Sequence[DiskStatus]:
        """The state of each disk, if the backend has several. A missing disk is not an error.

        Raises StorageFault.
        """
        return ()

    def leave_free(self, file_system: int, size: int) -> None:
        """Leave ``size`` bytes free on a file system of :meth:`disks` while another disk has free space.

        It applies to the files of this process.
        """
        return

    # scrub

    def keeps(self, name: str) -> bool:
        """Whether this node stores the blob. Other nodes scrub the blobs that they store."""
        return True

    async def verify(self, blob: Blob) -> None:
        """Read a whole blob to find damage; if possible from the disk itself, not from a cache.

        Raises the errors of :meth:`open` and of its reader, such as :class:`Damaged`.
        """
        reader = await self.open(blob)
        try:
            async for _ in reader:
                pass
        finally:
            await reader.close()

    async def names(self, endings: range) -> Collection[str]:
        """Names of all blobs, stored or being written, that end in one of these :data:`ENDINGS`.

        Other files among the blobs are listed with any one ending, under a text that :meth:`set_aside`
        accepts. Blobs that are created or deleted during the call may be missing.
        """
        raise Unsupported("the backend cannot be scrubbed")

    async def in_flight(self) -> Collection[str]:
        """Names of blobs that are not yet settled or discarded, also by processes that have stopped.

        If a blob was stored before the call and is missing in the result, it was settled or discarded, or
        a power cut destroyed what its process had recorded.
        """
        raise Unsupported("the backend cannot be scrubbed")

    async def scrubbed(self) -> None:
        """Record for :meth:`measures` that all blobs were read and checked just now."""
        return

    async def set_aside(self, name: str, where: Aside) -> str | None:
        """Move a blob or file that :meth:`names` listed, durably, and return where it is now.

        The method replaces no other file. It returns ``None`` if nothing has this name.
        """
        raise Unsupported("the backend cannot be scrubbed")
