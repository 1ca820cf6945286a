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

from bleepstore_transfer.run_report import ObjectFault

PIECE = 1024 * 1024
"""Bytes per read."""
SMALL = 128 * 1024
"""Objects up to this size are read into memory, many in parallel. Of larger ones, AT_ONCE are copied in
parallel."""
_NAME = re.compile(r"[!#$%&'*+\-.^_`|~0-9a-z]+")
HEADER_LENGTH = 8 * 1024
"""The longest header value that common clients and proxies accept."""
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")


class Outdated(ObjectFault):
    """The source has changed or deleted an object since it was listed."""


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
    token: str = ""
    """A text that changes with the object's bytes or metadata. ``""`` if the source has none."""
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
    omitted: tuple[str, ...] = ()
    """What the object has at the source and cannot keep, each as a clause for a finding."""
    hides_tags: bool = False
    """Whether it may have tags that the credentials cannot read."""


def _is_sendable(value: str) -> bool:
    """Whether a reply can have a header with this value. Headers are encoded as latin-1."""
    return len(value) <= HEADER_LENGTH and not _CONTROL.search(value) and max(value, default="") <= "\xff"


def storable_attributes(
    headers: Mapping[str, str],
    metadata: Mapping[str, str],
    storage_class: str | None = None,
    checksum: Checksum | None = None,
) -> tuple[Attributes, tuple[str, ...]]:
    """The attributes that a PUT request could set, and :attr:`Opened.omitted` for the others."""
    given = {name: headers[name] for name in SYSTEM_HEADERS if headers.get(name)}
    kept_headers = {name: value for name, value in given.items() if _is_sendable(value)}
    valid = {name: value for name, value in metadata.items() if _NAME.fullmatch(name)}
    invalid = [*(given.keys() - kept_headers.keys()), *(metadata.keys() - valid.keys())]

    # The longest entries go first, so that most are kept.
    sizes = {name: len(name) + len(value.encode(errors="replace")) for name, value in valid.items()}
    excess = sum(sizes.values()) - MAX_METADATA_BYTES
    too_large = []
    for name in sorted(sizes, key=lambda name: (-sizes[name], name)) if excess > 0 else ():
        if excess > 0:
            excess -= sizes[name]
            too_large.append(name)
            del valid[name]

    causes = {"are not valid in a request": invalid, f"exceed {MAX_METADATA_BYTES:,} bytes": too_large}
    omitted = tuple(
        f"headers or metadata that {cause} are not copied: {', '.join(sorted(names))}"
        for cause, names in causes.items()
        if names
    )
    attributes = Attributes(
        headers={"content-type": DEFAULT_CONTENT_TYPE, **kept_headers},
        metadata=valid,
        storage_class=storage_class if storage_class in STORAGE_CLASSES else "STANDARD",
        checksum=checksum,
    )
    return attributes, omitted


def attributes_of(
    headers: Mapping[str, str],
    metadata: Mapping[str, str],
    storage_class: str | None = None,
    checksum: Checksum | None = None,
) -> Attributes:
    """The attributes to store for an item. Raises ValueError if no PUT request could have set them."""
    attributes, omitted = storable_attributes(headers, metadata, storage_class, checksum)
    if omitted:
        raise ValueError(omitted[0])
    return attributes


class ItemReader(ABC):
    @abstractmethod
    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        """Return the properties of an item and its bytes. Both raise ObjectFault, such as Outdated."""


class Source(ItemReader):
    at_once: int
    """How many objects are copied in parallel. For large objects it is ``s3_endpoint.AT_ONCE``."""
    is_folder = False
    locking_buckets: Collection[str] = ()
    """The import sets this to the buckets of the store that have object lock, and so expect locks."""
    needs_certainty = False
    """The import sets this for ``--verify``, which fails if the source may be hiding locks."""

    @abstractmethod
    def buckets(self, only: Collection[str]) -> AsyncIterator[str]:
        """Yield the names of the buckets to create, also of empty ones. Raises CommandFailed."""

    @abstractmethod
    def items(self, only: Collection[str], prefix: str) -> AsyncIterator[Item]:
        """Yield the items with keys that begin with ``prefix``. ``only``: names of buckets, or empty for all.

        Items that cannot be objects are reported and skipped. Raises CommandFailed.
        """

    @abstractmethod
    def origin_of(self, bucket: str) -> str:
        """The place from which a bucket gets its objects, or ``""``. Valid after :meth:`buckets`.

        Two sources have the same origin only if they read the same objects under the same keys.
        """

    @abstractmethod
    async def find(self, bucket: str, key: str) -> Item | None:
        """Ask for one object without a listing. ``None``: it does not exist. Raises ObjectFault."""

    @abstractmethod
    async def describe(self, item: Item) -> Opened | None:
        """The properties of an item, or ``None`` for a plain file. Raises ObjectFault, such as Outdated."""

    async def is_listed(self, item: Item) -> bool:
        """Whether a new listing still has an item that :meth:`find` has missed. Raises ObjectFault."""
        return False

    async def has_unlisted_locks(self, bucket: str) -> bool | None:
        """Whether only :meth:`describe` shows that a lock has changed. ``None``: the source does not say."""
        return False

    async def close(self) -> None:
        """End its threads and connections."""
        return

    async def hides_tags(self, item: Item) -> bool:
        """:attr:`Opened.hides_tags`, without a request for each item."""
        return False

    def mount_of(self, bucket: str, key: str) -> str:
        """The file system that has a file, or would have it. Files also vanish if a disk is swapped."""
        return ""
