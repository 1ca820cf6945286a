"""Sends headers and bytes of a version to a target: with one request, or in the parts of its upload.

Each request has a digest, which the target verifies. Only small objects are in memory as a whole. If neither
an MD5 nor a checksum is stored, as with SSE-KMS, the bytes are read twice: AWS refuses a write without a
digest in a bucket with object lock.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from bleepstore import xml
from bleepstore.client import ClientError
from bleepstore.client.transport import REPLY_ABORTED
from bleepstore.http.dates import iso_time
from bleepstore.http.object_headers import MAX_METADATA_BYTES, META, metadata_headers
from bleepstore.metadata import Checksum, Encryption, Lock, MetadataEngine, ObjectRecord, PartRecord
from bleepstore.metadata.encryption import SSE_S3
from bleepstore.metadata.replication_rules import ParsedReplicationRule
from bleepstore.objects.checksums import ALGORITHMS, FULL_OBJECT
from bleepstore.objects.server_body import MD5
from bleepstore.objects.store import ObjectStore
from bleepstore.s3.other_servers.replica_protocol import REPLICA, SOURCE_VERSION
from bleepstore.storage import BlobMissing
from bleepstore.xml.shapes import CompletedPart, CompleteMultipartUpload

from bleepstore_features.replication.destination import Destination

IN_MEMORY = 256 * 1024
"""Objects up to this size are read first, and then sent on a connection that is open already."""
MAX_PUT = 5 * 1024**3
"""Larger objects without parts of their own, such as imported ones, are sent in parts of this size."""
SSE = "x-amz-server-side-encryption"


@dataclass(slots=True)
class Progress:
    """A multipart upload at the target. After an outage it continues with the next part."""

    upload: str = ""
    parts: list[CompletedPart] = field(default_factory=list)


class VersionUpload:
    """The upload of one version. Its methods raise ClientError, and StorageFault if it cannot be read."""

    def __init__(
        self, metadata: MetadataEngine, objects: ObjectStore, destination: Destination, record: ObjectRecord
    ) -> None:
        self._metadata = metadata
        self._objects = objects
        self._destination = destination
        self._record = record

    async def send(self, headers: Mapping[str, str], progress: Progress) -> tuple[str, str]:
        """Create the copy with these headers. Returns its version id and its ETag."""
        record = self._record
        parts = await self._parts()
        if parts:
            return await self._send_parts(parts, headers, progress)
        checksum = record.properties.attributes.checksum
        if checksum is not None and checksum.type != FULL_OBJECT:
            checksum = None
        reply = await self._put({}, headers, 0, record.size, record.etag, checksum)
        return reply.get("x-amz-version-id", ""), reply.get("etag", "").strip('"')

    async def abort(self, progress: Progress) -> None:
        """Delete the parts at the target, if it allows that. It raises nothing."""
        if progress.upload:
            with contextlib.suppress(ClientError):
                await self._destination.send("DELETE", self._record.key, {"uploadId": progress.upload})

    async def _parts(self) -> Sequence[PartRecord]:
        record = self._record
        if record.parts and record.segments is not None:
            parts = await self._metadata.parts(record.segments)
            if len(parts) != record.parts:
                raise BlobMissing(record.key)  # the version was deleted or encrypted again
            return parts
        starts = range(0, record.size, MAX_PUT) if record.size > MAX_PUT else ()
        return [
            PartRecord(number=number, size=min(MAX_PUT, record.size - start), etag="", modified=0)
            for number, start in enumerate(starts, 1)
        ]

    async def _put(
        self,
        query: Mapping[str, str],
        headers: Mapping[str, str],
        start: int,
        length: int,
        etag: str,
        checksum: Checksum | None,
    ) -> Mapping[str, str]:
        """Send a range of the object. Not all servers know checksums, so they get one only without an MD5."""
        record = self._record
        encryption = self._record.properties.attributes.encryption
        is_etag_md5 = MD5.fullmatch(etag) and not (encryption and encryption.hides_md5)
        md5 = bytes.fromhex(etag) if is_etag_md5 else None
        if md5 is None and checksum is None and length > IN_MEMORY:
            md5 = await self._md5(start, length)
        async with contextlib.aclosing(self._objects.read(record, start, length)) as pieces:
            body = b"".join([piece async for piece in pieces]) if length <= IN_MEMORY else pieces
            if isinstance(body, bytes):
                md5 = hashlib.md5(body, usedforsecurity=False).digest()
            digests = {} if md5 is None else {"content-md5": base64.b64encode(md5).decode()}
            if checksum is not None and (md5 is None or self._destination.identity):
                digests[ALGORITHMS[checksum.algorithm].header] = checksum.value
            return await self._destination.send(
                "PUT", record.key, query, {**headers, **digests}, body, length
            )

    async def _md5(self, start: int, length: int) -> bytes:
        digest = hashlib.md5(usedforsecurity=False)
        async with contextlib.aclosing(self._objects.read(self._record, start, length)) as pieces:
            async for piece in pieces:
                await asyncio.to_thread(digest.update, piece)
        return digest.digest()

    async def _send_parts(
        self, parts: Sequence[PartRecord], headers: Mapping[str, str], progress: Progress
    ) -> tuple[str, str]:
        destination = self._destination
        key = self._record.key
        checksum = self._kept_checksum(parts)
        if not progress.upload:
            if checksum is not None:
                kind = {"x-amz-checksum-algorithm": checksum.algorithm, "x-amz-checksum-type": checksum.type}
                headers = {**headers, **kind}
            created, _ = await destination.document("POST", key, {"uploads": ""}, headers)
            progress.upload = created.findtext("{*}UploadId") or ""
        start = sum(part.size for part in parts[: len(progress.parts)])
        for part in parts[len(progress.parts) :]:
            # AWS accepts only consecutive numbers with a checksum; the ETag does not depend on them.
            number = part.number if destination.identity else len(progress.parts) + 1
            query = {"partNumber": str(number), "uploadId": progress.upload}
            summed = None if checksum is None else part.checksum
            reply = await self._put(query, {}, start, part.size, part.etag, summed)
            fields: dict[str, Any] = {f"checksum_{summed.algorithm.lower()}": summed.value} if summed else {}
            progress.parts.append(CompletedPart(part_number=number, e_tag=reply.get("etag", ""), **fields))
            start += part.size
        completing = {REPLICA: headers[REPLICA]} if REPLICA in headers else {}
        if checksum is not None and checksum.type == FULL_OBJECT:
            completing[ALGORITHMS[checksum.algorithm].header] = checksum.value
            completing["x-amz-checksum-type"] = FULL_OBJECT
        body = xml.write(CompleteMultipartUpload(parts=tuple(progress.parts)))
        result, reply = await destination.document(
            "POST", key, {"uploadId": progress.upload}, completing, body
        )
        if len(result) == 0:  # only the spaces that keep the connection open
            raise ClientError(502, REPLY_ABORTED, "The reply to CompleteMultipartUpload has no result.")
        return reply.get("x-amz-version-id", ""), (result.findtext("{*}ETag") or "").strip('"')

    def _kept_checksum(self, parts: Sequence[PartRecord]) -> Checksum | None:
        """The checksum that the copy of a multipart object gets, and that its parts are verified with."""
        checksum = self._record.properties.attributes.checksum
        if checksum is None or not self._destination.identity:
            return None
        algorithms = {part.checksum and part.checksum.algorithm for part in parts}
        is_combined = algorithms == {None} and FULL_OBJECT in ALGORITHMS[checksum.algorithm].types
        is_known = algorithms == {checksum.algorithm} or (is_combined and checksum.type == FULL_OBJECT)
        return checksum if is_known else None


def object_headers(
    record: ObjectRecord, rule: ParsedReplicationRule, *, keep_encryption: bool
) -> dict[str, str]:
    """Content headers, metadata, tags, storage class and encryption."""
    attributes = record.properties.attributes
    headers = {name: _original(value) for name, value in attributes.headers.items()}
    headers |= metadata_headers(attributes.metadata)
    if record.properties.tags is not None:
        headers["x-amz-tagging"] = record.properties.tags.decode()
    storage_class = rule.storage_class or attributes.storage_class
    if rule.storage_class or storage_class != "STANDARD":  # another server would apply its bucket's default
        headers["x-amz-storage-class"] = storage_class
    if attributes.encryption is not None and keep_encryption:
        headers |= _encryption_headers(attributes.encryption, rule)
    return headers


def source_header(record: ObjectRecord, version: str) -> dict[str, str]:
    """The header with :data:`SOURCE_VERSION`, unless the user metadata leaves no space for it."""
    headers = metadata_headers(record.properties.attributes.metadata)
    marker = {META + SOURCE_VERSION: version}
    size = sum(len(name) + len(value) for name, value in (headers | marker).items())
    return marker if size <= MAX_METADATA_BYTES else {}


def lock_headers(lock: Lock | None, now: int) -> dict[str, str]:
    """The object lock headers for a copy.

    A retention that has ended is left out, because servers refuse it.
    """
    headers = {}
    if lock is not None and lock.mode is not None and lock.until is not None and lock.until > now:
        headers["x-amz-object-lock-mode"] = lock.mode
        headers["x-amz-object-lock-retain-until-date"] = iso_time(lock.until)
    if lock is not None and lock.hold is not None:
        headers["x-amz-object-lock-legal-hold"] = "ON" if lock.hold else "OFF"
    return headers


def _encryption_headers(encryption: Encryption, rule: ParsedReplicationRule) -> dict[str, str]:
    headers = {SSE: encryption.algorithm}
    if encryption.algorithm != SSE_S3:
        if rule.kms_key:
            headers[f"{SSE}-aws-kms-key-id"] = rule.kms_key
        if encryption.context:
            headers[f"{SSE}-context"] = encryption.context
    return headers


def _original(value: str) -> str:
    """The text whose UTF-8 the client sent. The stored value has a character for each byte."""
    with contextlib.suppress(UnicodeEncodeError):  # an import stores text
        return value.encode("latin-1").decode("utf-8", "surrogateescape")
    return value
