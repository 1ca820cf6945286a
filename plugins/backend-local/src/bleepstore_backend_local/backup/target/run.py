"""One run of a backup. The point is written last, so a run that is killed leaves only unnamed files."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import shutil
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from time import monotonic
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.sqlite.copying import copy_database, garbage_kept
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.folder import summary
from bleepstore_backend_local.backup.notes import MAX_DAMAGED
from bleepstore_backend_local.backup.target import database_files
from bleepstore_backend_local.backup.target.database_files import PAGE, Hashes, pieces_of
from bleepstore_backend_local.backup.target.files import BASES, TargetFiles
from bleepstore_backend_local.backup.target.key_files import read_secrets
from bleepstore_backend_local.backup.target.local_record import LocalRecord
from bleepstore_backend_local.backup.target.ownership import Found, StoreState, claim, find_points
from bleepstore_backend_local.backup.target.points import Point
from bleepstore_backend_local.backup.target.sending import Sending, list_sent_blobs


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """The store that is saved."""

    services: Services
    database: Path
    has_blobs: bool
    needed_files: Callable[[Path], Mapping[str, str]]
    """Returns the files that a database needs, by the names of their settings."""
    includes_keys: bool


class Base(NamedTuple):
    id: str
    size: int
    weight: int
    changed_pages: list[int]


class Run:
    def __init__(self, source: Source, files: TargetFiles, record: LocalRecord) -> None:
        self._source, self._files, self._record = source, files, record
        self._copy, self._packed = record.folder / "copy.db", record.folder / "copy.packed"
        self.sending = Sending(files, record, source.services.storage)
        self.is_unchanged = False
        """The newest point already has this state, so nothing was sent."""

    async def run(self, *, take_over: bool = False) -> Point:
        """Returns the point with the present state. Raises CommandFailed, and the errors of ``failures``."""
        source, metadata = self._source, self._source.services.metadata
        self.found = found = await find_points(self._files)
        await metadata.current()
        own = StoreState.of(source.database)
        await claim(self._files, self._record, found, own, is_node=metadata.replicated, take_over=take_over)
        if found.newest is not None and not take_over and await self._is_saved(found, found.newest, own):
            self.is_unchanged = True
            return found.newest
        if source.has_blobs:
            await self._know_sent_blobs(found)
            await self.sending.send(Scan(source.database).blobs(ENDINGS))  # it holds no garbage: it is slow
        with self._work_files():
            time = await self._copy_with_blobs()
            return await self._publish(found, time)

    async def _is_saved(self, found: Found, newest: Point, own: StoreState) -> bool:
        return (
            (newest.history, newest.seq) == (own.history, own.seq)
            and not (found.faults or newest.damaged)
            and newest.secrets == self._keys_and_other_files(self._source.database)[0]
            and await self._files.size(newest.base_file) == newest.base_size
        )

    def _keys_and_other_files(self, database: Path) -> tuple[dict[str, str], dict[str, str]]:
        source = self._source
        needed = source.needed_files(database)
        saved = read_secrets(needed, source.services.settings) if source.includes_keys else {}
        return saved, {name: path for name, path in needed.items() if name not in saved}

    async def _know_sent_blobs(self, found: Found) -> None:
        """Files are deleted only after a new point. So the record is right until another node makes one."""
        newest = "" if found.newest is None else found.newest.run
        if not newest or found.faults or self._record.fact("sent_as_of") != newest:
            self._record.note(sent_as_of=None)
            await list_sent_blobs(self._files, self._record)
            self._record.note(sent_as_of=newest)

    @contextlib.contextmanager
    def _work_files(self) -> Iterator[None]:
        def remove() -> None:
            for path in self._record.folder.glob("copy.*"):  # SQLite would apply an old journal
                path.unlink()

        remove()
        needed = 2 * self._source.database.stat().st_size
        if shutil.disk_usage(self._record.folder).free < needed:
            raise CommandFailed(
                f"{self._record.folder}: needs {needed:,} free bytes for a copy of the database"
            )
        try:
            yield
        finally:
            remove()

    async def _copy_with_blobs(self) -> int:
        """Returns the time of the copy."""
        source, metadata = self._source, self._source.services.metadata
        self._record.in_copy.clear()
        with garbage_kept(source.database):
            time = source.services.clock()
            await metadata.current()
            began = monotonic()
            await asyncio.to_thread(copy_database, source.database, self._copy, of_node=metadata.replicated)
            self._copy_seconds = monotonic() - began
            if source.has_blobs:
                await self.sending.send(Scan(self._copy).blobs(ENDINGS), self._record.in_copy)
        return time

    async def _publish(self, found: Found, time: int) -> Point:
        record, began = self._record, monotonic()
        hashes = await asyncio.to_thread(database_files.hashes_of, self._copy)
        record.note(copy_time=int(1000 * (self._copy_seconds + monotonic() - began)))  # for the schedule
        base = await self._earlier_base(found, hashes) or await self._new_base(hashes)
        added, removed = [*record.in_copy.without(record.in_base)], [*record.in_base.without(record.in_copy)]
        pages, names = base.changed_pages, chain(added, removed)
        await asyncio.to_thread(database_files.pack_difference, self._packed, self._copy, names, pages)
        contents, damaged = await asyncio.to_thread(summary, self._copy), sorted(self.sending.faults)
        saved, needed = self._keys_and_other_files(self._copy)
        point = Point(
            **StoreState.of(self._copy)._asdict(),
            number=found.next_number,
            run=secrets.token_hex(16),
            time=time,
            objects=contents.objects,
            object_bytes=contents.bytes,
            metadata_only=not self._source.has_blobs,
            database_size=hashes.size,
            sha256=hashes.sha256,
            base=base.id,
            base_size=base.size,
            weight=base.weight,
            added=len(added),
            removed=len(removed),
            pages=len(pages),
            damaged=damaged[:MAX_DAMAGED],
            has_more_damage=len(damaged) > MAX_DAMAGED,
            secrets=saved,
            needed_files=needed,
        )
        record.note_run(point.run)
        if not await self._send_packed(point.file, point.encode()):
            raise CommandFailed(f"{self._files.url}: another backup was finished during this one: try again")
        record.note(had_points=True, sent_as_of=point.run)
        return point

    async def _earlier_base(self, found: Found, hashes: Hashes) -> Base | None:
        """The base of the newest point, unless a new one saves bytes. Pages differ between nodes."""
        newest, page_hashes = found.newest, self._record.fact("page_hashes")
        if newest is None or self._record.fact("base") != newest.base or not isinstance(page_hashes, bytes):
            return None
        weight, pages = newest.weight + found.listed[newest.number].size, hashes.changed_pages(page_hashes)
        if weight > newest.base_size or 2 * len(pages) * PAGE > hashes.size:
            return None
        is_there = await self._files.size(newest.base_file) == newest.base_size
        return Base(newest.base, newest.base_size, weight, pages) if is_there else None

    async def _new_base(self, hashes: Hashes) -> Base:
        base, names, before = secrets.token_hex(16), self._record.in_copy, self._files.sent_bytes
        await asyncio.to_thread(database_files.pack_base, self._packed, self._copy, len(names), names)
        await self._send_packed(f"{BASES}/{base}")
        self._record.note_base(base, hashes.pages)
        return Base(base, self._files.sent_bytes - before, 0, [])

    async def _send_packed(self, name: str, head: bytes = b"") -> bool:
        size = len(head) + self._packed.stat().st_size
        return await self._files.write(name, pieces_of(self._packed, head), size)
