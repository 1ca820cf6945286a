"""Decides whether an object of the store is the same as an item of a source, if no record says so."""

from __future__ import annotations

from contextlib import aclosing
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.http.object_headers import DEFAULT_CONTENT_TYPE, with_lower_names
from bleepstore.metadata import BucketRecord, ObjectRecord
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.server_body import MD5, RunningDigests

from bleepstore_transfer.import_sources import Item, ItemReader, Opened, Source
from bleepstore_transfer.run_report import Report
from bleepstore_transfer.verifying import (
    VerificationFailed,
    digests_for,
    stored_pieces,
    verifiable_etag,
    verified,
)

OTHER_BYTES = "the store has a different object with this key"
OTHER_VERSION = "the store has this version with different data"
OTHER_METADATA = "the store has this object with different headers, metadata or tags"


class Comparison(NamedTuple):
    difference: str = ""
    md5: str = ""
    """The MD5 of the source's bytes, if it is known."""
    opened: Opened | None = None


def seems_imported(row: ObjectRecord, item: Item, source: Source) -> bool:
    """Whether the listing alone shows the same object. Only a file can do without an ETag."""
    has_same_etag = row.etag == item.etag if item.etag else source.is_folder
    return has_same_etag and row.size == item.size and row.modified == max(item.modified, 0)


class ByteComparer:
    def __init__(self, services: Services, source: ItemReader, report: Report) -> None:
        self._services = services
        self._source = source
        self._report = report

    async def has_same_bytes(self, bucket: BucketRecord, row: ObjectRecord, item: Item, etag: str) -> bool:
        """Compare by size and ETag, and read each side that has no MD5.

        ``etag``: that of the item, or ``""`` if it is not reliable. Raises as :meth:`Comparer.compare` does.
        """
        if row.size != item.size:
            return False
        if etag and etag == row.etag:
            return True
        md5 = etag if MD5.fullmatch(etag) else await self._md5_of_source(item)
        return md5 == await self._md5_of_row(bucket, row)

    async def check_copy(self, bucket: BucketRecord, row: ObjectRecord, md5: str) -> None:
        """Read a copy, and compare it with its row and the source's MD5. Raises VerificationFailed."""
        found = await self._md5_of_copy(bucket, row)
        if md5 and found != md5:
            raise VerificationFailed(f"the data has the MD5 {found}, and the source has {md5}")

    async def _md5_of_source(self, item: Item) -> str:
        _, pieces = await self._source.open(item)
        digests = RunningDigests()
        async with aclosing(pieces):
            async for piece in pieces:
                self._report.progress.moved += len(piece)
                await digests.update(piece)
        return digests.md5

    async def _md5_of_row(self, bucket: BucketRecord, row: ObjectRecord) -> str:
        etag = verifiable_etag(row)
        return etag if MD5.fullmatch(etag) else await self._md5_of_copy(bucket, row)

    async def _md5_of_copy(self, bucket: BucketRecord, row: ObjectRecord) -> str:
        services = self._services
        digests = digests_for(row)
        async for _ in verified(services, row, stored_pieces(services, bucket, row), self._report, digests):
            pass
        return digests.md5


class Comparer(ByteComparer):
    _source: Source

    def __init__(self, services: Services, source: Source, report: Report, *, overwrite: bool) -> None:
        super().__init__(services, source, report)
        self._overwrite = overwrite

    async def compare(
        self, bucket: BucketRecord, row: ObjectRecord, item: Item, *, has_changed: bool
    ) -> Comparison:
        """Compare by digests, or else by bytes. Raises ObjectFault, StorageFault, VerificationFailed.

        ``has_changed``: the source has another token than in an earlier pass.
        """
        if row.size != item.size:
            return Comparison(OTHER_BYTES)
        opened = await self._source.describe(item)
        has_same_digest = None if opened is None else _has_same_digest(row, opened)
        if has_same_digest is False:
            return Comparison(OTHER_BYTES)
        if opened is not None and not has_same_metadata(row, opened):
            return Comparison(OTHER_METADATA if has_same_digest else OTHER_BYTES)

        # A program can change a blob of Azure or the file of an export, and leave its old digest.
        if opened is not None and has_same_digest and not (has_changed or self._source.is_folder):
            return Comparison(md5=opened.etag if MD5.fullmatch(opened.etag) else "", opened=opened)
        if has_changed and self._overwrite and not (has_same_digest or self._source.is_folder):
            return Comparison(OTHER_BYTES)  # a copy costs the same download as a comparison

        md5 = await self._md5_of_source(item)
        here = await self._md5_of_row(bucket, row)
        return Comparison("" if md5 == here else OTHER_BYTES, md5, opened)


def _has_same_digest(row: ObjectRecord, opened: Opened) -> bool | None:
    """``None``: they have no digest in common. The ETag of a multipart upload is no digest of its bytes."""
    if MD5.fullmatch(opened.etag) and (opened.etag == row.etag or MD5.fullmatch(verifiable_etag(row))):
        return opened.etag == row.etag
    here = row.properties.attributes.checksum
    there = opened.attributes.checksum
    if here is None or there is None or here.type != FULL_OBJECT or here.algorithm != there.algorithm:
        return None
    return here.value == there.value


def has_same_metadata(row: ObjectRecord, opened: Opened) -> bool:
    here = row.properties.attributes
    return (
        {"content-type": DEFAULT_CONTENT_TYPE, **here.headers} == opened.attributes.headers
        and with_lower_names(here.metadata) == opened.attributes.metadata
        and (opened.hides_tags or _tag_set(row.properties.tags) == _tag_set(opened.tags))
    )


def _tag_set(tags: bytes | None) -> set[bytes]:
    return set((tags or b"").split(b"&"))
