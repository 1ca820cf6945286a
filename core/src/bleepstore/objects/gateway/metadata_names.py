"""Converts the names of user metadata between the cloud and S3.

Other programs can store names with capitals, and with characters that a header cannot have. Clients see
these in lower case and percent-encoded. A copy has the original names in the cloud.
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import quote

from bleepstore.metadata import ObjectRecord
from bleepstore.objects.gateway.engines import blob_of
from bleepstore.storage import StorageBackend
from bleepstore.storage._cloud_bucket import cloud_of

_IN_HEADER_NAMES = "!#$%&'*+^`|"
"""Header names can have these characters, and those that URLs do not escape (RFC 9110 section 5.6.2)."""


def served_metadata(metadata: Mapping[str, str]) -> dict[str, str]:
    """User metadata with the names that clients see. Idempotent."""
    # Of names that differ only in case, the same one must win in any order.
    return {served_name(name): value for name, value in sorted(metadata.items())}


async def metadata_of_copy(
    storage: StorageBackend, source: ObjectRecord, metadata: Mapping[str, str]
) -> Mapping[str, str]:
    """The metadata of a copy, with the names that its source has in the cloud. Raises StorageFault."""
    cloud = cloud_of(storage)
    recorded = source.properties.attributes.metadata
    # S3 has the same names as a client.
    if cloud is None or cloud.repeats_tokens or not (metadata and recorded):
        return metadata
    upstream = await cloud.stat(blob_of(source).name)
    if upstream is None or upstream.token != source.token:
        return metadata  # the copy will fail for this reason
    if served_metadata(metadata) == served_metadata(recorded):
        return upstream.metadata
    originals = {served_name(name): name for name in upstream.metadata}
    return {originals.get(name, name): value for name, value in metadata.items()}


def served_name(name: str) -> str:
    return quote(name, _IN_HEADER_NAMES, errors="replace").lower()
