"""The ETag and the date of another program's object in a served bucket.

A listing of the cloud shows less than HEAD does, but clients must get the same values from both.
"""

from __future__ import annotations

from dataclasses import replace

from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.encryption import SSE_KMS
from bleepstore.objects.gateway.engines import etag_of_token
from bleepstore.objects.gateway.same_bytes import has_same_bytes
from bleepstore.storage.native import NativeBackend, UpstreamObject


def served_etag(storage: NativeBackend, upstream: UpstreamObject, row: ObjectRecord | None = None) -> str:
    """The ETag of the row if a listing would show that the object has its bytes, otherwise the cloud's."""
    etag = _listed_etag(storage, upstream)
    if row is not None and has_same_bytes(storage, row, replace(upstream, etag=etag)):
        return row.etag
    return etag


def _listed_etag(storage: NativeBackend, upstream: UpstreamObject) -> str:
    if storage.repeats_tokens:
        return upstream.token  # S3's own ETag, because its listings do not show whether that is an MD5
    # Google's listings omit the MD5 of an object with a KMS key.
    has_kms_key = upstream.encryption is not None and upstream.encryption.algorithm == SSE_KMS
    if upstream.etag is None or has_kms_key:
        return etag_of_token(upstream)
    return upstream.etag


def served_date(upstream: UpstreamObject) -> int:
    """The date as the cloud has it, because the correction of its clock differs from reply to reply."""
    return upstream.modified + upstream.clock_ahead
