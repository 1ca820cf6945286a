"""Copies the chosen key or folder from its point into the store, and counts the results."""

from __future__ import annotations

import contextlib
from argparse import Namespace
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from functools import partial

from bleepstore.errors import S3Error
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectEntry, ObjectRecord, Reason, Refused
from bleepstore.metadata.encryption import SSE_C
from bleepstore.objects.name_rules import check_key, stored_key
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.storage import BlobMissing, Damaged, Unsupported
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed, counted, format_bytes
from bleepstore.upkeep.rescanning.parallel_work import for_each
from bleepstore.upkeep.store_listing import all_rows
from bleepstore.user_input.bucket_addresses import Address

from bleepstore_backend_local.backup.target.choosing import describe_point
from bleepstore_backend_local.backup.target.downloading import PointBlobs
from bleepstore_backend_local.backup.target.points import Point
from bleepstore_backend_local.backup.target.retrieval.object_copy import (
    ObjectCopy,
    Unreadable,
    is_intact,
    is_same,
)
from bleepstore_backend_local.backup.target.retrieval.point_choice import Choice, folder_of
from bleepstore_backend_local.backup.target.retrieval.point_search import (
    OBJECTS,
    WANTED,
    PointSearch,
    key_range,
)
from bleepstore_backend_local.backup.target.retrieval.receiving_bucket import receiving_bucket
from bleepstore_backend_local.backup.target.saved_store import check_rows, settings_of_point

AT_ONCE = 8
MAX_RETRIED = 10_000
"""The damaged objects for which earlier points are searched. Their records are in memory."""
_TOTALS = f"SELECT count(*), sum(c.size) FROM {OBJECTS} WHERE {WANTED}"  # noqa: S608 - constants
_STATE = f"SELECT b.owner, c.size, c.etag, c.blob, c.segments FROM {OBJECTS} WHERE {WANTED}"  # noqa: S608 - constants


@dataclass(slots=True)
class DamagedObject:
    row: ObjectRecord
    fault: str
    tried: tuple[object, ...]
    """The result of :func:`_data_of` for the last attempt."""


def _data_of(point: Point, blob: str | None, segments: int | None) -> tuple[object, ...]:
    """If this is equal in two points, they have the same stored bytes for an object."""
    return blob, segments, point.damaged, point.has_more_damage


def _text_of(error: Exception) -> str:
    if isinstance(error, Refused):
        return error.detail or error.reason.value
    return error.message if isinstance(error, S3Error) else str(error)


