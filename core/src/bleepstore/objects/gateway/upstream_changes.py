"""Updates the metadata of an object after another program changed it in the cloud.

Size, token, date, headers and user metadata are taken from the cloud, and so is the ETag. If the cloud has no
ETag of S3's form, the MD5 of the bytes is computed. If the bytes are the same as before, the row keeps its
checksum, owner, ACL and tags. ``replaced_rows`` has the rules for new bytes.
A row with an encryption gets the encryption that the cloud reports now. Other rows get it only in two cases.
SSE-KMS restricts who may read the object. With SSE-C it cannot be read, so its token becomes the ETag.
``foreign_files`` has the rules for a watched backend.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Mapping
from dataclasses import replace

from bleepstore.metadata import Attributes, BucketRecord, Checksum, Encryption, ObjectRecord
from bleepstore.metadata.arrivals import arrival_of, with_arrival
from bleepstore.metadata.commands import AdoptObject, Content
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.gateway.engines import Engines
from bleepstore.objects.gateway.metadata_names import served_metadata
from bleepstore.objects.gateway.replaced_rows import has_own_access, replace_row
from bleepstore.objects.gateway.same_bytes import MAX_COMPARED, has_same_bytes
from bleepstore.objects.gateway.served_values import served_date, served_etag
from bleepstore.objects.gateway.upstream_body import known_checksum
from bleepstore.objects.gateway.upstream_encryption import for_row, is_sse_c
from bleepstore.objects.server_body import MD5, RunningDigests
from bleepstore.objects.storage_guard import guard_of
from bleepstore.storage import (
    AccessRefused,
    BackendFailed,
    Blob,
    BlobMissing,
    TokenMismatch,
    Unavailable,
    Unsupported,
)
from bleepstore.storage._cloud_bucket import cloud_of, served_cloud
from bleepstore.storage.backend import Archived
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.watched import WatchedBackend

MAX_ATTEMPTS = 5
"""The object may change this often while it is read to compute its MD5."""
CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")

log = logging.getLogger("bleepstore.objects")


async def adopt(
    engines: Engines,
    name: str,
    *,
    bucket: int,
    key: str,
    seq: int,
    owner: str = "",
    reservation: str | None = None,
) -> bool:
    """Update the row of a key to the current state of the cloud, if the row still has the number ``seq``.

    Returns whether the row had that number. Raises StorageFault, Refused.
    """
    if isinstance(engines.storage, WatchedBackend):
        from bleepstore.objects.gateway.foreign_files import adopt_file

        return await adopt_file(
            engines, name, bucket=bucket, key=key, seq=seq, owner=owner, reservation=reservation
        )

    def adoption(content: Content | None, etag: str, modified: int, attributes: Attributes) -> AdoptObject:
        return AdoptObject(
            id=engines.new_id(),
            at=engines.clock(),
            bucket=bucket,
            key=key,
            seq=seq,
            content=content,
            etag=etag,
            owner=owner,
            modified=modified,
            attributes=attributes,
            reservation=reservation,
        )

    is_served = served_cloud(engines.storage) is not None
    log_level = logging.DEBUG if is_served else logging.INFO
    for _ in range(MAX_ATTEMPTS):
        upstream = await engines.storage.stat(name)
        if seq and (guard := guard_of(engines.metadata)) is not None:
            await guard.check_adoption(name, is_missing=upstream is None)
        if upstream is None:
            cloud = cloud_of(engines.storage)
            if seq and cloud is not None:
                await cloud.confirm_missing(name)  # the ACL and the tags of the row cannot be restored
            log.log(log_level, "another program removed %s in the cloud: updating the metadata", name)
            removal = adoption(content=None, etag="", modified=0, attributes=Attributes())
            return await engines.metadata.apply(removal)

        bucket_record, row = await _row(engines, upstream, seq)
        has_same_token = row is not None and row.token == upstream.token and row.size == upstream.size
        row_of_same_bytes = (
            row if row is not None and has_same_bytes(engines.storage, row, upstream) else None
        )
        encryption = None
        if engines.metadata.encrypts:
            encryption = _encryption(upstream, row, same_bytes=has_same_token)
        try:
            if row_of_same_bytes is not None:
                etag = served_etag(engines.storage, upstream, row) if is_served else row_of_same_bytes.etag
            else:
                etag, is_same = await _compare(engines, upstream, bucket_record, row)
                row_of_same_bytes = row if is_same else None
        except (BlobMissing, TokenMismatch):
            continue  # the object has changed again while it was read
        except Unsupported:
            # An object with SSE-C cannot be read without its key.
            if not (is_sse_c(upstream.encryption) and engines.metadata.encrypts):
                raise
            etag = upstream.token
            encryption = for_row(upstream.encryption)

        upstream = with_valid_headers(upstream)
        if row_of_same_bytes is not None and is_sse_c(upstream.encryption):
            # The cloud shows the headers and the metadata only to a caller with the key.
            known = row_of_same_bytes.properties.attributes
            upstream = replace(upstream, headers=known.headers, metadata=known.metadata)

        log.log(log_level, "another program changed %s in the cloud: updating the metadata", name)
        checksum = None if row_of_same_bytes is None else await _checksum(engines, row_of_same_bytes)
        attributes = Attributes(
            headers=dict(upstream.headers),
            metadata=dict(upstream.metadata),
            checksum=checksum,
            encryption=encryption,
        )
        if row_of_same_bytes is not None:
            attributes = with_arrival(attributes, arrival_of(row_of_same_bytes.properties.attributes))
        elif not is_served:  # a served bucket is the cloud's own, so the cloud's date is the arrival
            attributes = with_arrival(attributes, engines.clock())
        content = Content(size=upstream.size, blob=name, token=upstream.token)
        modified = served_date(upstream) if is_served else upstream.modified
        command = adoption(content, etag, modified, attributes)
        if not seq:
            return await engines.metadata.apply(command)
        return await replace_row(engines, upstream.bucket, command, is_same=row_of_same_bytes is not None)
    raise Unavailable(f"{name}: the object is changing in the cloud faster than it can be read")


def with_valid_headers(upstream: UpstreamObject) -> UpstreamObject:
    """Convert text that a reply could not carry. Google, for example, accepts any JSON string."""
    return replace(
        upstream, headers=valid_headers(upstream.headers), metadata=served_metadata(upstream.metadata)
    )


def valid_headers(given: Mapping[str, str]) -> dict[str, str]:
    headers = {}
    for name, text in given.items():
        value = CONTROL.sub(" ", text)
        is_latin_1 = max(value, default="") <= "\xff"
        # A row has the bytes of a header as Latin-1.
        headers[name] = value if is_latin_1 else value.encode(errors="replace").decode("latin-1")
    return headers


async def _row(
    engines: Engines, upstream: UpstreamObject, seq: int
) -> tuple[BucketRecord, ObjectRecord] | tuple[None, None]:
    """The bucket and the row of the object, if the row has the number ``seq``."""
    if not seq:
        return None, None
    bucket, row = await engines.metadata.object(upstream.bucket, upstream.key)
    if bucket is None or row is None or row.seq != seq:
        return None, None
    return bucket, row


async def _compare(
    engines: Engines, upstream: UpstreamObject, bucket: BucketRecord | None, row: ObjectRecord | None
) -> tuple[str, bool]:
    """The ETag of an object, and whether reading it has shown the bytes of the row. Raises StorageFault."""
    etag = upstream.etag
    if served_cloud(engines.storage) is not None and not is_sse_c(upstream.encryption):
        etag = served_etag(engines.storage, upstream)
    if bucket is None or row is None or not await _is_comparable(engines, row, upstream):
        return etag or (await _digests(engines, upstream)).md5, False

    # A copy onto itself, which changes the storage class or the metadata, can get another ETag or none. The
    # download is worth it only if the row has something to lose.
    if etag and (upstream.size > MAX_COMPARED or not has_own_access(bucket, row)):
        return etag, False
    checksum = await known_checksum(engines.metadata, row)
    try:
        digests = await _digests(engines, upstream, checksum)
    except (AccessRefused, Archived, BackendFailed, Unsupported):
        if not etag:
            raise
        return etag, False
    return etag or digests.md5, digests.mismatch(row.size, row.etag, checksum) is None


async def _is_comparable(engines: Engines, row: ObjectRecord, upstream: UpstreamObject) -> bool:
    """Whether an object can still have the bytes of a row, and the row has a digest that would show it."""
    if row.size != upstream.size:
        return False
    if MD5.fullmatch(row.etag):
        return not MD5.fullmatch(upstream.etag or "")  # otherwise the two have been compared
    return await known_checksum(engines.metadata, row) is not None


def _encryption(upstream: UpstreamObject, row: ObjectRecord | None, *, same_bytes: bool) -> Encryption | None:
    """The encryption for the new row. A new SSE-C is recorded only after a read has failed."""
    recorded = None if row is None else row.properties.attributes.encryption
    if is_sse_c(upstream.encryption):
        return recorded if same_bytes else None
    reported = for_row(upstream.encryption)
    if recorded is not None:
        return reported
    if same_bytes and row is not None and row.properties.attributes.headers:
        # A client wrote it without encryption, and the cloud applied its default. A row without headers
        # comes from a gateway that could only list the object.
        return None
    has_kms_key = reported is not None and reported.algorithm in (SSE_KMS, DSSE_KMS)
    return reported if has_kms_key else None


async def _checksum(engines: Engines, row: ObjectRecord) -> Checksum | None:
    """The checksum for the new row. It must be that of all bytes, because the new row has no parts."""
    checksum = row.properties.attributes.checksum
    if checksum is None or checksum.type == FULL_OBJECT:
        return checksum
    return await known_checksum(engines.metadata, row) or checksum


async def _digests(
    engines: Engines, upstream: UpstreamObject, checksum: Checksum | None = None
) -> RunningDigests:
    """Read an object, and compute its MD5 and a checksum with the algorithm of ``checksum``."""
    digests = RunningDigests(None if checksum is None else checksum.algorithm)
    reader = await engines.storage.open(Blob(name=upstream.name, size=upstream.size, token=upstream.token))
    try:
        async for piece in reader:
            await digests.update(piece)
    finally:
        await reader.close()
    return digests
