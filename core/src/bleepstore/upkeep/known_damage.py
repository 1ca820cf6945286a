"""Keeps operations that link stored bytes from using damaged ones.

A copy, a rename, an undo and the completion of an upload give a key new bytes without reading them. The bytes
are read first in two cases. That read decides, because they may have been repaired since.

- They are *suspect*: a problem of the kind ``damaged-object`` names them or may stand for them, or their data
  key is damaged.
- They come from another object, and replace one that no version keeps (:func:`must_verify`).
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager, suppress

from bleepstore.exchange import Services
from bleepstore.metadata import (
    BucketRecord,
    Encryption,
    MetadataDamaged,
    ObjectRecord,
    PartRecord,
    Segment,
    UploadRecord,
)
from bleepstore.metadata.bucket_copies import stored_name
from bleepstore.metadata.encryption import SSE_C
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.monitoring.problem_monitor import ProblemMonitor
from bleepstore.objects.blob_checks import check_segments, reading_part
from bleepstore.objects.body import BodyStream
from bleepstore.objects.encryption.keyring import DamagedKey
from bleepstore.objects.streams import segments_of
from bleepstore.problems import MORE
from bleepstore.storage import BlobMissing, Damaged, StorageFault
from bleepstore.upkeep.damaged_objects import KIND, Location, content_of, record_unreadable


class KnownDamage:
    """The damage that this node knows at one moment. Its checks raise StorageFault."""

    def __init__(self, services: Services) -> None:
        self._services = services
        problems = services.problems.recorded(KIND)
        self._locations = [Location.of(problem) for problem in problems]
        self._blobs: set[str] | None = None
        has_overflowed = any(problem.subject == MORE for problem in problems)
        self._is_incomplete = has_overflowed or _is_known_to_other_nodes(services)
        """Whether there is damage whose location is not recorded here. Then all bytes are suspect."""

    @property
    def exists(self) -> bool:
        return bool(self._locations) or self._is_incomplete

    async def check_object(self, bucket: BucketRecord, record: ObjectRecord, *, verify: bool = False) -> None:
        """Check that the blobs of a version exist, and read them if they are suspect. Not for gateways.

        ``verify``: read them in any case. Damage that it finds is recorded. A version that was just deleted
        passes: the command will notice.
        """
        services = self._services
        try:
            segments = await segments_of(services.metadata, record, 0, record.size)
            await check_segments(services.metadata, services.storage, segments)
            await self.check_source(record, record.size, verify=verify)
        except (BlobMissing, Damaged) as fault:
            if await _record_if_unchanged(services, bucket.name, record, fault):
                raise

    async def check_source(self, record: ObjectRecord, length: int, *, verify: bool = False) -> None:
        """Read the source of a copy of ``length`` bytes if it is suspect, or with ``verify``."""
        services = self._services
        is_recorded = any(location.content == content_of(record) for location in self._locations)
        if length < record.size:
            # A range is read for its digests anyway. But a gateway can verify only whole objects.
            is_suspect = is_recorded and services.storage.capabilities.shared
        else:
            is_suspect = is_recorded or await self.is_suspect(record)
        if not (is_suspect or verify):
            return

        if _has_customer_key(record):
            await self._read_encrypted(await segments_of(services.metadata, record, 0, record.size))
        else:
            await _read_to_end(await services.objects.open(record, 0, record.size))

    async def check_upload(self, upload: UploadRecord, numbers: Sequence[int]) -> None:
        """Read the parts of an upload that are suspect. Raises PartLost for a damaged one."""
        services = self._services
        # The problem of an upload names only one of its damaged blobs.
        is_recorded = any(location.upload == upload.id for location in self._locations)
        has_damaged_key = await self._has_damaged_key(upload.properties.attributes.encryption)
        are_all_suspect = is_recorded or has_damaged_key or self._is_incomplete
        if not (are_all_suspect or self.exists):
            return

        try:
            for number in numbers:
                stored = await services.metadata.part_segments(upload.segments, number)
                if stored is None:
                    return  # the upload has ended, which the command will notice
                part, segments = stored
                if are_all_suspect or await self._names_any(segments):
                    with reading_part(number):
                        await self._read_part(upload, part, segments)
        except NotImplementedError:
            return  # most clouds do not return the parts of an unfinished upload

    async def is_suspect(self, record: ObjectRecord) -> bool:
        """Whether known damage may concern the bytes of a version."""
        if self._is_incomplete or await self._has_damaged_key(record.properties.attributes.encryption):
            return True
        if not self._locations:
            return False
        # A failed read records only its own object, and not the others that share the blob.
        return await self._names_any(await segments_of(self._services.metadata, record, 0, record.size))

    async def _names_any(self, segments: Sequence[Segment]) -> bool:
        if self._blobs is None:
            self._blobs = await self._suspect_blobs()
        return any(segment.blob in self._blobs for segment in segments)

    async def _suspect_blobs(self) -> set[str]:
        """All blobs of the recorded objects, because a problem names only the last one that was found."""
        metadata = self._services.metadata
        blobs = {location.blob for location in self._locations}
        for location in self._locations:
            if location.upload is not None:
                continue
            with suppress(BlobMissing, MetadataDamaged):  # it was just deleted, or cannot be linked either
                _, record = await metadata.object(
                    stored_name(location.bucket), location.key, location.version
                )
                if record is not None:
                    segments = await segments_of(metadata, record, 0, record.size)
                    blobs.update(segment.blob for segment in segments)
        return blobs

    async def _has_damaged_key(self, encryption: Encryption | None) -> bool:
        keyring = self._services.objects.keyring
        if keyring is None or encryption is None or not encryption.data_key:
            return False
        if keyring.is_cached(encryption.data_key):
            return False
        keys = await self._services.metadata.data_keys()
        return any(key.id == encryption.data_key and isinstance(key, DamagedKey) for key in keys)

    async def _read_part(self, upload: UploadRecord, part: PartRecord, segments: Sequence[Segment]) -> None:
        if _has_customer_key(upload):
            await self._read_encrypted(segments)
        else:
            await _read_to_end(await self._services.objects.open_part(upload, part, segments, 0, part.size))

    async def _read_encrypted(self, segments: Sequence[Segment]) -> None:
        """Verify blobs without their SSE-C key. A cloud does not return them."""
        services = self._services
        if not services.storage.capabilities.shared:
            await check_segments(services.metadata, services.storage, segments, whole=True)


async def must_verify(
    services: Services, source: ObjectRecord, bucket: BucketRecord, key: str, *, is_part: bool = False
) -> bool:
    """Whether giving a key the bytes of ``source`` destroys an object, so that they must be read first.

    ``is_part``: they become a part of an upload, which replaces whatever object the key has by then.
    """
    metadata = services.metadata
    if services.storage.capabilities.shared:
        return False  # a cloud verifies its own copies, and the files of a folder have no checksums
    if metadata.replicated:
        await metadata.current()  # another node may have just written the key

    versioning = await metadata.bucket_document(bucket.id, VERSIONING)
    if versioning == b"Enabled":
        return False
    # With suspended versioning, a write replaces the version `null`, even if it is not the latest one.
    _, replaced = await metadata.object(bucket.name, key, None if versioning is None else NULL_VERSION)
    if replaced is None:
        return is_part
    return (replaced.bucket, replaced.key, replaced.seq) != (source.bucket, source.key, source.seq)


@asynccontextmanager
async def recording_damage(services: Services, bucket: str, record: ObjectRecord) -> AsyncIterator[None]:
    """Record a version as damaged if the block cannot read it. The S3 API does this for its replies."""
    try:
        yield
    except (BlobMissing, Damaged) as fault:
        # Other programs may delete the objects of a gateway, and may edit their own files in a folder.
        may_be_deleted = isinstance(fault, BlobMissing) and services.storage.capabilities.shared
        may_be_edited = services.objects.is_watched and record.properties.attributes.checksum is None
        if not (may_be_deleted or may_be_edited):
            await _record_if_unchanged(services, bucket, record, fault)
        raise


async def _record_if_unchanged(
    services: Services, bucket: str, record: ObjectRecord, fault: StorageFault
) -> bool:
    """Record a fault, unless the version has been deleted or rewritten. Returns whether it was recorded."""
    await services.metadata.current()  # another node may have deleted the version and its blobs
    _, present = await services.metadata.object(bucket, record.key, record.version or NULL_VERSION)
    if present is None or content_of(present) != content_of(record):
        return False
    record_unreadable(services, bucket, record, fault)
    return True


def _is_known_to_other_nodes(services: Services) -> bool:
    """Whether another node has reported a damaged object. Nodes do not exchange the names of the blobs."""
    monitor = services.shared.get(ProblemMonitor)
    if monitor is None or not services.metadata.replicated:
        return False
    _, *others = monitor.last()
    return any(problem.kind == KIND for node in others for problem in node.problems)


def _has_customer_key(record: ObjectRecord | UploadRecord) -> bool:
    encryption = record.properties.attributes.encryption
    return encryption is not None and encryption.algorithm == SSE_C


async def _read_to_end(body: bytes | BodyStream) -> None:
    if isinstance(body, bytes):
        return
    async with aclosing(body):
        async for _ in body:
            pass  # the stream checks each block
