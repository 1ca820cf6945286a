"""Updates the metadata of an object after another program changed it in the cloud.

The row keeps its owner, ACL, tags and storage class. Size, token, date, headers and user metadata are taken
from the cloud, and so is the ETag. If the cloud has no ETag of S3's form, the MD5 of the bytes is computed.
If the token shows that the bytes are the same as before, the row also keeps its ETag and checksum.
A row with an encryption gets the encryption that the cloud reports now. Other rows get it only in two cases.
SSE-KMS restricts who may read the object. With SSE-C it cannot be read, so its token becomes the ETag.
``foreign_files`` has the rules for a watched backend.
"""

from __future__ import annotations

import hashlib
import logging
import re
from dataclasses import replace
from urllib.parse import quote

from bleepstore.metadata import Attributes, Checksum, Encryption, ObjectRecord
from bleepstore.metadata.arrivals import arrival_of, with_arrival
from bleepstore.metadata.commands import AdoptObject, Content
from bleepstore.metadata.encryption import DSSE_KMS, SSE_KMS
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.gateway.engines import Engines
from bleepstore.objects.gateway.served_values import served_date, served_etag
from bleepstore.objects.gateway.upstream_body import known_checksum
from bleepstore.objects.gateway.upstream_encryption import for_row, is_sse_c
from bleepstore.storage import Blob, BlobMissing, TokenMismatch, Unavailable, Unsupported
from bleepstore.storage._cloud_bucket import served_cloud
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.watched import WatchedBackend

MAX_ATTEMPTS = 5
"""The object may change this often while it is read to compute its MD5."""
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
_IN_HEADER_NAMES = "!#$%&'*+^`|"
"""Header names can have these characters, and those that URLs do not escape (RFC 9110 section 5.6.2)."""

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

    async def update_row(content: Content | None, etag: str, modified: int, attributes: Attributes) -> bool:
        done: bool = await engines.apply(
            AdoptObject,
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
        return done

    is_served = served_cloud(engines.storage) is not None
    log_level = logging.DEBUG if is_served else logging.INFO
    for _ in range(MAX_ATTEMPTS):
        upstream = await engines.storage.stat(name)
        if upstream is None:
            log.log(log_level, "another program removed %s in the cloud: updating the metadata", name)
            return await update_row(content=None, etag="", modified=0, attributes=Attributes())

        row = await _row(engines, upstream, seq)
        has_same_bytes = row is not None and row.token == upstream.token and row.size == upstream.size
        row_of_same_bytes = row if has_same_bytes else None
        encryption = None
        if engines.metadata.encrypts:
            encryption = _encryption(upstream, row, same_bytes=has_same_bytes)
        try:
            if row_of_same_bytes is not None:
                etag = row_of_same_bytes.etag
            elif is_served and not is_sse_c(upstream.encryption):
                etag = served_etag(engines.storage, upstream)
            else:
                etag = upstream.etag or await _digest(engines, upstream)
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
        return await update_row(
            content, etag, served_date(upstream) if is_served else upstream.modified, attributes
        )
    raise Unavailable(f"{name}: the object is changing in the cloud faster than it can be read")


def with_valid_headers(upstream: UpstreamObject) -> UpstreamObject:
    """Convert text that a reply could not carry. Google, for example, accepts any JSON string."""
    headers = {}
    for name, text in upstream.headers.items():
        value = _CONTROL.sub(" ", text)
        is_latin_1 = max(value, default="") <= "\xff"
        # A row has the bytes of a header as Latin-1.
        headers[name] = value if is_latin_1 else value.encode(errors="replace").decode("latin-1")
    metadata = {
        quote(name, _IN_HEADER_NAMES, errors="replace"): value for name, value in upstream.metadata.items()
    }
    return replace(upstream, headers=headers, metadata=metadata)


async def _row(engines: Engines, upstream: UpstreamObject, seq: int) -> ObjectRecord | None:
    """The row of the object, if it has the number ``seq``."""
    if not seq:
        return None
    _, row = await engines.metadata.object(upstream.bucket, upstream.key)
    return row if row is not None and row.seq == seq else None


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
        # comes from a scan that could only list the object.
        return None
    has_kms_key = reported is not None and reported.algorithm in (SSE_KMS, DSSE_KMS)
    return reported if has_kms_key else None


async def _checksum(engines: Engines, row: ObjectRecord) -> Checksum | None:
    """The checksum for the new row. It must be that of all bytes, because the new row has no parts."""
    checksum = row.properties.attributes.checksum
    if checksum is None or checksum.type == FULL_OBJECT:
        return checksum
    return await known_checksum(engines.metadata, row) or checksum


async def _digest(engines: Engines, upstream: UpstreamObject) -> str:
    """Read an object and compute its MD5."""
    digest = hashlib.md5(usedforsecurity=False)
    reader = await engines.storage.open(Blob(name=upstream.name, size=upstream.size, token=upstream.token))
    try:
        async for piece in reader:
            digest.update(piece)
    finally:
        await reader.close()
    return digest.hexdigest()
