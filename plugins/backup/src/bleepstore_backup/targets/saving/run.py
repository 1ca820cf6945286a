"""A *run* saves the present state of a store at a *target*, the place at a URL that holds its backups.

One backup is a *point*: a numbered file with the database pages that differ from a *base*, which is a full
copy of an earlier database. Object data is in *blobs*, which are sent once and shared by all points. The
*record* is what this node remembers about the target. ``seq`` counts the commands that the store has applied.
``point.run`` is the random id of the run that wrote a point. ``history`` changes when a store is restored.

A run has these steps:

1. Check that this store may write to the target (``ownership.py``).
2. Stop if the newest point already has the present state.
3. Send the blobs that the target lacks, while the server works as usual.
4. Make the server keep deleted blobs, copy the database, and send the remaining blobs of that copy.
5. Send a new base if necessary, and then the point.

The point is written last, so a killed run leaves only files that no point names. The run succeeds only when
the target lists the point with the right size. It deletes no backups: ``upkeep/`` does that afterwards.

A run fails without a new point if step 1 refuses, if the database is damaged, if a disk or node with an
unsent blob is unavailable, or if another writer adds a point in the meantime. A blob that is damaged or
missing in the store does not stop it: the point is written, and names that blob as damaged.
"""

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
from bleepstore.cli.options import served_bucket_options
from bleepstore.metadata import Holder
from bleepstore.sqlite.copying import copy_database, garbage_kept
from bleepstore.sqlite.scan import Scan
from bleepstore.storage import ENDINGS, BlobMissing, Unavailable
from bleepstore.terminal import CommandFailed, format_bar, format_bytes

from bleepstore_backup.folder import summary
from bleepstore_backup.notes import MAX_DAMAGED
from bleepstore_backup.restorable_copy import make_restorable
from bleepstore_backup.targets import database_files
from bleepstore_backup.targets.database_files import PAGE, Hashes, pieces_of
from bleepstore_backup.targets.facts import UnchangedUntil
from bleepstore_backup.targets.files import BASES, OWNER, POINTS, TargetFiles
from bleepstore_backup.targets.local_record import LocalRecord, Names
from bleepstore_backup.targets.ownership import Overtaken, StoreState, claim, find_points, restored_run
from bleepstore_backup.targets.points import Point, PointSurvey, point_file
from bleepstore_backup.targets.removal_marks import number_after
from bleepstore_backup.targets.saving.database_tag import has_tag, new_tag
from bleepstore_backup.targets.saving.included_keys import IncludedKeys, included_keys
from bleepstore_backup.targets.saving.location_checks import check_other_server, service_of
from bleepstore_backup.targets.saving.losses import lost_until
from bleepstore_backup.targets.saving.retention_time import keep_for
from bleepstore_backup.targets.saving.sending import Sending, list_sent_blobs
from bleepstore_backup.targets.saving.source_store import Source
from bleepstore_backup.targets.saving.work_files import in_background, with_work_files
from bleepstore_backup.targets.stray_files import files_below, number_in, owner_of

MAX_PASSES = 4
"""Maximum number of passes that send blobs before the database is copied."""
SHORT_PASS = 60.0
"""After a pass that took fewer seconds than this, few new blobs can be left, and no further pass is made."""
MAX_STRAYS = 100
"""Maximum number of stray files that a point records. Such a file lies among the points, but is not one."""
MAX_IDLE_COMMANDS = 100
"""After more commands than this, the database has most likely changed, so its tag is not compared."""

T = TypeVar("T")


class Base(NamedTuple):
    """The base that a new point builds on."""

    id: str
    size: int
    """The stored size of its file."""
    weight: int
    """The total stored size of the earlier points with this base."""
    changed_pages: Sequence[int]
    """The numbers of the pages in which the new point differs from it."""


