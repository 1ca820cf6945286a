"""The contract of import sources: a source lists its items, and opens each one when it is copied."""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, AsyncIterator, Collection, Mapping
from dataclasses import dataclass

from bleepstore.http.object_headers import (
    DEFAULT_CONTENT_TYPE,
    MAX_METADATA_BYTES,
    STORAGE_CLASSES,
    SYSTEM_HEADERS,
)
from bleepstore.metadata import Attributes, Checksum, Lock

PIECE = 1024 * 1024
"""Bytes per read."""
SMALL = 128 * 1024
"""Objects up to this size are read into memory, many in parallel. Of larger ones, AT_ONCE are copied in
parallel."""
_NAME = re.compile(r"[!#$%&'*+\-.^_`|~0-9a-z]+")
HEADER_LENGTH = 8 * 1024
"""The longest header value that common clients and proxies accept."""
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class Item:
    """One object in the listing of a source."""

    bucket: str
    key: str
    size: int
    """Bytes."""
    modified: int
    """Milliseconds since 1970."""
    etag: str
    """The ETag without quotes. ``""`` if it is not known."""
    place: str
    """Path or bucket, by which the source finds the item."""
    replaced: int = 0
    """When a file was written or moved to this path (ctime), in milliseconds since 1970. Tools cannot set
    it."""
    described: Opened | None = None
    """The properties of the object, if the listing has them."""
    version: str | None = None
    """The version id at the source. ``None``: the latest version."""
    marker: bool = False
    """Whether it is a delete marker."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Opened:
    """The properties of an item."""

    attributes: Attributes
    """If they have a checksum, it covers all bytes, and the import compares it."""
    tags: bytes | None = None
    etag: str = ""
    """An MD5 is compared with the bytes. The ETag of a multipart object is kept. ``""``: not known."""
    lock: Lock | None = None
    has_class: bool = True
    """An ordinary file has no storage class, and gets the default of its bucket."""
    has_kms_key: bool = False
    """Whether the source has it with SSE-KMS, which restricts its readers."""


def _is_sendable(value: str) -> bool:
    """Whether a reply can have a header with this value. Headers are encoded as latin-1."""
    return len(value) <= HEADER_LENGTH and not _CONTROL.search(value) and max(value, default="") <= "\xff"


def attributes_of(
    headers: Mapping[str, str],
    metadata: Mapping[str, str],
    storage_class: str | None = None,
    checksum: Checksum | None = None,
) -> Attributes:
    """The attributes to store for an item. Raises ValueError if no PUT request could have set them."""
    kept = {name: headers[name] for name in SYSTEM_HEADERS if headers.get(name)}
    has_valid_headers = all(_is_sendable(value) for value in kept.values())
    if not has_valid_headers or not all(_NAME.fullmatch(name) for name in metadata):
        raise ValueError("headers or metadata that are not valid in a request")
    if sum(len(name) + len(value.encode()) for name, value in metadata.items()) > MAX_METADATA_BYTES:
        raise ValueError(f"more than {MAX_METADATA_BYTES} bytes of user metadata")
    kept.setdefault("content-type", DEFAULT_CONTENT_TYPE)
    return Attributes(
        headers=kept,
        metadata=dict(metadata),
        storage_class=storage_class if storage_class in STORAGE_CLASSES else "STANDARD",
        checksum=checksum,
    )


class ItemReader(ABC):
    @abstractmethod
    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        """Return the properties of an item and its bytes. Reading the bytes may raise ObjectFault, too."""


class Source(ItemReader):
    at_once: int
    """How many objects are copied in parallel. For large objects it is ``s3_endpoint.AT_ONCE``."""

    @abstractmethod
    def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        """Yield the names of the buckets to create, also of empty ones. Raises CommandFailed."""

    @abstractmethod
    def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        """Yield the items with keys that begin with ``prefix``. ``only``: names of buckets, or empty for all.

        Items that cannot be objects are reported and skipped. Raises CommandFailed.
        """
