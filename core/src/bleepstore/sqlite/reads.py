"""The reads of all engines that store their metadata in SQLite. :class:`MetadataEngine` documents them.

Nothing here changes the database or checks permissions.
"""

# Each method chooses where its query runs:
#
#   _reader.long, _reader.rows   In the reader's thread: pages of listings, and other reads of many rows.
#   _scan                        On a separate connection: searches and reads of whole tables.
#   the rest of _reader          On the event loop: *point reads*, which look up one row or a few.
#
# A failed read raises MetadataUnavailable. The `check` functions compare rows with their checksums, and a
# difference raises MetadataDamaged. Listings check only names and keys (`key_checks`). `task_reads` leaves
# damaged rows out, so that one row cannot stop a background task.
#
# Terms:
#
#   seq             The sequence number of a command.
#   blob            Stored bytes with a name. An *inline* blob is in the database.
#   segment         A range of bytes in a blob. An upload or a multipart object has a *list* of segments and
#                   parts. The argument `segments` is the number of that list.
#   garbage         Blobs that nothing uses any more, and that wait for their removal.
#   horizon         Knows the oldest seq that a request is still reading. Later garbage is not returned,
#                   and neither is a blob that a long read keeps.
#   hidden bucket   A snapshot, an unfinished fork or a dropped bucket.
#   overhead        The bytes of metadata that a quota counts in addition to the sizes of objects.
#   native layout   The backend, such as a cloud (*upstream*), stores each object under its own key. An
#                   *intent* records a write that has begun there, and is not committed yet.
#   sink            A consumer of events. Its `cursor` is the seq of the last event that it has handled.
#
# A page is read with `limit + 1`: the extra row shows that it is truncated. Imports inside methods keep these
# modules out of the memory of servers that never need them.

from __future__ import annotations

import json
import sqlite3
from collections.abc import AsyncIterator, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from bleepstore.events import CLIENT_SEPARATOR, Event
from bleepstore.metadata import (
    AgedVersion,
    BucketRecord,
    ChangedKeys,
    DataKey,
    DeleteMarker,
    EventBacklog,
    FoundObjects,
    Garbage,
    Holder,
    IamDocument,
    InlineBlob,
    Intent,
    Listing,
    Lock,
    MetadataEngine,
    ObjectEntry,
    ObjectRecord,
    PartRecord,
    PastListing,
    Search,
    Segment,
    UploadRecord,
    Usage,
    VersionEntry,
)
from bleepstore.metadata.bucket_copies import CopyReads
from bleepstore.metadata.commands import ENCRYPTION_LEVEL, QUOTA_LEVEL
from bleepstore.metadata.job_records import JobReads
from bleepstore.metadata.object_annotations import AnnotationReads
from bleepstore.metadata.rehearsal_commands import RehearsalReads
from bleepstore.metadata.replication import ReplicationReads
from bleepstore.metadata.version_ids import place_id
from bleepstore.metadata.watch_commands import WatchReads
from bleepstore.sqlite.apply.dialect_note import DIALECT_QUERY
from bleepstore.sqlite.apply.references import segment_spans
from bleepstore.sqlite.apply.upkeep_commands import FIRST_ACCOUNT
from bleepstore.sqlite.apply.usage_counters import SERVED_BUCKET_QUERY
from bleepstore.sqlite.checksums.row_checksums import check, checked_rows, checksummed_tables
from bleepstore.sqlite.concurrency.read_horizon import ReadHorizon
from bleepstore.sqlite.feature_reads import task_reads
from bleepstore.sqlite.feature_reads.annotation_reads import SqliteAnnotationReads
from bleepstore.sqlite.feature_reads.copy_reads import SqliteCopyReads
from bleepstore.sqlite.feature_reads.intact_pages import checked_page, listing_page
from bleepstore.sqlite.feature_reads.job_reads import SqliteJobReads
from bleepstore.sqlite.feature_reads.rehearsal_reads import SqliteRehearsalReads
from bleepstore.sqlite.feature_reads.replication_reads import SqliteReplicationReads
from bleepstore.sqlite.feature_reads.watch_reads import SqliteWatchReads
from bleepstore.sqlite.listings.bucket_listing import NAMES_PAGE, buckets_page
from bleepstore.sqlite.listings.key_listing import objects_page
from bleepstore.sqlite.listings.key_ranges import LAST_TEXT, KeyRange
from bleepstore.sqlite.part_offsets import PartOffsets
from bleepstore.sqlite.reader import LEVEL, Reader
from bleepstore.sqlite.restore_notes import LAST_RESTORE, RESTORE_BEFORE_SEQ
from bleepstore.sqlite.rows import (
    OVERHEAD,
    PART_COLUMNS,
    USAGE,
    event_record,
    part_record,
    usage_record,
    usage_values,
)
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, Blob

