"""``bleepstore backup``: copies a store to a folder, also while its server runs."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shlex
import sqlite3
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bleepstore.backups import folder_records
from bleepstore.backups.found_damage import _recorded_blobs
from bleepstore.backups.needed_files import files_to_save, needed_files
from bleepstore.exchange import Services
from bleepstore.sqlite.backup_files import check_backup_files
from bleepstore.sqlite.claims import claimed_by_command
from bleepstore.sqlite.copying import copy_database, first_damage, garbage_kept
from bleepstore.sqlite.files.folder_kinds import refuse_path_of_target
from bleepstore.sqlite.files.trial_mark import IS_TRIAL, is_trial
from bleepstore.sqlite.foreign_schema import check_schema
from bleepstore.sqlite.moved_database import BACKUP_MARKER
from bleepstore.sqlite.snapshot import SnapshotEngine, why_read_only
from bleepstore.sqlite.unused_store import lock_path
from bleepstore.storage.disk_files import file_calls, is_present, sync_folder
from bleepstore.terminal import (
    DONE,
    FOUND,
    NO_STORE,
    CommandFailed,
    add_json_option,
    counted,
    print_error,
    print_outcome,
)

from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.backup.blobs import remove_unused_blobs, started, unshare_lock
from bleepstore_backend_local.backup.copy_from_disks import GatheringCopy, Incomplete
from bleepstore_backend_local.backup.destination import (
    FILE_URL,
    Destination,
    only_metadata,
    place_warnings,
)
from bleepstore_backend_local.backup.folder import (
    DATABASE,
    OBJECTS,
    check_objects,
    check_outside,
    failures,
    key_reminders,
    locked,
    make_backup_folder,
    places_of,
    store_id,
    summary,
)
from bleepstore_backend_local.backup.intact_data import keep_good_data
from bleepstore_backend_local.backup.notes import Notes, read_notes, write_notes
from bleepstore_backend_local.backup.restorable_copy import damage_behind, make_restorable, salvage_remedy
from bleepstore_backend_local.backup.run_record import (
    add_destination_options,
    end_backups,
    note_time,
    record_damage,
    run_recorded,
)
from bleepstore_backend_local.backup.safeguards import Safeguards, add_keep_option, states_named_if_full
from bleepstore_backend_local.backup.settings import ACTIONS, add_key_option, is_url
from bleepstore_backend_local.blobs.blob_paths import is_blob_name
from bleepstore_backend_local.blobs.root_files import LOCK
from bleepstore_backend_local.disks.store_settings import disk_timeout


class Source(NamedTuple):
    """The store that is copied."""

    database: Path
    objects: Path | None
    """``None`` for a gateway."""
    is_node: bool
    disk_timeout: float
    node: Services | None = None
    """The services of a cluster's node. They update its metadata, and read blobs from other nodes."""
    is_read_only: bool = False
    directory: Path | None = None
    """The data directory, if ``database`` is a copy in another place."""


class Copied(NamedTuple):
    """The result of copying the blobs."""

    code: int
    changes: str
    lines: Sequence[str]
    damaged_blobs: Sequence[str]
    only_in_backup: int = 0


def configure(parser: ArgumentParser) -> None:
    text = (
        "a URL (s3://, gs://, az://, file://) for encrypted backups with a history; "
        "a folder without file:// gets one plain copy, which each run updates"
    )
    parser.add_argument("destination", metavar="DEST", nargs="?", help=f"{text} (default: backup.to)")
    text = "with a folder: read all data in DEST, and copy damaged files again"
    parser.add_argument("--verify", action="store_true", help=text)
    add_keep_option(parser)
    add_destination_options(parser)
    add_key_option(parser)
    text = "with a URL: continue the backups that another copy of this store has made there"
    parser.add_argument("--take-over", action="store_true", help=text)
    add_json_option(parser)
    parser.set_defaults(arrange=_arrange)


def _arrange(options: Namespace) -> None:
    """A single argument is DEST, unless it is a data directory."""
    if options.destination is not None or (single := options.directory) is None:
        return
    if not os.path.lexists(Path(single, DATABASE)) or os.path.lexists(Path(single, BACKUP_MARKER)):
        options.directory = None
        options.destination = single


