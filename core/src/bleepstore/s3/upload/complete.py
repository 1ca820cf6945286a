"""CompleteMultipartUpload: creates an object from the listed parts.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html
The parts are checked first. If one is replaced before the command is applied, the command fails, and all are
checked again. A repeated request gets the same reply as the first.
"""

from __future__ import annotations

import asyncio
import hashlib
import itertools
import logging
from collections.abc import Sequence
from contextlib import aclosing
from urllib.parse import quote

from bleepstore import xml
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import write_condition
from bleepstore.http.headers import content_length
from bleepstore.metadata import Checksum, Committed, PartRecord, Reason, Refused, UploadRecord
from bleepstore.metadata._renumbered_uploads import note_renumbering, withdraw_note
from bleepstore.metadata.commands import CompleteUpload
from bleepstore.metadata.encryption import SSE_C
from bleepstore.objects.blob_checks import PartLost, reading_part
from bleepstore.objects.checksums import (
    ALGORITHMS,
    COMPOSITE,
    FULL_OBJECT,
    Checksummer,
    checksummer,
    combine_in_turns,
    composite,
    parse_value,
)
from bleepstore.objects.store import DEFAULT_ALGORITHM
from bleepstore.s3.content_range import MIN_PART_BYTES
from bleepstore.s3.documents import document, read_body
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.headers.checksum_headers import checksum_fields
from bleepstore.s3.headers.encryption_headers import encryption_headers, key_of_upload
from bleepstore.s3.headers.version_headers import written_version
from bleepstore.s3.other_servers.minio_calls import is_minio_sdk
from bleepstore.s3.other_servers.replica_headers import requested_replica
from bleepstore.s3.other_servers.replica_protocol import REPLICA
from bleepstore.s3.slow_reply import keep_alive_until
from bleepstore.s3.upload.part import MAX_PARTS
from bleepstore.storage import BlobMissing
from bleepstore.upkeep.known_damage import KnownDamage
from bleepstore.xml.shapes import CompletedPart, CompleteMultipartUpload, CompleteMultipartUploadResult

MAX_ATTEMPTS = 8

log = logging.getLogger("bleepstore.s3")


async def complete_multipart_upload(x: Exchange) -> Reply:
    x.body.ignore_checksums()
    request = await xml.read_in_turns(CompleteMultipartUpload, await read_body(x, long=True))
    if not 1 <= len(request.parts) <= MAX_PARTS:
        raise S3Error("MalformedXML")
    numbers = [part.part_number or 0 for part in request.parts]
    if min(numbers) < 1:
        raise invalid_argument("PartNumber must be >= 1", "PartNumber", str(min(numbers)))
    if any(a >= b for a, b in itertools.pairwise(numbers)):
        raise S3Error("InvalidPartOrder", UploadId=x.query.get("uploadId", ""))
    headers = {}
    if x.upload is not None:
        key_of_upload(x, x.upload, required=False)
        headers = encryption_headers(x, x.upload.properties.attributes.encryption)
    reply = await keep_alive_until(x, _complete(x, request.parts))
    reply.headers |= headers
    return reply


async def _complete(x: Exchange, requested: Sequence[CompletedPart]) -> Reply:
    upload = x.upload
    for _ in range(MAX_ATTEMPTS):
        if upload is None:
            raise S3Error("NoSuchUpload", UploadId=x.query.get("uploadId", ""))
        if upload.completed is not None:
            return await _reply(x, upload, upload.completed)
        try:
            return await _reply(x, upload, await _commit(x, upload, await _command(x, upload, requested)))
        except Refused as refused:
            if refused.reason is not Reason.UPLOAD_CHANGED:
                raise
        except BlobMissing as fault:
            # The blob of a replaced part is deleted, perhaps by a node that is ahead of this one.
            await x.services.metadata.current()
            if await _reload(x, upload) == upload:
                raise _lost_part(x, upload, fault) from fault
        except S3Error:
            # The parts may be missing because the upload was completed or aborted after it was loaded.
            if await _reload(x, upload) == upload:
                raise
        upload = await _reload(x, upload)
    raise S3Error("OperationAborted")


async def _reload(x: Exchange, upload: UploadRecord) -> UploadRecord | None:
    return (await x.services.metadata.upload(x.bucket_name or "", upload.key, upload.id))[1]


