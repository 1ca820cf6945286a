"""The reads by which background tasks find their work. They leave out damaged rows: see ``intact_pages``."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from bleepstore.metadata import BucketRecord, Garbage, Intent, MetadataDamaged, UploadRecord
from bleepstore.sqlite.feature_reads.intact_pages import Page, intact_page
from bleepstore.sqlite.listings.key_listing import states_page
from bleepstore.sqlite.listings.key_ranges import LAST_TEXT, KeyRange
from bleepstore.sqlite.reader import INTENTS, Reader
from bleepstore.sqlite.rows import (
    BUCKET_COLUMNS,
    GARBAGE_COLUMNS,
    UPLOAD_COLUMNS,
    bucket_record,
    garbage_record,
    intent_record,
    upload_record,
)
from bleepstore.sqlite.scan import Scan
from bleepstore.turns import in_turns

_LAST_ID = (1 << 63) - 1
_ID = "SELECT CAST(u.id AS BLOB) FROM"
_EXPIRED = " UNION ALL ".join(
    f"SELECT * FROM ({query} LIMIT :limit)"
    for query in (
        *(  # one query for each of the two indexes
            f"{_ID} deleted_buckets d CROSS JOIN uploads u ON u.bucket_id = d.id WHERE u.completed IS {state}"
            for state in ("NULL", "NOT NULL")
        ),
        f"{_ID} uploads u WHERE created < :before AND bucket_id NOT IN (SELECT id FROM deleted_buckets) "
        "AND NOT EXISTS (SELECT 1 FROM parts p WHERE p.list = u.segments AND p.modified >= :before) "
        "ORDER BY created",
    )
)


async def garbage(reader: Reader, oldest: int, limit: int, after: tuple[int, str]) -> Page[Garbage]:
    """Garbage up to the seq ``oldest``, the oldest state that any process reads."""

    async def read(keys: KeyRange, limit: int) -> list[Garbage]:
        query = f"SELECT {GARBAGE_COLUMNS} FROM garbage WHERE {keys.limited(limit)}"
        return [garbage_record(row) for row in await reader.rows(query, keys.values)]

    keys = KeyRange(("garbage",), "seq, blob", after, (oldest, LAST_TEXT)).after(after)
    return await intact_page(reader, keys, read, lambda one: (one.seq, one.blob), limit)


async def intents(reader: Reader, limit: int, after: tuple[int, str]) -> Page[Intent]:
    async def read(keys: KeyRange, limit: int) -> list[Intent]:
        rows = await reader.rows(f"{INTENTS} WHERE {keys.limited(limit)}", keys.values)
        for bucket in {row[1] for row in rows}:
            reader.check("buckets", bucket)
        return [intent_record(row) for row in rows]

    first = after[0], after[1].encode()
    keys = KeyRange(("intents",), "bucket_id, key", first, (_LAST_ID, b"\xff")).after(first)
    return await intact_page(reader, keys, read, lambda one: (one.bucket, one.key.encode()), limit)


async def buckets(reader: Reader, after: str, limit: int) -> Page[BucketRecord]:
    """Buckets by their names, also hidden ones."""

    async def read(keys: KeyRange, limit: int) -> list[BucketRecord]:
        query = f"SELECT {BUCKET_COLUMNS} FROM buckets b WHERE {keys.limited(limit)}"
        return [bucket_record(row) for row in await reader.rows(query, keys.values)]

    keys = KeyRange(("buckets",), "name", (after + "\0",), (LAST_TEXT,))
    return await intact_page(reader, keys, read, lambda one: (one.name,), limit)


async def upstream_states(
    reader: Reader, bucket: int, after: str, limit: int
) -> list[tuple[str, int, str, int]]:
    """Key, size, token and seq of the next objects.

    A full page in the right order is not checked: scans are frequent, and their commands check rows.
    """

    async def read(keys: KeyRange, limit: int) -> list[tuple[str, int, str, int]]:
        bounds = keys.first[1], keys.last[1]
        return await reader.long(partial(states_page, bucket=bucket, bounds=bounds, limit=limit))

    keys = KeyRange.of_bucket(("current",), bucket, "", after)
    with suppress(Exception):  # it occurs again below, unless a damaged value has caused it
        page = await read(keys, limit)
        names = [after, *(row[0] for row in page)]
        if len(page) == limit and names == sorted(names):
            return page
    return await intact_page(reader, keys, read, lambda row: (bucket, row[0].encode()), limit)


async def expired_uploads(reader: Reader, scan: Scan, before: int, limit: int) -> Sequence[UploadRecord]:
    """Uploads of deleted buckets, then uploads without changes since ``before``, oldest first.

    The scan uses indexes, which have no checksums. So each upload is read again.
    """
    wanted = limit
    while True:
        ids, uploads = await scan.rows(f"{_EXPIRED} LIMIT :limit", {"before": before, "limit": wanted}), []
        async for (upload,) in in_turns(ids):
            with suppress(MetadataDamaged):
                uploads += _if_expired(reader, (upload or b"").decode(errors="replace"), before)
        if len(uploads) >= limit or len(ids) < wanted:
            return uploads[:limit]
        wanted *= 2


def _if_expired(reader: Reader, upload: str, before: int) -> list[UploadRecord]:
    reader.check("uploads", upload)
    rows = reader.few_rows(f"SELECT {UPLOAD_COLUMNS} FROM uploads u WHERE id = ?", (upload,))
    for record in map(upload_record, rows):
        for table in ("buckets", "deleted_buckets"):
            reader.check(table, record.bucket)
        is_deleted = reader.few_rows("SELECT 1 FROM deleted_buckets WHERE id = ?", (record.bucket,))
        if is_deleted or record.created < before:
            return [record]
    return []
