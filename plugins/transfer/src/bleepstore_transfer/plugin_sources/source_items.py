"""Reads a plugin's source in threads, and converts its versions to the items of an import."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import islice

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import META, decode_metadata_value, stored_encoding
from bleepstore.imports import ImportSource, SourceKey, SourceVersion, Unreadable
from bleepstore.objects.name_rules import is_version_id
from bleepstore.objects.server_body import MD5
from bleepstore.s3.other_servers.replica_protocol import MULTIPART_ETAG
from bleepstore.s3.tags import object_tags
from bleepstore.upkeep.findings import INVALID_KEY, is_key
from bleepstore.xml.shapes import Tag

from bleepstore_transfer.import_sources import Item, ItemReader, Opened, storable_attributes
from bleepstore_transfer.run_report import ObjectFault

KEYS_PER_CALL = 16
"""Keys that a thread reads at once. Each may hold the bytes of small objects."""


@dataclass(slots=True, kw_only=True, unsafe_hash=True)
class VersionItem(Item):
    """The field ``version`` is ``None`` for the version ``null``."""

    original: SourceVersion
    follows: int | None = None
    """See :attr:`bleepstore.metadata.replication.Replica.follows`."""


class VersionReader(ItemReader):
    async def open(self, item: Item) -> tuple[Opened, AsyncGenerator[bytes, None]]:
        """Open a version for reading. Raises ObjectFault."""
        assert isinstance(item, VersionItem)
        return describe(item.original), _pieces(item.original.read)


async def source_keys(source: ImportSource, bucket: str, prefix: str) -> AsyncIterator[SourceKey]:
    """Yield the keys below a prefix, which a thread reads in batches. Raises ObjectFault."""

    def keys() -> Iterator[SourceKey]:
        yield from source.keys(bucket, prefix)

    remaining = keys()
    try:
        while batch := await asyncio.to_thread(lambda: list(islice(remaining, KEYS_PER_CALL))):
            for key in batch:
                yield key
    except (Unreadable, OSError) as error:
        raise ObjectFault(str(error)) from error


async def _pieces(read: Callable[[], Iterable[bytes]]) -> AsyncGenerator[bytes, None]:
    def pieces() -> Iterator[bytes]:
        yield from read()

    remaining = pieces()  # not closed here, because a thread may still run it after a cancellation
    try:
        while (piece := await asyncio.to_thread(next, remaining, None)) is not None:
            if piece:
                yield piece
    except (Unreadable, OSError) as error:
        raise ObjectFault(str(error)) from error


def key_problem(key: SourceKey) -> tuple[str, str] | None:
    """The kind and the text of the finding for a key whose versions cannot be imported."""
    if key.problem:
        return "unreadable", key.problem
    if not is_key(key.key):
        return "unusable", f"skipped because {INVALID_KEY}"
    ids = [version.version for version in key.versions]
    has_duplicates = len(set(ids)) != len(ids)
    if has_duplicates or not all(is_version_id(id_) for id_ in ids if id_ is not None):
        return "unusable", "skipped because its version ids are invalid or not unique"
    return None


def items_of(bucket: str, key: SourceKey) -> list[VersionItem]:
    """The versions of a key. The store sorts them by date, so each is at least a millisecond newer."""
    items = []
    modified = -1
    for version in key.versions:
        modified = max(version.modified, modified + 1)
        item = VersionItem(
            bucket=bucket,
            key=key.key,
            size=version.size,
            modified=modified,
            etag=version.etag,
            place="",
            version=version.version,
            marker=version.marker,
            original=version,
        )
        items.append(item)
    return items


def describe(version: SourceVersion) -> Opened:
    """The properties with which a version is stored.

    Raises ObjectFault if the version cannot be read, verified or stored.
    """
    if version.problem:
        raise ObjectFault(version.problem)
    if not version.is_editable:
        etag_pattern = MULTIPART_ETAG if version.parts else MD5
        if version.etag and not etag_pattern.fullmatch(version.etag):
            raise ObjectFault(f"its ETag {version.etag} cannot be verified")
        if version.parts and sum(version.parts) != version.size:
            raise ObjectFault(f"its parts have {sum(version.parts)} bytes instead of {version.size}")
    headers = dict(version.headers)
    headers["content-encoding"] = stored_encoding(headers.get("content-encoding", ""))
    checksum = None if version.parts else version.checksum
    metadata = {
        name.removeprefix(META): decode_metadata_value(value)
        for name, value in headers.items()
        if name.startswith(META)
    }
    attributes, omitted = storable_attributes(headers, metadata, headers.get("x-amz-storage-class"), checksum)
    try:
        tags = object_tags(Tag(key=name, value=value) for name, value in version.tags.items())
    except (S3Error, ValueError) as error:
        raise ObjectFault(f"its tags cannot be stored: {error}") from error
    return Opened(attributes=attributes, tags=tags, etag=version.etag, lock=version.lock, omitted=omitted)
