"""``bleepstore backup DIR URL``: makes a backup at a target now."""

from __future__ import annotations

import asyncio
import contextlib
import math
import shlex
import sqlite3
from argparse import Namespace
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from bleepstore.backups.needed_files import files_to_save
from bleepstore.sqlite.copying import first_damage
from bleepstore.sqlite.snapshot import why_read_only
from bleepstore.storage.disk_files import is_present
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import (
    DONE,
    FOUND,
    NO_STORE,
    CommandFailed,
    Line,
    format_bytes,
    print_error,
    print_outcome,
)

from bleepstore_backend_local.backup.destination import Destination, only_metadata, place_of, place_warnings
from bleepstore_backend_local.backup.folder import Contents, check_owner, failures
from bleepstore_backend_local.backup.restorable_copy import damage_behind, salvage_remedy
from bleepstore_backend_local.backup.run_record import end_backups, note_time, record_damage
from bleepstore_backend_local.backup.settings import spelling_of
from bleepstore_backend_local.backup.targets.files import TargetFiles
from bleepstore_backend_local.backup.targets.local_record import LocalRecord, locked_record
from bleepstore_backend_local.backup.targets.location_checks import (
    check_places,
    checked_destination,
    service_of,
)
from bleepstore_backend_local.backup.targets.opening import key_file_of, opened_target
from bleepstore_backend_local.backup.targets.points import Point
from bleepstore_backend_local.backup.targets.run import Run
from bleepstore_backend_local.backup.targets.source_store import opened_source
from bleepstore_backend_local.backup.targets.status_record import recorded_run
from bleepstore_backend_local.backup.targets.termination import cancelled_by_sigterm, ended_by_sigterm
from bleepstore_backend_local.backup.targets.upkeep.after_run import Upkeep
from bleepstore_backend_local.backup.targets.work_files import in_background, remove_work_files


def back_up_to_url(options: Namespace, database: Path, objects: Path | None) -> int:
    """Back up, print, and return the exit code. Raises CommandFailed."""
    given = options.destination
    directory = database.parent
    url = spelling_of(given if folder_of(given) else place_of(given))  # an invalid URL may have a password
    with ended_by_sigterm(), failures(directory):
        if not is_present(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if options.ended:
            return end_backups(options, url, database)
        check_owner(database)
        if reason := why_read_only(database):
            raise CommandFailed(reason)
        with (
            locked_record(directory, url) as record,
            recorded_run(options, url, record) as note_point,
            failures(directory),
            _damage_named(options, database, url, record),
        ):
            remove_work_files(record.folder)  # of a run that was killed
            options.storage_at(given, "backup", writes=False)  # it refuses an invalid URL
            check_places(options.settings, url, key_file_of(options))
            destination = checked_destination(options, url)
            point = asyncio.run(cancelled_by_sigterm(_back_up(options, url, record, destination)))
            note_point(point, destination)
            if not point.damaged:
                note_time(database, objects, point.time / 1000)
            return FOUND if point.damaged or record.fact("findings") else DONE


def reading_seconds(options: Namespace) -> float:
    """A check delays the next backup of the server. So it reads for half an interval, at least 5 minutes."""
    every: int = getattr(options, "every", 0)
    return max(every / 2000, 300) if every else math.inf


async def _back_up(options: Namespace, url: str, record: LocalRecord, destination: Destination) -> Point:
    may_be_new = options.take_over or not record.had_points(service_of(url, options.settings))
    async with (
        opened_source(options) as source,
        opened_target(options, url, writes=True, may_be_new=may_be_new) as files,
    ):
        options.target_files = files  # the server watches their progress
        run = Run(source, files, record)
        upkeep = Upkeep(source, files, record, reading_seconds(options))
        async with Line(as_json=options.json).ticking(lambda: run.progress()):
            point = await upkeep.run_and_check(run, take_over=options.take_over)
            is_scheduled = getattr(options, "every", 0)  # a server has its scrub for this
            if not is_scheduled and not await run.is_database_checked():
                await _check_intact(source.database)
        _print_outcome(options, run, upkeep, point, files, destination, source.database.parent)
        if run.faults:
            await record_damage(options, source.node, [*run.faults])
    return point


async def _check_intact(database: Path) -> None:
    """Damage does not raise ``seq``, so the run has taken the store for unchanged. Raises sqlite3.Error."""
    if (finding := await in_background(partial(first_damage, database))) is not None:
        raise sqlite3.DatabaseError(f"the database is damaged: {finding}")


def _print_outcome(
    options: Namespace,
    run: Run,
    upkeep: Upkeep,
    point: Point,
    files: TargetFiles,
    destination: Destination,
    directory: Path,
) -> None:
    line = Line(as_json=options.json)
    for holder in run.holders:
        line.say(f"{holder.bucket}/{holder.key}: {run.faults[holder.blob]}")
    for name in run.faults.keys() - {holder.blob for holder in run.holders}:
        line.say(run.faults[name])
    for text in upkeep.resent if getattr(options, "every", 0) else ():
        print_error(f"{files.url}: {text}")  # the server logs it as a warning
    lines = [
        *([only_metadata(directory)] if point.metadata_only else ()),
        *run.left_out,
        *place_warnings(destination),
        *map(options.complete, run.keys.lines),
        *files_to_save(
            {name: path for name, path in run.keys.needed_files.items() if name != "backup.key_file"}
        ),
        *upkeep.resent,
        *map(options.complete, filter(None, (*upkeep.lines, upkeep.findings))),
    ]
    if run.found.newest is None:
        lines.append(
            f"Keep a copy of the key {key_file_of(options).absolute()} elsewhere, not on this machine or at "
            "the target. Without it, no backup can be restored."
        )
    contents = f"{Contents(point.objects, point.object_bytes)}{', metadata only' * point.metadata_only}"
    sent = "the store has not changed" if run.is_unchanged else f"{format_bytes(files.sent_bytes)} sent"
    print_outcome(
        {"url": files.url, "number": point.number, "objects": point.objects, "bytes": point.object_bytes}
        | {"sent_bytes": files.sent_bytes, "unchanged": run.is_unchanged, "intact": not point.damaged}
        | {"base": point.base, "same_disk": destination.same_disk, "metadata_only": point.metadata_only}
        | {"findings": options.complete(upkeep.findings) or None, "resent": " ".join(upkeep.resent) or None}
        | {"keys": sorted(point.secrets), "missing_keys": run.keys.lacking, "damaged_keys": run.keys.damaged},
        f"{files.url}: backup {point.number} has {contents}; {sent}",
        *lines,
        as_json=options.json,
    )


@contextlib.contextmanager
def _damage_named(options: Namespace, database: Path, url: str, record: LocalRecord) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if (finding := damage_behind(error, database)) is None:
            raise
        earlier = ""
        if record.had_points(service_of(url, options.settings)):
            earlier = " " + shlex.join(("--backup", url, "--key-file", str(key_file_of(options).absolute())))
        remedy = salvage_remedy(earlier, is_node=options.settings.metadata.engine != "sqlite")
        raise CommandFailed(f"{database}: is damaged ({finding}), so no backup was made: {remedy}") from error