async def _commit(x: Exchange, upload: UploadRecord, command: CompleteUpload) -> Committed:
    numbers = [number for first, last in command.parts for number in range(first, last + 1)]
    await KnownDamage(x.services).check_upload(upload, numbers)

    has_gaps = len(command.parts) > 1 or command.parts[0][0] != 1
    if has_gaps:
        await note_renumbering(x.services.metadata, x.loaded_bucket.name, upload, **x.services.stamp())
    committed = await x.services.objects.complete_upload(x.loaded_bucket, upload, command)
    if not has_gaps and committed.etag == command.etag:  # otherwise another completion was first
        await withdraw_note(x.services.metadata, upload, **x.services.stamp())
    return committed


async def _command(x: Exchange, upload: UploadRecord, requested: Sequence[CompletedPart]) -> CompleteUpload:
    """Check the parts, and create the command. Raises S3Error."""
    stored = {part.number: part for part in await x.services.metadata.parts(upload.segments)}
    parts = [_match(upload, part, stored.get(part.part_number or 0)) for part in requested]
    _check_sizes(parts)
    size = sum(part.size for part in parts)
    limit = x.services.settings.server.limits.object_bytes
    if size > limit:
        raise S3Error("EntityTooLarge", ProposedSize=str(size), MaxSizeAllowed=str(limit))
    _check_declared_size(x, size)
    digest = hashlib.md5(b"".join(bytes.fromhex(part.etag) for part in parts), usedforsecurity=False)
    replica, etag = await requested_replica(x)
    return CompleteUpload(
        **x.services.stamp(),
        bucket=x.loaded_bucket.id,
        key=upload.key,
        upload=upload.id,
        generation=upload.generation,
        parts=_runs([part.number for part in parts]),
        size=size,
        etag=etag or f"{digest.hexdigest()}-{len(parts)}",
        checksum=await _checksum(x, upload, parts),
        condition=write_condition(x.headers),
        origin=event_origin(x),
        replica=replica,
    )


def _match(upload: UploadRecord, requested: CompletedPart, part: PartRecord | None) -> PartRecord:
    """The stored part, if it is the requested one. Raises S3Error InvalidPart, InvalidRequest."""
    etag = (requested.e_tag or "").strip().strip('"')
    if part is None or part.etag != etag.lower():
        raise _invalid_part(upload, requested)
    if upload.algorithm is None:
        return part
    checksum: str | None = getattr(requested, f"checksum_{upload.algorithm.lower()}")
    if checksum is None and upload.checksum_type == COMPOSITE:
        raise S3Error(
            "InvalidRequest",
            f"The upload was created using a {upload.algorithm.lower()} checksum. The complete request must "
            f"include the checksum for each part. It was missing for part {part.number} in the request.",
        )
    if checksum is not None and (part.checksum is None or checksum != part.checksum.value):
        raise _invalid_part(upload, requested)
    return part


def _invalid_part(upload: UploadRecord, requested: CompletedPart) -> S3Error:
    number = str(requested.part_number)
    etag = requested.e_tag or ""
    return S3Error("InvalidPart", UploadId=upload.id, PartNumber=number, ETag=etag)


def _lost_part(x: Exchange, upload: UploadRecord, fault: BlobMissing) -> S3Error:
    """Log the loss, and return the error for the client."""
    log.warning("cannot complete the upload %s, request %s: %s", upload.id, x.request_id, fault)
    if not isinstance(fault, PartLost):  # the backend of a gateway does not say which part it lacks
        message = "The stored data of a part is missing or has changed. Upload the parts again."
        return S3Error("InvalidPart", message, UploadId=upload.id)
    message = f"The stored data of part {fault.number} is missing or damaged. Upload this part again."
    return S3Error("InvalidPart", message, UploadId=upload.id, PartNumber=str(fault.number))


def _check_sizes(parts: Sequence[PartRecord]) -> None:
    for part in parts[:-1]:
        if part.size < MIN_PART_BYTES:
            raise S3Error(
                "EntityTooSmall",
                ProposedSize=str(part.size),
                MinSizeAllowed=str(MIN_PART_BYTES),
                PartNumber=str(part.number),
                ETag=part.etag,
            )


def _check_declared_size(x: Exchange, size: int) -> None:
    declared = x.headers.get("x-amz-mp-object-size")
    if declared is None:
        return
    number = content_length(declared)
    if number is None:
        message = f"Value for x-amz-mp-object-size header is invalid: '{declared[:64]}'"
        raise S3Error("InvalidRequest", message)
    if number != size:
        raise S3Error(
            "InvalidRequest",
            f"The provided 'x-amz-mp-object-size' header value {declared[:32]} does not match what was "
            f"computed: {size}",
        )


