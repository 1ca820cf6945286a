"""Copies the chosen key or folder from its point, and counts the results."""

from __future__ import annotations

import contextlib
from abc import ABC, abstractmethod
from argparse import Namespace
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectEntry, ObjectRecord
from bleepstore.metadata.encryption import SSE_C
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.storage import Damaged
from bleepstore.storage.disk_files import write_file
from bleepstore.terminal import CommandFailed, counted, format_bytes
from bleepstore.upkeep.parallel_work import for_each
from bleepstore.upkeep.store_listing import all_rows
from bleepstore.user_input.bucket_addresses import Address

from bleepstore_backup.targets.point_selection import describe_point
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.restores.downloading import PointBlobs
from bleepstore_backup.targets.restores.saved_store import check_rows, settings_of_point
from bleepstore_backup.targets.retrieval.point_choice import Choice
from bleepstore_backup.targets.retrieval.point_search import (
    OBJECTS,
    WANTED,
    PointSearch,
    key_range,
)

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
    """A value that is equal in two points only if they have the same stored bytes for an object."""
    return blob, segments, point.damaged, point.has_more_damage


def needs_customer_key(row: ObjectRecord) -> bool:
    encryption = row.attributes.encryption
    return encryption is not None and encryption.algorithm == SSE_C


class RetrievalRun(ABC):
    """A subclass writes to the store or to local files.

    The methods raise CommandFailed, and the errors of the store and of a search.
    """

    unchanged_text: str
    """The words after the count of ``unchanged`` in the summary."""
    place: Address | Path
    """The new key, file or folder."""

    def __init__(self, options: Namespace, search: PointSearch, choice: Choice) -> None:
        self._options = options
        self._search = search
        self._choice = choice
        self._report = search.report
        self._damaged: dict[str, DamagedObject] = {}
        self.restored = self.restored_bytes = self.unchanged = self.failed = 0

    @abstractmethod
    async def _prepare(self, backup: Services, saved: BucketRecord) -> None:
        """Check or create the destination for the objects of the bucket ``saved``."""

    @abstractmethod
    async def _take(self, backup: Services, row: ObjectRecord) -> None:
        """Compare an object with the destination, and call :meth:`_bring_back` if it is needed there."""

    @abstractmethod
    async def _write(self, backup: Services, row: ObjectRecord) -> str:
        """Copy one object.

        Returns the fault if the backup has no intact copy. All other results are counted.
        """

    @abstractmethod
    def _reported_address(self, row: ObjectRecord) -> Address:
        """The bucket and the key of a finding."""

    async def run(self) -> None:
        point = self._choice.point
        source = self._choice.source
        is_folder = self._choice.is_folder
        ((count, size),) = self._search.query(_TOTALS, key_range(source, is_exact=not is_folder))
        self._report.note(
            f"{source}: {counted(count, 'object')}, {format_bytes(size)} in {describe_point(point)}."
        )
        self._report.step = "copy"
        self._report.done = 0
        self._report.total = size
        async with self._opened(point) as backup:
            saved = await backup.metadata.bucket(source.bucket)
            assert saved is not None
            await self._prepare(backup, saved)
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

    async def _take_entry(self, backup: Services, entry: ObjectEntry) -> None:
        await self._take(backup, await self._saved_row(backup, entry.key))

    async def _bring_back(self, backup: Services, row: ObjectRecord) -> None:
        """Write an object. If it is damaged, earlier points are searched at the end."""
        if fault := await self._write(backup, row):
            tried = _data_of(self._choice.point, row.blob, row.segments)
            self._damaged[row.key] = DamagedObject(row, fault, tried)
            if len(self._damaged) > MAX_RETRIED:
                self._fail_as_damaged(row.key)

    async def _try_earlier_points(self) -> None:
        """Take a damaged object from the newest point that has the same state intact."""
        search = self._search
        chosen = self._choice.point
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
                            f"{key} is damaged in backup {chosen.number}, but intact in {point.number}."
                        )
        for key in [*self._damaged]:
            self._fail_as_damaged(key)

    def _has_other_copy(self, point: Point, key: str) -> bool:
        """Whether the point has the same state in other stored bytes. Another state ends the search."""
        damaged = self._damaged[key]
        named = self._choice.source._replace(key=key)
        for owner, size, etag, *data in self._search.query(_STATE, key_range(named, is_exact=True)):
            if owner != self._choice.owner:
                break
            if (size, etag) != (damaged.row.size, damaged.row.etag):
                self._fail_as_damaged(
                    key, f". Backup {point.number} has an earlier state: pass --number {point.number}"
                )
            elif damaged.tried != _data_of(point, *data):
                damaged.tried = _data_of(point, *data)
                return True
        return False

    def _fail_as_damaged(self, key: str, remedy: str = "") -> None:
        damaged = self._damaged.pop(key)
        fault = f"backup {self._choice.point.number} has no readable copy: {damaged.fault.rstrip('.')}"
        self._fail("damaged", damaged.row, fault + remedy)

    def _fail_as_sse_c(self, row: ObjectRecord) -> None:
        text = "only a client with its key can read it (SSE-C): download it from a `restore --trial`"
        self._fail("sse-c", row, text)

    def _fail_as_existing(self, row: ObjectRecord, conflict: str) -> None:
        chosen = self._choice.point.number
        newest = self._choice.overwrite_number
        if chosen == newest:
            advice = f"To replace it, pass --overwrite, which uses backup {newest}; to keep both, use --to"
        else:
            # Advice to overwrite from the chosen point would also revert the intact objects.
            advice = (
                f"Backup {chosen} may be outdated. If the current content is wrong, pass --overwrite, which "
                f"uses backup {newest}; to keep both, use --to"
            )
        self._fail("exists", row, f"{conflict}. {advice}")

    def _fail(self, kind: str, row: ObjectRecord, text: str) -> None:
        self.failed += 1
        self._report.add_finding(kind, *self._reported_address(row), text)
