"""Decides whether an object in the cloud has the bytes of its row, without reading it."""

from __future__ import annotations

from bleepstore.metadata import ObjectRecord
from bleepstore.storage._cloud_bucket import cloud_of
from bleepstore.storage.native import NativeBackend, UpstreamObject

MAX_COMPARED = 128 * 1024**2
"""Bytes of the largest object that is read only to find out whether it has the bytes of its row."""


def has_same_bytes(storage: NativeBackend, row: ObjectRecord, upstream: UpstreamObject) -> bool:
    """Whether the token, a digest or Google's generation shows the same bytes. The row's ETag then stays."""
    if row.token is None or row.size != upstream.size:
        return False
    if row.token == upstream.token or row.etag == upstream.etag:
        return True
    cloud = cloud_of(storage)
    return cloud is not None and cloud.generation_of(row.token) == cloud.generation_of(upstream.token)
