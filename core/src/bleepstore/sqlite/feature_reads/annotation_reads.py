"""Reads of annotations. They check the feature level first: a backup of an older store lacks the tables."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.commands import ANNOTATION_LEVEL
from bleepstore.metadata.object_annotations import MAX_ANNOTATIONS, Annotation, AnnotationReads
from bleepstore.sqlite.apply.annotation_rows import COLUMNS, OF_VERSION
from bleepstore.sqlite.reader import Reader, checked_inline
from bleepstore.sqlite.rows import JOIN_INLINE, load_attributes

_VALUE = (
    f"SELECT c.*, i.crc, i.data FROM (SELECT {COLUMNS} FROM annotations WHERE {OF_VERSION} AND name = ?) c "
    f"{JOIN_INLINE.format('TRUE')}"
)
_PAGE = (
    f"SELECT {COLUMNS} FROM annotations WHERE {OF_VERSION} "
    "AND name > ?4 AND name >= ?5 AND name < ?5 || char(0x10FFFF) ORDER BY name LIMIT ?6"
)


class SqliteAnnotationReads(AnnotationReads):
    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    async def get(self, version: ObjectRecord, name: str) -> tuple[Annotation, bytes] | None:
        rows = await self._rows(_VALUE, version.bucket, version.key.encode(), version.seq, name)
        self._reader.check("annotations", version.bucket, version.key.encode(), version.seq, name)
        if not rows:
            return None
        *columns, crc, data = rows[0]
        annotation = _annotation(columns)
        return annotation, checked_inline(crc, data, annotation.blob)

    async def page(
        self, version: ObjectRecord, *, prefix: str = "", after: str = "", limit: int = MAX_ANNOTATIONS
    ) -> Sequence[Annotation]:
        rows = await self._rows(
            _PAGE, version.bucket, version.key.encode(), version.seq, after, prefix, limit
        )
        # Replication deletes the annotations that are missing here.
        self._reader.check("annotations", version.bucket, version.key.encode(), version.seq)
        return [_annotation(row) for row in rows]

    async def any_stored(self) -> bool:
        return bool(await self._rows("SELECT 1 FROM annotations LIMIT 1"))

    async def needs_purge(self) -> bool:
        return bool(await self._rows("SELECT 1 FROM annotation_garbage LIMIT 1"))

    async def _rows(self, query: str, *values: Any) -> list[Any]:
        if self._reader.feature_level() < ANNOTATION_LEVEL:
            return []
        return await self._reader.rows(query, values)


def _annotation(row: Sequence[Any]) -> Annotation:
    name, size, etag, modified, blob, text = row
    attributes = load_attributes(text)
    return Annotation(
        name=name,
        size=size,
        etag=etag,
        modified=modified,
        blob=blob,
        checksum=attributes.checksum,
        encryption=attributes.encryption,
    )
