"""``bleepstore backup DIR URL``: makes one backup, a *point*, at the *target* that the URL names.

The server's schedule runs the same code in a child process. The command locks the node's *record* of the
target, makes the point (``run.py``), lets ``upkeep/after_run.py`` check the target and delete expired points,
and prints the result. It also records the result for ``bleepstore status`` and for the schedule. If another
run has the lock, an operator's command waits for it, and the schedule tries again later.

The exit code is:

- 0 (``DONE``) if the target has the present state, even if no new point was needed for that;
- 1 (``FOUND``) if the point lacks the root key or data that is damaged in the store, or if the target has
  unrepaired faults;
- 2 (``CommandFailed``) if the run fails or is refused. It is refused if the store is missing, read-only,
  damaged or another user's, or if the key or the target is in an unsafe place, such as inside the store.

``--ended`` makes no backup. It only records that no more backups to this URL are expected.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import sqlite3
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups.child_command import backup_command
from bleepstore.backups.needed_files import files_to_save
from bleepstore.backups.recorded_runs import recording
from bleepstore.problems import BackupRun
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

from bleepstore_backup.folder import check_owner, failures, places_of
from bleepstore_backup.interrupts import run_interruptibly
from bleepstore_backup.restorable_copy import damage_behind, damage_remedy
from bleepstore_backup.saving.destination import Destination, only_metadata, place_of, place_warnings
from bleepstore_backup.saving.run_record import end_backups, note_time, record_damage
from bleepstore_backup.settings import spelling_of
from bleepstore_backup.store_location import explaining_other_store
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.local_record import LocalRecord, locked_record
from bleepstore_backup.targets.opening import key_file_of, opened_target
from bleepstore_backup.targets.ownership import Overtaken
from bleepstore_backup.targets.points import Point
from bleepstore_backup.targets.saving.location_checks import (
    check_places,
    checked_destination,
    service_destination,
    service_of,
)
from bleepstore_backup.targets.saving.run import Run
from bleepstore_backup.targets.saving.source_store import opened_source
from bleepstore_backup.targets.saving.work_files import in_background, remove_work_files
from bleepstore_backup.targets.termination import cancelled_by_sigterm, ended_by_sigterm
from bleepstore_backup.targets.upkeep.after_run import Upkeep

_MIN_READING_SECONDS = 300
_SMALL_DATABASE = 16 * 2**20
"""The schedule pauses longer after a slow copy of the database, but not below this size in bytes. There the
time only measures the machine's load."""
_DAMAGED = "it lacks objects or keys that are damaged in the store, which `bleepstore scrub DIR` lists"
_NO_ROOT_KEY = (
    "it lacks the root key, so its encrypted objects cannot be read: run the backup with the server's "
    "configuration and environment variables"
)
_MAX_ATTEMPTS = 5
"""How often a node begins a run while other nodes keep finishing theirs first."""


class Saved(NamedTuple):
    """The result of a run that has left a point with the present state."""

    point: Point
    destination: Destination
    failure: str
    """Why some objects cannot be restored from the point, or an empty text."""