if TYPE_CHECKING:
    from bleepstore.sqlite.key_rows import KeyRow

_CURRENT = ("current",)
_VERSIONS = ("current", "history")
_PART = f"""
    SELECT (SELECT start FROM segments WHERE list = ?1 AND part = ?2 ORDER BY n LIMIT 1), {PART_COLUMNS}
    FROM parts WHERE list = ?1 AND number = ?2"""
_PART_SEGMENTS = """
    SELECT blob, blob_size, offset, length, inline, token, number, size, etag, modified, checksum
    FROM parts p LEFT JOIN segments s ON s.list = p.list AND s.part = p.number
    WHERE p.list = ? AND number = ? ORDER BY n"""
_SEGMENT_WIDTH = 6  # the columns of _PART_SEGMENTS before those of the part
_BACKLOGS = """
    SELECT name, (SELECT count(*) FROM events WHERE seq > cursor),
        (SELECT at FROM events WHERE seq > cursor ORDER BY seq LIMIT 1)
    FROM sinks ORDER BY name"""


class SqliteReads(MetadataEngine):
    """The reads of an engine. Subclasses open the database and apply commands."""

    inline = True
    encrypts = True
    renames = True
    has_file_commands = True
    """It applies the commands of ``metadata._file_commands``, which engines of third parties do not know."""
    _path: Path
    _reader: Reader
    _scan: Scan
    _horizon: ReadHorizon

    def applies_at_once(self, level: int) -> bool:
        """Whether a command with this feature level needs no agreement of other nodes."""
        return not self.replicated or self._reader.feature_level() >= level

    @property
    def replication(self) -> ReplicationReads:
        return SqliteReplicationReads(self._reader, self._scan)

    @property
    def annotation_reads(self) -> AnnotationReads:
        return SqliteAnnotationReads(self._reader)

    @property
    def jobs(self) -> JobReads:
        return SqliteJobReads(self._reader, self._scan)

    @property
    def watch_reads(self) -> WatchReads:
        return SqliteWatchReads(self._reader, self._horizon)

    @property
    def rehearsal_reads(self) -> RehearsalReads:
        return SqliteRehearsalReads(self._reader)

    @property
    def copy_reads(self) -> CopyReads:
        return SqliteCopyReads(self._reader)

    async def bucket(self, name: str) -> BucketRecord | None:
        return self._reader.bucket(name)

    async def bucket_document(self, bucket: int, name: str) -> bytes | None:
        return self._reader.bucket_document(bucket, name)

    async def list_buckets(self, owner: str, *, prefix: str, after: str, limit: int) -> Listing[BucketRecord]:
        return await self._buckets_page(owner, prefix, after, limit)

    async def usage(self, owner: str, bucket: int = 0) -> Usage:
        (used,) = await self._usages([(owner, bucket)])
        return used

    async def usages(self, buckets: Sequence[BucketRecord]) -> Sequence[Usage]:
        return await self._usages([(bucket.owner, bucket.id) for bucket in buckets])

    async def _usages(self, holders: Iterable[tuple[str, int]]) -> Sequence[Usage]:
        """The usage of buckets by (owner, id). Id 0 adds up all buckets of an account, possibly thousands."""
        return await self._reader.long(lambda db: [_usage(db, owner, bucket) for owner, bucket in holders])

    async def quotas(self, bucket: BucketRecord) -> Sequence[Usage]:
        # This is a point read if there is no quota.
        if not self._reader.has_quota(bucket.owner, bucket.id):
            return ()
        if await self.served_bucket() is not None:  # it lacks most rows, so it enforces no quotas
            return ()
        return await super().quotas(bucket)

    async def over_quota(self) -> Sequence[Usage]:
        exceeded = []
        limited = await self._reader.rows("SELECT owner, bucket_id FROM usage WHERE max_bytes IS NOT NULL")
        for used in await self._usages(limited):
            if self._reader.feature_level() < QUOTA_LEVEL:
                # The store does not count the overhead yet, so this reads all versions.
                used.overhead = await self._scan.overhead(used.owner, used.bucket)
            if used.max_bytes is not None and used.counted_bytes > used.max_bytes:
                exceeded.append(used)
        return exceeded

    async def find_damage(self) -> Sequence[str]:
        return await self._scan.find_damage()

    async def is_counted(self, bucket: BucketRecord) -> bool:
        return await self._scan.is_counted(bucket)

    async def first_account(self) -> str | None:
        rows = await self._reader.rows("SELECT value FROM notes WHERE name = ?", (FIRST_ACCOUNT,))
        return str(rows[0][0]) if rows else ""

    async def recorded_dialect(self) -> str | None:
        rows = self._reader.few_rows(DIALECT_QUERY, ())
        return str(rows[0][0]) if rows else ""

    async def served_bucket(self) -> str | None:
        """The record of ``RecordServedBucket``. Other engines lack this method."""
        rows = self._reader.few_rows(SERVED_BUCKET_QUERY, ())
        return str(rows[0][0]) if rows else None

    async def last_restore(self) -> int:
        rows = self._reader.few_rows(LAST_RESTORE, ())
        return int(rows[0][0]) if rows else 0

    async def all_buckets(self, *, after: str, limit: int, prefix: str = "") -> Listing[BucketRecord]:
        return await self._buckets_page(None, prefix, after, limit)

    async def _buckets_page(
        self, owner: str | None, prefix: str, after: str, limit: int
    ) -> Listing[BucketRecord]:
        names = KeyRange(("buckets",), "name", (max(prefix, after),), (prefix + LAST_TEXT,))
        return await listing_page(
            self._reader, names, lambda db: buckets_page(db, owner, prefix, after, limit)
        )

    async def intact_buckets(self, *, after: str, limit: int) -> Sequence[BucketRecord]:
        """The buckets whose rows are not damaged, including hidden ones."""
        return await task_reads.buckets(self._reader, after, limit)

    @property
    def iam_seq(self) -> int:
        return self._horizon.bucket_seq  # changes of buckets and of IAM documents share this seq

    async def iam_document(self, name: str) -> IamDocument | None:
        return self._reader.iam_document(name)

    async def iam_documents(self, prefix: str, *, after: str = "", limit: int = 1000) -> Listing[IamDocument]:
        values = (after, prefix, limit + 1)
        rows = await self._reader.long(
            lambda db: checked_rows(db, "name, seq, body", "iam", NAMES_PAGE, values)
        )
        return Listing(entries=[IamDocument(*row) for row in rows[:limit]], truncated=len(rows) > limit)

    async def data_keys(self) -> Sequence[DataKey]:
        if self._reader.feature_level() < ENCRYPTION_LEVEL:  # a backup of an older store lacks the table
            return ()
        from bleepstore.sqlite.key_rows import marked_keys

        return marked_keys(await self.key_rows())

    async def key_rows(self) -> Sequence[KeyRow]:
        if self._reader.feature_level() < ENCRYPTION_LEVEL:
            return ()
        from bleepstore.sqlite.key_rows import read_keys

        return await read_keys(self._reader.rows, self._path.parent)

    async def scan_rows(self, query: str, values: Any) -> Sequence[Any]:
        return await self._scan.rows(query, values)

    async def object(
        self, bucket: str, key: str, version: str | None = None, *, data: bool = False
    ) -> tuple[BucketRecord | None, ObjectRecord | None]:
        # If the event loop has recently waited for the disk, a thread loads the pages first. `until` is
        # usually 0, and testing it first saves each request the call of `likely`.
        if self._reader.prefetcher.until and self._reader.prefetcher.likely:
            await self._reader.fetch_object(bucket, key, data=data)
        return self._reader.object(bucket, key, version, data=data)

    async def lock(self, version: ObjectRecord) -> Lock | None:
        return self._reader.lock(version.bucket, version.key, version.seq)

    async def list_objects(
        self, bucket: int, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> Listing[ObjectEntry]:
        keys = KeyRange.of_bucket(_CURRENT, bucket, prefix, after)
        return await listing_page(
            self._reader, keys, lambda db: objects_page(db, bucket, prefix, delimiter, after, limit)
        )

    async def search(
        self, bucket: int, search: Search, *, after: str = "", seconds: float = 0.25
    ) -> FoundObjects:
        return await self._search_keys(bucket, search, after, seconds, "")

    async def search_words(
        self, bucket: int, search: Search, words: str, *, after: str = "", seconds: float = 0.25
    ) -> FoundObjects:
        return await self._search_keys(bucket, search, after, seconds, words)

    async def _search_keys(
        self, bucket: int, search: Search, after: str, seconds: float, words: str
    ) -> FoundObjects:
        is_checked = "current" in await self._reader.long(checksummed_tables)
        return await self._scan.search(bucket, search, after, seconds, words, is_checked=is_checked)

    async def list_versions(
        self, bucket: int, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[VersionEntry]:
        from bleepstore.sqlite.listings.version_listing import versions_page

        # The page continues after the seq that the version id contains. A replica or an imported version
        # keeps the id from its source, so that id is replaced by one with the right seq.
        after_key, after_version = after
        if after_version:
            seq = self._reader.kept_seq(bucket, after_key, after_version)
            if seq is not None:
                after = (after_key, place_id(seq))

        keys = KeyRange.of_bucket(_VERSIONS, bucket, prefix, after_key)
        return await listing_page(
            self._reader, keys, lambda db: versions_page(db, bucket, prefix, delimiter, after, limit)
        )

    async def delete_marker(self, bucket: int, key: str, version: str | None = None) -> DeleteMarker | None:
        return self._reader.delete_marker(bucket, key, version)

    async def segments(self, segments: int, *, start: int, length: int) -> Sequence[Segment]:
        spans = await self._reader.long(lambda db: segment_spans(db, segments, start, start + length))
        return [
            Segment(
                blob=span.blob,
                blob_size=span.blob_size,
                offset=span.offset,
                length=span.length,
                inline=span.inline == 1,
                token=span.token,
            )
            for span in spans
        ]

    async def parts(self, segments: int, *, after: int = 0, limit: int = 10_000) -> Sequence[PartRecord]:
        page = "list = ?1 AND number > ?2 ORDER BY number LIMIT ?3"
        values = (segments, after, limit)
        return await self._reader.long(
            lambda db: [part_record(row) for row in checked_rows(db, PART_COLUMNS, "parts", page, values)]
        )

    async def part(self, segments: int, number: int) -> tuple[int, PartRecord] | None:
        offsets = self._reader.part_offsets
        return await self._reader.long(lambda db: _part(db, offsets, segments, number))

    async def part_segments(self, segments: int, number: int) -> tuple[PartRecord, Sequence[Segment]] | None:
        rows = await self._reader.rows(_PART_SEGMENTS, (segments, number))
        self._reader.check("parts", segments, number)
        await self._reader.long(lambda db: check(db, "segments", segments, number))
        if not rows:
            return None

        spans = [
            Segment(blob=blob, blob_size=size, offset=offset, length=length, inline=inline == 1, token=token)
            for blob, size, offset, length, inline, token, *_ in rows
            if blob is not None  # an empty part has no segment
        ]
        part = part_record(rows[0][_SEGMENT_WIDTH:])  # each row repeats the columns of the part
        return part, spans

    async def parts_total(self, segments: int) -> tuple[int, int, int]:
        sums = "count(*), coalesce(sum(size), 0), coalesce(max(modified), 0)"
        rows = await self._reader.rows(f"SELECT {sums} FROM parts WHERE list = ?", (segments,))
        count, size, last_modified = rows[0]
        return count, size, last_modified

    async def inline_data(self, blob: str) -> bytes | None:
        return self._reader.inline(blob)

    async def upload(
        self, bucket: str, key: str, upload: str
    ) -> tuple[BucketRecord | None, UploadRecord | None]:
        return self._reader.upload(bucket, key, upload)

    async def list_uploads(
        self, bucket: int, *, prefix: str, delimiter: str, after: tuple[str, str], limit: int
    ) -> Listing[UploadRecord]:
        from bleepstore.sqlite.listings.upload_listing import uploads_page

        return await self._reader.long(lambda db: uploads_page(db, bucket, prefix, delimiter, after, limit))

    # --- native layout ----------------------------------------------------------------------------------

    async def part_blobs(self, segments: int) -> Mapping[int, Blob]:
        await self._reader.long(lambda db: check(db, "segments", segments))
        rows = await self._reader.rows(
            "SELECT part, blob, blob_size, token FROM segments WHERE list = ? "
            "GROUP BY part HAVING count(*) = 1",
            (segments,),
        )
        return {part: Blob(name=blob, size=size, token=token) for part, blob, size, token in rows}

    async def intent(self, bucket: int, key: str) -> Intent | None:
        return self._reader.intent(bucket, key)

    async def intents(self, limit: int, *, after: tuple[int, str] = (0, "")) -> Sequence[Intent]:
        return await task_reads.intents(self._reader, limit, after)

    async def upstream_states(
        self, bucket: BucketRecord, *, after: str, limit: int
    ) -> Sequence[tuple[str, int, str, int]]:
        return await task_reads.upstream_states(self._reader, bucket.id, after, limit)

    async def is_alive(self, holder: str) -> bool:
        """Whether the process ``holder`` still locks its file in ``-readers/``."""
        return self._horizon.is_alive(holder)

    # --- upkeep -----------------------------------------------------------------------------------------

    def reading(self) -> AbstractContextManager[None]:
        return self._horizon.reading()

    def keeping_blobs(self, blobs: Collection[str]) -> AbstractContextManager[None]:
        """See ``objects/blob_keeping.py``. Other engines lack this method."""
        return self._horizon.keeping(blobs)

    async def garbage(self, limit: int, *, after: tuple[int, str] = (0, "")) -> Sequence[Garbage]:
        oldest = self._horizon.oldest()
        records: list[Garbage] = []
        while True:
            page = await task_reads.garbage(self._reader, oldest, limit, after)
            records += self._without_kept(page)
            if len(records) >= limit or len(page) < limit:
                return records[:limit]
            after = page[-1].seq, page[-1].blob

    def _without_kept(self, records: Sequence[Garbage]) -> list[Garbage]:
        kept = self._horizon.kept_among([record.blob for record in records])
        return [record for record in records if record.blob not in kept]

    async def known(self, blobs: Sequence[str]) -> set[str]:
        if not blobs:
            return set()
        return await self._scan.known_for_certain(blobs)

    async def garbage_among(self, blobs: Sequence[str]) -> set[str]:
        """Select the blobs that are recorded as garbage.

        This uses an index and checks no row. It may spare work, but must never justify removing a file.
        """
        query = "SELECT blob FROM garbage WHERE blob IN (SELECT value FROM json_each(?))"
        rows = await self._reader.rows(query, (json.dumps(list(blobs)),))
        return {blob for (blob,) in rows}

    async def expired_uploads(self, before: int, limit: int) -> Sequence[UploadRecord]:
        any_upload = await self._reader.rows("SELECT 1 FROM uploads LIMIT 1")
        if not any_upload:
            return []  # a scan would import aiosqlite and start a thread
        return await task_reads.expired_uploads(self._reader, self._scan, before, limit)

    async def newest_write(self, before: int) -> int | None:
        """The time of the newest write up to ``before``. It reads all versions."""
        from bleepstore.sqlite.feature_reads.newest_write import search_newest_write

        return await search_newest_write(self._path, before)

    async def aged_versions(
        self, bucket: int, *, prefix: str, after: tuple[str, int], limit: int
    ) -> Sequence[AgedVersion]:
        from bleepstore.sqlite.feature_reads.aged_versions import aged_versions

        return await aged_versions(self._reader, bucket, prefix, after, limit)

    async def copy_versions(self, bucket: int, file: Path, *, prefix: str = "", older: bool = False) -> bool:
        complete = await self._reader.long(checksummed_tables)
        checked = [table for table in (_VERSIONS if older else _CURRENT) if table in complete]
        await self._scan.copy_versions(bucket, file, prefix, older=older, checked=checked)
        return True

    async def objects_at(
        self, bucket: int, time: int, *, prefix: str, delimiter: str, after: str, limit: int
    ) -> PastListing:
        from bleepstore.sqlite.feature_reads.past_versions import objects_at

        keys = KeyRange.of_bucket(_VERSIONS, bucket, prefix, after)
        return await listing_page(
            self._reader, keys, lambda db: objects_at(db, bucket, time, prefix, delimiter, after, limit)
        )

    async def changed_keys(self, bucket: int, time: int, *, prefix: str, after: str) -> ChangedKeys:
        from bleepstore.sqlite.feature_reads.past_versions import TABLES, changed_keys

        keys = KeyRange.of_bucket(TABLES, bucket, prefix, after)
        return await checked_page(
            self._reader, [keys], lambda db: changed_keys(db, bucket, time, prefix, after)
        )

    async def events(self, sink: str, limit: int) -> Sequence[Event]:
        return await self.later_events(sink, 0, limit)

    async def later_events(self, sink: str, after: int, limit: int) -> Sequence[Event]:
        rows = await self._reader.rows(
            "SELECT seq, name, bucket, key, size, etag, at, version, origin || coalesce(? || client, ''), "
            f"storage_class, replication, headers, {RESTORE_BEFORE_SEQ} "
            "FROM events WHERE seq > (SELECT max(cursor, ?) FROM sinks WHERE name = ?) ORDER BY seq LIMIT ?",
            (CLIENT_SEPARATOR, after, sink, limit),
        )
        return [event_record(row) for row in rows]

    async def notified_bucket(self, name: str, seq: int) -> tuple[BucketRecord, bytes] | None:
        return await self._reader.notified_bucket(name, seq)

    async def event_backlogs(self) -> Sequence[EventBacklog]:
        rows = await self._reader.rows(_BACKLOGS)
        return [EventBacklog(*row) for row in rows]

    async def event_counts(self) -> Mapping[str, int]:
        return dict(await self._scan.rows("SELECT bucket, count(*) FROM events GROUP BY bucket", ()))

    async def last_surplus_event(self, *, before: int, most: int) -> int:
        return await self._scan.last_surplus_event(before, most)

    # --- scrub ------------------------------------------------------------------------------------------

    def blobs(self, endings: range = ENDINGS) -> AsyncIterator[Blob]:
        return self._scan.blobs(endings)

    def inline_blobs(self, endings: range = ENDINGS) -> AsyncIterator[InlineBlob]:
        return self._scan.inline_blobs(endings)

    async def holders(self, blobs: Sequence[str]) -> Sequence[Holder]:
        return await self._scan.holders(blobs)


def _part(
    db: sqlite3.Connection, offsets: PartOffsets, segments: int, number: int
) -> tuple[int, PartRecord] | None:
    """The offset of a part in its object, and its record."""
    row = db.execute(_PART, (segments, number)).fetchone()
    check(db, "segments", segments, number)
    if row is None:
        check(db, "parts", segments, number)  # damage could hide the row
        return None

    start, *columns = row
    if start is not None:
        check(db, "parts", segments, number)
        return start, part_record(columns)

    # The segments of a part say where it begins, but an empty part and an object of native layout have none.
    # So add up the sizes of the parts, which also checks their rows.
    end = offsets.end_of(segments, number)
    if end is None:  # the list has just been deleted
        return None
    part = part_record(columns)
    return end - part.size, part


def _usage(db: sqlite3.Connection, owner: str, bucket: int) -> Usage:
    values = usage_values(owner, bucket)
    row = db.execute(USAGE, values).fetchone()
    used = usage_record(owner, bucket, row)
    if used.max_bytes is None:  # only a quota in bytes counts overhead
        return used

    (level,) = db.execute(LEVEL).fetchone()
    if level >= QUOTA_LEVEL:
        used.overhead = db.execute(OVERHEAD, values).fetchone()[0]
    return used
