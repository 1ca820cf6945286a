"""One run of a backup. The point is written last, so a run that is killed leaves only unnamed files."""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from time import monotonic, time_ns
from typing import NamedTuple, TypeVar

from bleepstore.backups.record_texts import record_text
from bleepstore.metadata import Holder
from bleepstore.sqlite.copying import copy_database, garbage_kept
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, BlobMissing, Unavailable
from bleepstore.terminal import CommandFailed, format_bar, format_bytes

from bleepstore_backend_local.backup.folder import summary
from bleepstore_backend_local.backup.notes import MAX_DAMAGED
from bleepstore_backend_local.backup.restorable_copy import make_restorable
from bleepstore_backend_local.backup.targets import database_files
from bleepstore_backend_local.backup.targets.database_files import PAGE, Hashes, pieces_of
from bleepstore_backend_local.backup.targets.database_tag import has_tag, new_tag
from bleepstore_backend_local.backup.targets.files import BASES, OWNER, POINTS, TargetFiles
from bleepstore_backend_local.backup.targets.included_keys import IncludedKeys, included_keys
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.location_checks import check_other_server, service_of
from bleepstore_backend_local.backup.targets.losses import lost_until
from bleepstore_backend_local.backup.targets.ownership import StoreState, claim, find_points
from bleepstore_backend_local.backup.targets.points import Found, Point, point_file
from bleepstore_backend_local.backup.targets.removal_marks import number_after
from bleepstore_backend_local.backup.targets.retention_time import keep_for
from bleepstore_backend_local.backup.targets.sending import Sending, list_sent_blobs
from bleepstore_backend_local.backup.targets.source_store import Source
from bleepstore_backend_local.backup.targets.stray_files import files_below, number_in, owner_of
from bleepstore_backend_local.backup.targets.work_files import in_background, with_work_files

MAX_PASSES, SHORT_PASS = 4, 60.0
"""Blobs are sent before the copy until a pass is shorter than SHORT_PASS seconds. The last holds garbage."""
MAX_STRAYS = 100
"""Maximum number of stray files that a point records."""
MAX_IDLE_COMMANDS = 100
"""After more commands than this, the database has most likely changed, so its tag is not compared."""

T = TypeVar("T")


class Base(NamedTuple):
    id: str
    size: int
    weight: int
    changed_pages: Sequence[int]


