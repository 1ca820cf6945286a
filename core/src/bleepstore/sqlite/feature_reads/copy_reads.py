"""Reads of snapshots and forks. They check the feature level first: an older backup lacks the tables."""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from bleepstore.metadata import BucketRecord, Listing, MetadataDamaged
from bleepstore.metadata.bucket_copies import (
    COPY_OF,
    HIDDEN,
    BeginCopy,
    BucketCopy,
    CopyOf,
    CopyReads,
    Differences,
)
from bleepstore.metadata.commands import COPY_LEVEL
from bleepstore.sqlite.ddl.copy_tables import IS_SNAPSHOT_OF
from bleepstore.sqlite.feature_reads.intact_pages import checked_page
from bleepstore.sqlite.listings.key_ranges import KeyRange
from bleepstore.sqlite.reader import Reader
from bleepstore.sqlite.rows import BUCKET_COLUMNS, bucket_record

_COPIES = f"""SELECT {BUCKET_COLUMNS}, d.body, c.objects FROM buckets b
    CROSS JOIN bucket_documents d ON d.bucket_id = b.id AND d.name = '{COPY_OF}'
    LEFT JOIN bucket_copies c ON c.target = b.id"""
_OF_SOURCE = f"{IS_SNAPSHOT_OF} AND EXISTS (SELECT 1 FROM buckets WHERE id = :id AND name = :source)"
"""The id excludes the snapshots of a later bucket with the same name."""
_VERSION = "iif(json_valid(CAST(d.body AS TEXT)), json_extract(CAST(d.body AS TEXT), '$.version'), NULL)"
_UNFINISHED = (
    "b.id IN (SELECT target FROM bucket_copies UNION SELECT id FROM buckets WHERE name > '@' AND name < 'A')"
)


class SqliteCopyReads(CopyReads):
    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    async def copy(self, bucket: int) -> BucketCopy | None:
        return next(iter(self._copies("b.id = :id", id=bucket)), None)

    async def snapshots(self, bucket: BucketRecord) -> Sequence[BucketCopy]:
        return self._copies(_OF_SOURCE, source=bucket.name, id=bucket.id)

    async def snapshot(self, bucket: BucketRecord, name: str) -> BucketCopy | None:
        is_named = f"(b.name = :source || '@' || :name OR {_VERSION} = :name)"
        if not name.isascii():
            return None
        found = self._copies(f"{_OF_SOURCE} AND {is_named}", source=bucket.name, id=bucket.id, name=name)
        if not found:
            values = {"source": bucket.name, "name": name}
            # Any snapshot of the bucket may have had that version.
            where = IS_SNAPSHOT_OF.replace("b.", "") if name.isdigit() else "name = :source || '@' || :name"
            self._reader.check_where("buckets", where, values)
            origins = f"bucket_id IN (SELECT id FROM buckets WHERE {where}) AND name = '{COPY_OF}'"
            self._reader.check_where("bucket_documents", origins, values)
        return next(iter(found), None)

    async def fork(self, name: str) -> BucketCopy | None:
        if HIDDEN in name:
            return None
        return next(iter(self._copies("b.name IN (:name, :name || '@')", name=name)), None)

    async def unfinished(self) -> Sequence[BucketCopy]:
        """The running copies and the dropped buckets, except damaged ones."""
        if self._reader.feature_level() < COPY_LEVEL:
            return []
        copies = []
        for (bucket,) in self._reader.few_rows(
            f"SELECT id FROM buckets b WHERE {_UNFINISHED} ORDER BY id", ()
        ):
            with suppress(MetadataDamaged):
                copies += self._copies(f"b.id = :id AND {_UNFINISHED}", id=bucket)
        return copies

    async def hidden_buckets(self, *, after: str, limit: int) -> Listing[BucketRecord]:
        if self._reader.feature_level() < COPY_LEVEL:
            return Listing(entries=(), truncated=False)
        rows = await self._reader.rows(
            f"SELECT {BUCKET_COLUMNS} FROM buckets b WHERE name > ? AND instr(name, ?) ORDER BY name LIMIT ?",
            (after, HIDDEN, limit + 1),
        )
        return Listing(entries=[bucket_record(row) for row in rows[:limit]], truncated=len(rows) > limit)

    async def check_quota(self, command: BeginCopy) -> None:
        from bleepstore.sqlite.feature_reads.copy_quota import check_quota

        await check_quota(self._reader, command)

    async def differences(self, bucket: int, snapshot: int, *, prefix: str, after: str) -> Differences | None:
        from bleepstore.sqlite.feature_reads.copy_differences import differences

        ranges = [
            KeyRange.of_bucket(tables, holder, prefix, after)
            for holder, tables in (
                (bucket, ("current", "history", "annotations")),
                (snapshot, ("current", "annotations")),
            )
        ]
        return await checked_page(
            self._reader, ranges, lambda db: differences(db, bucket, snapshot, prefix, after)
        )

    def _copies(self, condition: str, **values: Any) -> list[BucketCopy]:
        if self._reader.feature_level() < COPY_LEVEL:
            return []
        rows = self._reader.few_rows(f"{_COPIES} WHERE {condition}", values)
        for bucket, *_ in rows:
            self._reader.check("buckets", bucket)
            self._reader.check("bucket_documents", bucket, COPY_OF)
            self._reader.check("bucket_copies", bucket)
        return sorted(map(_bucket_copy, rows), key=lambda copy: copy.bucket.id)


def _bucket_copy(row: Sequence[Any]) -> BucketCopy:
    *columns, document, remaining = row
    bucket = bucket_record(columns)
    origin = CopyOf(**json.loads(document))
    if bucket.name.startswith(HIDDEN):
        return BucketCopy(bucket, origin, "dropped", 0)
    return BucketCopy(bucket, origin, "ready" if remaining is None else "copying", remaining or 0)