def back_up_to_url(options: Namespace, database: Path, objects: Path | None) -> int:
    """Back up, print the result, and return the exit code. Raises CommandFailed.

    ``objects`` is the folder with the store's object data. Only the local backend has one.
    """
    directory = database.parent
    given_url = options.destination
    # The URL is recorded and printed before it is validated, so a password in it is removed first.
    safe_url = given_url if folder_of(given_url) else place_of(given_url)
    url = spelling_of(safe_url)

    with ended_by_sigterm(), failures(directory):
        if not is_present(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if options.ended:
            return end_backups(options, url, database)

        check_owner(database)
        read_only_reason = why_read_only(database)
        if read_only_reason:
            raise CommandFailed(read_only_reason)

        # The lock comes first, so that a run that waits or is postponed is not recorded. The others
        # turn errors into messages before the run is recorded, so that ``status`` shows these messages.
        with (
            locked_record(directory, url, wait=not _is_scheduled(options)) as record,
            _recorded_run(options, url, record) as note_point,
            failures(directory),
            _explaining_damage(options, database, url, record),
            explaining_other_store(options.settings, url),
        ):
            remove_work_files(record.folder)  # a killed run may have left some
            options.storage_at(given_url, "backup", writes=False)  # called only to refuse an invalid URL
            check_places(options.settings, url, key_file_of(options))
            folder = checked_destination(options, url)

            saved = run_interruptibly(cancelled_by_sigterm(_back_up(options, url, record, folder)))
            note_point(saved)
            if saved.failure:
                return FOUND

            # Only a point with all data counts as the store's last complete backup.
            note_time(database, objects, saved.point.time / 1000)
            return FOUND if record.facts.findings else DONE


def _schedule_interval(options: Namespace) -> int:
    """The milliseconds between scheduled runs, or 0 if the schedule has not started this run."""
    return getattr(options, "every", 0)


def _is_scheduled(options: Namespace) -> bool:
    return bool(_schedule_interval(options))


def reading_seconds(options: Namespace) -> float:
    """How long the check of the target may read blobs."""
    if not _is_scheduled(options):
        return math.inf
    # The check delays the server's next backup, so it gets only half an interval.
    interval_seconds = _schedule_interval(options) / 1000
    return max(interval_seconds / 2, _MIN_READING_SECONDS)


async def _back_up(options: Namespace, url: str, record: LocalRecord, folder: Destination | None) -> Saved:
    # An empty place that had backups may be a disk that is not mounted. It needs --take-over.
    may_be_new = options.take_over or not record.had_points(service_of(url, options.settings))
    async with (
        opened_source(options) as source,
        opened_target(options, url, writes=True, may_be_new=may_be_new) as files,
    ):
        options.target_files = files  # a scheduled run reports their progress to the server
        if folder is None:
            destination = await asyncio.to_thread(service_destination, files)
        else:
            destination = folder
        run = Run(source, files, record)
        upkeep = Upkeep(source, files, record, reading_seconds(options))

        # The lambda is needed because each step replaces run.progress.
        async with Line(as_json=options.json).ticking(lambda: run.progress()):
            attempts = 1 if source.node is None else _MAX_ATTEMPTS
            point = await _run_after_other_nodes(options, run, upkeep, attempts)
            # Damage does not raise the store's sequence number, so the run may have skipped a damaged
            # database as unchanged. A scheduled run leaves this check to the server's scrub.
            if not _is_scheduled(options) and not await run.is_database_checked():
                await _check_intact(source.database)

        _print_faults(options, run, upkeep, files.url)
        remarks = _remarks(options, run, upkeep, point, destination)
        _print_outcome(options, run, upkeep, point, files, destination, remarks)
        if run.faults:
            await record_damage(options, source.node, list(run.faults))
    return Saved(point, destination, _failure_of(run, point))


async def _run_after_other_nodes(options: Namespace, run: Run, upkeep: Upkeep, attempts: int) -> Point:
    """Make the run, and repeat it if another node comes first. The lock excludes only this node's runs."""
    for _ in range(attempts - 1):
        with contextlib.suppress(Overtaken):
            return await upkeep.run_and_check(run, take_over=options.take_over)
        if not _is_scheduled(options):
            print_error("another node was making a backup at the same time: continuing after it")
    return await upkeep.run_and_check(run, take_over=options.take_over)


def _failure_of(run: Run, point: Point) -> str:
    if point.damaged:
        return _DAMAGED
    if run.keys.misses_root_key:
        return _NO_ROOT_KEY
    return ""


async def _check_intact(database: Path) -> None:
    """Check the live database, and raise sqlite3.Error if it is damaged."""
    damage = await in_background(partial(first_damage, database))
    if damage is not None:
        raise sqlite3.DatabaseError(f"the database is damaged: {damage}")


def _print_faults(options: Namespace, run: Run, upkeep: Upkeep, url: str) -> None:
    """Name the data that could not be saved, and warn the server of files that were sent again."""
    line = Line(as_json=options.json)
    for holder in run.holders:
        line.say(f"{holder.bucket}/{holder.key}: {run.faults[holder.blob]}")
    blobs_without_object = run.faults.keys() - {holder.blob for holder in run.holders}
    for name in blobs_without_object:
        line.say(run.faults[name])

    if _is_scheduled(options):
        for text in upkeep.resent:
            print_error(f"{url}: {text}")  # the server logs it as a warning


def _remarks(
    options: Namespace, run: Run, upkeep: Upkeep, point: Point, destination: Destination
) -> list[str]:
    """The warnings and advice that follow the first line of the result."""
    lines = []
    if point.metadata_only:
        lines.append(only_metadata(options))
    lines += run.left_out
    lines += place_warnings(destination)

    lines += [options.complete(text) for text in run.keys.lines]
    unsaved_files = {name: path for name, path in run.keys.needed_files.items() if name != "backup.key_file"}
    lines += files_to_save(unsaved_files)

    lines += upkeep.resent
    lines += [options.complete(text) for text in (*upkeep.lines, upkeep.findings) if text]

    is_first_backup = run.survey.newest is None
    if is_first_backup:
        lines.append(
            f"Keep a copy of the key {key_file_of(options).absolute()} elsewhere, not on this machine or at "
            "the target. Without it, no backup can be restored."
        )
    return lines


def _print_outcome(
    options: Namespace,
    run: Run,
    upkeep: Upkeep,
    point: Point,
    files: TargetFiles,
    destination: Destination,
    remarks: list[str],
) -> None:
    contents = str(point.contents)
    if point.metadata_only:
        contents += ", metadata only"
    sent = "the store has not changed" if run.is_unchanged else f"{format_bytes(files.sent_bytes)} sent"
    headline = f"{files.url}: backup {point.number} has {contents}; {sent}"

    document = {
        "url": files.url,
        "number": point.number,
        **point.contents.document(),
        "sent_bytes": files.sent_bytes,
        "unchanged": run.is_unchanged,
        "intact": not _failure_of(run, point),
        "base": point.base,
        "same_disk": destination.same_disk,
        "metadata_only": point.metadata_only,
        "findings": options.complete(upkeep.findings) or None,
        "resent": " ".join(upkeep.resent) or None,
        "keys": sorted(point.secrets),
        "missing_keys": run.keys.lacking,
        "damaged_keys": run.keys.damaged,
    }
    print_outcome(document, headline, *remarks, as_json=options.json)


@contextlib.contextmanager
def _recorded_run(options: Namespace, url: str, record: LocalRecord) -> Iterator[Callable[[Saved], None]]:
    """Record the block as a run, for ``bleepstore status`` and for the server's schedule.

    The block passes its result to the function that is yielded. An exception is recorded as a failure.
    """
    database, objects = places_of(options.settings)
    run = BackupRun(
        place=url,
        began=time.time_ns() // 1_000_000,
        command=backup_command(options.settings, url, options.key_file),
        metadata_only=objects is None,
        every=_schedule_interval(options),
    )

    def note_point(saved: Saved) -> None:
        point = saved.point
        current.run = replace(
            run,
            store=point.store,
            failure=options.complete(saved.failure),
            number=point.number,
            newest=point.time,
            seq=point.seq,
            **saved.destination._asdict(),
        )

    with recording(database.parent, run) as current:
        try:
            yield note_point
        except CommandFailed as error:
            # ``status`` quotes the message, so the commands in it need their real arguments now.
            error.args = (options.complete(str(error)),)
            raise
        finally:
            # Even a failed run passes on the results of the last check.
            with contextlib.suppress(OSError, sqlite3.Error):
                facts = record.facts
                copy_time = 0
                if database.stat().st_size >= _SMALL_DATABASE:
                    copy_time = facts.copy_milliseconds or 0
                current.run = replace(
                    current.run,
                    copy_time=copy_time,
                    checked=facts.checked_at or 0,
                    findings=options.complete(facts.findings or ""),
                    check_summary=facts.check_summary or "",
                    resent=facts.resent or "",
                )


@contextlib.contextmanager
def _explaining_damage(options: Namespace, database: Path, url: str, record: LocalRecord) -> Iterator[None]:
    """Turn an error that a damaged database has caused into a CommandFailed with the remedy."""
    try:
        yield
    except Exception as error:
        damage = damage_behind(error, database)
        if damage is None:
            raise

        backup_arguments = []
        if record.had_points(service_of(url, options.settings)):
            key_file = key_file_of(options).absolute()
            backup_arguments = [url, "--key-file", str(key_file)]
        remedy = damage_remedy(options.settings, backup_arguments)
        raise CommandFailed(f"{database}: is damaged ({damage}), so no backup was made: {remedy}") from error
