"""``bleepstore backup DIR URL``: makes a backup at a target now."""

from __future__ import annotations

import asyncio
from argparse import Namespace
from functools import partial
from pathlib import Path

from bleepstore.backups.needed_files import files_to_save, needed_files
from bleepstore.sqlite.snapshot import why_read_only
from bleepstore.storage.disk_files import is_present
from bleepstore.terminal import DONE, FOUND, NO_STORE, CommandFailed, format_bytes, print_outcome

from bleepstore_backend_local.backup.destination import place_of
from bleepstore_backend_local.backup.folder import Contents, check_owner, failures
from bleepstore_backend_local.backup.target.local_record import LocalRecord, locked_record
from bleepstore_backend_local.backup.target.opening import opened_target, section_of
from bleepstore_backend_local.backup.target.points import Point
from bleepstore_backend_local.backup.target.run import Run, Source
from bleepstore_backend_local.backup.target.status_record import recorded_run


def back_up_to_url(options: Namespace, database: Path, *, has_blobs: bool) -> int:
    """Back up, print, and return the exit code. Raises CommandFailed."""
    url, directory = place_of(options.destination).rstrip("/"), database.parent
    with failures(directory):
        if not is_present(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        check_owner(database)
        if reason := why_read_only(database):
            raise CommandFailed(reason)
        with (
            locked_record(directory, url) as record,
            recorded_run(options, url, record) as note_point,
            failures(directory),
        ):
            point = asyncio.run(_back_up(options, database, record, has_blobs=has_blobs))
            note_point(point)
    return FOUND if point.damaged else DONE


async def _back_up(options: Namespace, database: Path, record: LocalRecord, *, has_blobs: bool) -> Point:
    may_be_new = options.take_over or not record.fact("had_points")
    async with (
        opened_target(options, options.destination, writes=True, may_be_new=may_be_new) as files,
        options.open_store(shared=True) as services,
    ):
        options.target_files = files  # the server watches their progress
        source = Source(
            services=services,
            database=database,
            has_blobs=has_blobs,
            needed_files=partial(needed_files, database.parent, options.settings, options.configuration_file),
            includes_keys=section_of(options).include_keys,
        )
        run = Run(source, files, record)
        point = await run.run(take_over=options.take_over)
    sent = "the store has not changed" if run.is_unchanged else f"{format_bytes(files.sent_bytes)} sent"
    print_outcome(
        {"url": files.url, "number": point.number, "objects": point.objects, "bytes": point.object_bytes}
        | {"sent_bytes": files.sent_bytes, "unchanged": run.is_unchanged, "intact": not point.damaged},
        f"{files.url}: backup {point.number} has {Contents(point.objects, point.object_bytes)}; {sent}",
        *run.sending.faults.values(),
        *files_to_save(point.needed_files),
        as_json=options.json,
    )
    return point