def _check_options(options: Namespace) -> None:
    """Raises CommandFailed for an option that this kind of destination would ignore."""
    text: str = options.destination
    has_target = getattr(options.settings.sections.get("backup"), "to", "")
    if has_target and text in ACTIONS and not os.path.lexists(text):
        raise CommandFailed(
            f"did you mean `bleepstore backups {text}`? For a backup into a new folder, write ./{text}"
        )
    if not is_url(text):
        if not options.ended:
            refuse_path_of_target(text)
        refused = {
            "--key-file: a backup in a folder is not encrypted. Name a file:// URL": options.key_file,
            "--take-over: is only for backups at a URL": options.take_over,
        }
    else:
        refused = {
            "--verify: is only for a folder. For a URL, run `bleepstore backups check URL`": options.verify,
            "--keep-days: is only for a folder. For a URL, set backup.keep": options.keep_days is not None,
            "--allow-unmounted: is only for a folder or a file:// URL": (
                options.allow_unmounted and not text.startswith(FILE_URL)
            ),
        }
    for message, is_given in refused.items():
        if is_given:
            raise CommandFailed(message)


def run(options: Namespace) -> int:
    """Back up, print, and return the exit code. Raises CommandFailed."""
    database, objects = places_of(options.settings)
    if is_trial(database):
        raise CommandFailed(f"{database.parent}: {IS_TRIAL}, which makes no backups")
    if options.destination is None:
        options.destination = getattr(options.settings.sections.get("backup"), "to", "")
        if not options.destination and not os.path.lexists(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if not options.destination:
            raise CommandFailed("DEST is required: name a folder or a URL, or give --config with backup.to")
    _check_options(options)
    if is_url(options.destination):
        from bleepstore_backend_local.backup.targets.backup_command import back_up_to_url

        return back_up_to_url(options, database, objects)
    given, options.destination = options.destination, Path(options.destination)
    with failures(options.destination):
        if not is_present(database):
            raise CommandFailed(f"{database}: {NO_STORE}")
        if options.ended:
            return end_backups(options, given, database)
        folder_records.check_outside(options.settings, options.destination)
        return run_recorded(options, given, database, objects, partial(_copy, options, database, objects))


def _copy(options: Namespace, database: Path, objects: Path | None, destination: Destination) -> int:
    with states_named_if_full(options.destination):
        try:
            return asyncio.run(_run(options, database, objects, destination))
        except Exception as error:
            if (finding := damage_behind(error, database)) is None:
                raise
            folder: Path = options.destination
            earlier = f" --backup {shlex.quote(str(folder))}" if is_present(folder / DATABASE) else ""
            remedy = salvage_remedy(earlier, is_node=options.settings.metadata.engine != "sqlite")
            raise CommandFailed(
                f"{database}: is damaged ({finding}), so {folder} was not updated: {remedy}"
            ) from error


async def _run(options: Namespace, database: Path, objects: Path | None, destination: Destination) -> int:
    is_node = options.settings.metadata.engine != "sqlite"
    async with contextlib.AsyncExitStack() as stack:
        claims = stack.enter_context(contextlib.ExitStack())
        source = Source(database, objects, is_node=is_node, disk_timeout=disk_timeout(options.settings))
        if (reason := why_read_only(database)) is not None:
            durable = not is_node and options.settings.metadata.durability == "full"
            snapshot = SnapshotEngine(database, reason, durable=durable)
            stack.push_async_callback(snapshot.stop)
            await snapshot.attach()
            source = source._replace(database=snapshot.database, is_read_only=True, directory=database.parent)
        elif is_node:
            source = source._replace(node=await stack.enter_async_context(options.open_store(shared=True)))
        else:
            for lock in filter(None, (lock_path(database), objects and objects / LOCK)):
                claims.enter_context(claimed_by_command(lock))
        files = partial(needed_files, database.parent, options.settings, options.configuration_file)
        safeguards = Safeguards(options, database.parent)
        copied = await back_up(
            source,
            options.destination,
            destination,
            files,
            safeguards,
            verify=options.verify,
            as_json=options.json,
        )
        claims.close()
        if copied.only_in_backup and not source.is_read_only:
            restore = f"bleepstore restore DIR {shlex.quote(str(options.destination.absolute()))} --missing"
            lost = counted(copied.only_in_backup, "file")
            print_error(options.complete(f"the store has lost {lost} that the backup has: run `{restore}`"))
        if copied.damaged_blobs and not source.is_read_only:
            await record_damage(options, source.node, copied.damaged_blobs)
        return copied.code


def _remove_unfinished(database: Path) -> None:
    """Remove an incomplete copy and its journal. SQLite would apply this journal to the next copy."""
    for path in database.parent.glob(f"{database.name}*"):
        path.unlink()


async def back_up(
    source: Source,
    folder: Path,
    destination: Destination,
    files_for: Callable[[Path], Mapping[str, str]],
    safeguards: Safeguards,
    *,
    verify: bool = False,
    as_json: bool = False,
) -> Copied:
    """Update a backup folder to the current state of the store.

    ``files_for`` returns the files that a database needs. The earlier backup in the folder stays valid until
    the end. Raises CommandFailed, OSError, sqlite3.Error, MetadataFailed, MetadataUnavailable, MetadataBusy.
    """
    store = store_id(source.database)
    if source.node is None and source.objects is not None:  # in a cluster, other nodes may have the blobs
        check_objects(source.objects, store)
    check_outside(folder)
    await asyncio.to_thread(check_backup_files, folder, with_blobs=True)
    make_backup_folder(folder)
    backup = folder / DATABASE
    new = folder / f"{DATABASE}.new"
    with locked(folder):
        _remove_unfinished(new)
        _check_same_store(backup, store)
        await safeguards.remove_expired_states(source.database)
        with contextlib.nullcontext() if source.is_read_only else garbage_kept(source.database):
            began = time.time()
            if source.node is not None:
                await source.node.metadata.current()
            try:
                await asyncio.to_thread(copy_database, source.database, new, of_node=source.is_node)
                left_out = make_restorable(new, source.database)
                await safeguards.keep_state_before_loss(new)
            except BaseException:
                with contextlib.suppress(PermissionError):  # on Windows, while the thread has it open
                    _remove_unfinished(new)
                raise
            copied = await _copy_blobs(source, folder, new, verify=verify, as_json=as_json)
        await safeguards.keep_intact_keys(new)
        files = await asyncio.to_thread(files_for, new)
        write_notes(folder, Notes(files, copied.damaged_blobs))
        folder_records.copy_record(source.directory or source.database.parent, folder)
        file_calls.replace(new, backup)
        sync_folder(folder)
        if source.objects is not None:
            await remove_unused_blobs(backup, folder / OBJECTS)
        await safeguards.update_states()
    copied = copied._replace(code=FOUND) if safeguards.has_failed else copied
    if copied.code == DONE and not source.is_read_only:
        note_time(source.database, source.objects, began)
    contents = await asyncio.to_thread(summary, backup)
    print_outcome(
        {"directory": str(folder), **contents._asdict(), "intact": copied.code == DONE}
        | {"same_disk": destination.same_disk, "metadata_only": source.objects is None}
        | safeguards.facts(),
        f"{folder}: {contents}{copied.changes}",
        *copied.lines,
        *safeguards.lines(),
        *place_warnings(destination),
        *left_out,
        *await asyncio.to_thread(key_reminders, backup),
        *files_to_save(files),
        as_json=as_json,
    )
    return copied


def _check_same_store(backup: Path, store: str) -> None:
    """Raises CommandFailed. A damaged backup may be replaced: ``objects/`` has the id too."""
    if not is_present(backup):
        return
    check_schema(backup)
    try:
        is_other = store_id(backup) != store
    except (sqlite3.Error, UnicodeError, TypeError):
        if first_damage(backup) is None:
            raise
    else:
        if is_other:
            raise CommandFailed(f"{backup.parent}: holds the backup of another store")


async def _copy_blobs(source: Source, folder: Path, new: Path, *, verify: bool, as_json: bool) -> Copied:
    """Copy the blobs of the database ``new``."""
    if source.objects is None:
        return Copied(DONE, "", [only_metadata(source.directory or source.database.parent)], ())
    earlier = folder / DATABASE
    notes = read_notes(folder)
    known = _recorded_blobs(source.directory or source.database.parent)  # a hard link has the same damage
    unshare_lock(folder / OBJECTS)
    async with started(folder / OBJECTS, store_id(new)) as target:
        copy = GatheringCopy(
            new,
            LocalBackend(source.objects, disk_timeout=source.disk_timeout),
            target,
            verify=verify or notes.has_more_damage or not is_present(earlier),
            is_update=is_present(earlier),
            suspects={*notes.damaged_blobs, *known},
            elsewhere=None if source.node is None else source.node.storage,
            as_json=as_json,
        )
        try:
            code = await copy.run(is_node=source.is_node)
        except Incomplete:
            _remove_unfinished(new)
            if copied := [
                name for name in filter(is_blob_name, copy.faulty_blobs) if is_present(target.path(name))
            ]:
                # The next run does not copy these damaged files again, and would take them for intact.
                write_notes(folder, notes._replace(damaged_blobs=sorted({*notes.damaged_blobs, *copied})))
            raise
    lines = [f"{disk} The backup did not need it." for disk in copy.missing_disks]
    if copy.damaged and is_present(earlier) and await asyncio.to_thread(first_damage, earlier) is None:
        lines += await keep_good_data(folder, new, copy.damaged)
    return Copied(
        code, copy.changes, lines, sorted({holder.blob for holder in copy.damaged}), copy.only_in_backup
    )
