"""Verifies a checksum of the object whose algorithm CreateMultipartUpload did not announce.

The parts have no checksums in that algorithm, so they are read again. The object keeps its CRC64NVME.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import aclosing

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.metadata import PartRecord, Reason, Refused, UploadRecord
from bleepstore.metadata.encryption import SSE_C
from bleepstore.objects.blob_checks import reading_part
from bleepstore.objects.checksums import ALGORITHMS, Checksummer, checksummer, composite, parse_value
from bleepstore.objects.store import DEFAULT_ALGORITHM
from bleepstore.s3.replica_protocol import REPLICA


async def verify_late_checksums(x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord]) -> None:
    """Raises S3Error BadDigest, NotImplemented if the parts cannot be read, and StorageFault."""
    if REPLICA in x.headers:
        return  # the server of a replica may send the checksum that its own copy has
    stored_algorithm = upload.algorithm or DEFAULT_ALGORITHM
    for algorithm in ALGORITHMS.values():
        if algorithm.name != stored_algorithm and algorithm.header in x.headers:
            await _verify(x, upload, parts, algorithm.name)


async def _verify(x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord], algorithm: str) -> None:
    if upload.algorithm is not None:
        raise _unverifiable(algorithm, f"the upload has the algorithm {upload.algorithm}")
    encryption = upload.properties.attributes.encryption
    if encryption is not None and encryption.algorithm == SSE_C:
        raise _unverifiable(algorithm, "the parts are encrypted with a customer-provided key")

    declared = x.headers[ALGORITHMS[algorithm].header]
    digest, _, part_count = declared.partition("-")
    parse_value(algorithm, digest)  # refuse an invalid value before the parts are read
    try:
        if part_count:
            values = [await _checksum_of(x, upload, [part], algorithm) for part in parts]
            computed = composite(algorithm, values)
        else:
            computed = await _checksum_of(x, upload, parts, algorithm)
    except NotImplementedError:
        raise _unverifiable(algorithm, "this server cannot read the parts of an unfinished upload") from None
    if declared != computed:
        raise S3Error("BadDigest", f"The {algorithm} you specified did not match the calculated checksum.")


async def _checksum_of(x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord], algorithm: str) -> str:
    checksum = checksummer(algorithm)
    for part in parts:
        with reading_part(part.number):
            await _add_part(x, upload, part, checksum)
    return checksum.base64()


async def _add_part(x: Exchange, upload: UploadRecord, part: PartRecord, checksum: Checksummer) -> None:
    stored = await x.services.metadata.part_segments(upload.segments, part.number)
    if stored is None or stored[0].etag != part.etag:
        raise Refused(Reason.UPLOAD_CHANGED)
    body = await x.services.objects.open_part(upload, *stored, 0, part.size)
    if isinstance(body, bytes):
        checksum.update(body)
        return
    async with aclosing(body):
        async for piece in body:
            # Cached data never waits for the disk, so without a thread no other request would run.
            await asyncio.to_thread(checksum.update, piece)


def _unverifiable(algorithm: str, cause: str) -> S3Error:
    header = ALGORITHMS[algorithm].header
    message = f"{header} cannot be verified, because {cause}. Name {algorithm} in CreateMultipartUpload."
    return S3Error("NotImplemented", message, Header=header)