async def _checksum(x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord]) -> Checksum:
    """The checksum of the object. Raises S3Error if the request declares another one."""
    algorithm = upload.algorithm or DEFAULT_ALGORITHM
    kind = upload.checksum_type or FULL_OBJECT
    if x.headers.get("x-amz-checksum-type", kind).upper() != kind:
        raise S3Error(
            "InvalidRequest",
            f"The upload was created using the {kind} checksum mode. The complete request must use the same "
            "checksum mode.",
        )
    values = [part.checksum.value if part.checksum is not None else "" for part in parts]
    if kind == COMPOSITE:
        value = composite(algorithm, values)
    else:
        spans = [(value, part.size) for value, part in zip(values, parts, strict=True)]
        value = await combine_in_turns(algorithm, spans)
    declared = x.headers.get(ALGORITHMS[algorithm].header)
    # Some clients (minio-go) omit the number of parts after a COMPOSITE checksum.
    if declared is not None and declared not in (value, value.partition("-")[0]):
        raise S3Error("BadDigest", f"The {algorithm} you specified did not match the calculated checksum.")
    await _verify_late_checksums(x, upload, parts)
    return Checksum(algorithm=algorithm, value=value, type=kind)


def _runs(numbers: Sequence[int]) -> tuple[tuple[int, int], ...]:
    """Convert ascending numbers to ranges of first and last number."""
    runs: list[tuple[int, int]] = []
    for number in numbers:
        if runs and runs[-1][1] == number - 1:
            runs[-1] = (runs[-1][0], number)
        else:
            runs.append((number, number))
    return tuple(runs)


async def _reply(x: Exchange, upload: UploadRecord, committed: Committed) -> Reply:
    checksum = committed.checksum
    if upload.algorithm is None and is_minio_sdk(x, "java"):
        checksum = None  # minio-java 8 cannot parse a reply with a checksum, and then returns no ETag
    reply = document(
        CompleteMultipartUploadResult(
            # The URL of the request, because the host may name the bucket, and a proxy may change the path.
            location=f"{x.scheme}://{x.host}{quote(x.root_path + x.raw_path, safe='/%-._~')}",
            bucket=x.bucket_name,
            key=x.key,
            e_tag=f'"{committed.etag}"',
            checksum_type=None if checksum is None else checksum.type,
            **checksum_fields(checksum),
        )
    )
    reply.headers |= await written_version(x, committed, upload.properties.tags)
    return reply


# --- checksums that the upload did not announce -------------------------------------------------------


async def _verify_late_checksums(x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord]) -> None:
    """Verify each checksum of the object whose algorithm CreateMultipartUpload did not announce.

    The parts have no checksums in that algorithm, so they are read again. The object keeps its CRC64NVME.
    Raises S3Error BadDigest, NotImplemented if the parts cannot be read, and StorageFault.
    """
    if REPLICA in x.headers:
        return  # the server of a replica may send the checksum that its own copy has
    stored_algorithm = upload.algorithm or DEFAULT_ALGORITHM
    for algorithm in ALGORITHMS.values():
        if algorithm.name != stored_algorithm and algorithm.header in x.headers:
            await _verify_late_checksum(x, upload, parts, algorithm.name)


async def _verify_late_checksum(
    x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord], algorithm: str
) -> None:
    if upload.algorithm is not None:
        raise _unverifiable(algorithm, f"the upload uses the algorithm {upload.algorithm}")
    encryption = upload.properties.attributes.encryption
    if encryption is not None and encryption.algorithm == SSE_C:
        raise _unverifiable(algorithm, "the parts are encrypted with a customer-provided key")

    declared = x.headers[ALGORITHMS[algorithm].header]
    digest, _, part_count = declared.partition("-")
    parse_value(algorithm, digest)  # refuse an invalid value before the parts are read
    try:
        if part_count:
            values = [await _compute_checksum(x, upload, [part], algorithm) for part in parts]
            computed = composite(algorithm, values)
        else:
            computed = await _compute_checksum(x, upload, parts, algorithm)
    except NotImplementedError:
        raise _unverifiable(algorithm, "this server cannot read the parts of an unfinished upload") from None
    if declared != computed:
        raise S3Error("BadDigest", f"The {algorithm} you specified did not match the calculated checksum.")


async def _compute_checksum(
    x: Exchange, upload: UploadRecord, parts: Sequence[PartRecord], algorithm: str
) -> str:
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
    message = f"{header} cannot be verified, because {cause}. Specify {algorithm} in CreateMultipartUpload."
    return S3Error("NotImplemented", message, Header=header)