class RetrievalRun:
    """The methods raise CommandFailed, and the errors of the store and of a search."""

    _bucket: BucketRecord
    _copy: ObjectCopy

    def __init__(
        self, options: Namespace, search: PointSearch, store: Services, choice: Choice, to: Address | None
    ) -> None:
        self._options, self._search, self._store, self._choice = options, search, store, choice
        self._report, self._damaged = search.report, dict[str, DamagedObject]()
        self.restored = self.restored_bytes = self.unchanged = self.failed = 0
        self.place = to or choice.source
        """The new key, or the new folder with its slash."""
        if choice.is_folder:
            self.place = folder_of(self.place)
        elif self.place == folder_of(self.place):
            self.place = self.place._replace(key=self.place.key + choice.source.key.rpartition("/")[2])

    async def run(self) -> None:
        point = self._choice.point
        source = self._choice.source
        is_folder = self._choice.is_folder
        ((count, size),) = self._search.query(_TOTALS, key_range(source, is_exact=not is_folder))
        self._report.note(
            f"{source}: {counted(count, 'object')}, {format_bytes(size)} in {describe_point(point)}."
        )
        self._report.step, self._report.done, self._report.total = "copy", 0, size
        async with self._opened(point) as backup:
            saved = await backup.metadata.bucket(source.bucket)
            assert saved is not None
            self._bucket = await receiving_bucket(self._store, self.place.bucket, backup, saved, self._report)
            self._copy = ObjectCopy(
                self._store, self._bucket, self._report, overwrite=self._options.overwrite
            )
            if is_folder:
                entries = all_rows(backup, saved, prefix=source.key)
                await for_each(entries, partial(self._take_entry, backup), at_once=AT_ONCE)
            else:
                await self._take(backup, await self._saved_row(backup, source.key))
        await self._try_earlier_points()

    @contextlib.asynccontextmanager
    async def _opened(self, point: Point) -> AsyncIterator[Services]:
        """The store in the working copy, which must have this point."""
        search = self._search
        try:
            await search.copy.check(point)
        except Damaged as fault:
            raise CommandFailed(f"{search.files.url}: {fault}: choose another backup with --number") from None
        await check_rows(search.files.url, point, search.copy.database)
        write_file(search.folder / BACKUP_MARKER, b"", durable=False)
        settings = settings_of_point(self._options.settings, point, search.folder)
        blobs = PointBlobs(search.files, point)
        async with self._options.open_store(settings=settings, shared=True, storage=blobs) as backup:
            yield backup

    async def _saved_row(self, backup: Services, key: str) -> ObjectRecord:
        _, row = await backup.metadata.object(self._choice.source.bucket, key)
        assert row is not None
        return row

    def _new_key(self, row: ObjectRecord) -> str:
        return self.place.key + row.key.removeprefix(self._choice.source.key)

    async def _take_entry(self, backup: Services, entry: ObjectEntry) -> None:
        row = await self._saved_row(backup, entry.key)
        if self._new_key(row):  # the marker of a folder has no place at the top of a bucket
            await self._take(backup, row)

    async def _take(self, backup: Services, row: ObjectRecord) -> None:
        overwrite, encryption = self._options.overwrite, row.attributes.encryption
        _, present = await self._store.metadata.object(self._bucket.name, self._new_key(row))
        is_there = present is not None and is_same(present, row)
        if is_there and not overwrite:
            self.unchanged += 1
        elif encryption is not None and encryption.algorithm == SSE_C:
            text = "only a client with its key can read it (SSE-C): download it from a `restore --trial`"
            self._fail("sse-c", row, text)
        elif present is not None and not overwrite:
            self._fail_as_existing(row)
        else:
            if is_there and present is not None and await is_intact(self._store, present, self._report):
                self.unchanged += 1
            elif fault := await self._write(backup, row):
                tried = _data_of(self._choice.point, row.blob, row.segments)
                self._damaged[row.key] = DamagedObject(row, fault, tried)
                if len(self._damaged) > MAX_RETRIED:
                    self._fail_as_damaged(row.key)
            return
        self._report.done += row.size

    async def _write(self, backup: Services, row: ObjectRecord) -> str:
        """Returns the fault if the backup has no intact copy. All other results are counted."""
        key, dialect, version = self._new_key(row), self._store.dialect, None
        try:
            check_key(key)
            if stored_key(dialect, key) != key:
                raise Unsupported("no request can name this key in the dialect of the store")
            if dialect is not None and key != row.key:
                dialect.check_new_key(key)
            version = await self._copy.copy(backup, row, key)
            self.restored, self.restored_bytes = self.restored + 1, self.restored_bytes + row.size
            await self._copy.annotate(backup, row, key, *version)
        except Unreadable as fault:
            return str(fault)
        except (Refused, S3Error, Unsupported, BlobMissing, Damaged) as error:
            reason = error.reason if isinstance(error, Refused) else None
            if reason is Reason.NO_SUCH_BUCKET:
                raise CommandFailed(f"the bucket {self._bucket.name} was deleted during the copy") from error
            text = _text_of(error)
            if version is not None:
                self._report.add_finding("refused", self._bucket.name, key, f"it lacks annotations: {text}")
            elif reason is Reason.IF_NONE_MATCH:
                self._fail_as_existing(row)
            else:
                self._fail("refused", row, text)
        return ""

    async def _try_earlier_points(self) -> None:
        """Take a damaged object from the newest point that has the same state intact."""
        search, chosen = self._search, self._choice.point
        earlier = [point for point in search.points if point.number < chosen.number]
        async for point in search.walk(point for point in earlier if self._damaged):
            if not (keys := [key for key in [*self._damaged] if self._has_other_copy(point, key)]):
                continue
            async with self._opened(point) as backup:
                for key in keys:
                    row, restored = await self._saved_row(backup, key), self.restored
                    newest = self._damaged[key].row.properties
                    attributes = replace(newest.attributes, encryption=row.attributes.encryption)
                    row = replace(row, properties=replace(newest, attributes=attributes))
                    if not await self._write(backup, row):
                        del self._damaged[key]
                    if self.restored > restored:
                        self._report.note(
                            f"{key} is damaged in backup {chosen.number}, and intact in {point.number}."
                        )
        for key in [*self._damaged]:
            self._fail_as_damaged(key)

    def _has_other_copy(self, point: Point, key: str) -> bool:
        """Whether the point has the same state in other stored bytes. Another state ends the search."""
        damaged, named = self._damaged[key], self._choice.source._replace(key=key)
        for owner, size, etag, *data in self._search.query(_STATE, key_range(named, is_exact=True)):
            if owner != self._choice.owner:
                break
            if (size, etag) != (damaged.row.size, damaged.row.etag):
                self._fail_as_damaged(
                    key, f". Backup {point.number} has an earlier state: give --number {point.number}"
                )
            elif damaged.tried != _data_of(point, *data):
                damaged.tried = _data_of(point, *data)
                return True
        return False

    def _fail_as_damaged(self, key: str, remedy: str = "") -> None:
        damaged = self._damaged.pop(key)
        fault = f"backup {self._choice.point.number} has no readable copy: {damaged.fault.rstrip('.')}"
        self._fail("damaged", damaged.row, fault + remedy)

    def _fail_as_existing(self, row: ObjectRecord) -> None:
        chosen = self._choice.point.number
        newest = self._choice.overwrite_number
        if chosen == newest:
            advice = f"To replace it, give --overwrite, which uses backup {newest}; to keep both, --to"
        else:
            # Advice to overwrite from the chosen point would also revert the intact objects.
            advice = (
                f"Backup {chosen} may be outdated. If the present content is wrong, give --overwrite, which "
                f"uses backup {newest}; to keep both, --to"
            )
        self._fail("exists", row, f"the store has another object with this key. {advice}")

    def _fail(self, kind: str, row: ObjectRecord, text: str) -> None:
        self.failed += 1
        self._report.add_finding(kind, self._bucket.name, self._new_key(row), text)