class Run:
    found: Found
    keys: IncludedKeys
    _number: int

    def __init__(self, source: Source, files: TargetFiles, record: LocalRecord) -> None:
        self._source = source
        self._files = files
        self._record = record
        self._copy = record.folder / "copy.db"
        self._packed = record.folder / "copy.packed"
        self._sending = None if source.storage is None else Sending(files, record, source.storage)
        self._service = service_of(files.url, source.settings)
        self._copy_seconds = 0.0
        self._take_over = False
        self._is_checked = False
        self.progress: Callable[[], str] = lambda: "reading the target"
        self.is_unchanged = False
        """The newest point already has this state, so no other was written."""
        self.faults: dict[str, str] = {}
        """Why blobs could not be read, by name."""
        self.holders: Sequence[Holder] = ()
        """The objects of these blobs."""
        self.sample: Mapping[bytes, int] = {}
        """The stored sizes of some blobs that were sent, by name."""
        self.left_out: Sequence[str] = ()
        """Lines about the parts of the database that other programs have added."""

    async def run(self, *, take_over: bool = False) -> Point:
        """Returns the point with the present state. Raises CommandFailed, and the errors of ``failures``."""
        source = self._source
        files = self._files
        record = self._record
        self._take_over = take_over
        self._copy_seconds = 0.0
        self.is_unchanged = False
        self.faults = {}
        self.holders = ()
        self.found = found = await find_points(files)
        await source.catch_up()
        had_points = record.had_points(self._service)
        own = StoreState.of(source.database)
        is_node = source.node is not None
        await claim(files, record, found, own, had_points=had_points, is_node=is_node, take_over=take_over)
        await source.catch_up()
        await check_other_server(files, OWNER, source.database)
        await files.sync_names()  # a killed run may have left the owner or the newest point
        await self._choose_number()
        await self._note_idle_commands()
        point = await self._unchanged_point(source.database)
        if point is None:
            await self._know_sent_blobs()
            await self._send_ahead()
            point = await with_work_files(record.folder, source.database, self._save)
            record.note(sent_as_of=point.run)
        self.sample = self._sending.take_sample() if self._sending else {}
        record.note_published(self._service)
        record.note(last_number=point.number)
        return point

    async def is_database_checked(self) -> bool:
        """Whether this run has checked the database, or an earlier one has checked the same pages."""
        return self._is_checked or await self._has_saved_pages()

    async def _has_saved_pages(self) -> bool:
        newest = self.found.newest
        tag = self._record.fact("database_tag")
        if newest is None or self._source.node is not None or not isinstance(tag, bytes):
            return False
        self.progress = lambda: "comparing the database"
        return await in_background(partial(has_tag, self._source.database, newest.run, tag))

    async def _note_idle_commands(self) -> None:
        """A start raises ``seq``. Record it if nothing else has changed, so that no copy is needed."""
        if (newest := self.found.newest) is None:
            return
        run, _, until = str(self._record.fact("unchanged_until")).partition(" ")
        known = int(until) if run == newest.run and until.isdecimal() else newest.seq
        seq = StoreState.of(self._source.database).seq
        if 0 < seq - known <= MAX_IDLE_COMMANDS and await self._has_saved_pages():
            self._record.note(unchanged_until=f"{newest.run} {seq}")
            self._is_checked = True

    async def _choose_number(self) -> None:
        """A lost point keeps its number, so that the check reports it and its file can be put back."""
        self._number = await number_after(self._files, max(self.found.listed, default=0))
        if (last := int(self._record.fact("last_number") or 0)) >= self._number:
            self._number = await number_after(self._files, last)
            lost = BlobMissing(f"{point_file(last)} is missing")
            self.found = self.found._replace(faults=[*self.found.faults, lost])
        taken = {number_in("/".join(name.split("/")[:2])) for name in self.found.strays}
        while self._number in taken:
            self._number = await number_after(self._files, self._number)

    async def _unchanged_point(self, database: Path, content: str = "") -> Point | None:
        """The newest point with the present ``seq``, if a new one would have the same content.

        Damaged blobs are tried again in each run.
        """
        newest = self.found.newest
        self.keys = await included_keys(self._source, database, {} if newest is None else newest.secrets)
        own = StoreState.of(database)
        if newest is None or self.found.faults or self._take_over or newest.history != own.history:
            return None
        if content and content == newest.content:
            self._record.note(unchanged_until=f"{newest.run} {own.seq}")
        self.is_unchanged = (
            (newest.seq == own.seq or self._record.fact("unchanged_until") == f"{newest.run} {own.seq}")
            and [*newest.damaged] == self._damaged()[:MAX_DAMAGED]
            and newest.run != self._record.fact("broken_run")
            and newest.keep == keep_for(self._source.settings, self._files.url, newest)
            and newest.secrets == self.keys.secrets
            and newest.folder_record == record_text(self._source.database.parent)
            and await self._files.size(newest.base_file) == newest.base_size
        )
        return replace(newest, seq=own.seq) if self.is_unchanged else None

    def _damaged(self) -> list[str]:
        return [*self.keys.damaged, *sorted(self.faults)]

    async def _know_sent_blobs(self) -> None:
        """The record is right until another node makes a point, or a run ends without one."""
        newest = self.found.newest
        known = self._record.fact("sent_as_of")
        self._record.note(sent_as_of=None)
        if self._take_over:
            self._record.forget_blobs()
        if self._sending and (newest is None or known != newest.run or self.found.faults or self._take_over):
            await list_sent_blobs(self._files, self._record)

    async def _send_ahead(self) -> None:
        """A first upload can take days. Holding garbage that long would fill the disk."""
        for _ in range(MAX_PASSES):
            began = monotonic()
            await self._send_blobs(self._source.database)
            if monotonic() - began < SHORT_PASS:
                return

    async def _send_blobs(self, database: Path) -> None:
        if (sending := self._sending) is None:
            return
        self.progress = lambda: "looking for new files"
        await sending.find(
            Scan(database).blobs(ENDINGS), self._record.in_copy if database == self._copy else None
        )
        self.progress = sending.progress
        try:
            await sending.send()
        except Unavailable as fault:
            remedy = "start the missing nodes" if self._source.node else "mount the disk"
            raise CommandFailed(
                f"{fault}, so some files cannot be read and no backup was made: {remedy}, and run it again"
            ) from fault

    async def _save(self) -> Point:
        source = self._source
        is_node = self._source.node is not None
        self._record.in_copy.clear()
        self.progress = lambda: "copying the database"
        with garbage_kept(source.database):
            time = time_ns() // 1_000_000
            await source.catch_up()
            await self._timed(
                in_background(
                    partial(copy_database, source.database, self._copy, of_node=is_node, durable=False)
                )
            )
            self.left_out = make_restorable(self._copy, source.database)
            await self._send_blobs(self._copy)
        self.progress = lambda: "checking the database"
        await self._timed(self._find_damage())
        hashes = await self._timed(in_background(partial(database_files.hashes_of, self._copy)))
        self._record.note(copy_time=int(1000 * self._copy_seconds))  # for the schedule
        content = database_files.content_of(self._copy, hashes)
        self._is_checked = True
        point = await self._unchanged_point(self._copy, content) or await self._publish(time, hashes, content)
        if point.content == content and not is_node:
            self._record.note(database_tag=await in_background(partial(new_tag, self._copy, point.run)))
        return point

    async def _timed(self, work: Awaitable[T]) -> T:
        began, result = monotonic(), await work
        self._copy_seconds += monotonic() - began
        return result

    async def _find_damage(self) -> None:
        self.faults, scan = {} if self._sending is None else self._sending.faults, Scan(self._copy)
        for name in await scan.damaged_inline(MAX_DAMAGED + 1):
            self.faults[name] = "the inline bytes are not what was written"
        self.holders = await scan.holders([*self.faults]) if self.faults else ()

    async def _publish(self, time: int, hashes: Hashes, content: str) -> Point:
        record = self._record
        self.progress = lambda: "compressing the database"
        base = await self._earlier_base(hashes) or await self._new_base(hashes)
        added = record.in_copy.count_without(record.in_base)
        removed = record.in_base.count_without(record.in_copy)
        names = chain(record.in_copy.without(record.in_base), record.in_base.without(record.in_copy))
        await in_background(
            partial(database_files.pack_difference, self._packed, self._copy, names, base.changed_pages)
        )
        contents, damaged = await in_background(partial(summary, self._copy)), self._damaged()
        lost = await in_background(
            partial(lost_until, self._copy, self.found.newest, take_over=self._take_over)
        )
        point = Point(
            **StoreState.of(self._copy)._asdict(),
            number=self._number,
            run=secrets.token_hex(16),
            time=time,
            objects=contents.objects,
            object_bytes=contents.bytes,
            metadata_only=self._sending is None,
            database_size=hashes.size,
            sha256=hashes.sha256,
            content=content,
            base=base.id,
            base_size=base.size,
            weight=base.weight,
            added=added,
            removed=removed,
            pages=len(base.changed_pages),
            damaged=damaged[:MAX_DAMAGED],
            has_more_damage=len(damaged) > MAX_DAMAGED,
            secrets=self.keys.secrets,
            needed_files=self.keys.needed_files,
            keep=keep_for(self._source.settings, self._files.url, self.found.newest),
            folder_record=record_text(self._source.database.parent),
            lost_objects=lost.objects,
            lost_bytes=lost.bytes,
            target=(await owner_of(self._files)).get("target", ""),
            strays=self._later_strays(),
        )
        await self._send_point(point)
        return point

    def _later_strays(self) -> dict[str, int]:
        names = sorted(name for name in self.found.strays if (number_in(name) or 0) > self._number)
        return {name: self.found.strays[name] for name in names[:MAX_STRAYS]}

    async def _send_point(self, point: Point) -> None:
        """During a long run, another node can use the number, expire its point, and prune."""
        files = self._files
        before = self._files.sent_bytes
        self._record.note_run(point.run)
        known = {*self.found.strays, *(one.name for one in self.found.listed.values())}
        new = (one.name for one in await files_below(files, POINTS) if one.name not in known)
        if any(map(number_in, new)) or not await self._send_packed(point.file, point.encode()):
            raise CommandFailed(f"{files.url}: another backup was finished during this one: try again")
        listed = {one.name: one.size async for one in files.listing(POINTS)}
        if listed.get(point.file) != files.sent_bytes - before:
            state = "has another size" if point.file in listed else "is missing"
            raise CommandFailed(
                f"{files.url}: {point.file} was written, but {state} in the listing, so this backup cannot "
                "be restored: check the target, and the programs and rules that change its files"
            )

    async def _earlier_base(self, hashes: Hashes) -> Base | None:
        """The base of the newest point, unless a new one saves bytes. Pages differ between nodes."""
        newest = self.found.newest
        if newest is None or (page_hashes := self._record.page_hashes(newest.base)) is None:
            return None
        weight = newest.weight + self.found.listed[newest.number].size
        pages = hashes.changed_pages(page_hashes)
        if weight > newest.base_size or 2 * len(pages) * PAGE > hashes.size:
            return None
        is_there = await self._files.size(newest.base_file) == newest.base_size
        return Base(newest.base, newest.base_size, weight, pages) if is_there else None

    async def _new_base(self, hashes: Hashes) -> Base:
        base = secrets.token_hex(16)
        names = self._record.in_copy
        before = self._files.sent_bytes
        await in_background(
            partial(database_files.pack_base, self._packed, self._copy, len(names), iter(names))
        )
        await self._send_packed(f"{BASES}/{base}")
        self._record.note_base(base, hashes.pages)
        return Base(base, self._files.sent_bytes - before, 0, [])

    async def _send_packed(self, name: str, head: bytes = b"") -> bool:
        size = len(head) + self._packed.stat().st_size
        before = self._files.written_bytes

        def progress() -> str:
            return f"{format_bar(self._files.written_bytes - before, size)}  database, {format_bytes(size)}"

        self.progress = progress
        return await self._files.write(name, pieces_of(self._packed, head), size)
