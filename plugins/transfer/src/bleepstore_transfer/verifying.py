"""Compares the bytes of an object with its size, ETag and checksum while they are read."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, Checksum, ObjectRecord
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.server_body import RunningDigests
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG
from bleepstore.storage import Damaged, StorageFault
from bleepstore.storage._cloud_bucket import cloud_of
from bleepstore.upkeep.known_damage import recording_damage

from bleepstore_transfer.run_report import Report


class VerificationFailed(Exception):
    """The bytes of an object do not match its size, ETag or checksum."""


def comparable_etag(record: ObjectRecord) -> str:
    """The ETag; ``""`` if it only looks like an MD5, as with SSE-KMS."""
    encryption = record.properties.attributes.encryption
    hidden = encryption is not None and encryption.hides_md5 and not MULTIPART_ETAG.fullmatch(record.etag)
    return "" if hidden else record.etag


def verifiable_etag(record: ObjectRecord) -> str:
    """The ETag with which the bytes must agree; ``""`` if a mismatch would not prove damage."""
    is_from_cloud = record.etag == record.token and record.properties.attributes.checksum is None
    if is_from_cloud and not MULTIPART_ETAG.fullmatch(record.etag):
        return ""  # only the backend knows whether its tokens are MD5, and then compares them with the bytes
    return comparable_etag(record)


async def stored_pieces(
    services: Services, bucket: BucketRecord, record: ObjectRecord
) -> AsyncGenerator[bytes, None]:
    """Yield the bytes of an object of the store. Damage becomes a problem of ``bleepstore status``."""
    async with (
        recording_damage(services, bucket.name, record),
        aclosing(services.objects.read(record)) as pieces,
    ):
        async for piece in pieces:
            yield piece


def full_checksum(record: ObjectRecord) -> Checksum | None:
    """The checksum, unless it is one of the parts, which cannot be compared with the bytes."""
    checksum = record.properties.attributes.checksum
    return checksum if checksum is not None and checksum.type == FULL_OBJECT else None


def digests_for(record: ObjectRecord) -> RunningDigests:
    checksum = full_checksum(record)
    return RunningDigests(None if checksum is None else checksum.algorithm)


async def verified(
    services: Services,
    record: ObjectRecord,
    pieces: AsyncGenerator[bytes, None],
    report: Report,
    digests: RunningDigests | None = None,
) -> AsyncGenerator[bytes, None]:
    """Yield all pieces, then raise VerificationFailed if they do not match ``record``.

    A caller that needs the MD5 passes the result of :func:`digests_for`.
    """
    digests = digests or digests_for(record)
    damage = ""
    async with aclosing(pieces):
        try:
            async for piece in pieces:
                await digests.update(piece)
                report.progress.moved += len(piece)
                yield piece
        except Damaged as error:  # the storage detected it, maybe before the last piece
            damage = str(error) or "the data is damaged"
    if damage and digests.size != record.size:
        raise VerificationFailed(damage)
    # The backends of third parties need not compare their tokens with the bytes.
    etag = comparable_etag(record) if cloud_of(services.storage) is None else verifiable_etag(record)
    fault = digests.mismatch(record.size, etag, full_checksum(record)) or damage
    if fault:
        raise VerificationFailed(fault)


async def fault_of(
    services: Services, record: ObjectRecord, pieces: AsyncGenerator[bytes, None], report: Report
) -> str | None:
    """How the bytes differ from ``record``, or ``None`` if they match. Raises the errors of ``pieces``."""
    try:
        async for _ in verified(services, record, pieces, report):
            pass
    except VerificationFailed as error:
        return str(error)
    return None


async def verify_stored(services: Services, bucket: BucketRecord, key: str, report: Report) -> None:
    """Read an object of the store, and report if it is damaged or unreadable."""
    _, record = await services.metadata.object(bucket.name, key)
    if record is None:
        return
    try:
        fault = await fault_of(services, record, stored_pieces(services, bucket, record), report)
    except StorageFault as error:
        report.add_finding("unreadable", bucket.name, key, str(error) or type(error).__name__)
    else:
        if fault is not None:
            report.add_finding("damaged", bucket.name, key, fault)