class Run:
    """Makes a backup, and keeps the details for the report. The caller holds the lock of the record."""

    survey: PointSurvey
    """The points that the target had when the run began."""
    keys: IncludedKeys
    """The store's key files, which are saved in the point."""
    _number: int

    def __init__(self, source: Source, files: TargetFiles, record: LocalRecord) -> None:
        self._source = source
        self._files = files
        self._record = record
        self._copy = record.folder / "copy.db"
        self._packed = record.folder / "copy.packed"
        # Only the blobs of the local backend are sent. The points of other stores have only metadata.
        self._sending = None if source.storage is None else Sending(files, record, source.storage)
        self._service = service_of(files.url, source.settings)
        """Distinguishes targets that have the same URL, for example by their endpoints."""
        self._copy_seconds = 0.0
        self._take_over = False
        self._is_checked = False

        self.progress: Callable[[], str] = lambda: "reading the target"
        self.is_unchanged = False
        """Whether the newest point already had this state, so that no point was written."""
        self.faults: dict[str, str] = {}
        """Why blobs could not be read from the store, by name."""
        self.holders: Sequence[Holder] = ()
        """The objects that use these blobs."""
        self.sample: Mapping[bytes, int] = {}
        """The stored sizes of some blobs that were sent, by name."""
        self.left_out: Sequence[str] = ()
        """Lines about the parts of the database that other programs have added, which are not saved."""

    async def run(self, *, take_over: bool = False) -> Point:
        """Back up the store, and return the point that has its present state. It can be called again.

        With ``take_over``, the store need not continue from the newest point, and a point is always written.
        Raises CommandFailed, and the errors that ``folder.failures`` translates.
        """
        database = self._source.database
        record = self._record
        self._take_over = take_over
        self._copy_seconds = 0.0
        self.is_unchanged = False
        self.faults = {}
        self.holders = ()

        await self._claim_target()
        # A killed run may have written the owner file or the newest point without syncing its name.
        await self._files.sync_names()
        await self._choose_number()

        await self._note_idle_commands()
        point = await self._unchanged_point(database)
        if point is None:
            await self._refresh_sent_blobs()
            await self._send_ahead()
            point = await with_work_files(record.folder, database, self._save)
            record.facts.sent_as_of_run = point.run

        self.sample = self._sending.take_sample() if self._sending else {}
        record.note_published(self._service)
        record.facts.last_number = point.number
        return point

    async def _claim_target(self) -> None:
        """List the points, and raise CommandFailed unless this store may add to them."""
        source = self._source
        self.survey = await find_points(self._files)

        # A cluster node catches up after the listing. Otherwise another node's point could be ahead of this
        # database, and the store would seem to have been rolled back.
        await source.catch_up()
        had_points = self._record.had_points(self._service)
        state = StoreState.of(source.database)
        await claim(
            self._files,
            self._record,
            self.survey,
            state,
            restored_from=restored_run(source.database),
            had_points=had_points,
            is_node=source.node is not None,
            take_over=self._take_over,
        )

        # Refuse a target that is a bucket of this very store. Its owner file, which the claim may just have
        # written, is then an object in this database.
        await source.catch_up()
        await check_other_server(self._files, OWNER, source.database)

    async def _choose_number(self) -> None:
        """Choose the number of the new point. Those of removed, lost and stray files are skipped."""
        last_listed = max(self.survey.listed, default=0)
        self._number = await number_after(self._files, last_listed)

        last_recorded = self._record.facts.last_number or 0
        if last_recorded >= self._number:
            # The target has lost that point. Its number stays free, so that the check reports the loss and
            # the file can be put back.
            self._number = await number_after(self._files, last_recorded)
            fault = BlobMissing(f"{point_file(last_recorded)} is missing")
            self.survey = self.survey._replace(faults=[*self.survey.faults, fault])

        taken_numbers = {_number_taken_by(name) for name in self.survey.strays}
        while self._number in taken_numbers:
            self._number = await number_after(self._files, self._number)

    async def is_database_checked(self) -> bool:
        """Whether this run has checked the database for damage, or an earlier one checked the same pages."""
        return self._is_checked or await self._has_saved_pages()

    async def _has_saved_pages(self) -> bool:
        """Whether the live database has the recorded *tag*, a MAC of the pages of the newest point."""
        newest = self.survey.newest
        tag = self._record.facts.database_tag
        if newest is None or self._source.node is not None or tag is None:
            return False
        self.progress = lambda: "comparing the database"
        return await in_background(partial(has_tag, self._source.database, newest.run, tag))

    async def _note_idle_commands(self) -> None:
        """Record if only ``seq`` has changed, as after a restart. The database then need not be copied."""
        newest = self.survey.newest
        if newest is None:
            return

        saved_seq = newest.seq
        unchanged_until = self._record.facts.unchanged_until
        if unchanged_until is not None and unchanged_until.run == newest.run:
            saved_seq = unchanged_until.seq

        # Read seq before the pages. Otherwise a write between the two reads would count as saved.
        seq = StoreState.of(self._source.database).seq
        may_be_idle = 0 < seq - saved_seq <= MAX_IDLE_COMMANDS
        if may_be_idle and await self._has_saved_pages():
            self._record.facts.unchanged_until = UnchangedUntil(newest.run, seq)
            self._is_checked = True

    async def _unchanged_point(self, database: Path, content_hash: str = "") -> Point | None:
        """Return the newest point with the present ``seq``, or ``None`` if a new point is needed.

        It also sets ``keys`` and ``is_unchanged``. ``content_hash`` is known only for a copied database.
        """
        newest = self.survey.newest
        earlier_secrets = {} if newest is None else newest.secrets
        self.keys = await included_keys(self._source, database, earlier_secrets)
        state = StoreState.of(database)
        if newest is None or self.survey.faults or self._take_over or newest.history != state.history:
            return None

        # The hash ignores counters such as seq, so it still matches after commands that changed nothing.
        if content_hash and content_hash == newest.content:
            self._record.facts.unchanged_until = UnchangedUntil(newest.run, state.seq)

        self.is_unchanged = await self._is_up_to_date(newest, state.seq)
        if not self.is_unchanged:
            return None
        return replace(newest, seq=state.seq)

    async def _is_up_to_date(self, newest: Point, seq: int) -> bool:
        """Whether a new point would have the same content as ``newest``, and that point is still usable."""
        facts = self._record.facts
        has_same_database = newest.seq == seq or facts.unchanged_until == UnchangedUntil(newest.run, seq)
        return (
            has_same_database
            # No damaged blob is known before the blobs are sent. So each run tries the damaged ones again.
            and list(newest.damaged) == self._damaged()[:MAX_DAMAGED]
            and newest.run != facts.broken_run
            and newest.keep == keep_for(self._source.settings, self._files.url, newest)
            and newest.secrets == self.keys.secrets
            and newest.folder_record == record_text(self._source.database.parent)
            and await self._has_base_of(newest)
        )

    async def _has_base_of(self, point: Point) -> bool:
        return await self._files.size(point.base_file) == point.base_size

    def _damaged(self) -> list[str]:
        """The ids of the damaged data keys, and the names of the blobs that could not be read."""
        return [*self.keys.damaged, *sorted(self.faults)]

    async def _refresh_sent_blobs(self) -> None:
        """List the blobs of the target, unless the record of them is known to be correct."""
        newest = self.survey.newest
        sent_as_of_run = self._record.facts.sent_as_of_run
        # Clear it before sending. If this run fails, the next one must list the target's blobs again.
        self._record.facts.sent_as_of_run = None
        if self._take_over:
            self._record.forget_blobs()

        # A node that has made a later point may also have sent and deleted blobs.
        matches_newest = newest is not None and sent_as_of_run == newest.run
        is_record_correct = matches_newest and not self.survey.faults and not self._take_over
        if self._sending and not is_record_correct:
            newest_point_time = 0 if newest is None else self.survey.listed[newest.number].modified
            await list_sent_blobs(self._files, self._record, newest_point_time)

    async def _send_ahead(self) -> None:
        """Send the blobs of the live database, while the server may still remove deleted ones.

        A first upload can take days. Keeping all deleted blobs for that long would fill the disk.
        """
        for _ in range(MAX_PASSES):
            began = monotonic()
            await self._send_blobs(self._source.database)
            if monotonic() - began < SHORT_PASS:
                return

    async def _send_blobs(self, database: Path, all_names: Names | None = None) -> None:
        """Send the blobs of a database that the target lacks. ``all_names`` collects all its blob names."""
        sending = self._sending
        if sending is None:
            return

        self.progress = lambda: "looking for new files"
        await sending.find(Scan(database).blobs(ENDINGS), all_names)

        self.progress = sending.progress
        try:
            await sending.send()
        except Unavailable as fault:
            remedy = "start the missing nodes" if self._source.node else "mount the disk"
            raise CommandFailed(
                f"{fault}, so some files cannot be read and no backup was made: {remedy}, and run it again"
            ) from fault

    async def _save(self) -> Point:
        """Copy the database and send its blobs. Publish a point, unless the copy equals the newest one."""
        source = self._source
        record = self._record
        is_node = source.node is not None
        record.in_copy.clear()

        self.progress = lambda: "copying the database"
        # The server keeps deleted blobs from before the copy until all are sent. Otherwise it could remove a
        # blob that the copy names.
        with garbage_kept(source.database) as keep_only:
            # The time is taken first, so the point has every write that was acknowledged by then.
            time = time_ns() // 1_000_000
            await source.catch_up()
            make_copy = partial(copy_database, source.database, self._copy, of_node=is_node, durable=False)
            await self._timed(in_background(make_copy))
            self.left_out = make_restorable(self._copy, source.database)
            await in_background(partial(keep_only, self._copy))
            await self._send_blobs(self._copy, record.in_copy)

        self.progress = lambda: "checking the database"
        await self._timed(self._find_damage())
        hashes = await self._timed(in_background(partial(database_files.hashes_of, self._copy)))
        record.facts.copy_milliseconds = int(1000 * self._copy_seconds)
        content_hash = database_files.content_of(self._copy, hashes)
        self._is_checked = True

        point = await self._unchanged_point(self._copy, content_hash)
        if point is None:
            point = await self._publish(time, hashes, content_hash)

        if point.content == content_hash and not is_node:
            record.facts.database_tag = await in_background(partial(new_tag, self._copy, point.run))
        return point

    async def _timed(self, work: Awaitable[T]) -> T:
        """Await ``work``, and count it as copy time. The schedule pauses longer after a slow copy."""
        began = monotonic()
        result = await work
        self._copy_seconds += monotonic() - began
        return result

    async def _find_damage(self) -> None:
        """Collect the blobs that could not be sent or are damaged inside the database, and their objects."""
        scan = Scan(self._copy)
        self.faults = {} if self._sending is None else self._sending.faults
        # One more than a point can name shows that its list is incomplete.
        for name in await scan.damaged_inline(MAX_DAMAGED + 1):
            self.faults[name] = "the inline data does not match its checksum"
        self.holders = await scan.holders(list(self.faults)) if self.faults else ()

    async def _publish(self, time: int, hashes: Hashes, content_hash: str) -> Point:
        """Write the copy of the database to the target as a new point, after its base."""
        record = self._record
        newest = self.survey.newest

        self.progress = lambda: "compressing the database"
        base = await self._reusable_base(hashes)
        if base is None:
            base = await self._send_new_base(hashes)

        # The blobs are compared only now, because a new base replaces in_base.
        added = record.in_copy.count_without(record.in_base)
        removed = record.in_base.count_without(record.in_copy)
        names = chain(record.in_copy.without(record.in_base), record.in_base.without(record.in_copy))
        pack = partial(database_files.pack_difference, self._packed, self._copy, names, base.changed_pages)
        await in_background(pack)

        contents = await in_background(partial(summary, self._copy))
        damaged = self._damaged()
        # Running totals of the deleted and replaced objects. A backup before a large loss is kept longer.
        lost = await in_background(partial(lost_until, self._copy, newest, take_over=self._take_over))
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
            content=content_hash,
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
            keep=keep_for(self._source.settings, self._files.url, newest),
            folder_record=record_text(self._source.database.parent),
            serves_bucket=self._sending is None and bool(served_bucket_options(self._source.database)),
            is_of_cluster=self._source.node is not None,
            lost_objects=lost.objects,
            lost_bytes=lost.bytes,
            target=(await owner_of(self._files)).get("target", ""),
            strays=self._later_strays(),
        )
        await self._send_point(point)
        return point

    def _later_strays(self) -> dict[str, int]:
        """The sizes of the stray files with higher numbers, which later runs must not take for points."""
        strays = self.survey.strays
        names = sorted(name for name in strays if (number_in(name) or 0) > self._number)
        return {name: strays[name] for name in names[:MAX_STRAYS]}

    async def _send_point(self, point: Point) -> None:
        """Write the file of the point, and verify that the target lists it. Raises CommandFailed."""
        files = self._files
        sent_before = files.sent_bytes
        # The id is recorded first. After a kill, the point would otherwise seem to be another writer's.
        self._record.note_run(point.run)

        # The write fails if the number is taken, but that is not enough. During a long run, another node can
        # use the number, expire that point again, and delete blobs that this one needs.
        if await self._has_new_point() or not await self._send_packed(point.file, point.encode()):
            raise Overtaken(f"{files.url}: another backup finished during this one: try again")

        listed_sizes = {file.name: file.size async for file in files.listing(POINTS)}
        if listed_sizes.get(point.file) != files.sent_bytes - sent_before:
            state = "has a different size" if point.file in listed_sizes else "is missing"
            raise CommandFailed(
                f"{files.url}: {point.file} was written, but {state} in the listing, so this backup cannot "
                "be restored: check the target, and the programs and rules that change its files"
            )

    async def _has_new_point(self) -> bool:
        """Whether a file with the name of a point has appeared since the run began."""
        known_names = {*self.survey.strays, *(file.name for file in self.survey.listed.values())}
        listed = await files_below(self._files, POINTS)
        return any(number_in(file.name) for file in listed if file.name not in known_names)

    async def _reusable_base(self, hashes: Hashes) -> Base | None:
        """The base of the newest point, or ``None`` if a new base is necessary or saves bytes."""
        newest = self.survey.newest
        if newest is None:
            return None

        # Pages differ between nodes, so a node builds only on a base that it has written itself.
        page_hashes = self._record.page_hashes(newest.base)
        if page_hashes is None:
            return None

        weight = newest.weight + self.survey.listed[newest.number].size
        changed_pages = hashes.changed_pages(page_hashes)
        points_outweigh_base = weight > newest.base_size
        most_pages_differ = 2 * len(changed_pages) * PAGE > hashes.size
        if points_outweigh_base or most_pages_differ or not await self._has_base_of(newest):
            return None
        return Base(newest.base, newest.base_size, weight, changed_pages)

    async def _send_new_base(self, hashes: Hashes) -> Base:
        base_id = secrets.token_hex(16)
        names = self._record.in_copy
        sent_before = self._files.sent_bytes

        pack = partial(database_files.pack_base, self._packed, self._copy, len(names), iter(names))
        await in_background(pack)
        await self._send_packed(f"{BASES}/{base_id}")
        self._record.note_base(base_id, hashes.pages)
        return Base(base_id, size=self._files.sent_bytes - sent_before, weight=0, changed_pages=[])

    async def _send_packed(self, name: str, head: bytes = b"") -> bool:
        """Write ``head`` and the packed work file as one file. Returns False if the name is taken."""
        size = len(head) + self._packed.stat().st_size
        written_before = self._files.written_bytes

        def progress() -> str:
            written = self._files.written_bytes - written_before
            return f"{format_bar(written, size)}  database, {format_bytes(size)}"

        self.progress = progress
        return await self._files.write(name, pieces_of(self._packed, head), size)


def _number_taken_by(stray: str) -> int | None:
    """The number that a stray file occupies, if it is ``points/NUMBER`` or in a folder of that name."""
    first_two_segments = stray.split("/")[:2]
    return number_in("/".join(first_two_segments))
